package mvcc

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/idset"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestMergedIsBounded: rows that are merged for ever do not make what segments
// say longer for ever, and what is left out is said.
func TestMergedIsBounded(t *testing.T) {
	m := (*Merged)(nil)
	last := base.NewSegmentID(1, 1)
	for n := range uint32(300) {
		inputs := []Input{{last, m}}
		for i := range uint32(63) {
			inputs = append(inputs, Input{ID: base.NewSegmentID(1, 2+n*200+3*i)})
		}
		part := base.NewSegmentID(1, 2+n*200+199)
		var err error
		m, err = NewMerged(part, 1, inputs)
		if err != nil {
			t.Fatal(err)
		}
		last = part + 1 // not the one that names the part
	}
	size := len(Origin{Table: "t", Version: 1, Merged: m}.String())
	if size > 2*maxSetBytes*4/3+4096 || len(m.Older) < maxSetBytes/2 {
		t.Errorf("the origin has %d bytes, of which %d are for what is older", size, len(m.Older))
	}
	oldest := base.NewSegmentID(1, 5)
	newest := base.NewSegmentID(1, 2+298*200+3)
	if m.Cut <= oldest || m.Cut > newest || len(idset.Among(m.Older, []base.SegmentID{oldest, newest})) != 1 {
		t.Errorf("cut at %s: %v is listed of %s and %s; want the newer one",
			m.Cut, idset.Among(m.Older, []base.SegmentID{oldest, newest}), oldest, newest)
	}
}

func TestOriginRoundTrip(t *testing.T) {
	o := Origin{
		Table:       "t",
		Version:     3,
		PartitionBy: []schema.Transform{{Kind: schema.Identity, FieldID: 1}},
		Partition:   []schema.PartitionValue{{Text: "x"}},
		SortBy:      []schema.SortKey{{FieldID: 1, Desc: true}},
		Merged:      &Merged{Part: 5, Rows: 7, Replaces: []base.SegmentID{1, 2}},
	}
	got, err := ParseOrigin(o.String())
	if err != nil || got.String() != o.String() {
		t.Errorf("got %v, %v; want %v", got, err, o)
	}
}

// FuzzParseOrigin: files are foreign bytes. Accepted metadata can be written and parsed again.
func FuzzParseOrigin(f *testing.F) {
	f.Add(Origin{Table: "t", Version: 3, Merged: &Merged{Part: 5, Rows: 7, Replaces: []base.SegmentID{1, 2}}}.String())
	f.Add(Origin{
		Table:   "t",
		Version: 3,
		Merged:  &Merged{Part: 5, Older: idset.Set{9, 2, 3, 0}, Parts: idset.Set{4, 0}, Cut: 3},
	}.String())
	f.Add(`{"table":"t","version":1,"sort_by":[{"field":1}],"options":{"lookup":["id"]}}`)
	f.Fuzz(func(t *testing.T, text string) {
		o, err := ParseOrigin(text)
		if err != nil {
			return
		}
		if _, err := ParseOrigin(o.String()); err != nil {
			t.Fatal(err)
		}
	})
}
