package sql

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// name reads an identifier, which may be a non-reserved keyword.
func (p *parser) name() string {
	if t := p.at(0); !t.isName() || isReserved(t) {
		p.syntaxError()
		return ""
	}
	return p.label()
}

// label reads the next token as an identifier, even if it is a reserved keyword.
func (p *parser) label() string {
	t := p.next()
	if p.isPostgreSQL && t.kind == word {
		return ident.Fold(t.text)
	}
	return t.text
}

// isReserved reports whether t is a reserved keyword.
func isReserved(t token) bool {
	return t.kind == word && always[upper(t.text)] && expr.IsKeyword(t.text)
}

// always are the reserved keywords, which are identifiers only when quoted.
var always = syntax.WordSet(`
	SELECT DISTINCT ALL FROM WHERE GROUP HAVING ORDER LIMIT BY AND OR NOT IN IS LIKE ILIKE BETWEEN AS ON NULL TRUE FALSE
	ASC DESC CASE WHEN THEN ELSE UNION EXCEPT INTERSECT EXISTS JOIN CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP
	CURRENT_USER CURRENT_ROLE LOCALTIME LOCALTIMESTAMP`)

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
	if err := checkSchema(name); err != nil {
		p.fail(err)
	}
	return name, p.label()
}

// checkSchema rejects the system schemas that only DuckDB has.
func checkSchema(name string) error {
	if wire.IsSystemSchema(name) && !ident.Equal(name, "system") {
		return unsupported("the schema " + name).WithHint("tarn table list")
	}
	return nil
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
		v.Security = p.viewOptions()
	}
	p.expect("AS")
	p.viewQuery(v)
	return &Change{CreateView: v, Schema: in}
}

// viewOptions parses ({security_invoker | security_barrier} [= {true | false}], …).
func (p *parser) viewOptions() wire.ViewSecurity {
	var invoker, barrier wire.ViewSecurity
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		switch {
		case p.accept("SECURITY_INVOKER"):
			invoker = wire.SecurityDefiner
			if p.viewOptionValue() {
				invoker = wire.SecurityInvoker
			}
		case p.accept("SECURITY_BARRIER"):
			if p.viewOptionValue() {
				barrier = wire.SecurityBarrier
			}
		default:
			p.fail(unsupported("this view option").
				WithHint("the options of a view are security_invoker and security_barrier"))
		}
	}
	p.expect(")")
	return cmp.Or(invoker, barrier)
}

func (p *parser) viewOptionValue() bool {
	if !p.accept("=") {
		return true
	}
	value := upper(p.at(0).text)
	isOn := value == "TRUE" || value == "ON"
	if !isOn && value != "FALSE" && value != "OFF" {
		p.syntaxError()
	}
	p.next()
	return isOn
}

// viewQuery reads the rest of the statement as a view's query. Semicolons and comments after its last token are not
// stored, so that the text can be embedded in other statements.
func (p *parser) viewQuery(v *wire.CreateView) {
	query := p.withoutSemicolons().From(p.pos)
	switch {
	case query.IsEmpty():
		p.syntaxError()
	case query.Parameters() > 0:
		p.fail(unsupported("a parameter in a view").
			WithHint("write the value as a literal, or filter the view in the query that reads it"))
	}
	p.pos = len(p.in)

	v.Query = query.String()
	for _, t := range syntax.Tables(query.Tree()) {
		v.Dependencies = append(v.Dependencies, wire.JoinName(t.Schema(), t.Name()))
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

// renameSchema parses the rest of ALTER SCHEMA name RENAME TO name.
func (p *parser) renameSchema() *Change {
	s := &wire.CreateSchema{RenamedFrom: p.schemaName()}
	p.expect("RENAME")
	p.expect("TO")
	s.Name = p.name()
	if !p.wasQuoted() {
		_, s.Name = p.resolve(SchemaName, "", s.Name)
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
