package lake

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

// A statement may read old versions of tables, in Tarn's or DuckDB's syntax. Each version is a separate table in DuckDB:
//
//	SELECT … FROM orders AS OF VERSION 42 o JOIN orders n USING (id)
//	SELECT … FROM orders o AT (VERSION => 42) JOIN orders n USING (id)
//	SELECT … FROM "orders @42" o JOIN orders n USING (id)

const versionMark = " @" // cannot occur in a table name

func isOldVersion(info wire.TableInfo) bool { return strings.Contains(info.Name, versionMark) }

// oldVersions rewrites the time travel clauses of a statement as table names, and returns the versions that they select.
func (e *Engine) oldVersions(ctx context.Context, text string, all []wire.TableInfo) (string, []wire.TableInfo, error) {
	s := &versionFinder{text: text}
	if !versionWords.MatchString(text) {
		return text, nil, nil
	}

	s.tokenize()
	var found []wire.TableInfo
	var edits []edit
	for i := range s.tokens {
		at, length, err := s.clause(i)
		if err != nil {
			return "", nil, err
		}
		if length == 0 {
			continue
		}

		first, last := s.table(i - 1)
		if last < 0 {
			continue // DuckDB reports the error
		}
		info, err := e.oldVersion(ctx, s.name(first, last), at, all)
		if err != nil {
			return "", nil, err
		}
		found = append(found, info)
		edits = append(edits,
			edit{s.tokens[first][0], s.tokens[last][1], quoted(info.Name)},
			edit{s.tokens[i][0], s.tokens[i+length-1][1], ""})
	}
	return replaceAll(text, edits), found, nil
}

// oldVersionsInViews rewrites the time travel clauses in view definitions as table names, and returns the versions that they
// select.
func (e *Engine) oldVersionsInViews(ctx context.Context, a *Answer, found, all []wire.TableInfo) (versions []wire.TableInfo) {
	a.views.lost = map[string]error{}
	for i, info := range found {
		if info.View == nil {
			continue
		}
		query, more, err := e.oldVersions(ctx, info.View.Query, all)
		if err != nil {
			a.views.lost[strings.ToLower(info.Name)] = err // the statement may not need this view
			continue
		}
		view := *info.View
		view.Query = query
		found[i].View = &view
		versions = append(versions, more...)
	}
	return versions
}

var versionWords = regexp.MustCompile(`(?i)\b(?:version|timestamp)\b`)

// oldVersion looks up the table version that a time travel clause selects.
func (e *Engine) oldVersion(ctx context.Context, name string, at expr.At, all []wire.TableInfo) (info wire.TableInfo, err error) {
	known := ""
	for _, t := range all {
		if t.Name == name || known == "" && strings.EqualFold(t.Name, name) {
			known = t.Name
			info = t
		}
	}
	switch {
	case known == "":
		return info, noSuchTable(name, all)
	case info.View != nil:
		return info, fault.Errorf(fault.Unsupported, "%q is a view, and has no versions", name).WithHint("read old versions of its tables: %s", info.View.Query)
	}

	info, err = e.node.Table(ctx, known, at)
	info.Name = fmt.Sprint(known, versionMark, info.Version)
	return info, err
}

// versionFinder finds the time travel clauses in SQL text.
type versionFinder struct {
	text   string
	tokens [][]int // where they begin and end, without comments
}

// tokenForm matches one SQL token: a string, quoted identifier, comment, word, number, or any other single character.
var tokenForm = regexp.MustCompile(textParts.String() + `|[0-9]+|=>|\S`)

func (s *versionFinder) tokenize() {
	for _, t := range tokenForm.FindAllStringIndex(s.text, -1) {
		if word := s.text[t[0]:t[1]]; !strings.HasPrefix(word, "--") && !strings.HasPrefix(word, "/*") {
			s.tokens = append(s.tokens, t)
		}
	}
}

// word returns token i, or "" if there is none.
func (s *versionFinder) word(i int) string {
	if i < 0 || i >= len(s.tokens) {
		return ""
	}
	return s.text[s.tokens[i][0]:s.tokens[i][1]]
}

func (s *versionFinder) is(i int, words ...string) bool {
	for n, w := range words {
		if !strings.EqualFold(s.word(i+n), w) {
			return false
		}
	}
	return true
}

// clause parses the time travel clause at token i, and returns its token count, or 0 if there is none.
func (s *versionFinder) clause(i int) (at expr.At, length int, err error) {
	switch {
	case s.is(i, "as", "of", "version") || s.is(i, "as", "of", "timestamp"):
		at, err = s.value(i+2, i+3)
		return at, 4, err
	case s.is(i, "at", "(", "version", "=>") && s.is(i+5, ")") || s.is(i, "at", "(", "timestamp", "=>") && s.is(i+5, ")"):
		at, err = s.value(i+2, i+4)
		return at, 6, err
	case s.is(i, "at", "(", "timestamp", "=>", "timestamp") && s.is(i+6, ")"):
		at, err = s.value(i+2, i+5)
		return at, 7, err
	}
	return at, 0, nil
}

// value parses a version number or timestamp. kind is the index of the VERSION or TIMESTAMP keyword.
func (s *versionFinder) value(kind, value int) (at expr.At, err error) {
	text := s.word(value)
	if s.is(kind, "version") {
		at.Version, err = strconv.ParseInt(text, 10, 64)
	} else {
		at.Time, err = sql.ParseTime(strings.Trim(text, "'"))
	}
	if err != nil || at == (expr.At{}) {
		return at, fault.Errorf(fault.InvalidArgument, "%s is not a valid table version", text).
			WithHint("AS OF VERSION 42, or AS OF TIMESTAMP '2006-01-02 15:04:05'")
	}
	return at, nil
}

// table returns the token range of a table name, given the last token of that name or its alias.
func (s *versionFinder) table(last int) (first, end int) {
	first = s.start(last)
	if beforeTable[strings.ToLower(s.word(first-1))] {
		return first, last
	}
	last = first - 1 // the name was an alias
	if s.is(last, "as") {
		last--
	}
	return s.start(last), last
}

// start returns the first token of a qualified name such as shop.orders, given its last token.
func (s *versionFinder) start(last int) int {
	if s.is(last-1, ".") {
		return last - 2
	}
	return last
}

// beforeTable are the tokens that may precede a table name.
var beforeTable = map[string]bool{"from": true, "join": true, ",": true, "(": true, "describe": true, "desc": true, "show": true, "summarize": true}

func (s *versionFinder) name(first, last int) string {
	table := unquoted(s.word(last))
	if first == last {
		return table
	}
	return wire.JoinName(unquoted(s.word(first)), table)
}

func unquoted(name string) string {
	if inner, ok := strings.CutPrefix(name, `"`); ok {
		return strings.ReplaceAll(strings.TrimSuffix(inner, `"`), `""`, `"`)
	}
	return name
}
