package flight

import (
	"cmp"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/internal/sql"
)

// A view that runs as its owner is a security barrier. Its query runs to the end, with the owner's rights and apart
// from the reader's query, which then scans the result in memory. So no condition of the reader meets a row that the
// view excludes. The view's query runs in UTC, like a policy, because the reader's time zone would move its conditions.

// planOwnerView is plan for such a view.
func (s *queries) planOwnerView(
	ctx context.Context, state *catalog.State, v *wire.View, q *expr.Query, evict func(error),
) (*scan.Plan, error) {
	if q.At.IsPinned() || q.Except != (expr.At{}) || q.Stored != 0 || len(q.Segments) > 0 {
		return nil, fault.Errorf(fault.Unsupported, "view %q has no old versions and no segments", v.Name).
			WithHint("query its current rows")
	}
	columns, batches, err := s.runAsOwner(ctx, v, evict != nil)
	if err != nil {
		return nil, err
	}

	q.At = expr.At{}
	q.Restriction, err = access.ViewRestriction(ctx, state, v, columns)
	if err != nil {
		return nil, err
	}
	t := &catalog.Snapshot{Name: v.Name, Schema: columns, Schemas: map[int]*schema.Schema{columns.ID: columns}}
	for i, batch := range batches {
		batches[i] = array.NewRecordBatch(columns.Arrow(), batch.Columns(), batch.NumRows())
	}
	return scan.NewInMemory(ctx, t, batches, q, s.scanOptions(ctx, evict))
}

// runAsOwner returns the columns of such a view, and its rows if withRows is set. Their memory is reserved until the
// call ends.
func (s *queries) runAsOwner(
	ctx context.Context, v *wire.View, withRows bool,
) (_ *schema.Schema, batches []arrow.RecordBatch, _ error) {
	current := sql.CurrentView(v)
	if current.Stopped != nil {
		return nil, nil, current.Stopped
	}
	if err := s.engine.Catalog.ViewIn(ctx).Namespace.CheckExpansion(v); err != nil {
		return nil, nil, err
	}
	request := wire.Forward(current.Query)
	if !withRows {
		request = wire.Forward("SELECT * FROM (" + current.Query + "\n) LIMIT 0")
	}

	name, role := rights.OwnerOf(v.Rules)
	fields, err := statement.Collect(auth.AsOwner(withArchived(ctx, wire.ArchivedFail), name, role), s.query, request,
		func(batch arrow.RecordBatch) error {
			batch.Retain()
			batches = append(batches, batch)
			return s.system.keep(ctx, batch)
		})
	if isInvalidQuery(err) && isInvalidQuery(s.views.CheckBinds(ctx, v.Name)) { // so no value has caused it
		return nil, nil, fault.Errorf(fault.SchemaMismatch,
			"view %q is stopped: its query can no longer be planned", v.Name).
			WithHint("the owner can run the query to see the error: SHOW CREATE VIEW %s", v.Name)
	}
	if err != nil {
		return nil, nil, cmp.Or(endReason(ctx), viewFailed(v, name, err))
	}
	if err := s.checkViewResult(ctx, v, fields); err != nil {
		return nil, nil, err
	}
	for i := range fields {
		fields[i].ID = int32(i + 1)
		if i < len(current.Columns) {
			fields[i].Name = current.Columns[i]
		}
	}
	return &schema.Schema{ID: 1, Fields: fields}, batches, nil
}

func isInvalidQuery(err error) bool {
	return fault.IsCode(err, fault.InvalidArgument) || fault.IsCode(err, fault.ColumnNotFound) ||
		fault.IsCode(err, fault.Unsupported)
}

// checkViewResult rejects a result that may have other columns than the view. Its query may have read a newer catalog
// state than v comes from, and the catalog does not know the columns of external files.
func (s *queries) checkViewResult(ctx context.Context, v *wire.View, fields []schema.Field) error {
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	now, exists := access.View(access.Trusted(ctx), state, v.Name)
	isRebound := exists && now != v && now.Query == v.Query
	if isRebound && sql.CurrentQuery(now.Query, now.Sources) != sql.CurrentQuery(v.Query, v.Sources) {
		return sourceChanged(v.Name)
	}
	if v.Output != nil && len(fields) != len(v.Output) {
		return fault.Errorf(fault.SchemaMismatch, "the query of view %q no longer has %d columns",
			v.Name, len(v.Output)).
			WithHint("define the view again with CREATE OR REPLACE")
	}
	return nil
}

// viewFailed hides the message of an error that may quote values which only a view's owner may see. Its code keeps
// tarn-sqld from running the view again.
func viewFailed(v *wire.View, owner string, err error) error {
	switch code := fault.FromError(err).Code; code {
	case fault.Canceled, fault.DeadlineExceeded, fault.Unavailable, fault.LimitExceeded, fault.Conflict:
		return err
	default:
		return rights.Denied("the query of view %q has failed with %s when it ran as %s", v.Name, code, owner).
			WithHint("the owner can run the query to see the error: SHOW CREATE VIEW %s", v.Name)
	}
}
