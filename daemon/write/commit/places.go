package commit

import (
	"context"
	"fmt"
	"sort"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/index"
)

// Places maps rows of an older table version to their positions in the newest version. Merges may have moved them, and
// other commits may have deleted them. It is not safe for concurrent use.
type Places struct {
	c     *Committer
	ctx   context.Context
	Table *catalog.Snapshot       // the newest version; nil: the table was dropped
	Found map[int]*roaring.Bitmap // rows by the position of their segment in Table
	files deletion.Files

	// The rows for which follow has looked last, and their segment; see ConflictReason.
	missed   *roaring.Bitmap
	missedIn catalog.SegmentID
}

// NewPlaces returns the Places for the newest version of a table, or for nil if it was dropped.
func (c *Committer) NewPlaces(ctx context.Context, t *catalog.Snapshot) *Places {
	return &Places{c: c, ctx: ctx, Table: t, Found: map[int]*roaring.Bitmap{}, files: deletion.Files{Open: c.Open}}
}

// Rebase returns the newest positions of rows that were live in an older version. The error is fault.Conflict if any of
// them is not.
func (p *Places) Rebase(deleted map[catalog.SegmentID]*roaring.Bitmap) (map[int]*roaring.Bitmap, error) {
	p.Found = map[int]*roaring.Bitmap{}
	for id, rows := range mvcc.InOrder(deleted) {
		free, err := p.follow(id, rows)
		if err != nil {
			return nil, err
		}
		if !free {
			return nil, WriteConflict(p.Table, RowsChanged)
		}
	}
	return p.Found, nil
}

// RowsChanged is the usual reason of a write conflict.
const RowsChanged = "a concurrent transaction has changed the same rows"

// WriteConflict returns the error of a write that may succeed if it reads the table again.
func WriteConflict(t *catalog.Snapshot, reason string) error {
	return fault.Errorf(fault.Conflict, "write conflict in table %q: %s", t.Name, reason).WithHint("try again")
}

// ConflictReason names the commit because of which Add has not found a transaction's rows.
func (p *Places) ConflictReason() string {
	if p.Table == nil {
		return "it was dropped or replaced concurrently"
	}
	view := p.c.Catalog.View()
	entries, _ := view.TableStore.EntriesOf(p.Table, p.missedIn.String())
	_, commits, _, _ := view.Entries("", fmt.Sprint(p.Table.ID))
	if len(entries) == 0 {
		return RowsChanged
	}

	first := sort.Search(len(entries), func(i int) bool {
		gone, err := p.files.Chain(p.ctx, entries[i])
		return err == nil && gone.Intersects(p.missed)
	})
	version := entries[len(entries)-1].Removed
	if first < len(entries) {
		version = entries[first].Since()
	}

	i, isRetained := mvcc.FindVersion(commits, version)
	switch {
	case !isRetained:
		return RowsChanged
	case commits[i].Operation == mvcc.OperationMerge:
		return fmt.Sprintf("%s, or they cannot be located after version %d (merge)", RowsChanged, version)
	}
	return fmt.Sprintf("%s, in version %d (%s)", RowsChanged, version, commits[i].Operation)
}

// Add finds rows of the older snapshot's segment old in the newest table version, and records them for deletion. It
// returns false if another commit has deleted any of them, or if their position after a merge is unknown.
func (p *Places) Add(old *catalog.Segment, rows *roaring.Bitmap) (free bool, err error) {
	before, err := p.Deleted(p.ctx, old)
	if err != nil {
		return false, err
	}
	return p.follow(old.ID, roaring.AndNot(rows, before))
}

