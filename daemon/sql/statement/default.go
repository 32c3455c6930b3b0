package statement

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxDefault limits the SQL text of a default, in bytes, because every segment file repeats it.
const maxDefault = 4_000

// BindDefaults evaluates the defaults of new columns from their SQL text, in place.
func (n *Node) BindDefaults(ctx context.Context, sess session.Session, fields []schema.Field) (err error) {
	for i, f := range fields {
		fields[i].Default, err = n.bindDefault(ctx, sess, f)
		if err != nil {
			return err
		}
	}
	return nil
}

// BindAlter evaluates the default in an ALTER TABLE request, if it has one.
func (n *Node) BindAlter(ctx context.Context, sess session.Session, a *wire.AlterTable) error {
	if a.Add != nil {
		added := []schema.Field{*a.Add}
		a.Add = &added[0]
		return n.BindDefaults(ctx, sess, added)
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
	return n.bindSetDefault(ctx, sess, t, a)
}

// bindSetDefault is BindAlter for SET DEFAULT on a table with the definition t.
func (n *Node) bindSetDefault(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, a *wire.AlterTable,
) error {
	i := t.Schema.Index(a.Column.Name)
	if i < 0 {
		return missingColumn(t.Name, a.Column.Name, t.Schema.Fields)
	}

	f := t.Schema.Fields[i]
	f.Default = *a.Column.Default
	bound, err := n.bindDefault(ctx, sess, f)
	a.Column = new(*a.Column)
	a.Column.Default = &bound
	return err
}

// bindDefault returns a column's default in its stored form. A null constant becomes no default.
func (n *Node) bindDefault(ctx context.Context, sess session.Session, f schema.Field) (schema.Default, error) {
	if !f.HasDefault() || f.Type == nil {
		return schema.Default{}, nil
	}
	if f.HasSequence() || f.Default.Options != nil {
		return n.bindSequence(ctx, f.Default)
	}
	if len(f.Default.SQL) > maxDefault {
		return schema.Default{}, fault.Errorf(fault.LimitExceeded,
			"the default of column %q has %d bytes; the limit is %d", f.Name, len(f.Default.SQL), maxDefault)
	}
	d, err := sql.ParseDefault(f.Default.SQL)
	if err != nil || d.Function != "" {
		return schema.Default{SQL: d.Function}, err
	}
	if d.Sequence != "" {
		f, err := n.withNextval(ctx, f, d.Sequence)
		return f.Default, err
	}

	value, err := n.defaultValue(ctx, sess, d.Constant, f)
	if err != nil {
		code := fault.InvalidArgument
		if known := fault.FromError(err).Code; known != fault.Internal {
			code = known
		}
		return schema.Default{}, fault.Errorf(code, "column %q cannot have the default %s: %w",
			f.Name, f.Default.SQL, err).
			WithHint("%s", convert.NumericHint(f.Type, err))
	}
	if value.NullN() > 0 {
		return schema.Default{}, nil
	}

	text := f.Default.SQL
	if t, ok := f.Type.(*arrow.TimestampType); ok && t.TimeZone != "" {
		// the text may depend on the session's time zone
		text = expr.Str(string(schema.TextOf(value)(nil, 0))).String()
	}
	return schema.ConstantDefault(text, value)
}

// defaultValue evaluates a column's constant default like a value of INSERT.
func (n *Node) defaultValue(
	ctx context.Context, sess session.Session, e syntax.Expr, f schema.Field,
) (value arrow.Array, err error) {
	if c := n.evaluator().Constant(e); c != nil {
		value, err = n.evaluator().Value(c, f.Type)
	} else {
		value, err = n.computeDefault(ctx, sess, e)
	}
	if err != nil {
		return nil, err
	}
	value, err = n.assignment().Array(mem, value, f.Type)
	if err != nil {
		return nil, err
	}
	value, err = convert.Fit(mem, value, f.Declared)
	if err != nil {
		return nil, err
	}
	return value, schema.CheckVectors(value, f.Type)
}

// computeDefault evaluates a constant expression in tarn-sqld.
func (n *Node) computeDefault(ctx context.Context, sess session.Session, e syntax.Expr) (value arrow.Array, err error) {
	query := syntax.NewQuery(&syntax.Select{Items: []*syntax.SelectItem{{X: e}}})
	request := inDuckDB(n.request(syntax.Format(query)), "an expression in DEFAULT", "use a literal")
	_, err = n.each(ctx, sess, request, func(batch arrow.RecordBatch) (err error) {
		if batch.NumRows() > 0 {
			value, err = array.Concatenate(batch.Columns()[:1], mem)
		}
		return err
	})
	if err == nil && (value == nil || value.Len() != 1) {
		err = fault.Errorf(fault.InvalidArgument, "it is not a single value")
	}
	return value, err
}
