package ingest

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/pipeline"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
)

// Load is a stream of batches that becomes visible with one atomic commit. It is not safe
// for concurrent use. Defer Abort, so that it also ends after a panic.
type Load struct {
	g        *Ingester
	slot     *share.Lease    // among the running loads
	ctx      context.Context // for the commit: g's context with the load's transaction
	table    *catalog.Snapshot
	as       *arrow.Schema // schema of the new segments
	key      string
	sequence *schema.Field // among rows with the same key, the highest value wins; nil: the last row wins
	mode     string        // wire.ModeUpsert, ModeDelete or ModeReplace; "": the rows are added
	by       []audit.Caller
	began    time.Time          // in UTC; the time of defaults such as now()
	rows     int64              // accepted so far
	mixed    *segment.MixedRows // rows not yet split by partition

	// Content is a hash of the input, stored with the idempotency key. Set it before Commit.
	Content string

	// Noncanonical is transport.LoadEnd.Noncanonical. Set it before Commit.
	Noncanonical []string

	// KeepsKeys means that the new rows have the same primary and unique keys as the deleted rows. Set it before
	// Commit.
	KeepsKeys bool

	// ChangesRowsRead means that the statement reads its table only to find the rows that it deletes or updates.
	// ChangesAllRowsRead adds that the scan has checked the whole condition. Set them before Commit.
	ChangesRowsRead, ChangesAllRowsRead bool

	// Effect is what the load does to the rows that it removes, for the actions of foreign keys. Set it before Commit.
	// If it is nil, the load's mode decides.
	Effect *catalog.RowEffect

	// Positions move together with the rows. Set them before Commit.
	Positions []catalog.MovePosition

	// Record, if not nil, returns the draft that records the load's files, for each attempt to commit. Set it before
	// Commit.
	Record func(context.Context, *commit.Write) (*commit.Draft, error)

	// Detail describes the commit in the table's history. Set it before Commit.
	Detail string

	// Affected is the row count of a statement, which a retry gets again. Set it before Commit.
	Affected int64

	// Restarts has the sequences whose values are in the rows. It is the log of the context that began the load.
	Restarts *transport.RestartLog

	// ReadsRows means that new rows must also pass the caller's policies for SELECT. Set it before Write.
	ReadsRows bool

	// VerifiesPolicies means that the writer calls VerifyPolicy, because it inserts some rows and updates other rows.
	// Set it before Write.
	VerifiesPolicies bool

	caller  rights.Subject
	access  rights.Access // of the caller, when the load began
	need    access.Need
	recheck func() error // of the caller's privileges; nil: the load has no caller, or creates its table

	scans *readset.Set // of its statement; nil: it has none
	reads loadReads

	loads      *loadColumn          // nil: the new segments lack it
	partial    *partialUpsert       // nil: the load has whole rows
	tombstones *statementTombstones // nil: none; see DeleteKeys

	deleted   deletedRows
	replaced  *replacedRange    // nil: the load has no condition; see Replace
	overwrite *overwrite        // nil: the load is not an INSERT OVERWRITE
	proposed  []proposedKeys    // see FindKeys
	keys      *keys.Lookup      // during the commit; nil: no lookup of the primary key is needed
	unique    []*keys.Lookup    // likewise, for each unique key
	gone      int64             // rows that the commit deletes
	lease     *conflict.Lease   // against merges; nil: none
	batch     wire.BatchID      // identifies the load or SQL statement, if it has a producer
	create    *wire.CreateTable // the commit creates the table; nil: it exists

	// superseded has the load's rows that never become visible, because a later row or a higher sequence value has
	// their primary key. Each attempt to commit sets it.
	superseded map[catalog.SegmentID]*roaring.Bitmap

	writer   *segment.PartitionWriter
	write    *commit.Write // owns the finished segments
	hasEnded bool

	mu           sync.Mutex
	written      []segment.Durable
	writtenBytes int64 // see checkQuota
	committed    bool
}

// NewLoad begins a load. key is an optional idempotency key. If the table has already
// committed that key, NewLoad returns the receipt of that commit and no Load.
func (g *Ingester) NewLoad(ctx context.Context, table, key string) (*Load, *wire.Receipt, error) {
	return g.NewChange(ctx, transport.Put{Table: table, Key: key})
}

