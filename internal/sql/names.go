package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// qualifiedName reads the name of a table or view, and the schema in front of it, if there is one.
func (p *parser) qualifiedName() (in, name string) {
	in, name = p.writtenName()
	return p.resolve(RelationName, in, name)
}

// writtenName is qualifiedName for a name that is not looked up.
func (p *parser) writtenName() (in, name string) {
	name = p.name()
	if !p.sees(".") || !p.at(1).isName() {
		return "", name
	}

	p.next()
	if wire.IsSystemSchema(name) && !strings.EqualFold(name, "system") {
		p.fail(unsupported("the schema " + name).WithHint("tarn table list"))
	}
	return name, p.next().text
}

// tableName reads the name of a table or view: orders, or shop.orders.
func (p *parser) tableName() string { return wire.JoinName(p.qualifiedName()) }

// createView parses the rest of CREATE [OR REPLACE] VIEW [IF NOT EXISTS] name [(columns)] [WITH (option)] AS query.
func (p *parser) createView() *Change {
	v := &wire.CreateView{}
	v.Replace, v.IfNotExists = p.onExisting("VIEW")
	in, name := p.createdName(v.Replace || v.IfNotExists)
	v.Name = wire.JoinName(in, name)
	if p.sees("(") {
		v.Columns = p.names()
	}
	if p.accept("WITH") {
		v.AsOwner = p.viewOption()
	}
	p.expect("AS")
	p.viewQuery(v)
	return &Change{CreateView: v, Schema: in}
}

// viewOption parses (security_invoker [= {true | false}]), and reports whether the view runs as its owner.
func (p *parser) viewOption() (asOwner bool) {
	p.expect("(")
	if !p.accept("SECURITY_INVOKER") {
		p.fail(unsupported("this view option").
			WithHint("a view has one option: WITH (security_invoker = false) makes it run as its owner"))
	}
	if p.accept("=") {
		value := upper(p.at(0).text)
		asOwner = value == "FALSE" || value == "OFF"
		if !asOwner && value != "TRUE" && value != "ON" {
			p.syntaxError()
		}
		p.next()
	}
	p.expect(")")
	return asOwner
}

// viewQuery reads the rest of the statement as a view's query. Semicolons and comments after its last token are not
// stored, so that the text can be embedded in other statements.
func (p *parser) viewQuery(v *wire.CreateView) {
	end := len(p.in)
	for end > p.pos && p.in[end-1].is(";") {
		end--
	}
	query := p.outline.Until(end).From(p.pos)
	switch {
	case len(query.Tokens) == 0:
		p.syntaxError()
	case query.Parameters() > 0:
		p.fail(unsupported("a parameter in a view").
			WithHint("write the value as a literal, or filter the view in the query that reads it"))
	}
	p.pos = len(p.in)

	v.Query = query.String()
	for _, t := range query.Tables() {
		v.Dependencies = append(v.Dependencies, wire.JoinName(t.Schema, t.Name))
	}
	slices.Sort(v.Dependencies)
	v.Dependencies = slices.Compact(v.Dependencies)
}

// createSchema parses the rest of CREATE SCHEMA [IF NOT EXISTS] name.
func (p *parser) createSchema() *Change {
	s := &wire.CreateSchema{IfNotExists: p.accept("IF", "NOT", "EXISTS")}
	s.Name = p.name()
	if s.IfNotExists || !p.wasQuoted() {
		_, s.Name = p.resolve(SchemaName, "", s.Name)
	}
	if p.accept("AUTHORIZATION") {
		s.Owner = rightsParser{ddlParser{p}}.foldedName()
	}
	p.finish()
	return &Change{CreateSchema: s}
}

// dropSchema parses the rest of DROP SCHEMA [IF EXISTS] name [CASCADE | RESTRICT].
func (p *parser) dropSchema() *Change {
	s := &wire.DropSchema{IfExists: p.accept("IF", "EXISTS")}
	s.Name = p.schemaName()
	s.Cascade = p.accept("CASCADE")
	if !s.Cascade {
		p.accept("RESTRICT")
	}
	p.finish()
	return &Change{DropSchema: s}
}
