package syntax

import "strings"

// primary parses an expression without operators. The caller sets its span.
func (p *parser) primary() Expr {
	switch t := p.token(0); {
	case t.IsUnterminated():
	case t.Kind == Number:
		return &Literal{Kind: NumberLiteral, Value: p.next().Text}
	case t.Kind == Text:
		return p.stringLiteral()
	case t.Kind == Hex:
		return &Literal{Kind: HexLiteral, Value: p.next().Value()}
	case t.Kind == Bits:
		return &Literal{Kind: BitsLiteral, Value: p.next().Value()}
	case t.Index() > 0:
		return p.param()
	case t.Kind == Symbol:
		return p.symbolPrimary()
	default:
		return p.wordPrimary()
	}
	return p.missingExpr()
}

// missingExpr records a syntax error, and returns a placeholder.
func (p *parser) missingExpr() Expr {
	p.unexpected()
	return NewNull()
}

func (p *parser) symbolPrimary() Expr {
	switch {
	case p.opensQuery(0):
		return &Subquery{Query: p.parenQuery()}
	case p.sees("("):
		return p.parenOrRow()
	case p.sees("["):
		return p.array()
	case p.sees("{"):
		return p.braces()
	case p.sees("*", "COLUMNS", "("):
		return p.unpack()
	case p.sees("*"):
		return p.star(nil)
	case p.sees("#") && p.token(1).Kind == Number:
		return p.opaqueTokens(OpaquePosition, 2)
	case p.sees("$") && p.isLabel(1):
		p.pos += 2
		return p.namedParameter(p.pos - 2)
	}
	return p.missingExpr()
}

func (p *parser) wordPrimary() Expr {
	switch key, next := p.key(0), p.key(1); {
	case key == "NULL":
		p.next()
		return NewNull()
	case key == "TRUE" || key == "FALSE":
		p.next()
		return NewBool(key == "TRUE")
	case key == "DEFAULT" && next != ".":
		p.next()
		return &Default{}
	case key == "CASE":
		return p.caseExpr()
	case (key == "CAST" || key == "TRY_CAST") && next == "(":
		return p.castCall()
	case (key == "EXISTS" || key == "ARRAY") && next == "(":
		p.next()
		return &Subquery{Kind: SubqueryKind(key), Query: p.parenQuery()}
	case key == "ARRAY" && next == "[":
		return p.array()
	case key == "MAP" && next == "{":
		return p.braces()
	case key == "LAMBDA" && p.continuesClause(1):
		return p.lambda()
	case key == "INTERVAL" && p.seesInterval():
		return p.interval()
	case p.seesTypedLiteral():
		return &Cast{Type: p.typeName(), X: p.stringLiteral(), Style: CastPrefix}
	case key == "ROW" && next == "(":
		return p.row()
	case reservedWords[key] && next == "(":
		return p.missingExpr()
	}

	path := p.path()
	switch {
	case p.sees("("):
		return p.call(path)
	case p.sees(".", "*"):
		p.next()
		return p.star(path)
	}
	return &ColumnRef{Path: path}
}

// stringLiteral parses a string. As in the standard, another string on a later line continues it.
func (p *parser) stringLiteral() *Literal {
	start := p.pos
	if !p.isString(0) {
		p.unexpected()
	}
	parts := []string{p.next().Value()}
	for p.isString(0) && strings.ContainsAny((*p.source)[p.token(-1).to:p.token(0).from], "\r\n") {
		parts = append(parts, p.next().Value())
	}
	return done(p, start, NewString(strings.Join(parts, "")))
}

func (p *parser) wordLiteral() *Literal {
	start := p.pos
	return done(p, start, &Literal{Kind: WordLiteral, Value: p.next().Text})
}

func (p *parser) param() *Param {
	start := p.pos
	return done(p, start, &Param{Index: p.next().Index()})
}

func (p *parser) parenOrRow() Expr {
	row := p.row()
	if len(row.Values) == 1 && p.key(-2) != "," {
		return &Paren{X: row.Values[0]}
	}
	return row
}

// row parses [ROW] ([x, …]).
func (p *parser) row() *Row {
	start := p.pos
	row := &Row{Keyword: p.accept("ROW")}
	if !p.accept("(", ")") {
		row.Values = parenList(p, p.expr)
	}
	return done(p, start, row)
}

func (p *parser) array() Expr {
	start := p.pos
	x := &Array{Keyword: p.accept("ARRAY")}
	p.expect("[")
	if !p.sees("]") {
		x.Elements = commaList(p, p.expr)
	}
	if len(x.Elements) == 1 && p.sees("FOR") {
		return p.comprehension(start, x.Elements[0])
	}
	p.expect("]")
	return x
}

func (p *parser) star(table Path) *Star {
	p.expect("*")
	x := &Star{Table: table}
	isSetOp := p.startsQuery(1) || p.key(1) == "ALL" || p.key(1) == "DISTINCT"
	if p.accept("EXCLUDE") || (!isSetOp && p.accept("EXCEPT")) {
		x.Exclude = oneOrList(p, p.columnRef)
	}
	if p.accept("REPLACE") {
		x.Replace = oneOrList(p, p.selectItem)
	}
	if p.accept("RENAME") {
		x.Rename = oneOrList(p, p.selectItem)
	}
	return x
}

// oneOrList parses item or (item, …).
func oneOrList[T any](p *parser, item func() T) []T {
	if p.sees("(") {
		return parenList(p, item)
	}
	return []T{item()}
}

func (p *parser) columnRef() *ColumnRef {
	start := p.pos
	return done(p, start, &ColumnRef{Path: p.path()})
}

func (p *parser) caseExpr() *Case {
	p.expect("CASE")
	x := &Case{}
	if !p.sees("WHEN") {
		x.X = p.expr()
	}
	for x.Whens == nil || p.sees("WHEN") {
		x.Whens = append(x.Whens, p.when())
	}
	x.Else = p.exprAfter("ELSE")
	p.expect("END")
	return x
}

func (p *parser) when() *When {
	start := p.pos
	p.expect("WHEN")
	condition := p.expr()
	p.expect("THEN")
	return done(p, start, &When{Condition: condition, Result: p.expr()})
}

func (p *parser) castCall() *Cast {
	x := &Cast{}
	if p.expectAny("CAST", "TRY_CAST") == "TRY_CAST" {
		x.Style = CastTry
	}
	p.expect("(")
	x.X = p.expr()
	p.expect("AS")
	x.Type = p.typeName()
	p.expect(")")
	return x
}

func (p *parser) lambda() *Lambda {
	p.expect("LAMBDA")
	params := commaList(p, p.ident)
	p.expect(":")
	return &Lambda{Params: params, Body: p.expr()}
}

// seesInterval reports whether the word INTERVAL starts an Interval, and is not a column or the type of a literal.
func (p *parser) seesInterval() bool {
	if p.isString(1) || p.token(1).Kind == Parameter {
		return intervalUnits[p.key(2)]
	}
	return p.token(1).Kind == Number || (p.key(1) == "(" && !p.isString(p.after(1)))
}

func (p *parser) interval() *Interval {
	p.expect("INTERVAL")
	return &Interval{X: p.exprFrom(precPrimary), Unit: p.intervalUnit()}
}
