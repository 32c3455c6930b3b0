package planner

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/resultcache"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/progress"
)

// Services has the parts of a query that the packages of daemon/service implement. They are registered here, because
// those packages are above this one.
type Services struct {
	Views   MaterializedViews
	System  SystemTables
	Auditor Auditor

	// PlanFiles plans a query of the files at a URL. DescribeFiles returns their columns.
	PlanFiles     func(context.Context, session.Session, *expr.Query) (*FileScan, error)
	DescribeFiles func(context.Context, session.Session, wire.GetTable) (wire.TableInfo, error)

	// ContentFor returns the reader for the content of a bucket's objects, or nil for other tables.
	ContentFor func(context.Context, *catalog.State, *catalog.Snapshot) scan.ContentReader

	// RestoreArchived restores segments from their vaults, and waits for them. ExplainArchived returns the error for a
	// query that needs archived rows.
	RestoreArchived func(context.Context, []*catalog.Segment, *progress.Meter) error
	ExplainArchived func(*catalog.State, *catalog.Snapshot, *scan.ArchivedError) error

	// CatchUpFeed waits until a change feed has all earlier commits.
	CatchUpFeed func(ctx context.Context, table string) (*catalog.Feed, error)
}

// MaterializedViews has the functions of package matview that queries need. That package describes them.
type MaterializedViews struct {
	Sources        resultcache.ViewSources
	SourceVersion  func(*catalog.State, *catalog.Snapshot) int64
	NeedsPending   func(*catalog.Snapshot) bool
	CheckPopulated func(*catalog.State, *catalog.Snapshot) error
	RetypeOutdated func(context.Context, session.Session, *catalog.State, *catalog.Snapshot) (bool, error)

	Pending func(
		ctx context.Context, sess session.Session, state *catalog.State, view *catalog.Snapshot, version int64,
		evict func(error),
	) (scan.Overlay, error)
	Rewrite func(
		ctx context.Context, sess session.Session, state *catalog.State, plain *scan.Plan, evict func(error),
	) (*scan.Plan, *catalog.Snapshot)
}

// SystemTables are the tables of the schema system, as the caller may see them.
type SystemTables interface {
	// Has reports whether a name belongs to a system table.
	Has(name string) bool

	// Empty returns a system table without rows.
	Empty(name string) (*catalog.Snapshot, error)

	// Describe returns a system table's columns and its number of rows.
	Describe(ctx context.Context, name string) (wire.TableInfo, error)

	// Plan plans a query of a system table, and pins q to the version that it reads.
	Plan(ctx context.Context, q *expr.Query, opts scan.Options) (*scan.Plan, error)
}

// Auditor records reads of tagged columns. A read must not happen if its record fails.
type Auditor interface {
	// RecordQuery records the columns that a planned query reads.
	RecordQuery(context.Context, *catalog.State, *catalog.Snapshot, *expr.Query, *scan.Plan) error

	// RecordColumns records the columns that another operation reads.
	RecordColumns(ctx context.Context, state *catalog.State, t *catalog.Snapshot, reads func(field int32) bool) error

	// RecordPartitions records a listing with partition values.
	RecordPartitions(context.Context, *catalog.State, *catalog.Snapshot) error
}

// FileScan is a planned query of files.
type FileScan struct {
	Schema *arrow.Schema
	Run    func(ctx context.Context, sess session.Session, evict func(error), send func(arrow.RecordBatch) error) error
}
