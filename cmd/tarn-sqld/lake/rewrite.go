package lake

import (
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// rewrite is a statement with the token edits that DuckDB needs. It maps DuckDB's column names and errors back to the
// text that the user wrote.
type rewrite struct {
	source   string
	original syntax.Statement
	edited   syntax.Statement // its tokens have the same indexes
	text     *pushdown.Text   // shares the tokens of both
	undo     []string         // pairs of an edit and its original, as DuckDB prints them
	refusal  error            // a necessary edit is impossible; DuckDB's own errors take precedence

	references int // to tables and views, after the expansion of all views
}

// newRewrite scans a single statement.
func newRewrite(source string) (*rewrite, error) {
	if i := strings.IndexByte(source, 0); i >= 0 { // DuckDB would not see what follows
		return nil, fault.Errorf(fault.InvalidArgument, "the statement has a NUL byte at offset %d", i)
	}
	if _, err := syntax.WithoutComments(source); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	all := syntax.Split(source)
	if len(all) != 1 {
		return nil, fault.Errorf(fault.InvalidArgument, "found %d statements; expected one", len(all))
	}

	w := &rewrite{source: source, original: all[0], edited: all[0]}
	w.edited.Tokens = slices.Clone(w.original.Tokens)
	w.text = &pushdown.Text{Original: w.original, Edited: w.edited, Sources: map[int]pushdown.Source{}}
	return w, nil
}

// replace replaces the tokens from start up to end. The spaces keep the quotes of adjacent tokens apart.
func (w *rewrite) replace(start, end int, text string) {
	w.edited.Replace(start, end-start, " "+text+" ")
}

// restoreAs records how to show an edit to the user. Longer forms of an edit must be recorded first.
func (w *rewrite) restoreAs(edit, original string) { w.undo = append(w.undo, edit, original) }

// quoteAt quotes the identifier at, which is a common name for a timestamp column but a keyword in DuckDB.
func (w *rewrite) quoteAt() {
	for i, t := range w.edited.Tokens {
		if t.Is("at") && !w.original.Is(i+1, "time", "zone") && !w.original.IsSymbol(i+1, "(") {
			w.replace(i, i+1, syntax.QuoteName(t.Text))
		}
	}
}

// restore undoes the edits in a column name or message that DuckDB derived from the edited statement.
func (w *rewrite) restore(text string) string {
	if len(w.undo) == 0 {
		return text
	}
	return strings.NewReplacer(w.undo...).Replace(text)
}

// excerptMark starts the part of a DuckDB message that points into the statement:
//
//	LINE 1: SELECT contry FROM orders
//	               ^^^^^^
const excerptMark = "\n\nLINE "

// restoreError returns DuckDB's error in terms of the original statement, and other errors unchanged. The excerpt is
// omitted unless it is wanted and has a position in the original.
func (w *rewrite) restoreError(err error, wantsExcerpt bool) error {
	e, ok := errors.AsType[*duck.Error](err)
	if !ok {
		return err
	}

	message, excerpt, _ := strings.Cut(e.Message, excerptMark)
	message = w.restore(message)
	if i, found := w.markedToken(excerpt); found && wantsExcerpt {
		message += excerptOf(w.source, w.original.Tokens[i])
	}
	return &duck.Error{Kind: e.Kind, Message: message}
}

// markedToken returns the index of the token to which an excerpt of the edited statement points.
func (w *rewrite) markedToken(excerpt string) (i int, found bool) {
	line, marks, _ := strings.Cut(excerpt, "\n")
	number, shown, _ := strings.Cut(line, ": ")
	shown = strings.TrimPrefix(shown, "...")
	column := strings.IndexByte(marks, '^') - len("LINE ") - (len(line) - len(shown))
	shown = strings.TrimSuffix(shown, "...")
	if number == "" || column < 0 || column > utf8.RuneCountInString(shown) {
		return 0, false
	}

	sent, _ := syntax.WithoutComments(w.edited.String()) // newRewrite has checked the comments
	offset := 0
	for n, text := range strings.SplitAfter(sent, "\n") {
		if start := strings.Index(text, shown); start >= 0 && fmt.Sprint(n+1) == number {
			offset += start + len(string([]rune(shown)[:column]))
			i = sort.Search(len(w.edited.Tokens), func(i int) bool {
				return len(w.edited.Until(i+1).String()) > offset
			})
			return i, i < len(w.edited.Tokens)
		}
		offset += len(text)
	}
	return 0, false
}

// excerptOf returns the line of a token in source, with carets below the token, in DuckDB's format.
func excerptOf(source string, t syntax.Token) string {
	const context = 60 // characters on each side
	lineStart := strings.LastIndexByte(source[:t.Start()], '\n') + 1
	before := []rune(source[lineStart:t.Start()])
	rest, _, _ := strings.Cut(source[t.Start():], "\n")
	after := []rune(strings.TrimSuffix(rest, "\r"))
	carets := min(utf8.RuneCountInString(source[t.Start():t.End()]), len(after), context)

	if len(before) > context {
		before = append([]rune("..."), before[len(before)-context:]...)
	}
	if len(after) > context {
		after = append(after[:context], []rune("...")...)
	}

	label := fmt.Sprintf("%d: ", 1+strings.Count(source[:lineStart], "\n"))
	line := strings.ReplaceAll(string(before)+string(after), "\t", " ")
	return excerptMark + label + line + "\n" + strings.Repeat(" ", len("LINE ")+len(label)+len(before)) +
		strings.Repeat("^", carets)
}
