package sql

import (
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
	hasAlias := len(s.Tokens) == 4 && s.Is(2, "as") && s.Tokens[3].Name() != "" && s.Tokens[3].Text[0] != '`'
	if !s.Is(0, "select") || (len(s.Tokens) != 2 && !hasAlias) {
		return nil
	}

	literal := s.Tokens[1]
	p := &Ping{Column: literal.Text}
	if hasAlias {
		p.Column = s.Tokens[3].Value()
	}
	n, err := strconv.ParseInt(literal.Text, 10, 32)
	switch {
	case err == nil && strconv.FormatInt(n, 10) == literal.Text:
		p.Value = int32(n)
	case literal.Kind == syntax.Text && literal.Text == "'"+literal.Value()+"'" &&
		!strings.ContainsFunc(literal.Text, mayBeEscaped):
		p.Value = literal.Value()
	default:
		return nil
	}
	return p
}

// mayBeEscaped reports whether DuckDB might spell a character of a literal differently in a column name.
func mayBeEscaped(r rune) bool { return r < ' ' || r > '~' || r == '\\' }
