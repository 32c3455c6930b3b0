package recovery

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/internal/schema"
)

// lakeFiles models one table on disk: its committed segments, and the rows of each file.
type lakeFiles struct {
	rng     *rand.Rand
	last    *uint32
	rows    map[catalog.SegmentID][]int // of every file that is there
	origin  map[catalog.SegmentID]mvcc.Origin
	deleted []Deletion
	live    []catalog.SegmentID
	removed []catalog.SegmentID // by commits, the first of them first; files still there
	tries   [][]catalog.SegmentID
	acked   int
}

func newLakeFiles(seed uint64) *lakeFiles {
	return &lakeFiles{
		rng:    rand.New(rand.NewPCG(seed, 1)),
		last:   new(uint32),
		rows:   map[catalog.SegmentID][]int{},
		origin: map[catalog.SegmentID]mvcc.Origin{},
	}
}

func (l *lakeFiles) write(rows []int, merged *mvcc.Merged) catalog.SegmentID {
	*l.last++
	id := base.NewSegmentID(catalog.Epoch(1+*l.last/10), *l.last)
	l.rows[id] = rows
	l.origin[id] = mvcc.Origin{Table: "t", Version: catalog.Version(*l.last), Merged: merged}
	return id
}

func (l *lakeFiles) append() {
	var rows []int
	for range 1 + l.rng.IntN(5) {
		rows = append(rows, l.acked)
		l.acked++
	}
	l.live = append(l.live, l.write(rows, nil))
}

// merge rewrites some live segments. Either the merge commits, or the node crashes and leaves some or all outputs as
// orphans.
func (l *lakeFiles) merge() {
	if len(l.live) < 2 {
		return
	}
	l.rng.Shuffle(len(l.live), func(i, j int) { l.live[i], l.live[j] = l.live[j], l.live[i] })
	n := 1 + l.rng.IntN(min(4, len(l.live)))
	inputs := slices.Clone(l.live[:n])
	var rows []int
	for _, id := range inputs {
		rows = append(rows, l.rows[id]...)
	}
	merged := l.merged(inputs, len(rows))
	var outputs []catalog.SegmentID
	for part := range slices.Chunk(rows, max(1, len(rows)/(1+l.rng.IntN(3)))) {
		outputs = append(outputs, l.write(part, merged))
	}
	if l.rng.IntN(3) == 0 { // never committed
		for _, id := range outputs[1+l.rng.IntN(len(outputs)):] {
			l.remove(id)
			outputs = slices.DeleteFunc(outputs, func(o catalog.SegmentID) bool { return o == id })
		}
		l.tries = append(l.tries, append(inputs, outputs...))
		return
	}
	l.removed = append(l.removed, inputs...)
	l.live = append(l.live[n:], outputs...)
}

// merged returns the merge metadata for output segments with the given row count.
func (l *lakeFiles) merged(inputs []catalog.SegmentID, rows int) *mvcc.Merged {
	var from []mvcc.Input
	for _, id := range inputs {
		from = append(from, mvcc.Input{ID: id, Merged: l.origin[id].Merged})
	}
	m, err := mvcc.NewMerged(base.NewSegmentID(catalog.Epoch(1+(*l.last+1)/10), *l.last+1), int64(rows), from)
	if err != nil {
		panic(err)
	}
	return m
}

// expire deletes the oldest removed files, and the orphaned outputs of failed merges of these files.
func (l *lakeFiles) expire() {
	n := l.rng.IntN(len(l.removed) + 1)
	for _, id := range l.removed[:n] {
		for _, try := range l.tries {
			if slices.Contains(try, id) {
				for _, left := range try {
					if !slices.Contains(l.live, left) && !slices.Contains(l.removed, left) {
						l.remove(left)
					}
				}
			}
		}
		l.remove(id)
	}
	l.removed = l.removed[n:]
}

func (l *lakeFiles) remove(id catalog.SegmentID) {
	delete(l.rows, id)
	delete(l.origin, id)
}