// NewLoadInSchema begins a load whose rows have one of the table's schemas, which need not be the newest.
func (g *Ingester) NewLoadInSchema(ctx context.Context, table string, schemaID int) (*Load, error) {
	put := transport.Put{Table: table}
	view, t, err := g.tableNamed(ctx, table, needOf(put))
	if err != nil {
		return nil, err
	}
	return g.beginChange(ctx, view, t.WithSchema(schemaID), put)
}

// NewChange begins a load like NewLoad, in the write mode that put names, such as upsert, delete or replace.
func (g *Ingester) NewChange(ctx context.Context, put transport.Put) (*Load, *wire.Receipt, error) {
	view, t, err := g.tableNamed(ctx, put.Table, needOf(put))
	if err != nil {
		return nil, nil, err
	}
	if k, ok := view.TableStore.CommittedKey(t.ID, put.Key); ok {
		if err := g.Catalog.ConfirmDuplicate(ctx); err != nil {
			return nil, nil, err
		}
		return nil, &wire.Receipt{
			Version:   int64(k.Version),
			Duplicate: true,
			Content:   k.Content,
			Undone:    k.IsUndone(),
		}, nil
	}
	l, err := g.beginChange(ctx, view, t, put)
	return l, nil, err
}

// NewRecoveredTable begins a load whose commit creates a table again, under its former id and with an idempotency key.
// Of the rows with the same primary key, the newest wins. A sequence value may be NULL, which sorts first, because SQL
// statements can write such rows. UNIQUE is not enforced, because deleted rows may be among them.
func (g *Ingester) NewRecoveredTable(
	ctx context.Context, create wire.CreateTable, id catalog.TableID, key string,
) (*Load, error) {
	view := g.Catalog.View()
	create.Options.Indexes = slices.Clone(create.Options.Indexes)
	for i := range create.Options.Indexes {
		create.Options.Indexes[i].EnforcedSince = 0
	}
	create.Options = view.AsDeclared(create.Options)
	t, err := view.FutureTable(create, id)
	if err != nil {
		return nil, err
	}
	var put transport.Put
	if len(t.Options.PrimaryKey) > 0 {
		put.Mode = wire.ModeUpsert
	}
	sequence, err := sequenceOf(t, put)
	if err != nil {
		return nil, err
	}

	l, err := g.begin(ctx, t, put.Mode, access.Write)
	if err != nil {
		return nil, err
	}
	l.create = &create
	l.key = key
	l.sequence = sequence
	return l, nil
}

// beginChange begins a load into t in the mode that put requests.
func (g *Ingester) beginChange(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, put transport.Put,
) (*Load, error) {
	if err := conform.CheckMode(t, modeOf(put)); err != nil {
		return nil, err
	}
	if err := access.Of(ctx, view, t).CheckInsert(t.Name, t.Schema.Fields...); err != nil {
		return nil, err
	}
	sequence, err := sequenceOf(t, put)
	if err != nil {
		return nil, err
	}
	l, err := g.begin(ctx, t, modeOf(put), needOf(put))
	if err != nil {
		return nil, err
	}
	l.guard(ctx, view, needOf(put))
	l.key = put.Key
	l.batch = wire.BatchID{Producer: put.ID, Seq: 1}
	l.writer.Key = put.Key
	l.sequence = sequence
	return l, nil
}

// tableNamed looks up a load's table, and also returns the catalog state that contains it.
func (g *Ingester) tableNamed(
	ctx context.Context, name string, need access.Need,
) (*catalog.State, *catalog.Snapshot, error) {
	if g.ctx.Err() != nil {
		return nil, nil, pipeline.ErrStopping
	}
	view, err := g.Catalog.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	t, err := access.Resolve(ctx, view, name, expr.At{}, need)
	return view, t, err
}

type cleanupKey struct{}

// AsCleanup returns the context for a load that writes the remaining rows of a delete. Like the delete, it is allowed
// on full disks.
func AsCleanup(ctx context.Context) context.Context {
	return context.WithValue(ctx, cleanupKey{}, true)
}

