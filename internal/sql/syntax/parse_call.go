package syntax

import (
	"slices"
	"strings"
)

// call parses what follows a function's name.
func (p *parser) call(name Path) *Call {
	c := &Call{Name: name}
	p.expect("(")
	c.Distinct = p.acceptAny("DISTINCT", "ALL") == "DISTINCT"
	hasNullTreatment := p.seesAny("IGNORE", "RESPECT") && p.key(1) == "NULLS"
	switch {
	case p.sees(")") || p.sees("ORDER", "BY") || hasNullTreatment: // there are no arguments
	case name.Is("extract", "overlay", "position", "substring", "trim"):
		p.specialArguments(c)
	default:
		c.Args = commaList(p, p.argument)
	}
	c.OrderBy = p.orderBy()
	c.Nulls = p.acceptAny("IGNORE", "RESPECT")
	if c.Nulls != "" {
		p.expect("NULLS")
	}
	p.expect(")")

	if p.accept("WITHIN", "GROUP") {
		p.expect("(", "ORDER", "BY")
		c.WithinGroup = p.orderItems()
		p.expect(")")
	}
	if p.accept("FILTER", "(") {
		p.accept("WHERE")
		c.Filter = p.expr()
		p.expect(")")
	}
	c.ExportState = p.accept("EXPORT_STATE")
	if p.accept("OVER") {
		c.Over = p.window()
	}
	return c
}

func (p *parser) argument() Expr {
	if next := p.key(1); next != ":=" && next != "=>" {
		return p.expr()
	}
	start := p.pos
	name := p.label()
	p.next()
	return done(p, start, &NamedArg{Name: name, X: p.expr()})
}

var argumentWords = WordSet("BOTH FOR FROM IN LEADING PLACING TRAILING")

// specialArguments parses the arguments of a function for which the standard has keywords in place of commas.
func (p *parser) specialArguments(c *Call) {
	for c.Args == nil || argumentWords[p.key(0)] || (p.accept(",") && !p.endsList()) {
		var words []string
		for argumentWords[p.key(0)] {
			words = append(words, keyOf(p.next()))
		}
		c.Keywords = append(c.Keywords, strings.Join(words, " "))

		switch isFirst := c.Args == nil; {
		case isFirst && c.Name.Is("extract") && p.token(0).Kind == Word && p.key(1) == "FROM":
			c.Args = append(c.Args, p.wordLiteral())
		case isFirst && c.Name.Is("position"):
			c.Args = append(c.Args, p.exprFrom(precLike+1))
		default:
			c.Args = append(c.Args, p.argument())
		}
	}
	if slices.Max(c.Keywords) == "" {
		c.Keywords = nil
	}
}

// window parses name or ([name] [PARTITION BY …] [ORDER BY …] [frame]).
func (p *parser) window() *Window {
	start := p.pos
	if !p.accept("(") {
		return done(p, start, &Window{Base: p.ident()})
	}

	w := &Window{}
	if p.isName(0) && !p.sees("PARTITION", "BY") && !p.seesFrame() {
		w.Base = p.ident()
	}
	if p.accept("PARTITION", "BY") {
		w.PartitionBy = commaList(p, p.expr)
	}
	w.OrderBy = p.orderBy()
	if p.seesFrame() {
		w.Frame = p.frame()
	}
	p.expect(")")
	return done(p, start, w)
}

// namedWindow parses an entry of the WINDOW clause.
func (p *parser) namedWindow() *Window {
	start := p.pos
	name := p.ident()
	p.expect("AS")
	w := p.window()
	w.Name = name
	return done(p, start, w)
}
