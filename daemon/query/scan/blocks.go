package scan

import (
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/bm25"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// task is a scan's unit of work: one block that may contain result rows. If r is nil, it is a whole segment that the
// catalog's zone maps can answer.
type task struct {
	seg   *catalog.Segment
	nth   int // index of seg in Plan.segments
	r     *format.Reader
	block int
	rows  int  // row count of the block
	all   bool // every row passes the filter

	from, to int // the rows of a slice; 0, 0: all rows of the block

	// See large_values.go.
	reserves     int64 // bytes; 0: the scratch memory of a worker is enough
	hasLargeRows bool  // only the rows of the slice may be read

	// Result of the index lookup for this block. The mask is set for index.Candidates and index.Exact.
	found index.Match
	mask  *index.Mask

	taken func() (*index.Mask, error) // see Plan.taking

	groups *aggregate.Partial // set if the indexes of the segment answer the query

	terms []*bm25.Segment // see Plan.findTerms
}

// count returns how many rows a scan task covers, for progress reports.
func (t *task) count() int64 {
	if t.whole() {
		return int64(t.rows)
	}
	return int64(t.to - t.from)
}

// segmentRows returns the total row count of the segments that the plan reads.
func (p *Plan) segmentRows() (rows int64) {
	for _, seg := range p.segments {
		rows += seg.Rows
	}
	return rows
}

// skippedBlocks counts the blocks that zone maps and indexes exclude.
type skippedBlocks struct{ zone, index int }

// tasks yields the blocks to read, in table order. Blocks with wide rows are split into row ranges. Segments are opened
// lazily, as tasks are consumed.
func (p *Plan) tasks(ctx context.Context, o Opener, accept format.Features) iter.Seq2[task, error] {
	return p.tasksOf(ctx, o, accept, slices.All(p.segments))
}

// tasksOf yields the blocks to read in segments, which come with their index in p.segments.
func (p *Plan) tasksOf(
	ctx context.Context, o Opener, accept format.Features, segments iter.Seq2[int, *catalog.Segment],
) iter.Seq2[task, error] {
	return func(yield func(task, error) bool) {
		deleted := &deletion.Files{Open: o.OpenSegment}
		queue := &segmentQueue{p: p, o: o}
		for s := range queue.all(ctx, segments) {
			if err := ctx.Err(); err != nil {
				yield(task{}, err)
				return
			}
			began := time.Now()
			isFirst := true
			more := p.segmentTasks(ctx, o, deleted, s, func(t task, err error) bool {
				if isFirst {
					isFirst = false
					queue.planned(time.Since(began))
				}
				t.nth = s.nth
				if err != nil {
					return yield(t, &exchange.SegmentError{Segment: s.nth, Err: err})
				}
				return inSlices(ctx, p, t, accept, yield)
			})
			if !more {
				return
			}
			if isFirst {
				queue.planned(time.Since(began))
			}
		}
	}
}

// segmentTasks yields one segment's blocks to read, or a single task if metadata answers the query. It returns false if
// yield does.
func (p *Plan) segmentTasks(
	ctx context.Context, o Opener, deleted *deletion.Files, s openedSegment, yield func(task, error) bool,
) bool {
	seg := s.seg
	if p.answeredBy(seg) {
		p.opts.Meter.Done(seg.Rows - seg.LiveRows())
		return yield(task{seg: seg, rows: int(seg.LiveRows()), all: true}, nil)
	}

	var err error
	if s.r == nil {
		s.r, err = p.openSegment(ctx, o, seg)
	}
	if err != nil {
		yield(task{}, fmt.Errorf("segment %s: %w", seg.ID, err))
		return false
	}

	groups, err := groupsFromIndexes(ctx, p, seg, s.r)
	if err != nil {
		yield(task{}, fmt.Errorf("segment %s: %w", seg.ID, err))
		return false
	}

	if groups != nil {
		return yield(task{seg: seg, r: s.r, rows: int(seg.Rows), groups: groups}, nil)
	}

	gone, err := p.deletedRows(ctx, deleted, seg)
	if err != nil {
		yield(task{}, err)
		return false
	}

	return p.blockTasks(ctx, s, gone, &skippedBlocks{}, yield)
}

// blockTasks yields the blocks of a segment that remain after pruning by zone maps, indexes and deleted rows, and
// counts the pruned blocks.
func (p *Plan) blockTasks(
	ctx context.Context,
	s openedSegment,
	deleted index.RowNumbers,
	out *skippedBlocks,
	yield func(task, error) bool,
) bool {
	seg, r := s.seg, s.r
	pred := p.inBuckets(p.pred, seg)
	indexed := indexes{pred: p.older[seg.SchemaID].indexed(pred), r: r, rows: s.found}
	zones := p.zonesOf(seg, r, 0)
	zoneOf := zones.of
	blocks := expr.Blocks{End: r.Blocks()}
	if p.q.Blocks != nil {
		blocks = expr.Blocks{First: max(0, p.q.Blocks.First), End: min(p.q.Blocks.End, r.Blocks())}
	}
	terms, err := p.findTerms(ctx, seg, r)
	if err != nil {
		yield(task{}, fmt.Errorf("segment %s: %w", seg.ID, err))
		return false
	}
	var take map[int]expr.Ranks
	if p.q.Take != nil {
		take = p.q.Take[seg.ID.String()]
	}
	for b := blocks.First; b < blocks.End; b++ {
		if err := ctx.Err(); err != nil {
			yield(task{}, err)
			return false
		}
		ranks, isTaken := take[b]
		if p.q.Take != nil && !isTaken {
			continue
		}
		t := task{seg: seg, r: r, block: b, rows: r.BlockRows(b), all: p.filter == nil, terms: terms}
		if p.filter != nil && !p.opts.NoPrune {
			zones.block = b
			verdict := index.Prune(pred, zoneOf)
			if zones.failed != nil {
				yield(task{}, fmt.Errorf("segment %s block %d: zone maps: %w", seg.ID, b, zones.failed))
				return false
			}
			if verdict == index.None {
				p.opts.Meter.Done(int64(t.rows))
				out.zone++
				continue
			}
			t.all = verdict == index.All
			if err := indexed.lookup(ctx, &t); err != nil {
				yield(task{}, fmt.Errorf("segment %s block %d: %w", seg.ID, b, err))
				return false
			}
			if t.found == index.NoRow {
				p.opts.Meter.Done(int64(t.rows))
				out.index++
				continue
			}
		}
		if some, err := t.removeDeleted(deleted); err != nil {
			yield(task{}, fmt.Errorf("segment %s block %d: deleted rows: %w", seg.ID, b, err))
			return false
		} else if !some {
			p.opts.Meter.Done(int64(t.rows))
			continue
		}
		if p.q.Blocks != nil && len(p.q.OnlyRows) > 0 && !t.keepOnly(p.q.OnlyRows) {
			continue
		}
		if p.q.Sample > 0 && !t.keepSample(p.q.Sample) {
			continue
		}
		if isTaken {
			t = p.taking(ctx, t, ranks)
		}
		if !yield(t, nil) {
			return false
		}
	}

	return true
}

// removeDeleted excludes deleted rows from a block's candidate rows. It reports whether any row remains.
func (t *task) removeDeleted(deleted index.RowNumbers) (some bool, err error) {
	if deleted == nil {
		return true, nil
	}

	mask := t.mask
	if mask == nil {
		mask = freeIndexMasks.Get().(*index.Mask)
		mask.First(t.rows)
	}
	changed, err := deleted.Remove(t.block, mask)
	if err != nil || !changed {
		if t.mask == nil {
			freeIndexMasks.Put(mask)
		}
		return true, err
	}
	return t.narrow(mask), nil
}

// keepOnly excludes all other rows from a block's candidate rows. It reports whether any row remains.
func (t *task) keepOnly(rows []uint16) bool {
	mask := freeIndexMasks.Get().(*index.Mask)
	*mask = index.Mask{}
	for _, row := range rows {
		if int(row) < t.rows && (t.mask == nil || t.mask.Has(int(row))) {
			mask.Add(int(row))
		}
	}
	if t.mask != nil {
		freeIndexMasks.Put(t.mask)
	}
	return t.narrow(mask)
}

// keepSample keeps the candidate rows of a random share of the vectors, and reports whether any row remains.
func (t *task) keepSample(share float64) bool {
	mask := t.mask
	if mask == nil {
		mask = freeIndexMasks.Get().(*index.Mask)
		mask.First(t.rows)
	}
	for vector := range slices.Chunk(mask[:], kern.MaskWords) {
		if rand.Float64() >= share {
			clear(vector)
		}
	}
	return t.narrow(mask)
}

// narrow replaces the candidate rows by a subset, and reports whether that has a row. If not, it frees the mask.
func (t *task) narrow(mask *index.Mask) bool {
	t.mask = mask
	switch {
	case t.all:
		t.all = false
		t.found = index.Exact
	case t.found != index.Exact:
		t.found = index.Candidates
	}
	if !mask.Empty() {
		return true
	}
	freeIndexMasks.Put(mask)
	return false
}

// indexes finds a filter's candidate rows in a segment's indexes, which it opens lazily.
type indexes struct {
	pred *index.Pred
	r    *format.Reader
	rows *index.Rows
	mask *index.Mask // for the next block
}

// lookup queries the segment's indexes for a block, and records in t which rows may pass the filter.
func (x *indexes) lookup(ctx context.Context, t *task) (err error) {
	if t.all {
		return nil
	}

	if x.rows == nil {
		x.rows, err = x.r.FindRows(ctx, x.pred)
		if err != nil {
			return err
		}
	}

	if !x.rows.Indexed() {
		return nil
	}

	if x.mask == nil {
		x.mask = freeIndexMasks.Get().(*index.Mask)
	}

	t.found, err = x.rows.Block(t.block, x.mask)
	if err != nil {
		return err
	}

	switch t.found {
	case index.EveryRow:
		t.all = true
	case index.Candidates, index.Exact:
		t.mask = x.mask
		x.mask = nil
	}

	return nil
}

// freeIndexMasks pools the bitmaps in which index lookups return a block's candidate rows.
var freeIndexMasks = sync.Pool{New: func() any { return new(index.Mask) }}

// blockZones reads the zone maps of a segment, one block at a time.
type blockZones struct {
	r      *format.Reader
	inputs []input
	older  olderTypes
	block  int
	failed error // last error from reading a zone map
}

// of returns the zone map of a column. A column that was added after the segment was written is null in all rows.
func (z *blockZones) of(field int32) (index.Zone, bool) {
	if field == 0 { // a row id
		return index.Zone{}, false
	}
	if eval.IsPathField(field) {
		return z.ofPath(field)
	}
	if !z.r.Has(field) {
		rows := int64(z.r.BlockRows(z.block))
		return index.Zone{Rows: rows, Nulls: rows}, true
	}
	zone, err := z.r.Zone(field, z.block)
	if err != nil {
		z.failed = err
	}
	return z.older.zone(field, zone), err == nil
}

// read reads the block's columns that the query needs up to a stage (filter, sort keys or output), unless they were
// read before.
func (p *Plan) read(ctx context.Context, t task, s *selection, upTo step) error {
	return p.readSlots(ctx, t, s, func(slot int) bool { return p.inputs[slot].step <= upTo })
}

// readSlots reads the block's wanted columns into the selection's batch, unless they were read before. A slot is a
// batch column index.
func (p *Plan) readSlots(ctx context.Context, t task, s *selection, wanted func(slot int) bool) error {
	if err := p.readScores(ctx, t, s, wanted); err != nil {
		return err
	}

	slots := s.slots[:0]
	ids := s.ids[:0]
	columns := s.columns[:0]
	var source pathSource
	for slot, in := range p.inputs {
		switch {
		case !wanted(slot) || s.Cols[slot].IsRead():
		case in.field.ID == 0:
			s.Cols[slot].Arr = rowIDs(p, t, s)
		case !t.r.Has(in.field.ID): // the column was added after the segment was written
			if err := setNulls(&s.Cols[slot], in.typ(), s.N); err != nil {
				return err
			}
		case in.path != nil:
			if err := p.readPath(ctx, t, s, slot, &source); err != nil {
				return err
			}
		default:
			slots = append(slots, slot)
			ids = append(ids, in.field.ID)
			columns = append(columns, &s.stored[slot])
		}
	}

	s.slots = slots
	s.ids = ids
	s.columns = columns
	if len(ids) == 0 {
		return nil
	}

	if err := t.r.ReadInto(ctx, columns, t.block, ids); err != nil {
		return readError(t, err)
	}

	for i, c := range columns {
		p.opts.Meter.Read(c.StoredBytes())
		if err := p.setColumn(ctx, t, s, slots[i], c); err != nil {
			return err
		}
	}

	return nil
}

// setNulls fills a column with n nulls. Those of BINARY(n) get their width only if they are returned.
func setNulls(c *eval.Column, t arrow.DataType, n int) (err error) {
	if t.ID() == arrow.FIXED_SIZE_BINARY {
		c.Vec = eval.Nulls(t, n).Expand()
		return nil
	}
	c.Arr, err = schema.Nulls(eval.Mem, t, n)
	return err
}

// setColumn stores a column in the selection's batch: still encoded if eval supports the encoding, otherwise as an
// Arrow array of the selected rows.
func (p *Plan) setColumn(ctx context.Context, t task, s *selection, slot int, c *format.Column) error {
	f := p.inputs[slot].field
	if path := p.inputs[slot].path; path != nil { // it needs no conversion
		f = schema.Field{Name: f.Name, Type: path.Type}
	}
	if c.Rows() != t.rows {
		return fault.Errorf(fault.Corrupt, "segment %s block %d: column %s has %d rows, expected %d",
			t.seg.ID, t.block, f.Name, c.Rows(), t.rows)
	}

	hasDetour := p.older[t.seg.SchemaID].hasDetour(f.ID)
	selectsFrames := c.IsFramed() && s.Rows != nil
	canTakeAsStored := selectsFrames && !hasDetour && sameType(c.Type(), f.Type)
	if canTakeAsStored {
		a, err := c.Take(ctx, s.Rows)
		if err != nil {
			return readError(t, err)
		}
		s.Cols[slot].Arr = a
		return nil
	}

	var arena *eval.Arena
	if eval.PhysicalOf(f.Type) == eval.PhysicalFloat && !p.inputs[slot].kept {
		arena = &s.Arena
	}

	if s.Rows != nil || !p.inputs[slot].bare {
		if err := open(c, s.Rows); err != nil {
			return readError(t, err)
		}
		if workable(c, f.Type) && !hasDetour {
			s.Cols[slot].Enc = c
			s.Cols[slot].Typ = f.Type
			s.Cols[slot].Mem = arena
			if p.grouped { // groups and aggregates copy their values
				s.Cols[slot].Mem = &s.Arena
			}
			return nil
		}
	}

	mem := format.Unzeroed
	if arena != nil || (len(s.Rows) > 0 && eval.PhysicalOf(f.Type) == eval.PhysicalFloat) {
		// convertColumn copies the selected rows
		mem = &s.Arena
	}

	a, err := c.Array(mem)
	if err != nil {
		return readError(t, err)
	}

	s.Cols[slot].Arr, err = p.convertColumn(t, a, s.Rows, f)
	return err
}

// open prepares a column for reading the given rows, or all if rows is nil.
func open(c *format.Column, rows []int32) error {
	if rows != nil {
		return c.OpenFor(rows)
	}
	return c.Open()
}

// workable reports whether eval can use a stored column as type t without decoding it: the
// types are equal, or both are integers with the same unit.
func workable(c *format.Column, t arrow.DataType) bool {
	if c.Ints() == nil && c.Floats() == nil && c.Text() == nil {
		return false
	}
	if eval.PhysicalOf(t) == eval.PhysicalInt && eval.PhysicalOf(c.Type()) == eval.PhysicalInt {
		return eval.SameUnit(c.Type(), t)
	}
	return sameType(c.Type(), t)
}

// sameType is arrow.TypeEqual without reflection for common types. It is called for each
// column of each block.
func sameType(a, b arrow.DataType) bool {
	switch a := a.(type) {
	case *arrow.StringType, *arrow.BinaryType:
		return a.ID() == b.ID()
	case *arrow.Decimal128Type:
		b, ok := b.(*arrow.Decimal128Type)
		return ok && *a == *b
	}
	return arrow.TypeEqual(a, b)
}

// convertColumn returns the given rows of a column, converted to the column's current type.
func (p *Plan) convertColumn(t task, a arrow.Array, rows []int32, f schema.Field) (arrow.Array, error) {
	if a.Len() != t.rows {
		return nil, fault.Errorf(fault.Corrupt, "segment %s block %d: column %s has %d rows, expected %d",
			t.seg.ID, t.block, f.Name, a.Len(), t.rows)
	}
	if rows != nil {
		a = eval.TakeArray(a, rows)
	}
	types := p.older[t.seg.SchemaID][f.ID]
	if types == nil {
		types = []arrow.DataType{f.Type}
	}
	out, err := convert.Through(eval.Mem, a, types)
	if fault.IsCode(err, fault.LimitExceeded) {
		return nil, err
	}
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "segment %s: column %s: %w", t.seg.ID, f.Name, err)
	}
	return out, nil
}

func readError(t task, err error) error {
	return fmt.Errorf("segment %s block %d: %w", t.seg.ID, t.block, err)
}