// begin starts a load into table t, once the merge backlog and the limit on concurrent loads allow it.
func (g *Ingester) begin(ctx context.Context, t *catalog.Snapshot, mode string, need access.Need) (*Load, error) {
	isCleanup := ctx.Value(cleanupKey{}) != nil
	if addsRows := need.Privileges()&(wire.Insert|wire.Update) != 0; addsRows && !isCleanup {
		if err := g.Segments.CheckBacklog(t.ID, t.Name); err != nil {
			return nil, err
		}
	}
	slot, err := g.enterLoad(ctx)
	if err != nil {
		return nil, err
	}
	g.loads.Add(1)
	l := &Load{
		slot:  slot,
		g:     g,
		table: t,
		mode:  mode,
		by:    audit.CallersOf(ctx),
		began: g.Catalog.Now().UTC(),
	}
	l.Restarts = transport.RestartLogOf(ctx)
	l.scans = readset.OfStatement(ctx)
	l.open(ctx)
	l.writer.IsCleanup = isCleanup
	return l, nil
}

// open prepares the load for its first rows.
func (l *Load) open(ctx context.Context) {
	g := l.g
	l.ctx = conflict.InheritLease(g.Commits.Detach(ctx), ctx)
	l.write = g.Commits.Begin()
	l.writer = g.Segments.NewPartitionWriter(ctx, segment.PartitionOptions{
		Table:   l.chooseColumns(),
		Target:  g.target,
		Memory:  g.loadMemory,
		Written: l.add,
		Change:  changeOf[l.mode],
		Key:     l.key,
	})
}

// chooseColumns returns the load's table with the hidden columns of its segments, and prepares the buffers for them.
func (l *Load) chooseColumns() *catalog.Snapshot {
	to := l.table
	if l.loads != nil {
		to = to.WithLoadColumn()
	}
	if l.lastWins() {
		to = staged(to, l.mode)
	}
	l.as = to.Schema.Arrow()
	l.mixed = segment.NewMixedRows(to)
	return to
}

// staged returns t with the schema for the segments of an upsert or delete load: it adds a hidden column with each
// row's input position, and for deletes makes the non-key columns nullable.
func staged(t *catalog.Snapshot, mode string) *catalog.Snapshot {
	fields := slices.Clone(t.Schema.Fields)
	if mode == wire.ModeDelete { // its rows only have a key
		for i, f := range fields {
			fields[i].Nullable = !slices.Contains(t.Options.PrimaryKey, f.Name)
		}
	}
	next := *t
	next.Schema = &schema.Schema{
		ID: t.Schema.ID,
		Fields: append(fields, schema.Field{
			ID:   catalog.ArrivalField,
			Name: transport.Arrival,
			Type: arrow.PrimitiveTypes.Int64,
		}),
	}
	return &next
}

// changeOf has the load modes whose segments do not consist of new rows.
var changeOf = map[string]mvcc.RowChange{
	wire.ModeDelete:  mvcc.ChangeDelete,
	wire.ModeReplace: mvcc.ChangeUpdate,
}

// MarkUpdate notes in the load's segments that their rows may be new versions of other rows, so that a recovery does
// not offer them as new rows. Call it before the first Write.
func (l *Load) MarkUpdate() {
	l.writer.Change = mvcc.ChangeUpdate
	l.keepLoadIDs()
}

// Write adds the rows of a batch. The caller may release the batch afterwards. message is the size in bytes of the
// enclosing message, or 0; the whole message stays in memory while any part of it is in use.
func (l *Load) Write(ctx context.Context, batch arrow.RecordBatch, message int64) error {
	contain.Point("a load")
	if err := l.writer.Failed(); err != nil {
		return err
	}
	if err := conform.Validate(batch); err != nil {
		return err
	}
	batch = conform.WithoutDirectoryColumns(l.table, batch)
	if batch.NumRows() == 0 { // its columns may still not fit
		return l.take(ctx, batch, message)
	}
	if err := l.noteColumns(ctx, batch); err != nil {
		return err
	}
	if l.partial != nil {
		return l.takeSlices(ctx, batch, message, l.takePartial)
	}
	return l.takeSlices(ctx, batch, message, l.take)
}

