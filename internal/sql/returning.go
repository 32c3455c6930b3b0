package sql

import (
	"strings"
)

// Returning is what a statement returns about the rows that it has added, changed or deleted:
//
//	DELETE FROM orders o WHERE id = 7 RETURNING *
//	INSERT INTO orders VALUES (7, 2.5) RETURNING id, 2 * price AS double
//
// The rows have the values of the table after the statement, and deleted rows those before.
type Returning struct {
	Table string
	Alias string // the name of the table in the list
	List  []Returned
}

// Returned is an element of the list after RETURNING.
type Returned struct {
	Column string // of the table, if it is nothing else; "*": all columns
	As     string // its name in the result; "": that of the column
	Text   string // as written
}

// Query returns the query for the list over a relation with rows of the table. columns are those of *.
func (r *Returning) Query(from string, columns []string) string {
	var list []string
	for _, item := range r.List {
		if item.Column != "*" {
			list = append(list, item.Text)
			continue
		}
		for _, name := range columns {
			list = append(list, column(r.Alias, name))
		}
	}
	return "SELECT " + strings.Join(list, ", ") + " FROM " + quote(from) + " AS " + quote(r.Alias)
}

// returning reads RETURNING and its list, if the statement has them.
func (p *parser) returning(table, alias string) *Returning {
	if !p.accept("RETURNING") {
		return nil
	}
	r := &Returning{Table: table, Alias: alias}
	for more := true; more && p.err == nil; more = p.accept(",") {
		start := p.pos
		text := p.textUntil(",")
		tokens := p.in[start:p.pos]
		p.checkReturned(tokens)
		column, as := plainColumn(tokens, alias)
		r.List = append(r.List, Returned{Column: column, As: as, Text: text})
	}
	return r
}

// checkReturned refuses what needs more than one row at a time.
func (p *parser) checkReturned(tokens []token) {
	for i, t := range tokens {
		switch {
		case t.is("SELECT") || t.is("FROM") && i > 0 && tokens[i-1].is("("):
			p.fail(unsupported("a subquery in RETURNING").WithHint("SELECT from the other table afterwards"))
		case t.is(MergeActionColumn) && i+1 < len(tokens) && tokens[i+1].is("("):
			p.fail(unsupported("merge_action() with brackets").WithHint("it is a column: RETURNING merge_action, *"))
		case t.is("OVER") && i > 0 && tokens[i-1].is(")"):
			p.fail(unsupported("a window function in RETURNING").WithHint("SELECT from the table afterwards"))
		}
	}
}

// plainColumn returns the column that an element of a list is, and its name in the result. It returns "" for all other
// expressions.
func plainColumn(tokens []token, alias string) (column, as string) {
	if len(tokens) > 2 && tokens[1].is(".") && strings.EqualFold(tokens[0].text, alias) {
		tokens = tokens[2:]
	}
	named := len(tokens) == 3 && tokens[1].is("AS") || len(tokens) == 2
	if named && tokens[0].isName() && tokens[len(tokens)-1].isName() {
		return tokens[0].text, tokens[len(tokens)-1].text
	}
	if len(tokens) == 1 && (tokens[0].isName() || tokens[0].is("*")) {
		return tokens[0].text, ""
	}
	return "", ""
}

// OfOthers returns the first column in the list that has the name of another table before it, such as news.city, or "".
// columns are those of the table: a.b may be a field of the column a.
func (r *Returning) OfOthers(columns []string) string {
	for _, item := range r.List {
		tokens, err := scan(item.Text)
		for i := 0; err == nil && i+2 < len(tokens); i++ {
			first := tokens[i]
			begins := first.isName() && tokens[i+1].is(".") && (i == 0 || !tokens[i-1].is("."))
			if begins && !strings.EqualFold(first.text, r.Alias) && !containsName(columns, first.text) {
				return first.text + "." + tokens[i+2].text
			}
		}
	}
	return ""
}

// MergeActionColumn is the column with what MERGE has done with a row: INSERT, UPDATE or DELETE. Only RETURNING has it.
const MergeActionColumn = "merge_action"

// ReturnedRows is the name of the rows in a query for RETURNING. No table can have it.
const ReturnedRows = "returned rows"
