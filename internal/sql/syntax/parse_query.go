package syntax

import "strings"

// startsQuery reports whether a query starts at the n-th token.
func (p *parser) startsQuery(n int) bool { return p.startsQueryBody(n) || p.opensQuery(n) }

// startsQueryBody is like startsQuery, but only for a query that starts with a keyword.
func (p *parser) startsQueryBody(n int) bool {
	switch p.key(n) {
	case "SELECT", "FROM", "DESC":
		return true
	case "VALUES":
		return p.key(n+1) == "("
	case "DESCRIBE", "SHOW", "SUMMARIZE":
		return p.continuesClause(n+1) || p.key(n+1) == "FROM"
	case "WITH", "TABLE", "PIVOT", "PIVOT_WIDER", "UNPIVOT", "PIVOT_LONGER":
		return p.continuesClause(n + 1)
	}
	return false
}

func (p *parser) query() *Query {
	start := p.pos
	return done(p, start, p.queryAfter(p.with()))
}

func (p *parser) parenQuery() *Query {
	p.expect("(")
	q := p.query()
	p.expect(")")
	return q
}

// queryAfter parses the rest of a query, after its optional WITH clause.
func (p *parser) queryAfter(with *With) *Query {
	return &Query{With: with, Body: p.setOps(unionLevel), OrderBy: p.orderBy(), Limit: p.limit(), Locking: p.locking()}
}

func (p *parser) with() *With {
	start := p.pos
	if !p.accept("WITH") {
		return nil
	}
	isRecursive := p.key(1) != "AS" && p.accept("RECURSIVE")
	return done(p, start, &With{Recursive: isRecursive, CTEs: commaList(p, p.cte)})
}

func (p *parser) cte() *CTE {
	defer p.leave(p.enter())
	start := p.pos
	c := &CTE{Name: p.ident()}
	if p.sees("(") {
		c.Columns = p.identList()
	}
	if p.accept("USING", "KEY") {
		c.Key = parenList(p, p.selectItem)
	}

	p.expect("AS")
	c.Materialized = p.acceptAny("MATERIALIZED")
	if c.Materialized == "" && p.accept("NOT", "MATERIALIZED") {
		c.Materialized = "NOT MATERIALIZED"
	}
	p.expect("(")
	c.Body = p.rowStatement()
	p.expect(")")
	return done(p, start, c)
}

// The precedence of set operations.
const (
	unionLevel = iota + 1
	intersectLevel
)

var setOpLevels = map[string]int{"UNION": unionLevel, "EXCEPT": unionLevel, "INTERSECT": intersectLevel}

// setOps parses query bodies that are joined by set operations of at least the given level.
func (p *parser) setOps(least int) QueryBody {
	defer p.leave(p.enter())
	start := p.pos
	body := p.queryBody()
	for setOpLevels[p.key(0)] >= least {
		op := &SetOp{Left: body, Op: keyOf(p.next())}
		op.All = p.acceptAny("ALL", "DISTINCT") == "ALL"
		op.ByName = p.accept("BY", "NAME")
		op.Right = p.setOps(setOpLevels[op.Op] + 1)
		body = done(p, start, op)
		p.grow()
	}
	return body
}

func (p *parser) queryBody() QueryBody {
	start := p.pos
	switch p.key(0) {
	case "(":
		return p.parenQuery()
	case "SELECT", "FROM":
		return done(p, start, p.selectBody())
	case "VALUES":
		return p.values()
	case "TABLE":
		p.next()
		return done(p, start, &TableQuery{Table: p.versionedTable(Operand)})
	case "DESCRIBE", "DESC", "SHOW", "SUMMARIZE":
		return done(p, start, p.describe())
	case "PIVOT", "PIVOT_WIDER":
		return done(p, start, p.pivot())
	case "UNPIVOT", "PIVOT_LONGER":
		return p.unpivot()
	}
	p.unexpected()
	return &Select{}
}

func (p *parser) selectBody() *Select {
	s := &Select{FromFirst: p.sees("FROM"), From: p.fromList("FROM")}
	if p.accept("SELECT") {
		s.Distinct = p.acceptAny("DISTINCT", "ALL") == "DISTINCT"
		if s.Distinct && p.accept("ON") {
			s.DistinctOn = parenList(p, p.expr)
		}
		s.Items = p.selectItems()
	} else {
		s.Items = SelectAll().Items
	}
	if !s.FromFirst {
		s.From = p.fromList("FROM")
	}

	s.Where = p.exprAfter("WHERE")
	s.GroupByAll = p.accept("GROUP", "BY", "ALL")
	if !s.GroupByAll && p.accept("GROUP") {
		p.expect("BY")
		s.GroupBy = commaList(p, p.groupKey)
	}
	s.Having = p.exprAfter("HAVING")
	if p.accept("WINDOW") {
		s.Windows = commaList(p, p.namedWindow)
	}
	s.Qualify = p.exprAfter("QUALIFY")
	s.Sample = p.sample("USING", "SAMPLE")
	return s
}

