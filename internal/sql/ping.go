package sql

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Ping is a query of one integer or string literal, such as the SELECT 1 with which drivers and pools test a
// connection. A node answers it without DuckDB.
type Ping struct {
	Column string
	Value  any // int32 or string
}

// ParsePing parses SELECT literal [AS name]. It returns nil for other statements.
func ParsePing(s syntax.Statement) *Ping {
	if (s.Len() != 2 && s.Len() != 4) || !s.StartsWith("select") { // spares other statements the parser
		return nil
	}
	tree := s.Tree()
	items := slices.Collect(syntax.All[*syntax.SelectItem](tree))
	if len(items) != 1 || items[0].End() != tree.Pos().End() {
		return nil
	}
	literal, isLiteral := items[0].X.(*syntax.Literal)
	if !isLiteral {
		return nil
	}

	text := literal.Written()
	p := &Ping{Column: cmp.Or(items[0].Alias.Name, text)}
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err == nil && strconv.FormatInt(n, 10) == text:
		p.Value = int32(n)
	case text == "'"+literal.Value+"'" && !strings.ContainsFunc(text, mayBeEscaped):
		p.Value = literal.Value
	default:
		return nil
	}
	return p
}

// mayBeEscaped reports whether DuckDB might spell a character of a literal differently in a column name.
func mayBeEscaped(r rune) bool { return r < ' ' || r > '~' || r == '\\' }
