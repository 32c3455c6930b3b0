package duck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB has no syntax tree for a PIVOT with inferred columns, because it expands it into several statements. Such statements
// are checked by their words, which may reject more than necessary.

func isPivot(t syntax.Token) bool { return t.Is("pivot") || t.Is("pivot_wider") }

// checkPivot rejects a statement with a PIVOT that may do more than read tables. Quoted text is checked like the rest, so that
// safety does not depend on agreeing with DuckDB about where quotes end.
func checkPivot(text string) error {
	s := syntax.First(strings.Map(withoutQuoting, text))
	first := slices.IndexFunc(s.Tokens, func(t syntax.Token) bool { return !t.IsSymbol("(") })
	if first < 0 || !slices.Contains([]string{"PIVOT", "PIVOT_WIDER", "SELECT", "FROM", "WITH", "DESCRIBE", "SUMMARIZE"}, s.Word(first)) {
		return ErrOnlyReads
	}

	exports := false
	for i, t := range s.Tokens {
		word := t.Name()
		isCall := s.IsSymbol(i+1, "(")
		if err := refused(word); err != nil && isCall {
			return err
		}

		exports = exports || word == "export" || word == "import"
		writes := slices.Contains([]string{"insert", "update", "delete", "merge", "copy", "truncate"}, word) && (s.IsSymbol(i-1, "(") || s.IsSymbol(i-1, ")"))
		escapes := word == "u" && s.IsSymbol(i+1, "&") && s.Tokens[i+1].Start() == t.End() // U&"…" can spell any name
		if writes || escapes || word == "pragma" || word == "database" && exports || word == "current_setting" && isCall {
			return &Error{Kind: "Not implemented", Message: fmt.Sprintf("%q is not supported in a PIVOT that does not name its columns: ON … IN (…)", t.Text)}
		}
	}
	return nil
}

// withoutQuoting maps quotes and all characters that DuckDB may take for white space to spaces, and other punctuation to commas.
func withoutQuoting(r rune) rune {
	switch {
	case r <= ' ' || r > '~' || strings.ContainsRune("'\"`$", r):
		return ' '
	case 'a' <= r|0x20 && r|0x20 <= 'z' || '0' <= r && r <= '9' || strings.ContainsRune("_()&", r):
		return r
	}
	return ','
}
