package sql

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Clone is CREATE TABLE … CLONE.
type Clone struct {
	wire.CloneTable
	IfNotExists bool
}

func (d *definitionLowerer) clone(x *syntax.CloneTable) *Change {
	in, name := d.createdName(x.Name, x.OnExisting)
	c := &Clone{CloneTable: wire.CloneTable{As: naming.JoinName(in, name)}, IfNotExists: x.IfNotExists}
	if x.Replace {
		d.failAt(x.Name.Last().Span, unsupported("OR REPLACE with CLONE").
			WithHint("to give it another table's rows: INSERT OVERWRITE %[1]s SELECT * FROM …; "+
				"to return to an earlier version: RESTORE TABLE %[1]s TO VERSION AS OF …", expr.Col(c.As)))
	}
	c.Name = d.tableName(x.Source)
	if x.At != nil {
		c.At = d.pointInTime(*x.At)
	}
	return &Change{Clone: c, Schema: in}
}

func (d *definitionLowerer) undrop(x *syntax.Undrop) *wire.UndropTable {
	u := &wire.UndropTable{Name: naming.JoinName(d.qualifiedName(DroppedName, x.Name))}
	if x.As != nil {
		u.As = naming.JoinName(d.createdName(x.As, syntax.OnExisting{}))
	}
	return u
}

func (d *definitionLowerer) pointInTime(x syntax.PointInTime) (at expr.At) {
	var err error
	switch value := x.Value; {
	case x.Unit == "VERSION" && value.Kind == syntax.Number:
		at.Version, err = positive(value.Text, "VERSION")
	case x.Unit == "VERSION" && value.Kind == syntax.Text && expr.IsVersionName(value.Text):
		at.Name = value.Text
	case x.Unit == "TIMESTAMP" && value.Kind == syntax.Text:
		at.Time, err = ParseTimeIn(value.Text, d.zone)
	default:
		err = fault.Errorf(fault.InvalidArgument, "expected VERSION 42 or TIMESTAMP '2006-01-02 15:04:05'").
			WithHint("DESCRIBE HISTORY t lists the versions")
	}
	d.failAt(x.Value.Span, err)
	return at
}
