package sql

import (
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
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

// writtenNames has what Statement.Resolve needs to lower a statement again.
type writtenNames struct {
	scanned *scannedText
	source  wire.Statement
	names   []Name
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

	// Lowering derives more from a name than one field, for example the query of a RETURNING clause.
	sl := &statementLowerer{scannedText: s.written.scanned, resolved: resolved}
	return sl.anyStatement(s.written.source)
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
func (sl *statementLowerer) resolve(class NameClass, in, name string) (string, string) {
	isExact := sl.isPostgreSQL && ident.Fold(name) != name // it was quoted, so DROP TABLE "Sales" must not drop sales
	if isExact && class == SchemaName {
		return in, name
	}
	if isExact {
		class = NewName
	}

	written := Name{naming.JoinName(in, name), class}
	sl.written = append(sl.written, written)
	stored, isResolved := sl.resolved[written]
	switch {
	case !isResolved:
		return in, name
	case in == "" || wire.IsDefaultSchema(in):
		return in, stored
	}
	return wire.SplitName(stored)
}
