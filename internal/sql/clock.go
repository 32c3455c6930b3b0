package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// clocks are the SQL functions that are called without parentheses, such as CURRENT_DATE.
var clocks = syntax.WordSet(
	"CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER CURRENT_ROLE LOCALTIME LOCALTIMESTAMP",
)

// clock reads a function without parentheses. CURRENT_TIMESTAMP and CURRENT_DATE are resolved like columns; see
// expr.Clock.
func (p *parser) clock() node {
	t := p.next()
	if p.sees("(") || p.sees(".") || expr.Clock(t.text) == nil {
		p.fail(Lacks(strings.ToLower(t.text) + "()"))
	}
	return node{e: expr.Col(t.text)}
}

// Clocks returns the time functions without parentheses in a statement, such as current_date, and the tables whose
// columns could have their names. Both are nil if there is no such function.
func Clocks(text string) (names []string, tables []syntax.Table) {
	s := syntax.First(text)
	for i, t := range s.Tokens {
		if t.Kind != syntax.Word || s.IsSymbol(i-1, ".") || s.IsSymbol(i+1, "(") || s.Is(i-1, "as") {
			continue
		}
		name := strings.ToLower(t.Text)
		if _, isTime := timeFunctions[name]; isTime && clocks[upper(name)] && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if names == nil {
		return nil, nil
	}
	return names, s.Tables()
}

// intervalCounts maps the units of INTERVAL n UNIT to the type to which DuckDB converts n.
var intervalCounts = map[string]string{
	"year":    "INTEGER",
	"quarter": "INTEGER",
	"month":   "INTEGER",
	"week":    "INTEGER",
	"day":     "INTEGER",
	"hour":    "BIGINT",
	"minute":  "BIGINT",
	"second":  "DOUBLE",
}

// interval reads INTERVAL '7 days', INTERVAL '7' DAY or INTERVAL 7 DAY, as CAST('7 days' AS INTERVAL).
func (p *parser) interval() node {
	p.next()
	count := p.next()
	unit := strings.TrimSuffix(strings.ToLower(p.at(0).text), "s")
	countType := intervalCounts[unit]
	switch {
	case count.kind == str && strings.Contains(count.text, " ") &&
		(p.at(0).kind != word || isReserved(p.at(0)) || p.sees("END")):
		return p.castAs(node{e: expr.Str(count.text)}, "INTERVAL", "INTERVAL")
	case p.at(0).kind != word || countType == "" || p.at(1).is("TO") || !isDigits(strings.TrimPrefix(count.text, "-")):
		p.fail(Lacks("this form of INTERVAL").WithHint("write a whole number and one unit, as in INTERVAL 7 DAY"))
		return p.nothing()
	}
	p.next()

	name := count.text
	if count.kind == str {
		name = syntax.QuoteText(name)
	}
	name = "CAST(" + name + " AS DOUBLE)"
	if countType != "DOUBLE" {
		name = "CAST(trunc(" + name + ") AS " + countType + ")"
	}
	n := p.castAs(node{e: expr.Str(count.text + " " + unit)}, "INTERVAL", "")
	p.spellings[n.e] = func([]string) string { return "to_" + unit + "s(" + name + ")" }
	return n
}
