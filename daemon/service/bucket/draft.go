package bucket

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// draft is a bucket with the uncommitted changes of one group commit. After an error in a read, its methods return no
// rows, and it must not be committed.
type draft struct {
	*bucket
	s   *Service
	ctx context.Context
	err error

	request context.Context // of the change that is being applied; its end cancels the check of a policy

	now          time.Time
	isClockWrong bool
	sequence     int64 // the last that was assigned
	isChanged    bool
	purpose      tiering.Purpose // of the files: the least privileged of all changes

	added      map[tableKey][]*row
	removed    map[catalog.TableID]map[int64]bool // row ids
	newChunks  []chunk
	staged     []*commit.Draft
	ids        []wire.BatchID  // of the forwarded requests
	hasContent map[string]bool // keys with new content, which a later change in this commit could not delete
}

type tableKey struct {
	table catalog.TableID
	key   string
}

func (s *Service) newDraft(ctx context.Context, b *bucket) *draft {
	now, wrong := s.Now()
	d := &draft{
		bucket: b, s: s, ctx: ctx, now: now.UTC().Truncate(time.Millisecond), isClockWrong: wrong != nil,
		added: map[tableKey][]*row{}, removed: map[catalog.TableID]map[int64]bool{}, hasContent: map[string]bool{},
	}
	d.sequence, _ = strconv.ParseInt(d.move().From, 10, 64) // 0 if it is absent
	if b.view.Recovery().Number > 0 {
		// clients may still have the ids of lost versions and uploads
		d.sequence = max(d.sequence, int64(b.view.Recovery().Number)<<48)
	}
	return d
}

// move returns the move of the bucket's sequence number, which fails if another node has written since.
func (d *draft) move() catalog.MovePosition {
	from := d.view.TableStore.Position(d.objects.ID, catalog.SequencePosition).Value
	return catalog.MovePosition{
		Table: d.objects.ID,
		Name:  catalog.SequencePosition,
		From:  from,
		To:    strconv.FormatInt(d.sequence+1, 10),

		IsCleanup: d.purpose != tiering.ForData,
	}
}

// nextSequence returns a number that the bucket has never used.
func (d *draft) nextSequence() int64 {
	d.isChanged = true
	d.sequence++
	return d.sequence
}

// rows returns the rows of a key in one of the bucket's tables.
func (d *draft) rows(t *catalog.Snapshot, key string) []*row {
	return append(d.stored(t, only(key)), d.added[tableKey{t.ID, key}]...)
}

// stored returns the committed rows that the draft has not removed.
func (d *draft) stored(t *catalog.Snapshot, keys keyRange) (rows []*row) {
	if d.err == nil {
		rows, d.err = d.s.scan(d.ctx, keys, allFields, t).read(math.MaxInt)
	}
	return slices.DeleteFunc(rows, func(r *row) bool { return d.removed[t.ID][rowID(t, r.place)] })
}

func rowID(t *catalog.Snapshot, at place) int64 {
	return deletion.RowID(t.IndexOf(at.segment), at.number)
}

// insert adds a copy of a row to a table.
func (d *draft) insert(t *catalog.Snapshot, r *row) {
	at := tableKey{t.ID, r.Key}
	d.added[at] = append(d.added[at], &row{Object: r.Object, table: t})
	d.isChanged = true
}

// remove removes a row, but not its content.
func (d *draft) remove(r *row) {
	if r.segment != nil {
		d.removeAt(r.table, r.place)
		return
	}
	at := tableKey{r.table.ID, r.Key}
	d.added[at] = slices.DeleteFunc(d.added[at], func(other *row) bool { return other == r })
}

func (d *draft) removeAt(t *catalog.Snapshot, at place) {
	if d.removed[t.ID] == nil {
		d.removed[t.ID] = map[int64]bool{}
	}
	d.removed[t.ID][rowID(t, at)] = true
	d.isChanged = true
}

// destroy removes a row with its content, unless r is nil. Archived chunks stay until sweepArchived removes their
// segment.
func (d *draft) destroy(r *row) {
	if r == nil {
		return
	}
	d.remove(r)
	for _, part := range partsOf(&r.Object) {
		if part.Size == 0 {
			continue
		}
		found, _, err := d.s.content(d.ctx, d.chunks).all(part.Content)
		d.err = cmp.Or(d.err, err)
		for _, at := range found {
			d.removeAt(d.chunks, at)
		}
	}
}

// write writes the draft's segments and deletion files, for all tables in parallel. The returned commits exclude staged
// content.
func (d *draft) write(files *commit.Write) ([]*commit.Draft, error) {
	tables := []*catalog.Snapshot{d.objects, d.versions, d.uploads, d.parts, d.chunks}
	commits := make([]*commit.Draft, len(tables))
	writers := contain.NewGroup()
	for i, t := range tables {
		if rows := d.newRows(t); rows != nil || len(d.removed[t.ID]) > 0 {
			writers.Go(func() (err error) {
				commits[i], err = d.writeTable(files, t, rows)
				return err
			})
		}
	}

	err := writers.Wait()
	return slices.DeleteFunc(commits, func(c *commit.Draft) bool { return c == nil }), err
}

// writeTable writes the files of one table. rows has its new rows, or is nil.
func (d *draft) writeTable(files *commit.Write, t *catalog.Snapshot, rows arrow.RecordBatch) (*commit.Draft, error) {
	c := d.s.newTableCommit(t, d.purpose)
	if rows != nil {
		s, err := files.WriteBatch(d.ctx, t, rows, d.purpose)
		if err != nil {
			return nil, err
		}
		c.Add(s)
	}

	bySegment := map[int]*roaring.Bitmap{}
	for id := range d.removed[t.ID] {
		position, row := deletion.PlaceOf(id)
		commit.AddRows(bySegment, position, roaring.BitmapOf(row))
	}
	return c, files.DeleteRows(d.ctx, c, t, bySegment, nil)
}

// newTableCommit returns an empty commit to one of a bucket's tables. The bucket's position excludes other writers, so
// the keys are not checked, and it needs no lease against merges: after a conflict, the writer plans again.
func (s *Service) newTableCommit(t *catalog.Snapshot, purpose tiering.Purpose) *commit.Draft {
	c := s.Engine.Committer().NewDraft(t, catalog.OperationObjects)
	c.KeysAt = catalog.KeysKept
	c.IsCleanup = purpose != tiering.ForData
	return c
}

func (d *draft) newRows(t *catalog.Snapshot) arrow.RecordBatch {
	if t == d.chunks {
		return chunkBatch(t, d.now, d.newChunks...)
	}
	var rows []*row
	for at, some := range d.added {
		if at.table == t.ID {
			rows = append(rows, some...)
		}
	}
	slices.SortFunc(rows, func(a, b *row) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Sequence, b.Sequence))
	})
	return batchOf(t, rows)
}