// takeSlices calls take for each size-limited slice of a batch.
func (l *Load) takeSlices(
	ctx context.Context, batch arrow.RecordBatch, message int64,
	take func(context.Context, arrow.RecordBatch, int64) error,
) error {
	for part, err := range conform.Slices(l.table.Schema, batch) {
		if err != nil {
			return err
		}
		if err := take(ctx, part, message); err != nil {
			return err
		}
	}
	return nil
}

// Verify checks the NOT NULL and CHECK constraints of rows without writing them.
func (l *Load) Verify(ctx context.Context, batch arrow.RecordBatch) error {
	_, err := conform.Admit(ctx, l.table, batch, l.began)
	return err
}

// take converts a size-limited slice of a batch to the table's schema, and buffers its rows for the load.
func (l *Load) take(ctx context.Context, batch arrow.RecordBatch, message int64) error {
	release, err := l.g.slices.Reserve(ctx, conform.PlainBytes(l.table.Schema, batch, conform.MaxRowBytes))
	if err != nil {
		return err
	}
	defer release()
	meter := progress.From(ctx)
	meter.Busy()
	defer meter.Idle()
	meter.Wrote(schema.BatchBytes(batch))

	batch, err = l.g.Sequences(l.Restarts.In(ctx)).Fill(memAllocator, batch, omittedSerials(l.table, l.mode, batch))
	if err != nil {
		return err
	}

	// Constraints may take long, so they must not occupy a processor that the loads of other users wait for.
	cols, err := l.conform(ctx, batch)
	if err != nil {
		return err
	}

	var only *segment.Part // the partition of all rows
	partitioned := len(l.table.PartitionBy) > 0
	err = l.g.Segments.CPUs.Use(func() (err error) {
		err = conform.Detach(cols, message)
		if err == nil && partitioned {
			only, err = l.mixed.Add(cols)
		}
		return err
	})
	if err != nil {
		return err
	}

	l.rows += batch.NumRows()
	switch {
	case !partitioned:
		return l.writer.Add("", nil, array.NewRecordBatch(l.as, cols, batch.NumRows()))
	case only != nil:
		if err := l.split(ctx); err != nil { // the buffered rows came first
			return err
		}
		return l.writer.AddClustered(only.Key, only.Values, array.NewRecordBatch(l.as, cols, batch.NumRows()))
	case !l.mixed.IsFull(l.g.loadMemory()):
		return nil
	}
	return l.split(ctx)
}

// conform converts a batch to the table's schema, and adds the hidden columns of chooseColumns.
func (l *Load) conform(ctx context.Context, batch arrow.RecordBatch) (cols []arrow.Array, err error) {
	if l.mode == wire.ModeDelete {
		cols, err = l.onlyKeys(batch)
	} else {
		cols, err = conform.Admit(ctx, l.table, batch, l.began)
	}
	if err == nil && l.sequence != nil && l.create == nil { // see NewRecoveredTable
		err = conform.RequireSequence(l.table, l.sequence.Name, cols)
	}
	if err == nil && !l.VerifiesPolicies {
		err = l.VerifyPolicy(ctx, l.need.Privileges()&(wire.Insert|wire.Update), cols)
	}
	if err == nil && l.replaced != nil && batch.NumRows() > 0 {
		err = l.replaced.Verify(ctx, cols)
	}
	if err == nil && l.loads != nil {
		cols = append(cols, loadArray(l.loads.next(int(batch.NumRows()))))
	}
	if err != nil || !l.lastWins() {
		return cols, err
	}

	arrived := make([]int64, batch.NumRows())
	for i := range arrived {
		arrived[i] = l.rows + int64(i)
	}
	b := array.NewInt64Builder(memAllocator)
	defer b.Release()
	b.AppendValues(arrived, nil)
	return append(cols, b.NewArray()), nil
}

// split splits the buffered rows by partition and passes them to the writer.
func (l *Load) split(ctx context.Context) error {
	all := l.mixed
	l.mixed = segment.NewMixedRows(l.writer.Table)
	if err := l.write.CheckRoom(l.ctx, segment.MinEntryBytes(l.table.Schema, len(all.Parts))); err != nil {
		return err
	}

	var groups []*segment.MixedRows
	err := l.g.Segments.CPUs.Use(func() (err error) {
		groups, err = all.Groups(l.as)
		return err
	})
	if err != nil {
		return err
	}
	for _, group := range groups {
		if err := l.writeMixed(ctx, group); err != nil {
			return err
		}
	}
	return nil
}

