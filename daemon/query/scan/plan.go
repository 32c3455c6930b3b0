package scan

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/bm25"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/schema"
)

// Opener opens segments. It may return the same reader many times; the scan does not close
// readers. It must be safe for concurrent use.
type Opener interface {
	OpenSegment(ctx context.Context, seg *catalog.Segment) (*format.Reader, error)
}

// Pool holds the workers and the memory that all queries of a node share.
type Pool = quota.Pool

// NewPool returns a pool with a memory limit in bytes, and the number of tasks that may run at
// the same time.
func NewPool(limit int64, workers int) *Pool { return quota.NewPool(limit, workers) }

// Options are the limits of one query. Zero values select the defaults.
type Options struct {
	MemoryBytes int64 // limit for groups, sort buffers and buffered results; default 256 MiB
	RoleMemory  int64 // the caller's max_memory, which lowers MemoryBytes here and on other nodes; 0: none
	// shared by all queries; default: a private pool with unlimited memory and one worker per CPU
	Pool      *Pool
	User      string          // identity for fair sharing of the pool
	Evict     func(error)     // see quota.Config
	Meter     *progress.Meter // measures the scan; may be nil
	BatchRows int             // maximum rows in a batch of the result; default 16,384
	SliceRows int             // maximum rows that a worker processes at once; default: derived from the row width
	NoPrune   bool            // read every block, without zone maps and indexes; for tests

	SkipArchived bool // skip rows that are in vaults instead of returning an ArchivedError

	Content ContentReader // for the table of a bucket; nil: reading its column content fails

	Validate bool // the errors of a restriction have their cause

	overlay    *overlay // see NewWithOverlay
	stream     Stream   // see NewStreamed
	isFragment bool     // the segments are one node's share of a query

	thresholds aggregate.Thresholds // zero: defaultThresholds

	// See rank_statistics.go.
	counts     bool    // the plan returns the statistics of its searches instead of rows
	statistics []int64 // their sums over the table; nil: not known yet
}

const (
	defaultMemoryBytes = 256 << 20
	defaultBatchRows   = 16 << 10
)

// MemoryLimit returns the lower of MemoryBytes and RoleMemory.
func (o Options) MemoryLimit() int64 { return min(o.MemoryBytes, cmp.Or(o.RoleMemory, o.MemoryBytes)) }

func (o Options) withDefaults() Options {
	if o.Pool == nil {
		o.Pool = NewPool(math.MaxInt64, cpu.Count())
	}
	if o.MemoryBytes <= 0 {
		o.MemoryBytes = defaultMemoryBytes
	}
	o.MemoryBytes = o.MemoryLimit()
	if o.BatchRows <= 0 {
		o.BatchRows = defaultBatchRows
	}
	return o
}

// Plan is a query that is bound to a snapshot. It is immutable, may be run many times, and is
// safe for concurrent use.
type Plan struct {
	snap *catalog.Snapshot
	q    *expr.Query
	opts Options

	compiled *compiler // see Resolved

	inputs    []input                            // columns of the table that are read, by slot
	columns   [forOutput + 1][]format.ColumnPath // what is needed up to each step
	filter    eval.Node                          // WHERE; nil: all rows
	conjuncts *filter.Filter                     // the conditions that filter combines with AND
	pred      *index.Pred                        // filter for zone maps and indexes

	matchingBlocks *blockMatches

	grouped  bool
	groupBy  aggregate.Query // empty unless grouped
	groups   *aggregate.Plan // nil unless grouped
	items    []eval.Node     // output columns, over the inputs, or over keys and aggregates
	labels   []string        // names of keys and aggregates, for Explain
	order    []sorting.Key
	orderBy  []string        // ORDER BY keys as text, for Explain
	topKey   *sorting.TopKey // see sorting.NewTopKey
	limit    int64           // math.MaxInt64: none
	offset   int64
	schema   *arrow.Schema      // of items
	output   *arrow.Schema      // of the result; see expr.Query.SQL
	segments []*catalog.Segment // remaining after pruning, in table order; then summaries, see isSummary
	pruned   pruneCount
	older    map[int]olderTypes // by schema of the segment

	readsContent bool // see content.go

	searches []*search      // see rank.go
	counting *Plan          // computes their statistics; nil: none are needed, or they are known
	scorers  []*bm25.Scorer // by search, once the statistics are known

	distances []eval.Distance // the approximate distances; see nearest.go
	nearest   *nearest        // nil: no vector index is used

	analyzed *readCount // nil outside Analyze
}

