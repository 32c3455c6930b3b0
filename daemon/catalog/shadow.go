package catalog

import (
	"fmt"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// A shadow table has the rows of its parent's segments up to a cursor, in table order. Each row names its source, so
// that it can be deleted when the source is:
//
//	orders          S1 without row 7, S2, S3
//	orders$shadow   S1 with row 7, S2           the cursor is S2
//
// Rows only ever leave a segment, and new segments follow the cursor. So the two tables have the same rows as soon as
// no segment follows the cursor, and their row counts are equal. A rollback and a purge would break that rule, and
// restart the rewrite instead.

// SourceField is the id of the hidden column of a shadow table that has each row's segment in the parent. ArrivalField
// has its row number there. The files keep both columns until their next merge in the parent.
const SourceField = ArrivalField - 1

// SourceColumns are the last two columns of a shadow table.
var SourceColumns = []schema.Field{
	{ID: SourceField, Name: "tarn.source", Type: arrow.PrimitiveTypes.Int64},
	{ID: ArrivalField, Name: transport.Arrival, Type: arrow.PrimitiveTypes.Int64},
}

// cursorPosition is the position of a shadow table that has the last copied segment.
const cursorPosition = "$copied"

func (t *tableState) isShadow() bool { return t.kind == wire.KindShadow }

// shadowOptions returns the options of a table that its shadow table shares: its constraints and its storage.
func shadowOptions(o wire.TableOptions) wire.TableOptions {
	return wire.TableOptions{
		RetainVersions: 1,
		RetainFor:      time.Second,
		Profile:        o.Profile,
		Tier:           o.Tier,
		Scheme:         o.Scheme,
		StoragePolicy:  o.StoragePolicy,
		Lookup:         o.Lookup,
		Text:           o.Text,
		PrimaryKey:     o.PrimaryKey,
		Checks:         o.Checks,
		Indexes:        o.Indexes,
	}
}

// createShadow creates the shadow table for the next definition of a table. It has the same schema id, because its
// segments will be that table's.
func (s *State) createShadow(next *tableState) TableID {
	columns := next.schemas[next.lastSchema()]
	columns = &schema.Schema{ID: columns.ID, Fields: slices.Concat(columns.Fields, SourceColumns)}

	s.TableStore.lastID++
	shadow := &tableState{
		id:        s.TableStore.lastID,
		name:      next.name + naming.ShadowSuffix,
		kind:      wire.KindShadow,
		parent:    next.id,
		options:   shadowOptions(next.options),
		lastField: ArrivalField,
		schemas:   map[int]*schema.Schema{columns.ID: columns},
		partition: next.partition,
		sort:      next.sort,
		rules:     rights.OwnerOnly(nil, nil),
		producers: collections.NewWindow[producerState](),
		keys:      collections.NewWindow[Keyed](),
		positions: newPositions(),
	}
	shadow.History = shadow.WithLive(nil)
	s.commitTo(shadow, Commit{Operation: "create", SchemaID: columns.ID})
	return shadow.id
}

// shadowOf returns the shadow table of t, or nil.
func (ts *TableStore) shadowOf(t *tableState) *tableState {
	if t.rewrite == nil {
		return nil
	}
	shadow, _ := ts.tables.Get(t.rewrite.Shadow)
	return shadow
}

func (ts *TableStore) removeShadow(shadow *tableState) {
	collections.Edit(&ts.tables).Delete(shadow.id)
	ts.updateTableSets(shadow, false /* exists */)
}

// CopiedUpTo returns the last segment that a table's rewrite has copied, with only its Added and ID. Both are 0 if
// there is none.
func (ts *TableStore) CopiedUpTo(table TableID) *Segment {
	last := &Segment{}
	if r := ts.RewriteOf(table); r != nil && r.Shadow != 0 {
		_, _ = fmt.Sscan(ts.Position(r.Shadow, cursorPosition).Value, &last.Added, &last.ID) // it is empty at first
	}
	return last
}

// MoveCursor returns the move with which a commit to a shadow table records its last source segment.
func (ts *TableStore) MoveCursor(shadow TableID, last *Segment) MovePosition {
	return MovePosition{
		Table: shadow,
		Name:  cursorPosition,
		From:  ts.Position(shadow, cursorPosition).Value,
		To:    fmt.Sprintf("%d %d", last.Added, last.ID),
	}
}

// RewriteProgress describes how far the rows of a table's newest version have its next layout, or returns nil if all
// have it.
func (ts *TableStore) RewriteProgress(t *Snapshot) *wire.Rewrite {
	total := t.Commit.TotalRows
	r := ts.RewriteOf(t.ID)
	if outdated := t.OutdatedRows(); outdated > 0 && !r.IsRunning() {
		return &wire.Rewrite{Change: "sort key or index", Rows: total - outdated, TotalRows: total}
	}
	if r == nil {
		return nil
	}

	progress := &wire.Rewrite{Change: r.Detail, TotalRows: total}
	if shadow, exists := ts.tables.Get(r.Shadow); exists {
		progress.Rows = min(shadow.newest.Commit.TotalRows, total)
	}
	if r.Failure != nil {
		progress.Error = r.Failure.Message
	}
	return progress
}

// FinishRewrite gives a table the definition and the segments of its shadow table, as one version. It fails with
// fault.Conflict unless the two have the same rows.
type FinishRewrite struct {
	Table  TableID `json:"table"`
	Shadow TableID `json:"shadow"`
}

func (*FinishRewrite) kind() changeKind { return changeKind{"finish_rewrite", routine | onFullDisk} }

func (*FinishRewrite) audit(_ *State, r Result) audit.Entry {
	return audit.Entry{Change: "table alter", Object: r.Table.Name, Detail: r.Table.Commit.Detail}
}

func (c *FinishRewrite) apply(s *State) (Result, error) {
	old, err := leasedTable(s, c.Table)
	if err != nil {
		return Result{}, err
	}
	shadow := s.TableStore.shadowOf(old)
	if shadow == nil || shadow.id != c.Shadow || !s.TableStore.hasCaughtUp(old, shadow) {
		return Result{}, fault.Errorf(fault.Conflict, "table %q was changed concurrently with its rewrite", old.name)
	}
	if err := checkCopyable(shadow.newest, "a rewrite"); err != nil {
		return Result{}, err
	}
	t, detail, err := s.rewritten(old, old.rewrite)
	if err != nil {
		return Result{}, err
	}

	version := old.newest.Version + 1
	entry := Commit{
		Operation: mvcc.OperationMerge,
		Detail:    detail,
		SchemaID:  shadow.newest.Schema.ID,
		Rows:      shadow.newest.Commit.TotalRows,
		Bytes:     shadow.newest.Bytes(),
		Segments:  shadow.newest.SegmentCount(),
	}
	if old.rewrite.ChangesValues() {
		entry.Operation = "update"
		entry.Deleted = entry.Rows
		entry.TotalDeleted = entry.Rows
		entry.LastDerived = version
		entry.DirectWrite = t.directWriteAt(s.time)
	}

	t.rewrite = nil
	t.History = t.End(old.newest.Segments(), nil, version)
	s.moveSegments(shadow, t, version)
	return s.commitTo(t, entry), nil
}

func (ts *TableStore) hasCaughtUp(t, shadow *tableState) bool {
	for seg := range t.newest.After(ts.CopiedUpTo(t.id)) {
		if seg.LiveRows() > 0 {
			return false
		}
	}
	return t.newest.Commit.TotalRows == shadow.newest.Commit.TotalRows
}

// moveSegments adds the live segments of a shadow table to t, an unpublished copy, at a version, and deletes the shadow
// table.
func (s *State) moveSegments(shadow, t *tableState, version Version) {
	moved := shadow.newest.Segments()
	for i, seg := range moved {
		next := *seg
		next.Added = version
		next.From = 0
		next.Deleted = deletedAt(seg.Deleted, version)
		if next.Deleted != nil {
			t.leaveFormatVersion1()
		}
		for _, file := range next.Files() {
			s.TableStore.refer(file, t.id, version)
		}
		moved[i] = &next
	}
	slices.SortFunc(moved, mvcc.CompareSegments)
	t.History = t.Replace(nil, moved)

	s.TableStore.removeShadow(shadow)
	files := mvcc.UnreferencedFiles(slices.Collect(shadow.Entries().All()), slices.Values([]*Segment(nil)))
	s.discard(shadow.id, files, true /* replaced */)
}

// deletedAt returns a chain of deletions, which may be nil, as if one version had made them all.
func deletedAt(d *mvcc.Deleted, version Version) *mvcc.Deleted {
	if d == nil {
		return nil
	}
	next := *d
	next.Version = version
	next.Base = deletedAt(d.Base, version)
	return &next
}
