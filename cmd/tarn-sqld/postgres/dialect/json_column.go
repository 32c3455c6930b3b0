package dialect

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// jsonColumns marks the JSON columns that are used in ways which only jsonb allows, because Tarn stores jsonb as JSON
// text:
//
//	SELECT j, count(*) FROM t WHERE j <> k GROUP BY j
//	SELECT pg_jsonb(j) AS j, count(*) FROM t WHERE j::json <> k::json GROUP BY pg_jsonb(j)
func jsonColumns(st syntax.Statement, s Session) (syntax.Statement, error) {
	e := newEditor(st)
	groups := e.groupsRows()
	all := e.columnReferences()
	if !groups && !slices.ContainsFunc(all, e.isJSONBOperand) {
		return st, nil
	}

	columns := e.columnTypes(s)
	all = slices.DeleteFunc(all, func(c span) bool { return columns[e.referencedName(c)] != value.JSON })
	grouped := map[string]bool{}
	for _, c := range all {
		if groups && e.isListItem(c) {
			grouped[e.referencedName(c)] = true
		}
	}

	isSelectItem := e.selectItems()
	for _, c := range all {
		switch {
		case !grouped[e.referencedName(c)]:
			if e.isJSONBOperand(c) {
				e.wrap(c, "", "::json")
			}
		case isSelectItem[c]:
			e.wrap(c, "pg_jsonb(", ") AS "+e.Tokens[c.end-1].Text)
		default:
			e.wrap(c, "pg_jsonb(", ")")
		}
	}
	return e.result(), nil
}

// groupsRows reports whether a query looks for equal rows.
func (o *outline) groupsRows() bool {
	for i := range o.Tokens {
		isSetOperator := o.isOneOf(i, "intersect", "except") || (o.Is(i, "union") && !o.Is(i+1, "all"))
		if isSetOperator || o.Is(i, "group", "by") || o.Is(i, "partition", "by") ||
			(o.Is(i, "distinct") && !o.Is(i+1, "from")) {
			return !o.isOneOf(0, "create", "alter") ||
				slices.ContainsFunc(o.Tokens, func(t syntax.Token) bool { return t.Is("select") })
		}
	}
	return false
}

// columnReferences returns the terms that are plain or qualified names in an expression.
func (o *outline) columnReferences() (all []span) {
	isTable := map[int]bool{}
	for _, t := range o.Tables() {
		isTable[t.Start] = true
	}
	for i := range o.Tokens {
		c := o.termFrom(i)
		isAlias := o.Is(i-1, "as") || o.termUpTo(i).len() > 0
		if o.isColumn(c) && !isAlias && !o.isTarget[i] && !o.isInColumnList(i) && !isTable[i] &&
			!o.isOneOf(i-1, "table", "view") {
			all = append(all, c)
		}
	}
	return all
}

func (o *outline) isColumn(s span) bool {
	return s.len()%2 == 1 && o.termFrom(s.start) == s && o.isName(s.end-1) && (s.len() == 1 || o.IsSymbol(s.end-2, "."))
}

// isInColumnList reports whether token i is in a list such as USING (a, b) or INTO t (a, b).
func (o *outline) isInColumnList(i int) bool {
	open := o.parent[i]
	table := o.termUpTo(open)
	return open >= 0 && !o.isQuery(open+1) && (o.isOneOf(open-1, "using", "insert", "conflict") ||
		(table.len() > 0 &&
			(o.isOneOf(table.start-1, "into", "as", "with", "view") || o.termUpTo(table.start).len() > 0)))
}

func (o *outline) referencedName(column span) string {
	return strings.ToLower(o.Tokens[column.end-1].Name())
}

// isJSONBOperand reports whether a column is beside an operator of jsonb, and the other operand may be JSON.
func (o *outline) isJSONBOperand(c span) bool {
	operators := []string{"=", "<>", "!=", "<", "<=", ">", ">=", "||"}
	mayBeJSON := func(i int) bool { return o.isName(i) || o.isOneOf(i, "(", ")") || o.isDocumentOperand(i) }
	isAssigned := o.IsSymbol(c.start-1, "=") && o.isTarget[o.chainUpTo(c.start-1).start]
	return (o.isOneOf(c.end, operators...) && mayBeJSON(c.end+1)) ||
		(o.isOneOf(c.start-1, operators...) && mayBeJSON(c.start-2) && !isAssigned) ||
		o.isOneOf(c.end, "@>", "<@") || o.isOneOf(c.start-1, "@>", "<@") || o.Is(c.start-2, "distinct", "from") ||
		(o.Is(c.end, "in") && o.isQuery(c.end+2))
}

func (o *outline) isListItem(c span) bool {
	isArgument := o.isCall(o.parent[c.start]-1) && !o.isOneOf(o.parent[c.start]-1, "over", "rollup", "cube")
	return o.Is(c.start-1, "distinct") ||
		(!isArgument && o.isOneOf(c.start-1, "select", "by", ",") &&
			(!o.isKind(c.end, syntax.Symbol) || o.isOneOf(c.end, ",", ")")))
}

// selectItems returns the items of all select lists, with their aliases.
func (o *outline) selectItems() map[span]bool {
	all := map[span]bool{}
	for i := range o.Tokens {
		if o.isOneOf(i, "select", "returning") {
			for _, item := range o.selectList(i) {
				all[item] = true
			}
		}
	}
	return all
}