// later returns the later rows of the files, if there is no checkpoint.
func (l *lakeFiles) later() (got []int) {
	var found Found
	for id, rows := range l.rows {
		found.Segments = append(found.Segments, Segment{id, int64(len(rows)), 1, &schema.Schema{ID: 1}, l.origin[id]})
	}
	found.Deleted = l.deleted
	for _, t := range laterTables(catalog.NewState(), found, nil) {
		for _, seg := range t.Segments {
			rows := l.rows[seg.ID]
			if seg.Deleted != nil {
				rows = rows[seg.Deleted.Rows:]
			}
			got = append(got, rows...)
		}
	}
	slices.Sort(got)
	return got
}

func (l *lakeFiles) wantAllOnce(t *testing.T, seed uint64) {
	t.Helper()
	got := l.later()
	for i := range max(l.acked, len(got)) {
		if i >= len(got) || got[i] != i {
			t.Fatalf("seed %d: the rows are %v; want each of %d once", seed, got, l.acked)
		}
	}
}

// TestLaterHasEachRowOnce reads the files after random sequences of committed merges, interrupted merges and expiry.
func TestLaterHasEachRowOnce(t *testing.T) {
	for seed := range uint64(300) {
		l := newLakeFiles(seed)
		for range 40 {
			[]func(){l.append, l.append, l.merge, l.expire}[l.rng.IntN(4)]()
		}
		l.wantAllOnce(t, seed)
	}
}

// TestLaterWithoutGenerations: any subset of the replaced merge inputs may be missing. Each row is found exactly once
// if all live segments exist.
func TestLaterWithoutGenerations(t *testing.T) {
	for seed := range uint64(300) {
		l := newLakeFiles(seed)
		for range 60 {
			[]func(){l.append, l.merge, l.merge}[l.rng.IntN(3)]()
		}
		for _, id := range slices.Sorted(maps.Keys(l.rows)) {
			if !slices.Contains(l.live, id) && l.rng.IntN(2) == 0 {
				l.remove(id)
			}
		}
		l.wantAllOnce(t, seed)
	}
}

// TestLaterNeverDoubles: no row is duplicated, whichever files are missing.
func TestLaterNeverDoubles(t *testing.T) {
	for seed := range uint64(300) {
		l := newLakeFiles(seed)
		for range 60 {
			[]func(){l.append, l.merge, l.merge, l.expire}[l.rng.IntN(4)]()
		}
		for _, id := range slices.Sorted(maps.Keys(l.rows)) {
			if l.rng.IntN(3) == 0 {
				l.remove(id)
			}
		}
		got := l.later()
		if once := slices.Compact(slices.Clone(got)); len(once) != len(got) {
			t.Fatalf("seed %d: the rows are %v; want none twice", seed, got)
		}
	}
}

func TestTemporaryTableHasNoLaterRows(t *testing.T) {
	l := newLakeFiles(1)
	id := l.write([]int{0}, nil)
	l.origin[id] = mvcc.Origin{Table: "temp_2a9ef114d9728dfc3496_3ed760d732e0b0041642.t"}
	if got := l.later(); len(got) > 0 {
		t.Errorf("the later rows are %v; want none", got)
	}
}

// TestUnfinishedMergeRevivesNoRow deletes a row from an input while a merge runs, or from the output after its commit.
func TestUnfinishedMergeRevivesNoRow(t *testing.T) {
	for _, committed := range []bool{false, true} {
		l := newLakeFiles(1)
		inputs := []catalog.SegmentID{l.write([]int{0, 1}, nil), l.write([]int{2}, nil)}
		from := l.write([]int{0, 1, 2}, l.merged(inputs, 3))
		if !committed {
			from = inputs[0]
		}
		l.deleted = []Deletion{{File: 99, Table: 1, Rows: map[catalog.SegmentID]deletion.Total{from: {Rows: 1}}}}
		if got := l.later(); !slices.Equal(got, []int{1, 2}) {
			t.Errorf("committed: %v: the rows are %v; want 1 and 2", committed, got)
		}
	}
}
