package ddl

import (
	"context"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/internal/schema"
)

// checkRules rejects a table whose defaults or check constraints cannot be evaluated.
func (s *Tables) checkRules(ctx context.Context, t *catalog.Snapshot) error {
	if err := s.checkTable(wire.CreateTable{Fields: t.Schema.Fields, Options: t.Options}); err != nil {
		return err
	}
	sample := convert.Sequences(convert.Placeholders)
	for _, f := range t.Schema.Fields {
		value, err := sample.Defaults(memory.DefaultAllocator, f, 1, time.Now())
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "table %q: %w", t.Name, err)
		}
		if err := checkFits(value, f.Declared); err != nil {
			return fault.Errorf(fault.InvalidArgument, "table %q: the default of column %q: %w", t.Name, f.Name, err)
		}
	}
	for _, c := range t.Options.Checks {
		if n := len(c.Condition.String()); n > maxDoc {
			return fault.Errorf(fault.LimitExceeded, "check constraint %q has %d bytes; the limit is %d",
				c.Name, n, maxDoc)
		}
	}
	_, err := constraint.Bind(ctx, t.Name, t.Schema, t.Options.Checks)
	return err
}

// validation verifies that a table's rows satisfy the constraints that an ALTER TABLE adds. After a write conflict it
// reads only the new segments, so that it catches up with concurrent writers.
type validation struct {
	*Tables
	valid map[catalog.SegmentID]bool
}

// run validates the newest rows, and sets ValidatedAt if the request adds a constraint, or a type that may round.
func (v *validation) run(ctx context.Context, sess session.Session, req *wire.AlterTable) error {
	if req.RenameTo != "" || req.Options != nil {
		return nil
	}
	view, err := v.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, view, req.Name, expr.At{}, access.Alter)
	if err != nil {
		return nil // the catalog reports it, unless the name is a view
	}
	next, err := view.Preview(t.Name, *req)
	if err != nil {
		return nil // likewise, unless the statement is a retry
	}
	if err := v.checkRules(ctx, next); err != nil {
		return err
	}

	added := next.ConstraintsAfter(t.Schema.ID)
	if view.NeedsValueCheck(t.Name, *req) {
		added.Limited = append(added.Limited, next.Schema.Fields[next.Schema.Index(req.Widen.Column)])
	}
	if added.IsEmpty() || req.ValidatedAt != 0 {
		return nil
	}
	req.ValidatedAt = int64(t.Version)
	if req.Add != nil { // the table is empty
		return nil
	}
	return v.scan(ctx, sess, t, next, added)
}

// scan verifies the rows of t against constraints of its next definition.
func (v *validation) scan(
	ctx context.Context, sess session.Session, t, next *catalog.Snapshot, added mvcc.Constraints,
) error {
	read := columnsOf(next.Schema, added)
	checks, err := constraint.Bind(ctx, t.Name, read, added.Checks)
	if err != nil {
		return err
	}

	q := &expr.Query{Table: t.Name, At: expr.At{Version: int64(t.Version)}}
	for _, f := range read.Fields {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(f.Name)})
	}
	for seg := range t.All() {
		if !v.valid[seg.ID] {
			q.Segments = append(q.Segments, seg.ID.String())
		}
	}
	if len(q.Segments) == 0 {
		return nil
	}

	for batch, err := range v.planner.Rows(ctx, sess.WithArchived(wire.ArchivedFail), q) {
		if err == nil {
			err = verify(t.Name, read, checks, batch)
		}
		if err != nil {
			return err
		}
	}
	for seg := range t.All() {
		v.valid[seg.ID] = seg.LiveRows() == seg.Rows // a rollback may bring deleted rows back
	}
	return nil
}

// columnsOf returns the columns that constraints read, or the first column if they read none.
func columnsOf(s *schema.Schema, c mvcc.Constraints) *schema.Schema {
	read := &schema.Schema{Fields: slices.Concat(c.NotNull, c.Limited)}
	for _, check := range c.Checks {
		for _, name := range tablerules.CheckedColumns(check) {
			if read.Index(name) < 0 {
				read.Fields = append(read.Fields, s.Fields[s.Index(name)])
			}
		}
	}
	if len(read.Fields) == 0 {
		read.Fields = s.Fields[:1]
	}
	return read
}

// verify converts existing rows to the columns of s, and rejects rows that violate a type or a constraint.
func verify(table string, s *schema.Schema, checks *constraint.Checks, batch arrow.RecordBatch) (err error) {
	cols := make([]arrow.Array, len(s.Fields))
	for i, f := range s.Fields {
		if err := convert.CheckUnrounded(memory.DefaultAllocator, batch.Column(i), f.Type); err != nil {
			return fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be converted to %s: %s",
				table, f.Name, schema.TypeText(f.Type), fault.FromError(err).Message).
				WithHint("%s", catalog.ConversionHint(table, f.Name, f.Type))
		}
		cols[i], err = convert.Through(memory.DefaultAllocator, batch.Column(i), []arrow.DataType{f.Type})
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "table %q: column %q: %w", table, f.Name, err)
		}
		if err := checkFits(cols[i], f.Declared); err != nil {
			return fault.Errorf(fault.InvalidArgument, "table %q: column %q: %w", table, f.Name, err).
				WithHint("UPDATE %s SET %[2]s = rtrim(CAST(%[2]s AS %s))",
					expr.Col(table), expr.Col(f.Name), f.Declared)
		}
		if !f.Nullable && cols[i].NullN() > 0 {
			return fault.Errorf(fault.NotNullViolation,
				"table %q: column %q cannot be NOT NULL, because it contains nulls", table, f.Name).
				WithHint("UPDATE %s SET %[2]s = … WHERE %[2]s IS NULL", expr.Col(table), expr.Col(f.Name))
		}
	}
	return checks.Verify(cols)
}

// checkFits rejects stored values that a declared type would reject or trim, because ALTER TABLE rewrites no rows.
func checkFits(values arrow.Array, to schema.DeclaredType) error {
	fitted, err := convert.Fit(memory.DefaultAllocator, values, to)
	if err != nil {
		return err
	}
	if fitted != values {
		return fault.Errorf(fault.InvalidArgument, "a value has trailing spaces that type %s does not store", to)
	}
	return nil
}
