package sql

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// repeatRow turns INSERT INTO t VALUES ($1, $2), to be run n times, into the text of one INSERT with n rows, whose
// parameters continue: ($1, $2), ($3, $4) and so on. It refuses statements for which that would change the meaning.
func repeatRow(s syntax.Statement, n int) (string, error) {
	for len(s.Tokens) > 0 && s.IsSymbol(len(s.Tokens)-1, ";") {
		s = s.Until(len(s.Tokens) - 1)
	}
	start := slices.IndexFunc(s.Tokens, func(t syntax.Token) bool { return t.Is("values") }) + 1
	row := s.From(start)
	hasQuery := slices.ContainsFunc(row.Tokens, func(t syntax.Token) bool { return t.Is("select") || t.Is("from") })
	if !s.Is(0, "insert", "into") || !row.IsSymbol(0, "(") || s.Closing(start) != len(s.Tokens)-1 || hasQuery ||
		s.Until(start).Parameters() > 0 {
		return "", fault.Errorf(fault.Unsupported, "only a plain INSERT INTO … VALUES with one row can be repeated").
			WithHint("run the statement once for each row of parameters")
	}
	if n > MaxBytes/len(row.String()) {
		return "", fault.Errorf(fault.Unsupported, "the statement is too long to be repeated %d times", n).
			WithHint("send fewer rows of parameters at once")
	}

	rows := make([]string, n)
	for i := range rows {
		rows[i] = shifted(row, i*row.Parameters()).String()
	}
	return s.Until(start).String() + " " + strings.Join(rows, ","), nil
}

// shifted returns a copy of s whose parameter numbers are higher by offset.
func shifted(s syntax.Statement, offset int) syntax.Statement {
	s.Tokens = slices.Clone(s.Tokens)
	for i, t := range s.Tokens {
		if t.Kind == parameter {
			s.Tokens[i].Text = "$" + strconv.Itoa(t.Index()+offset)
		}
	}
	return s
}