// follow locates rows in a segment, or in the merge outputs that replaced it. The rows must be live in the older
// version.
func (p *Places) follow(id catalog.SegmentID, rows *roaring.Bitmap) (free bool, err error) {
	if p.Table == nil {
		return false, nil
	}
	p.missed = rows
	p.missedIn = id
	if seg := p.Table.Segment(id); seg != nil {
		gone, err := p.files.Chain(p.ctx, seg)
		if err != nil || gone.Intersects(rows) {
			return false, err
		}
		AddRows(p.Found, p.Table.IndexOf(seg), rows)
		return true, nil
	}
	if p.c.Moved == nil {
		return false, nil
	}

	numbers, err := index.NewRowNumbers(nil, rows)
	if err != nil {
		return false, err
	}
	moved, err := p.c.movedAnywhere(p.ctx, p.Table.ID, id, numbers)
	if err != nil || moved == nil {
		return false, err
	}
	for next, numbers := range moved {
		rows, err := numbers.Bitmap()
		if err != nil {
			return false, err
		}
		if free, err := p.follow(next, rows); err != nil || !free {
			return false, err
		}
	}
	return true, nil
}

// AddRows adds rows of a segment to a set. It does not retain the bitmap.
func AddRows(to map[int]*roaring.Bitmap, segment int, rows *roaring.Bitmap) {
	if to[segment] == nil {
		to[segment] = roaring.New()
	}
	to[segment].Or(rows)
}

// Deleted returns the deleted rows of a segment.
func (p *Places) Deleted(ctx context.Context, seg *catalog.Segment) (*roaring.Bitmap, error) {
	rows, err := p.files.Rows(ctx, seg)
	if err != nil {
		return nil, err
	}
	return rows.Bitmap()
}

// Live returns the live rows of a segment.
func (p *Places) Live(seg *catalog.Segment) (*roaring.Bitmap, error) {
	rows, err := p.Deleted(p.ctx, seg)
	if err == nil {
		rows.Flip(0, uint64(seg.Rows))
	}
	return rows, err
}

// AddedSince returns the live rows that a segment has gained by an insert, merge or rollback. old is its earlier entry,
// or nil.
func (p *Places) AddedSince(old, now *catalog.Segment) (*roaring.Bitmap, error) {
	if old == nil {
		return p.Live(now)
	}
	return p.DeletedSince(p.ctx, now, old)
}

// DeletedSince returns a segment's rows that were deleted between two table versions. old and now are its catalog
// entries in them.
func (p *Places) DeletedSince(ctx context.Context, old, now *catalog.Segment) (*roaring.Bitmap, error) {
	if now.DeletedFile() == old.DeletedFile() {
		return roaring.New(), nil
	}
	before, err := p.Deleted(ctx, old)
	if err != nil {
		return nil, err
	}
	all, err := p.Deleted(ctx, now)
	if err != nil {
		return nil, err
	}
	all.AndNot(before)
	return all, nil
}

// Newest returns the newest version of table t.
func (c *Committer) Newest(ctx context.Context, t *catalog.Snapshot) (*catalog.Snapshot, error) {
	view, err := c.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return view.TableByID(t.ID)
}

// CheckSameSchema returns fault.Conflict if a table has got other columns, constraints or partitions since it had the
// schema before. A new sort key or index is no conflict.
func CheckSameSchema(before int, now *catalog.Snapshot) error {
	if now.Schema.ID == before || now.HasOnlyNewLayout(before) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the schema of table %q was changed concurrently", now.Name).
		WithHint("try again")
}

// ChangedSegments returns at least the segment entries that only t has, and by id those that only its earlier version
// base has. base may be nil.
func ChangedSegments(
	base, t *catalog.Snapshot,
) (added []*catalog.Segment, before map[catalog.SegmentID]*catalog.Segment) {
	if base == nil {
		return t.Segments(), nil
	}
	added, removed, ok := t.ChangesSince(base.Version)
	if !ok {
		added = t.Segments()
		removed = base.Segments()
	}

	before = map[catalog.SegmentID]*catalog.Segment{}
	for _, seg := range removed {
		before[seg.ID] = seg
	}
	return added, before
}
