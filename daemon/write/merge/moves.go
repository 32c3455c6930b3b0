package merge

import (
	"bytes"
	"slices"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
)

// moves remembers where the last merges have put their rows. A statement or transaction that began before a merge has
// read and deleted rows of its inputs. At the commit these rows are in the outputs:
//
//	BEGIN                          row 7 of segment A is to be deleted
//	  merge of A and B to C        and goes on as row 12 of C
//	COMMIT                         deletes row 12 of C
//
// It is safe for concurrent use; the zero value remembers nothing.
type moves struct {
	mu sync.Mutex
	// oldest first: a segment can be merged again after a rollback, or by a merge that will be rejected
	of    map[tableSegment][]*move
	all   []*move // the oldest first
	bytes int64
}

// tableSegment identifies the input of a merge. It includes the table, because a table and its clones merge their
// shared segments separately.
type tableSegment struct {
	table   catalog.TableID
	segment catalog.SegmentID
}

// move records where a merge put its input rows. It refers to no catalog entry, because those grow with the columns.
type move struct {
	table   catalog.TableID
	inputs  []movedInput
	outputs []outputRows
	sources *rowSources
	bytes   int64
}

// movedInput is a merge's input segment, with the rows that were already deleted when the merge read it.
type movedInput struct {
	id      catalog.SegmentID
	deleted index.RowNumbers
}

// The memory of a move and of each of its segments, with their entries in moves, besides row numbers.
const (
	moveOverhead    = 256
	segmentOverhead = 200
)

// keep records a merge, and evicts the oldest records above limit bytes.
func (k *moves) keep(out *output, limit int64) (forget func()) {
	if out.sources.tooMany || len(out.segments) == 0 {
		return func() {}
	}
	last := bytes.Clone(out.sources.inputs) // without the unused rest of its memory
	m := &move{
		table:   out.table.ID,
		outputs: out.outputRows(),
		sources: &rowSources{inputs: last, packed: out.sources.packed, sorted: out.sources.sorted},
		bytes:   moveOverhead + out.sources.bytes + int64(len(last)+len(out.segments)*segmentOverhead),
	}
	m.bytes += int64(len(out.sources.sorted)) * positionBytes
	for _, in := range out.inputs {
		m.inputs = append(m.inputs, movedInput{in.ID, in.deleted})
		m.bytes += int64(len(in.deleted)) + segmentOverhead
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	if k.of == nil {
		k.of = map[tableSegment][]*move{}
	}
	k.all = append(k.all, m)
	k.bytes += m.bytes
	for _, in := range m.inputs {
		key := tableSegment{m.table, in.id}
		k.of[key] = append(k.of[key], m)
	}
	for k.bytes > limit {
		k.remove(k.all[0])
	}
	return func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.remove(m)
	}
}

func (k *moves) remove(m *move) {
	at := slices.Index(k.all, m)
	if at < 0 {
		return
	}
	k.all = slices.Delete(k.all, at, at+1)
	k.bytes -= m.bytes
	for _, in := range m.inputs {
		key := tableSegment{m.table, in.id}
		k.of[key] = slices.DeleteFunc(k.of[key], func(other *move) bool { return other == m })
		if len(k.of[key]) == 0 {
			delete(k.of, key)
		}
	}
}

func (k *moves) newest(key tableSegment) *move {
	k.mu.Lock()
	defer k.mu.Unlock()
	if all := k.of[key]; len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

// Moved maps rows of a table's segment that this node has merged to rows of the new segments. It returns nil if the
// merge is unknown, or if any of the rows was deleted before the merge.
func (m *Merger) Moved(
	table catalog.TableID, id catalog.SegmentID, rows index.RowNumbers,
) (map[catalog.SegmentID]index.RowNumbers, error) {
	of := m.moves.newest(tableSegment{table, id})
	if of == nil {
		return nil, nil
	}

	wanted := make([]*roaring.Bitmap, len(of.inputs))
	for i, in := range of.inputs {
		wanted[i] = roaring.New()
		if in.id != id {
			continue
		}
		positions, ok, err := positionsOf(rows, in.deleted)
		if err != nil || !ok {
			return nil, err
		}
		wanted[i] = positions
	}

	found, err := placesOf(of.sources, of.outputs, wanted)
	if err != nil {
		return nil, err
	}
	to := map[catalog.SegmentID]index.RowNumbers{}
	for segment, rows := range found {
		to[segment], err = index.NewRowNumbers(nil, rows)
		if err != nil {
			return nil, err
		}
	}
	return to, nil
}

// positionsOf converts a segment's row numbers to positions among its non-deleted rows. ok is false if any of the rows
// is deleted.
func positionsOf(rows, deleted index.RowNumbers) (positions *roaring.Bitmap, ok bool, err error) {
	more, err := rows.Bitmap()
	if err != nil {
		return nil, false, err
	}
	all, err := index.NewRowNumbers(deleted, more)
	if err != nil {
		return nil, false, err
	}
	positions, ok, err = all.Since(deleted)
	return positions, ok && positions.GetCardinality() == more.GetCardinality(), err
}
