package sql

import (
	"strings"
)

// Returning is the RETURNING clause of a statement:
//
//	DELETE FROM orders o WHERE id = 7 RETURNING *
//	INSERT INTO orders VALUES (7, 2.5) RETURNING id, 2 * price AS double
//
// Inserted and updated rows have their new values, and deleted rows their old values.
type Returning struct {
	Table string
	Alias string // the name of the table in the list
	List  []Returned
}

// Returned is an element of the list after RETURNING.
type Returned struct {
	Column string // set if the element is a plain column; "*": all columns
	As     string // output name; "": the column's name
	Text   string // as written
}

// Query returns the SELECT that evaluates the RETURNING list over from, a relation with the affected rows. * expands to
// columns.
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

// checkReturned rejects subqueries, window functions and merge_action() calls in a RETURNING item.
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

// plainColumn returns the column name and alias if a RETURNING item is a plain column reference, and otherwise "".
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

// OfOthers returns the first RETURNING column that is qualified with a table other than the target, such as news.city, or "".
// columns lists the target table's columns, because a.b may also be a field of column a.
func (r *Returning) OfOthers(columns []string) string {
	for _, item := range r.List {
		tokens := tokensOf(item.Text)
		for i := 0; i+2 < len(tokens); i++ {
			first := tokens[i]
			begins := first.isName() && tokens[i+1].is(".") && (i == 0 || !tokens[i-1].is("."))
			if begins && !strings.EqualFold(first.text, r.Alias) && !containsName(columns, first.text) {
				return first.text + "." + tokens[i+2].text
			}
		}
	}
	return ""
}

// MergeActionColumn is the RETURNING pseudo-column that holds MERGE's action on a row: INSERT, UPDATE or DELETE.
const MergeActionColumn = "merge_action"

// ReturnedRows is the relation name of the affected rows in a RETURNING query. It is not a valid table name.
const ReturnedRows = "returned rows"
