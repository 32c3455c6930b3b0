package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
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

// minQuota is the lowest quota in bytes. A lower value most likely lacks its unit.
const minQuota = 1000

func (d *definitionLowerer) setQuota(x *syntax.SetQuota) *objdef.SetQuota {
	c := &objdef.SetQuota{Schema: cmp.Or(d.schemaName(x.Schema), wire.DefaultSchema)}
	for _, limit := range x.Limits {
		size, _ := bytesize.Parse(limit.Value) // 0 after an error
		switch limit.Name {
		case "max_storage":
			c.Storage = &size
		case "max_definitions":
			c.Definitions = &size
		default:
			d.failAt(limit.Span, unsupported("the setting "+limit.Name+" of a schema").
				WithHint("schemas have max_storage and max_definitions"))
		}
		if size < minQuota && limit.Value != "0" {
			d.failAt(limit.Span, fault.Errorf(
				fault.InvalidArgument,
				"%q is not a valid value of %s",
				limit.Value,
				limit.Name,
			).WithHint("a quota is at least 1KB, as in max_storage = '100GiB'; 0 removes it"))
		}
	}
	return c
}
