package sql

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// name returns an identifier, by PostgreSQL's rules if the statement comes from that port.
func (d *definitionLowerer) name(name syntax.Ident) string {
	if d.isPostgreSQL {
		return name.Folded()
	}
	return name.Name
}

func (d *definitionLowerer) names(list []syntax.Ident) []string { return convertAll(list, d.name) }

// convertAll returns the result of convert for each item, or nil for an empty list.
func convertAll[T any](list []T, convert func(T) string) (all []string) {
	for _, item := range list {
		all = append(all, convert(item))
	}
	return all
}

// writtenName returns a name that is not looked up, and the schema in front of it, if there is one.
func (d *definitionLowerer) writtenName(path syntax.Path) (in, name string) {
	if len(path) < 2 {
		return "", d.name(path.Last())
	}
	in = d.name(path[0])
	d.failAt(path[1].Span, checkSchema(in))
	return in, d.name(path[1])
}

// checkSchema rejects the system schemas that only DuckDB has.
func checkSchema(name string) error {
	if wire.IsSystemSchema(name) && !ident.Equal(name, "system") {
		return unsupported("the schema " + name).WithHint("tarn table list")
	}
	return nil
}

// qualifiedName is like writtenName, for an object that is looked up in a class.
func (d *definitionLowerer) qualifiedName(class NameClass, path syntax.Path) (in, name string) {
	in, name = d.writtenName(path)
	return d.resolve(class, in, name)
}

// tableName returns the name of a table or view: orders, or shop.orders.
func (d *definitionLowerer) tableName(path syntax.Path) string {
	return naming.JoinName(d.qualifiedName(RelationName, path))
}

func (d *definitionLowerer) taskName(path syntax.Path) string {
	return naming.JoinName(d.qualifiedName(TaskName, path))
}

// sequenceName returns the name of a sequence. Only its schema is resolved here.
func (d *definitionLowerer) sequenceName(path syntax.Path) string {
	return naming.JoinName(d.qualifiedName(NewName, path))
}

func (d *definitionLowerer) schemaName(name syntax.Ident) string {
	_, stored := d.resolve(SchemaName, "", d.name(name))
	return stored
}

// createdName returns the name of a new table or view. Only with quotes may it differ from an existing one just in
// case, as in a dump of PostgreSQL.
func (d *definitionLowerer) createdName(path syntax.Path, existing syntax.OnExisting) (in, name string) {
	if path.Last().Quoted && !existing.Replace && !existing.IfNotExists {
		return d.qualifiedName(NewName, path)
	}
	return d.qualifiedName(RelationName, path)
}

// tableColumn splits [schema.]table.column.
func (d *definitionLowerer) tableColumn(path syntax.Path) (table, column string) {
	first, second := d.writtenName(path)
	switch {
	case first == "":
		d.failAt(path.Last().Span, fault.Errorf(fault.InvalidArgument, "column %q has no table", second).
			WithHint("COMMENT ON COLUMN table.column IS 'text'"))
	case len(path) > 2:
		return naming.JoinName(d.resolve(RelationName, first, second)), path[2].Name
	}
	return naming.JoinName(d.resolve(RelationName, "", first)), second
}
