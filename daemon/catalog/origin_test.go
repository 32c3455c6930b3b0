package catalog

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/idset"
)

// TestMergedIsBounded: rows that are merged for ever do not make what segments
// say longer for ever, and what is left out is said.
func TestMergedIsBounded(t *testing.T) {
	m := (*Merged)(nil)
	last := NewSegmentID(1, 1)
	for n := range uint32(300) {
		inputs := []Input{{last, m}}
		for i := range uint32(63) {
			inputs = append(inputs, Input{ID: NewSegmentID(1, 2+n*200+3*i)})
		}
		part := NewSegmentID(1, 2+n*200+199)
		var err error
		m, err = NewMerged(part, 1, inputs)
		if err != nil {
			t.Fatal(err)
		}
		last = part + 1 // not the one that names the part
	}
	if size := len(Origin{Table: "t", Version: 1, Merged: m}.String()); size > 2*maxSetBytes*4/3+4096 || len(m.Older) < maxSetBytes/2 {
		t.Errorf("the origin has %d bytes, of which %d are for what is older", size, len(m.Older))
	}
	oldest := NewSegmentID(1, 5)
	newest := NewSegmentID(1, 2+298*200+3)
	if m.Cut <= oldest || m.Cut > newest || len(idset.Among(m.Older, []SegmentID{oldest, newest})) != 1 {
		t.Errorf("cut at %s: %v is listed of %s and %s; want the newer one", m.Cut, idset.Among(m.Older, []SegmentID{oldest, newest}), oldest, newest)
	}
}

// TestRestoreReportsConflicts: what may be there twice is told of, and only that.
func TestRestoreReportsConflicts(t *testing.T) {
	l := newLakeFiles(1)
	a := l.write([]int{0, 1}, nil)
	b := l.write([]int{2}, nil)
	m := l.merged([]SegmentID{l.write([]int{3}, nil)}, 1)
	m.Cut = b
	l.write([]int{3}, m)
	s, told, err := Restore(NewState().Recovered("n", "x", testStart, 9), threeDisks(), l.found())
	if err != nil || !slices.Equal(told.Conflicts, []ConflictNotice{{"t", 1, 2}}) {
		t.Fatalf("%+v, %v; want the 2 rows of %s in doubt", told, err, a)
	}
	if got := restoredTable1(t, s).Commit.TotalRows; got != 4 {
		t.Errorf("%d rows; want all 4", got)
	}
}
