package statement

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

// maxDefault limits the SQL text of a default, in bytes, because every segment file repeats it.
const maxDefault = 4_000

// BindDefaults evaluates the defaults of new columns from their SQL text, in place.
func (n *Node) BindDefaults(ctx context.Context, fields []schema.Field) (err error) {
	for i, f := range fields {
		fields[i].Default, err = n.bindDefault(ctx, f)
		if err != nil {
			return err
		}
	}
	return nil
}

// BindAlter evaluates the default in an ALTER TABLE request, if it has one.
func (n *Node) BindAlter(ctx context.Context, a *wire.AlterTable) error {
	if a.Add != nil {
		added := []schema.Field{*a.Add}
		a.Add = &added[0]
		return n.BindDefaults(ctx, added)
	}
	if a.Column == nil || a.Column.Default == nil {
		return nil
	}

	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, view, a.Name, expr.At{}, access.Alter)
	if err != nil {
		return err
	}
	i := t.Schema.Index(a.Column.Name)
	if i < 0 {
		return missingColumn(t.Name, a.Column.Name, t.Schema.Fields)
	}

	f := t.Schema.Fields[i]
	f.Default = *a.Column.Default
	bound, err := n.bindDefault(ctx, f)
	a.Column = new(*a.Column)
	a.Column.Default = &bound
	return err
}

// bindDefault returns a column's default in its stored form. A null constant becomes no default.
func (n *Node) bindDefault(ctx context.Context, f schema.Field) (schema.Default, error) {
	if !f.HasDefault() || f.Type == nil {
		return schema.Default{}, nil
	}
	if len(f.Default.SQL) > maxDefault {
		return schema.Default{}, fault.Errorf(fault.LimitExceeded, "the default of column %q has %d bytes; the limit is %d", f.Name, len(f.Default.SQL), maxDefault)
	}
	d, err := sql.ParseDefault(f.Default.SQL)
	if err != nil || d.Function != "" {
		return schema.Default{SQL: d.Function}, err
	}

	value, err := n.constant(ctx, d, f)
	if err != nil {
		code := fault.InvalidArgument
		if known := fault.FromError(err).Code; known != fault.Internal {
			code = known
		}
		return schema.Default{}, fault.Errorf(code, "column %q cannot have the default %s: %w", f.Name, f.Default.SQL, err)
	}
	if value.NullN() > 0 {
		return schema.Default{}, nil
	}

	text := f.Default.SQL
	if t, ok := f.Type.(*arrow.TimestampType); ok && t.TimeZone != "" { // the text may depend on the session's time zone
		text = expr.Str(string(schema.TextOf(value)(nil, 0))).String()
	}
	return schema.ConstantDefault(text, value)
}

// constant evaluates a column's constant default, and assigns it to the column's type.
func (n *Node) constant(ctx context.Context, d sql.Default, f schema.Field) (value arrow.Array, err error) {
	if d.Literal != nil {
		value = literalValue(d.Literal)
	} else {
		value, err = n.scalar(ctx, f.Default.SQL)
	}
	for _, to := range append(d.Casts, f.Type) {
		if err != nil {
			return nil, err
		}
		value, err = source.Convert(value, to)
	}
	return value, err
}

// scalar evaluates an expression in tarn-sqld.
func (n *Node) scalar(ctx context.Context, text string) (value arrow.Array, err error) {
	rows, err := n.each(ctx, "SELECT ("+text+"\n)", func(batch arrow.RecordBatch) (err error) {
		if batch.NumRows() > 0 {
			value, err = array.Concatenate(batch.Columns()[:1], memory.DefaultAllocator)
		}
		return err
	})
	if err == nil && rows != 1 {
		err = fault.Errorf(fault.InvalidArgument, "it is not a single value")
	}
	return value, err
}

// literalValue returns a literal as an array with one null, byte string or text.
func literalValue(v *expr.Value) arrow.Array {
	switch v.Kind {
	case expr.Null:
		return array.NewNull(1)
	case expr.Bytes:
		bytes, _ := hex.DecodeString(v.Text) // the scanner has checked it
		b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		b.Append(bytes)
		return b.NewArray()
	}
	b := array.NewStringBuilder(memory.DefaultAllocator)
	b.Append(v.Text)
	return b.NewArray()
}

// now returns the current time in the session's time zone.
func (n *Node) now() time.Time {
	zone, _ := schema.LoadZone(n.Source.TimeZone) // the parser has checked it
	return n.Ingester.Catalog.Now().In(zone)
}
