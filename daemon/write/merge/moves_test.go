package merge

import (
	"runtime"
	"testing"
	"weak"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/test/kit"
)

// TestMovesKeepNoEntries: the limit of the moves does not count catalog entries, which have a zone map for each column.
func TestMovesKeepNoEntries(t *testing.T) {
	out := &output{
		table:    &catalog.Snapshot{ID: 1},
		inputs:   []inputRows{{Segment: &catalog.Segment{ID: 1, Rows: 1}}, {Segment: &catalog.Segment{ID: 2, Rows: 2}}},
		segments: []catalog.Segment{{ID: 3, Rows: 2}, {ID: 4, Rows: 1}},
		sources:  &rowSources{inputs: []byte{1, 0, 1}},
	}
	entries := []weak.Pointer[catalog.Segment]{weak.Make(out.inputs[0].Segment), weak.Make(&out.segments[0])}
	m := new(Merger)
	m.moves.keep(out, 1<<20)

	runtime.GC()
	for _, entry := range entries {
		if kept := entry.Value(); kept != nil {
			t.Errorf("the entry of segment %s is still in memory", kept.ID)
		}
	}
	moved := kit.Must(m.Moved(1, 2, kit.Must(index.NewRowNumbers(nil, roaring.BitmapOf(1)))))
	kit.WantEqual(t, "the new place of the last row", kit.Must(moved[4].Bitmap()).String(), "{0}")
}
