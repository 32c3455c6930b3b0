package sql

import (
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func (d *definitionLowerer) createSchema(x *syntax.CreateSchema) *objdef.CreateSchema {
	s := &objdef.CreateSchema{Name: x.Name.Name, IfNotExists: x.IfNotExists, Owner: x.Owner.Folded()}
	if x.IfNotExists || !x.Name.Quoted {
		s.Name = d.schemaName(x.Name)
	}
	return s
}

func (d *definitionLowerer) renameSchema(x *syntax.Alter) *objdef.CreateSchema {
	to := x.Actions[0].NewName
	s := &objdef.CreateSchema{Name: to.Name, RenamedFrom: d.schemaName(x.Name.Last())}
	if !to.Quoted {
		s.Name = d.schemaName(to)
	}
	return s
}
