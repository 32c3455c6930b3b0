package sql

import (
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Drop is DROP TABLE or DROP VIEW. Without CASCADE and RESTRICT, views outlive the tables that they read, as in DuckDB.
type Drop struct {
	Names        []string
	View         bool
	Materialized bool
	IfExists     bool
	Cascade      bool // dependent views are dropped, too
	Restrict     bool // dependent views are an error
}

func (d *definitionLowerer) drop(x *syntax.Drop) *Change {
	switch x.Kind {
	case "TABLE", "VIEW", "MATERIALIZED VIEW":
		return &Change{Drop: &Drop{
			Names:        convertAll(x.Names, d.tableName),
			View:         x.Kind == "VIEW",
			Materialized: x.Kind == "MATERIALIZED VIEW",
			IfExists:     x.IfExists,
			Cascade:      x.Cascade,
			Restrict:     x.Restrict,
		}}
	case "SEQUENCE":
		names := convertAll(x.Names, d.sequenceName)
		return &Change{Sequence: &Sequence{Verb: "DROP", Names: names, Optional: x.IfExists, Cascade: x.Cascade}}
	case "INDEX":
		names := convertAll(x.Names, func(path syntax.Path) string { return naming.JoinName(d.writtenName(path)) })
		return &Change{DropIndex: &DropIndex{Names: names, IfExists: x.IfExists, Cascade: x.Cascade}}
	case "SCHEMA":
		name := d.schemaName(x.Names[0].Last())
		return &Change{DropSchema: &objdef.DropSchema{Name: name, IfExists: x.IfExists, Cascade: x.Cascade}}
	case "TASK":
		name := d.taskName(x.Names[0])
		return &Change{AlterTask: &objdef.AlterTask{Do: objdef.DropTask, Name: name, IfExists: x.IfExists}}
	}
	return &Change{Rights: d.rights()}
}