// writeMixed passes rows to the writer, one partition at a time.
func (l *Load) writeMixed(ctx context.Context, all *segment.MixedRows) error {
	var divided []arrow.RecordBatch
	err := l.g.Segments.CPUs.Use(func() (err error) {
		divided, err = all.Divide(l.as)
		return err
	})
	if err != nil {
		return err
	}

	for i, rows := range divided {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := l.writer.Add(all.Parts[i].Key, all.Parts[i].Values, rows); err != nil {
			return err
		}
	}
	return nil
}

// add records a finished, durable segment for the load's commit.
func (l *Load) add(s *segment.Durable) error {
	s.Tombstones = l.mode == wire.ModeDelete
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written = append(l.written, *s)
	if err := l.write.AdoptSegment(l.ctx, s); err != nil {
		return err
	}
	return l.checkQuota(s)
}

// BlockMerges blocks merges of the segments that the table had when the load began, until the load ends. See
// conflict.Leases.BlockMerges.
func (l *Load) BlockMerges(ctx context.Context) (err error) {
	if replica.TransactionOf(ctx) != nil { // the transaction does it
		return nil
	}
	l.lease, err = l.g.Leases.BlockMerges(ctx, l.table.ID, l.table.Version)
	return err
}

// Table returns the table as it was when the load began.
func (l *Load) Table() *catalog.Snapshot { return l.table }

// Rows returns how many rows the load has accepted.
func (l *Load) Rows() int64 { return l.rows }

// modeOf returns the write mode, such as upsert, or "" for a plain insert.
func modeOf(put transport.Put) string {
	if put.Mode == wire.ModeLoad || put.Mode == wire.ModeAppend || put.Mode == wire.ModeDeleteRows {
		return ""
	}
	return put.Mode
}

// operation returns the commit's operation name for the table history.
func (l *Load) operation() string {
	switch {
	case l.mode != "":
		return l.mode
	case !l.deletesRows():
		return "append"
	case l.rows == 0:
		return "delete"
	}
	return "update"
}

// content returns the content hash for the catalog, or "" for a load without an idempotency key.
func (l *Load) content() string {
	if l.key == "" {
		return ""
	}
	return l.Content
}

// noncanonical returns the field ids of the integer columns that the loaded file wrote in a non-canonical form, such as
// 17850.0.
func (l *Load) noncanonical() (ids []int32) {
	for _, name := range l.Noncanonical {
		if i := l.table.Schema.Index(name); i >= 0 {
			ids = append(ids, l.table.Schema.Fields[i].ID)
		}
	}
	return ids
}

// Abort discards the load. None of its rows become visible. After Commit or Abort, it does nothing.
func (l *Load) Abort() {
	if l.hasEnded {
		return
	}
	defer l.end()
	l.writer.Abort()
}

func (l *Load) end() {
	l.hasEnded = true
	if l.tombstones != nil {
		l.tombstones.load.writer.Abort()
	}
	l.write.End()
	if l.committed {
		l.lease.Committed()
	} else {
		l.lease.Release(l.g.ctx)
	}
	l.g.loads.Add(-1)
	l.slot.Close()
}

// onlyKeys converts a batch of deletes to the table's columns. All columns except the primary key and the sequence
// column are null.
func (l *Load) onlyKeys(batch arrow.RecordBatch) ([]arrow.Array, error) {
	names := slices.Clone(l.table.Options.PrimaryKey)
	if l.sequence != nil && !slices.Contains(names, l.sequence.Name) {
		names = append(names, l.sequence.Name)
	}
	of, err := conform.Only(l.table, names, batch)
	if err != nil {
		return nil, err
	}

	cols := make([]arrow.Array, len(l.table.Schema.Fields))
	for i, f := range l.table.Schema.Fields {
		if at := slices.Index(names, f.Name); at >= 0 {
			cols[i] = of[at]
		} else {
			cols[i] = schema.UncheckedNulls(memAllocator, f.Type, int(batch.NumRows()))
		}
	}
	return cols, nil
}
