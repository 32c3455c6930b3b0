package engine

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
)

// TestGoneOrDamaged: a file that is not there is damage only where a table
// still has it.
func TestGoneOrDamaged(t *testing.T) {
	dir := t.TempDir()
	if err := tiering.Format(tiering.OSFS{}, dir, "c", "m"); err != nil {
		t.Fatal(err)
	}
	m, err := tiering.Mount(tiering.OSFS{}, dir, "c")
	if err != nil {
		t.Fatal(err)
	}
	seg := catalog.Segment{ID: catalog.NewSegmentID(1, 7), SchemaID: 1, Rows: 1, Bytes: 1, Hash: "00"}
	for want, view := range map[fault.Code]*catalog.State{
		fault.Corrupt:         shardstest.StateWith(t, "m", seg),
		fault.VersionNotFound: shardstest.StateWith(t, "m"),
	} {
		rs := NewReaders(shards.NewStore(m), func() *catalog.State { return view }, nil, nil)
		if _, err := rs.OpenSegment(t.Context(), &seg); !fault.IsCode(err, want) {
			t.Errorf("%v; want %s", err, want)
		}
	}
}

// TestReadersKnowAllCopies: a reader from when there was one copy is of no use once
// that is gone, though there are others by then.
func TestReadersKnowAllCopies(t *testing.T) {
	rs := NewReaders(shards.NewStore(), catalog.NewState, nil, nil)
	seg := catalog.Segment{ID: catalog.NewSegmentID(1, 7), SchemaID: 1, Rows: 1, Bytes: 1, Hash: "00"}
	view := shardstest.StateWith(t, "m", seg)
	rs.keep(&openReader{id: seg.ID, copies: copiesOf(view, seg.ID), reader: new(format.Reader)})
	if rs.lookup(view, seg.ID) == nil {
		t.Error("a reader that knows all copies is opened again")
	}
	if rs.lookup(catalog.NewState(), seg.ID) != nil || rs.lookup(view, seg.ID) != nil {
		t.Error("a reader with outdated copies is kept")
	}
}
