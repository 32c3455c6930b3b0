// Package filtered describes the files of a restricted caller, which have only visible, live rows, granted columns and
// masked values.
//
// Counts and sizes come from queries that run as the caller, never from the statistics of segments. A segment without a
// visible row has no file. See docs/internals/security.md#filtered-files.
package filtered

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/schema"
)

// Rows runs a query as the caller, in a catalog state. Each batch is valid until the next.
type Rows func(context.Context, session.Session, *catalog.State, *expr.Query) iter.Seq2[arrow.RecordBatch, error]

// Scan runs a query on a snapshot, without the caller's restriction. Each batch is valid until the next.
type Scan func(context.Context, session.Session, *catalog.Snapshot, *expr.Query) iter.Seq2[arrow.RecordBatch, error]

// Service caches the counts and sizes of filtered segments. It is safe for concurrent use.
type Service struct {
	rows    Rows
	scan    Scan
	counts  *lru.Cache[fileKey, int64]
	states  *lru.Cache[fileKey, int64]
	layouts *lru.Cache[fileKey, wire.Layout]
}

// cacheBytes limits each cache.
const cacheBytes = 32 << 20

// New returns a service with empty caches.
func New(rows Rows, scan Scan) *Service {
	return &Service{
		rows, scan, lru.New[fileKey, int64](cacheBytes), lru.New[fileKey, int64](cacheBytes),
		lru.New[fileKey, wire.Layout](cacheBytes),
	}
}

// Table is a table version as a restricted caller sees it.
type Table struct {
	Info wire.TableInfo

	*Service
	sess   session.Session
	view   *catalog.State
	snap   *catalog.Snapshot
	policy *expr.Expr // the condition for visible rows; nil: no row policy applies
}

// Describe returns the columns and partition expressions of a restricted caller's files. It has no counts.
func Describe(ctx context.Context, view *catalog.State, t *catalog.Snapshot) wire.TableInfo {
	info := wire.TableInfo{
		Name:         t.Name,
		ID:           fmt.Sprint(t.ID),
		Schema:       wire.SchemaInfo{ID: t.Schema.ID},
		Version:      int64(t.Version),
		Created:      t.Created,
		Committed:    t.Commit.Time,
		LastPurge:    int64(t.LastPurge),
		Restricted:   true,
		Restriction:  access.RestrictionID(ctx, view, t),
		Kind:         t.Kind,
		Parent:       t.ParentText(),
		WithoutFiles: !t.Traits().Allows(tablekind.ReadFiles),
	}
	a := access.Of(ctx, view, t)
	for _, f := range t.Schema.Fields {
		if a.HasOn(f.ID, wire.Select) {
			f.Nullable = f.Nullable || a.IsMasked(f.ID)
			info.Schema.Fields = append(info.Schema.Fields, f)
		}
	}
	for _, by := range t.PartitionBy {
		if a.HasOn(by.FieldID, wire.Select) && !a.IsMasked(by.FieldID) {
			info.PartitionBy = append(info.PartitionBy, by)
		}
	}
	return info
}

// Open returns the caller's part of a table version, or nil if the caller may read all of it. The caller must meet
// access.Select. It fails with fault.PermissionDenied if that part cannot be presented as files.
func (s *Service) Open(
	ctx context.Context, sess session.Session, view *catalog.State, t *catalog.Snapshot,
) (*Table, error) {
	r := access.Of(ctx, view, t).Restriction(t.Schema, time.Time{})
	if r == nil {
		return nil, nil
	}
	if replica.TransactionOf(ctx) != nil { // other commits may get the ids of its schemas, which are cache keys
		return nil, fault.Errorf(fault.Unsupported, "filtered files cannot be read in a transaction")
	}
	f := &Table{Info: Describe(ctx, view, t), Service: s, sess: sess, view: view, snap: t, policy: r.Where}
	return f, f.checkImmutable(ctx, r)
}

// checkImmutable rejects a restriction that cannot be bound without the current time, because a file must never change.
func (t *Table) checkImmutable(ctx context.Context, r *expr.Restriction) error {
	if len(t.Info.Schema.Fields) == 0 {
		return rights.Denied("permission denied for table %q: version %d has none of the granted columns",
			t.Info.Name, t.Info.Version)
	}
	bind := func(now time.Time) error {
		r.Now = now
		_, err := scan.New(
			ctx,
			t.snap.WithSegments(nil),
			&expr.Query{Table: t.Info.Name, Select: t.columns(), Restriction: r},
			scan.Options{},
		)
		return err
	}
	if err := bind(time.Time{}); err == nil || bind(time.Now()) != nil {
		// only a failure needs the second call, to find its cause
		return err
	}
	return rights.Denied(
		"table %q cannot be read as files, in parts or by row number, because a row policy or mask depends on the "+
			"current time",
		t.Info.Name).
		WithHint("query the table with SQL, or ask its owner to replace now() by a constant")
}

func (t *Table) columns() (items []expr.Item) {
	for _, f := range t.Info.Schema.Fields {
		items = append(items, expr.Item{Expr: expr.Col(f.Name)})
	}
	return items
}

// partitionOf returns a segment's values for Info.PartitionBy.
func (t *Table) partitionOf(seg *catalog.Segment) (values []schema.PartitionValue) {
	for i, by := range t.snap.PartitionBy {
		if slices.Contains(t.Info.PartitionBy, by) {
			values = append(values, seg.Partition[i])
		}
	}
	return values
}
