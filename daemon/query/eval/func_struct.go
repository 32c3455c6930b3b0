package eval

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
)

// structField binds struct_extract(x, 'name'), which is also how the parser represents x.name.
func (b *Binder) structField(e *expr.Expr) (Node, error) {
	n, err := b.anyField(e)
	if err == nil && PhysicalOf(n.Typ()) == PhysicalNested { // its array would lack the nulls of the struct
		return nil, unsupported(e, "does not support a field of type %s", TypeText(n.Typ()))
	}
	return n, err
}

// anyField is like structField, but allows a nested field, whose nulls are only in Vec.Valid.
func (b *Binder) anyField(e *expr.Expr) (Node, error) {
	bind := b.Bind
	if of := e.Args[0]; of.Op == expr.Call && of.Name == e.Name && len(of.Args) == 2 {
		bind = b.anyField
	}
	x, err := bind(e.Args[0])
	if err != nil {
		return nil, err
	}
	name, err := b.textArgument(e, 1)
	if err != nil {
		return nil, err
	}

	t, ok := x.Typ().(*arrow.StructType)
	if !ok || isConst(x) {
		return nil, unsupported(e, "needs a STRUCT column")
	}
	i := slices.IndexFunc(t.Fields(), func(f arrow.Field) bool { return ident.Equal(f.Name, name) })
	if i < 0 {
		return nil, fault.Errorf(fault.ColumnNotFound, "no field %q in %s of type %s", name, e.Args[0], TypeText(t))
	}

	return b.infallible(x, t.Field(i).Type, func(x, out *Vec) {
		*out = *VecOf(x.arr.(*array.Struct).Field(i))
		out.Valid = Intersect(out.Valid, x.Valid)
		if out.Bools != nil {
			out.Bools = Intersect(out.Valid, out.Bools)
		}
	})
}
