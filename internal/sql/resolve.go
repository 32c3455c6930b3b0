package sql

import (
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
)

// Name is the name of a catalog object, as a statement spells it.
type Name struct {
	Text  string // such as Shop.Orders
	Class NameClass
}

// NameClass is the set of objects in which a Name is looked up.
type NameClass uint8

// The classes of names.
const (
	RelationName NameClass = iota // tables and views
	SchemaName
	TaskName
	DroppedName // dropped tables
	NewName     // none: only the name's schema is looked up
)

// writtenNames has what Statement.Resolve needs to parse a statement again.
type writtenNames struct {
	source wire.Statement
	names  []Name
}

// Resolve returns the statement with the names that lookup gives, such as sales for Sales. It returns s if no name
// changes, and never modifies it. Queries within the statement stay text, and are resolved when they run.
func (s *Statement) Resolve(lookup func(Name) (string, error)) (*Statement, error) {
	if s.Query != nil && len(s.written.names) == 0 {
		return s.resolveQuery(lookup)
	}

	resolved := map[Name]string{}
	for _, name := range s.written.names {
		stored, err := lookup(name)
		if err != nil {
			return nil, err
		}
		if stored != name.Text {
			resolved[name] = stored
		}
	}
	if len(resolved) == 0 {
		return s, nil
	}

	// The parser derives more from a name than one field, for example the query of a RETURNING clause.
	p, err := newParser(s.written.source.SQL)
	if err != nil {
		return nil, err
	}
	p.resolved = resolved
	return p.anyStatement(s.written.source)
}

func (s *Statement) resolveQuery(lookup func(Name) (string, error)) (*Statement, error) {
	hasTableID := s.Query.At.Table != ""
	if !s.Query.SQL || s.Query.Table == "" || hasTableID {
		return s, nil
	}
	stored, err := lookup(Name{s.Query.Table, RelationName})
	if err != nil || stored == s.Query.Table {
		return s, err
	}

	next := *s
	next.Query = new(*s.Query)
	next.Query.Table = stored
	return &next, nil
}

// resolve records a name for Statement.Resolve, and returns its stored spelling if that is known by now.
func (p *parser) resolve(class NameClass, in, name string) (string, string) {
	isExact := p.isPostgreSQL && ident.Fold(name) != name // it was quoted, so DROP TABLE "Sales" must not drop sales
	if isExact && class == SchemaName {
		return in, name
	}
	if isExact {
		class = NewName
	}

	written := Name{wire.JoinName(in, name), class}
	p.written = append(p.written, written)
	stored, isResolved := p.resolved[written]
	switch {
	case !isResolved:
		return in, name
	case in == "" || wire.IsDefaultSchema(in):
		return in, stored
	}
	return wire.SplitName(stored)
}

// objectName reads a name of a class, with its schema if it has one.
func (p *parser) objectName(class NameClass) string {
	in, name := p.writtenName()
	return wire.JoinName(p.resolve(class, in, name))
}

// schemaName reads the name of a schema.
func (p *parser) schemaName() string {
	_, name := p.resolve(SchemaName, "", p.name())
	return name
}

// createdName reads the name of a new table or view. mayExist is set after OR REPLACE and IF NOT EXISTS.
func (p *parser) createdName(mayExist bool) (in, name string) {
	in, name = p.writtenName()
	if !mayExist && p.wasQuoted() {
		return p.resolve(NewName, in, name)
	}
	return p.resolve(RelationName, in, name)
}

// wasQuoted reports whether the last token was a quoted name. Only with quotes may a new name differ from an existing
// one just in case, as in a dump of PostgreSQL.
func (p *parser) wasQuoted() bool { return p.pos > 0 && p.in[p.pos-1].kind == quoted }