func (p *parser) selectItems() []*SelectItem { return commaList(p, p.selectItem) }

func (p *parser) selectItem() *SelectItem {
	start := p.pos
	item := &SelectItem{Alias: p.prefixAlias(), X: p.expr()}
	if item.Alias.Name == "" && (p.accept("AS") || p.isPlainName(0)) {
		item.Alias = p.label()
	}
	return done(p, start, item)
}

// prefixAlias parses the optional alias in SELECT a: x and FROM a: t.
func (p *parser) prefixAlias() Ident {
	if p.key(1) != ":" {
		return Ident{}
	}
	alias := p.ident()
	p.expect(":")
	return alias
}

func (p *parser) groupKey() Expr {
	defer p.leave(p.enter())
	start := p.pos
	set := &GroupingSet{Kind: "GROUPING SETS"}
	if p.sees("ROLLUP", "(") || p.sees("CUBE", "(") {
		set.Kind = keyOf(p.next())
	} else if !p.accept("GROUPING", "SETS") {
		return p.expr()
	}
	set.Args = parenList(p, p.groupKey)
	return done(p, start, set)
}

func (p *parser) orderBy() []*OrderItem {
	if !p.accept("ORDER") {
		return nil
	}
	p.expect("BY")
	return p.orderItems()
}

func (p *parser) orderItems() []*OrderItem { return commaList(p, p.orderItem) }

func (p *parser) orderItem() *OrderItem {
	start := p.pos
	item := &OrderItem{}
	if p.sees("ALL") {
		item.X = p.wordLiteral()
	} else {
		item.X = p.expr()
	}
	item.Direction = strings.TrimSuffix(p.acceptAny("ASC", "DESC", "ASCENDING", "DESCENDING"), "ENDING")
	if p.accept("NULLS") {
		item.Nulls = p.expectAny("FIRST", "LAST")
	}
	return done(p, start, item)
}

// limit parses an optional LIMIT or FETCH, and an optional OFFSET before or after it.
func (p *parser) limit() *Limit {
	if !p.seesAny("LIMIT", "OFFSET", "FETCH") {
		return nil
	}
	start := p.pos
	l := &Limit{Offset: p.offset()}
	switch {
	case p.accept("LIMIT", "ALL"):
	case p.accept("LIMIT"):
		l.Count = p.expr()
		l.Percent = p.acceptAny("%", "PERCENT") != ""
	case p.accept("FETCH"):
		p.expectAny("FIRST", "NEXT")
		l.Count = NewInt(1)
		if !p.seesAny("ROW", "ROWS") {
			l.Count = p.expr()
		}
		p.expectAny("ROW", "ROWS")
		p.expect("ONLY")
	}
	if l.Offset == nil {
		l.Offset = p.offset()
	}
	return done(p, start, l)
}

func (p *parser) offset() Expr {
	x := p.exprAfter("OFFSET")
	if x != nil {
		p.acceptAny("ROW", "ROWS")
	}
	return x
}

func (p *parser) values() *Values {
	start := p.pos
	p.expect("VALUES")
	v := &Values{Rows: []*Row{p.valuesRow()}}
	for p.accept(",") && p.sees("(") {
		v.Rows = append(v.Rows, p.valuesRow())
	}
	return done(p, start, v)
}

func (p *parser) valuesRow() *Row {
	start := p.pos
	return done(p, start, &Row{Values: parenList(p, p.expr)})
}

func (p *parser) describe() *Describe {
	d := &Describe{Verb: keyOf(p.next())}
	switch {
	case p.startsQuery(0):
		d.Query = p.query()
	case p.accept("ALL", "TABLES"):
		d.Listing = "ALL TABLES"
	case p.accept("TABLES", "FROM") || p.accept("TABLES", "IN"):
		d.Listing = "TABLES"
		d.From = p.path()
	case p.seesAny("ALL", "DATABASES", "SCHEMAS", "TABLES", "VARIABLES") && p.key(1) != ".":
		d.Listing = keyOf(p.next())
	case !p.endsList():
		d.Table = p.versionedTable(Operand)
	}
	return d
}

func (p *parser) pivot() *Pivot {
	p.next()
	v := &Pivot{Source: p.fromItem()}
	if p.accept("ON") {
		v.On = commaList(p, p.pivotColumn)
	}
	if p.accept("USING") {
		v.Using = p.selectItems()
	}
	if p.accept("GROUP", "BY") {
		v.GroupBy = commaList(p, p.expr)
	}
	return v
}

// pivotColumn parses an item of PIVOT … ON. IN introduces values only after an operand without operators; otherwise it
// is a part of the expression.
func (p *parser) pivotColumn() *PivotColumn {
	start := p.pos
	c := &PivotColumn{X: p.exprFrom(precPostfix)}
	switch {
	case !p.sees("IN", "("):
		c.X = p.operators(start, c.X, precArrow)
	case p.opensQuery(1):
		p.next()
		c.Query = p.parenQuery()
	default:
		p.next()
		c.Values = parenList(p, p.selectItem)
	}
	return done(p, start, c)
}