// input is a table column that the query reads, and the first stage (filter, sort or output) that needs it.
type input struct {
	field schema.Field
	path  *eval.Path // the part of the column that is read; nil: all of it
	step  step
	bare  bool // only used as an output column, unchanged
	kept  bool // used for the output, which may share its memory
}

// typ returns the type of the input's values.
func (in *input) typ() arrow.DataType {
	if in.path != nil {
		return in.path.Type
	}
	return in.field.Type
}

// column returns what a segment has to read for the input.
func (in *input) column() format.ColumnPath {
	if in.path != nil {
		return format.ColumnPath{FieldID: in.field.ID, Path: in.path.Stored()}
	}
	return format.ColumnPath{FieldID: in.field.ID}
}

// step is the stage of a query at which a column is read. If no row of a block reaches a step, the columns of that step
// are not read.
type step uint8

const (
	forFilter step = iota
	forTop         // the first key of ORDER BY, which removes most rows if there is a LIMIT
	forOrder
	forOutput
	onDemand // the text of a search, which is only read in a segment without an index
)

// Version returns the version of the table that the plan reads.
func (p *Plan) Version() catalog.TableVersion {
	return catalog.TableVersion{Table: p.snap.ID, Version: p.snap.Version}
}

// Reads reports whether the query, its row policy or a mask uses a column.
func (p *Plan) Reads(field int32) bool {
	return (p.readsContent && field == p.snap.ContentField()) ||
		slices.ContainsFunc(p.inputs, func(in input) bool { return in.field.ID == field })
}

// SegmentsBeforePruning returns the number of segments that the query would read without its filter.
func (p *Plan) SegmentsBeforePruning() int { return p.pruned.requested }

// Opened yields the Segments that the catalog cannot answer for.
func (p *Plan) Opened(yield func(*catalog.Segment) bool) {
	for _, seg := range p.Segments() {
		if !p.answeredBy(seg) && !yield(seg) {
			return
		}
	}
}

// Segments returns the segments that the query may read. They may lack zone maps. The caller must not change them.
func (p *Plan) Segments() []*catalog.Segment {
	if i := slices.IndexFunc(p.segments, isSummary); i >= 0 {
		return p.segments[:i]
	}
	return p.segments
}

// New binds q to snap, and prunes segments using catalog metadata. It does no I/O, and stops if ctx
// is canceled. The errors are COLUMN_NOT_FOUND, INVALID_ARGUMENT for an invalid query, UNSUPPORTED for a query that the
// scan cannot execute, and ArchivedError.
func New(ctx context.Context, snap *catalog.Snapshot, q *expr.Query, opts Options) (*Plan, error) {
	if err := Check(q); err != nil {
		return nil, err
	}
	p := &Plan{snap: snap, q: q, opts: opts.withDefaults(), limit: math.MaxInt64, offset: q.Offset}
	p.matchingBlocks = new(blockMatches)
	if p.IsRestricted() {
		p.opts.Meter = opts.Meter.Hidden()
	}
	if q.Limit != nil {
		p.limit = *q.Limit
	}
	zone, err := schema.LoadZone(q.TimeZone)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err)
	}

	joins, err := eval.DecodeJoins(q.Joins)
	if err != nil {
		return nil, err
	}

	c := &compiler{
		p:     p,
		zone:  zone,
		joins: joins,
		names: eval.Resolver{Ctx: ctx, Table: snap.Name, Schema: snap.Schema, Loads: true},
		slots: map[string]int{},
	}
	p.compiled = c
	err = c.compile(q)
	c.names.Ctx = nil // the plan outlives ctx
	if ctx.Err() != nil {
		return nil, wrapError(ctx.Err())
	}
	if err != nil {
		return nil, err
	}
	if q.Blocks != nil && (len(q.Segments) != 1 || p.grouped) {
		return nil, fault.Errorf(fault.InvalidArgument,
			"malformed query: a block range requires exactly one segment and no aggregates")
	}
	if q.IsPart && p.grouped { // a reader resumes a part by its row number, but groups have no order
		return nil, fault.Errorf(fault.InvalidArgument,
			"malformed query: a part of a split scan cannot have aggregates")
	}
	if q.Stored != 0 && len(q.Segments) != 1 {
		return nil, fault.Errorf(fault.InvalidArgument,
			"malformed query: reading stored rows requires exactly one segment")
	}
	if q.Sample != 0 && q.Restriction != nil {
		return nil, fault.Errorf(fault.Unsupported, "a sample would show which rows are stored together").
			WithHint("use TABLESAMPLE in SQL")
	}
	if q.Take != nil || q.Sample != 0 {
		if err := p.CheckTake(); err != nil {
			return nil, err
		}
	}
	if len(p.searches) > 0 {
		if err := p.planRanking(ctx); err != nil {
			return nil, err
		}
	}
	p.planNearest()
	if err := checkRowBytes(p); err != nil {
		return nil, err
	}
	p.opts.SliceRows = cmp.Or(p.opts.SliceRows, sliceRows(p))
	if p.readsContent {
		p.opts.SliceRows = min(p.opts.SliceRows, p.contentRows())
	}
	p.opts.BatchRows = min(p.opts.BatchRows, p.opts.SliceRows)
	if err := p.pruneSegments(ctx); err != nil {
		return p, err
	}
	if err := p.checkConvertible(); err != nil {
		return nil, err
	}
	return p, p.checkArchived()
}

