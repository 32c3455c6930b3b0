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
	With  Range
	Table string
	Alias string // the name of the table in the list
	List  []Returned
}

// Returned is an element of the list after RETURNING.
type Returned struct {
	Range
	Star   bool   // all columns
	Column string // set if the element is a plain column
	As     string // output name of a plain column; "": the column's name
}

// MergeActionColumn is the RETURNING pseudo-column that holds MERGE's action on a row: INSERT, UPDATE or DELETE.
const MergeActionColumn = "merge_action"

// ReturnedRows is the relation name of the rows that a node sends with a query, for RETURNING or ON CONFLICT. It is not
// a valid table name.
const ReturnedRows = "returned rows"

// Query returns the query that evaluates the RETURNING list over ReturnedRows. * expands to columns.
func (r *Returning) Query(columns []string) string {
	var list []snippet
	for _, item := range r.List {
		if !item.Star {
			list = append(list, item.sql())
			continue
		}
		for _, name := range columns {
			list = append(list, column(r.Alias, name))
		}
	}
	return string(build("%sSELECT %s FROM %s AS %s",
		optional("%s ", r.With), separated(list, ", "), quotedName(ReturnedRows), quotedName(r.Alias)))
}

// ForeignColumn returns the first RETURNING column that is qualified with a table other than the target, such as
// news.city, or "". columns lists the target table's columns, because a.b may also be a field of column a.
func (r *Returning) ForeignColumn(columns []string) string {
	for _, item := range r.List {
		for i := range item.outsideSubqueries {
			first := item.at(i)
			begins := first.isName() && item.at(i+1).is(".") && !item.at(i-1).is(".") && !item.at(i+3).is("(")
			if begins && !strings.EqualFold(first.text, r.Alias) && !containsName(columns, first.text) {
				return first.text + "." + item.at(i+2).text
			}
		}
	}
	return ""
}

// returning reads RETURNING and its list, if the statement has them.
func (p *parser) returning(with Range, table, alias string) *Returning {
	if !p.accept("RETURNING") {
		return nil
	}
	r := &Returning{With: with, Table: table, Alias: alias}
	for more := true; more && p.err == nil; more = p.accept(",") {
		if p.sees("DISTINCT") || p.sees("ALL") {
			p.syntaxError()
		}
		start := p.pos
		r.List = append(r.List, returnedOf(p.clauseUntil(","), alias))
		p.checkReturned(p.since(start))
	}
	return r
}

func (p *parser) checkReturned(r Range) {
	p.checkScalar(r)
	for i := range r.outsideSubqueries {
		if r.at(i).is(MergeActionColumn) && r.at(i+1).is("(") {
			p.fail(unsupported("merge_action() with brackets").WithHint("it is a column: RETURNING merge_action, *"))
		}
	}
}

// returnedOf recognizes *, and a column with an optional output name.
func returnedOf(r Range, alias string) Returned {
	item := Returned{Range: r}
	if r.at(1).is(".") && r.at(0).isName() && strings.EqualFold(r.at(0).text, alias) {
		r = r.slice(2, len(r.tokens))
	}

	switch first, n := r.at(0), len(r.tokens); {
	case n == 1 && first.is("*"):
		item.Star = true
	case !first.isName() || isReserved(first):
	case n == 1:
		item.Column = first.text
	case n == 3 && r.at(1).is("AS") && r.at(2).isName(),
		n == 2 && r.at(1).isName() && !isReserved(r.at(1)) && !r.at(1).is("ISNULL") && !r.at(1).is("NOTNULL"):
		item.Column = first.text
		item.As = r.at(n - 1).text
	}
	return item
}
