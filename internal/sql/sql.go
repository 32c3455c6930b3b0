package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Parse reads one SELECT over one table; a semicolon may end it.
//
// A position in GROUP BY is replaced by its expression, and SELECT DISTINCT becomes a GROUP BY of every output column.
// Aliases are resolved by the node, which knows the table's columns.
func Parse(query string) (*expr.Query, error) {
	p, err := newStatementParser(query)
	if err != nil {
		return nil, err
	}

	var q *expr.Query
	tree := p.query()
	p.lower(func(l *lowerer) { q = l.query(tree) })
	if p.err != nil {
		return nil, p.err
	}
	return q, nil
}

// ParseExpr reads one expression over the columns of a table, such as a
// filter. Aggregates are refused. A qualifier other than the table's name is a struct column.
func ParseExpr(table, text string) (*expr.Expr, error) {
	list, err := ParseExprs(table, text)
	if err != nil {
		return nil, err
	}
	if len(list) != 1 {
		return nil, fault.Errorf(fault.InvalidArgument, "%q has %d expressions; expected one", text, len(list)).
			WithHint("join conditions with AND or OR")
	}
	return list[0], nil
}

// ParseExprs reads comma-separated expressions, such as a GROUP BY list. Aggregates are rejected.
func ParseExprs(table, text string) ([]*expr.Expr, error) {
	items, err := ParseItems(table, text)
	if err != nil {
		return nil, err
	}
	list := make([]*expr.Expr, len(items))
	for i, item := range items {
		if item.As != "" {
			return nil, fault.Errorf(fault.InvalidArgument,
				"%q has an AS alias, which is only allowed in a select list", text)
		}
		if err := aggregateError(item.Expr, "here"); err != nil {
			return nil, err
		}
		list[i] = item.Expr
	}
	return list, nil
}

// ParseItems reads a select list: expressions and aggregates with commas
// between them, each with an optional AS name. The list "*" is empty: every
// column.
func ParseItems(table, text string) ([]expr.Item, error) {
	p, err := newParser(text)
	if err != nil {
		return nil, err
	}
	p.fragment = true
	if p.sees("DISTINCT") {
		return nil, notAList(text)
	}
	list := parseAt(p, p.input.ItemsAt)
	p.endList()

	var items []expr.Item
	p.lower(func(l *lowerer) {
		items = l.items(list)
		_, alias := wire.SplitName(table)
		l.resolveQualifiers(list, table, alias)
	})
	return items, p.err
}

// ParseOrder reads an ORDER BY list: expressions with optional ASC or DESC
// and NULLS FIRST or NULLS LAST. Nulls come last unless told otherwise.
func ParseOrder(text string) ([]expr.Order, error) {
	p, err := newParser(text)
	if err != nil {
		return nil, err
	}
	p.fragment = true
	list := parseAt(p, p.input.OrderAt)
	p.endList()

	var keys []expr.Order
	p.lower(func(l *lowerer) { keys = l.orderBy(list) })
	return keys, p.err
}

// endList rejects any text after a standalone expression list, so that a flag's value cannot inject a clause such as
// FROM or WHERE.
func (p *parser) endList() {
	if p.sees("FROM") || p.seesWord(clauseWords) {
		p.fail(notAList(p.text))
	}
	if p.at(-1).is(",") {
		p.syntaxError()
	}
	if !p.ended() {
		if err := p.refuseDialect(); err != nil {
			p.fail(err)
		}
	}
	p.finish()
}

// clauseWords are the keywords that may start a clause after FROM.
var clauseWords = syntax.WordSet("WHERE GROUP HAVING ORDER LIMIT OFFSET FETCH")

func notAList(text string) error {
	return fault.Errorf(fault.InvalidArgument, "%q has extra text after the expression list", text).
		WithHint("give each clause its own flag, or write the whole statement: tarn query 'SELECT … FROM …'")
}

// MaxBytes is the maximum length of a query's text.
const MaxBytes = 16 << 20

// upper converts a keyword to upper case.
func upper(s string) string { return strings.ToUpper(s) }