// Check returns an error for a query that is malformed or exceeds a limit. It does not need the table's schema.
func Check(q *expr.Query) error {
	err := expr.Check(q)
	var large *expr.TooLarge
	switch {
	case errors.As(err, &large):
		return fault.Errorf(fault.LimitExceeded, "%w", err).WithHint("split the query")
	case err != nil:
		return fault.Errorf(fault.InvalidArgument, "malformed query: %w", err)
	}
	return nil
}

// Schema returns the schema of the result.
func (p *Plan) Schema() *arrow.Schema { return p.output }

// shown reports whether the select list of an ungrouped query uses the input column with the given index.
func (p *Plan) shown(slot int) bool {
	return p.inputs[slot].kept
}

// markShown records how the select list uses each input column.
func (p *Plan) markShown() {
	worked := map[int]bool{}
	for _, n := range p.items {
		_, bare := n.(*eval.ColNode)
		for _, slot := range eval.SlotsOf(n) {
			p.inputs[slot].kept = true
			worked[slot] = worked[slot] || !bare
		}
	}
	for i, in := range p.inputs {
		p.inputs[i].bare = in.step == forOutput && !worked[i]
	}
}

// listColumns records in p.columns what is needed up to each query stage: filter, sort and output.
func (p *Plan) listColumns() {
	for _, in := range p.inputs {
		for s := in.step; s <= forOutput && in.field.ID != 0; s++ {
			p.columns[s] = append(p.columns[s], in.column())
		}
	}
}

func fieldNames(s *arrow.Schema) []string {
	out := make([]string, s.NumFields())
	for i, f := range s.Fields() {
		out[i] = f.Name
	}
	return out
}

// window returns LIMIT plus OFFSET: how many rows of the ordered result are needed at most.
func (p *Plan) window() int64 {
	if p.limit > math.MaxInt64-p.offset {
		return math.MaxInt64
	}
	return p.limit + p.offset
}

// isTop reports whether an ungrouped query has ORDER BY with a LIMIT small enough for the top-N algorithm.
func (p *Plan) isTop() bool { return !p.grouped && len(p.order) > 0 && p.window() <= sorting.MaxTop }

// IsKeyLookup reports whether the filter compares each column of the primary key with a constant.
func (p *Plan) IsKeyLookup() bool {
	t := p.snap
	return len(t.Options.PrimaryKey) > 0 && !slices.ContainsFunc(t.Options.PrimaryKey, func(name string) bool {
		i := t.Schema.Index(name)
		return i < 0 || !hasEquality(p.pred, t.Schema.Fields[i].ID)
	})
}

func hasEquality(pred *index.Pred, field int32) bool {
	if pred != nil && pred.Op == index.And {
		return slices.ContainsFunc(pred.Args, func(arg *index.Pred) bool { return hasEquality(arg, field) })
	}
	return pred != nil && pred.Op == index.Eq && pred.Field == field
}
