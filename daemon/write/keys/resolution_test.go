package keys

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
)

// modelRow is the row that has a key in the reference model.
type modelRow struct {
	isNew  bool
	number int // of a new row
}

// resolutionModel is a table as a map. Key k of the table is in row k of segment 0.
type resolutionModel struct {
	rows      map[uint32]modelRow
	sequences map[uint32]byte // nil: the last row wins
}

func (m *resolutionModel) insert(keys []uint32, first int) (ok bool) {
	next := maps.Clone(m.rows)
	for row, key := range keys {
		if _, exists := next[key]; exists {
			return false
		}
		next[key] = modelRow{isNew: true, number: first + row}
	}
	m.rows = next
	return true
}

func (m *resolutionModel) upsert(keys []uint32, values []Sequence, first int) (written, replaced int64) {
	before := maps.Clone(m.rows)
	for row, key := range keys {
		if values[row][0] < m.sequences[key] {
			continue
		}
		if m.sequences != nil {
			m.sequences[key] = values[row][0]
		}
		m.rows[key] = modelRow{isNew: true, number: first + row}
	}
	for key, row := range m.rows {
		if old, existed := before[key]; !existed {
			written++
		} else if old != row {
			written++
			replaced++
		}
	}
	return written, replaced
}

// TestResolutionAgainstModel applies random changes to a few keys.
func TestResolutionAgainstModel(t *testing.T) {
	const keyCount = 6
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := &resolutionModel{rows: map[uint32]modelRow{}}
		var found []Match
		for key := range uint32(keyCount) {
			if rng.IntN(2) == 0 {
				m.rows[key] = modelRow{}
				found = append(found, Match{Row: key, Key: key})
			}
		}
		r := newResolution(keyCount, map[int][]Match{0: found})
		if seed%2 == 0 {
			m.sequences = map[uint32]byte{}
			r.sequences = make([]Sequence, keyCount)
		}

		for first := 0; first < 15; first += 3 {
			var keys []uint32
			var values []Sequence
			for range 1 + rng.IntN(3) {
				keys = append(keys, rng.Uint32N(keyCount))
				values = append(values, Sequence{byte(rng.IntN(4))})
			}
			if !changeBoth(rng, r, m, keys, values, first) {
				t.Fatalf("seed %d: the change of the keys %v has another result than in the model", seed, keys)
			}
		}
		if !isLikeModel(r, m, found) {
			t.Fatalf("seed %d: the rows are %v; want %v", seed, r.holders, m.rows)
		}
	}
}

// changeBoth applies a random change, and reports whether its results agree.
func changeBoth(rng *rand.Rand, r *Resolution, m *resolutionModel, keys []uint32, values []Sequence, first int) bool {
	switch rng.IntN(4) {
	case 0:
		return (r.Insert(keys, first) == nil) == m.insert(keys, first)
	case 1:
		written, replaced := r.Upsert(keys, values, first)
		wantWritten, wantReplaced := m.upsert(keys, values, first)
		return written == wantWritten && replaced == wantReplaced
	case 2:
		before := len(m.rows)
		for _, key := range keys {
			delete(m.rows, key)
		}
		return r.Delete(keys) == int64(before-len(m.rows))
	}

	// an UPDATE of one of the table's rows
	row := rng.Uint32N(uint32(len(r.holders)))
	before := maps.Clone(m.rows)
	if !m.rows[row].isNew {
		delete(m.rows, row)
	}
	undo := r.DeleteRows(map[int]*roaring.Bitmap{0: roaring.BitmapOf(row)})
	if r.Insert(keys, first) == nil {
		return m.insert(keys, first)
	}
	undo()
	isInserted := m.insert(keys, first)
	m.rows = before
	return !isInserted
}

func isLikeModel(r *Resolution, m *resolutionModel, found []Match) bool {
	got := map[uint32]modelRow{}
	for _, match := range r.Remaining {
		got[match.Key] = modelRow{}
	}
	tableRows := len(got)
	for _, rows := range r.Displaced {
		tableRows += int(rows.GetCardinality())
	}
	for key := range uint32(len(r.holders)) {
		for row := range 15 {
			if r.Keeps(key, row) {
				got[key] = modelRow{isNew: true, number: row}
			}
		}
	}
	return maps.Equal(got, m.rows) && tableRows == len(found)
}

// TestLookupInParts finds all keys in each attempt, also after it has begun to skip segments.
func TestLookupInParts(t *testing.T) {
	var ids []int64
	for id := range int64(10_000) {
		ids = append(ids, id)
	}
	written, openWritten := numbersOf(t, ids, "id")

	for id, want := range map[int64]int{7: 1, -7: 0} { // only one partition finds the 7
		table, open := numbersOf(t, []int64{id}, "id")
		w := kit.Must(Of(written).InSegments(t.Context(), open, written, openWritten, Unique))
		for attempt := range 2 {
			keys := 0
			matches := 0
			target := Target{Table: table, MemoryBytes: w.bytes() / 4}
			kit.NoError(t, w.Resolve(t.Context(), target, func(res *Resolution) error {
				keys += res.Set().Len()
				for range res.Remaining {
					matches++
				}
				return nil
			}))
			if keys != len(ids) || matches != want || len(w.skip) != 1-want {
				t.Errorf("id %d, attempt %d: %d keys, %d matches, skips %v", id, attempt, keys, matches, w.skip)
			}
		}
	}
}

// TestCheckAbsent: a key is free if the write deletes its row.
func TestCheckAbsent(t *testing.T) {
	table, open := numbersOf(t, []int64{5, 6, 7}, "id")
	written, openWritten := numbersOf(t, []int64{7, 8}, "id")
	lookup := kit.Must(Of(table).InSegments(t.Context(), open, written, openWritten, Unique))
	for row, isTaken := range map[uint32]bool{1: true, 2: false} {
		target := Target{Table: table, Deleted: map[int]*roaring.Bitmap{0: roaring.BitmapOf(row)}, MemoryBytes: 1 << 20}
		err := lookup.Resolve(t.Context(), target, func(res *Resolution) error { return res.CheckAbsent(t.Context()) })
		if fault.IsCode(err, fault.KeyExists) != isTaken || (err != nil) != isTaken {
			t.Errorf("without row %d: got %v; want a duplicate: %v", row, err, isTaken)
		}
	}
}

// TestUnknownZoneGivesNoFilter, because an empty zone would prune segments that have the keys.
func TestUnknownZoneGivesNoFilter(t *testing.T) {
	table, _ := numbersOf(t, []int64{5, 6, 7}, "id")
	bare := *table.SegmentAt(0)
	bare.Zones = nil
	if f := Of(table).filterOfZones(table.WithSegments([]*catalog.Segment{&bare})); f != nil {
		t.Errorf("got the ranges %v; want no filter", f.zones)
	}
}
