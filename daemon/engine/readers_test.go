package engine

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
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
	seg := catalog.Segment{ID: base.NewSegmentID(1, 7), SchemaID: 1, Rows: 1, Bytes: 1, Hash: "00"}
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
	seg := catalog.Segment{ID: base.NewSegmentID(1, 7), SchemaID: 1, Rows: 1, Bytes: 1, Hash: "00"}
	view := shardstest.StateWith(t, "m", seg)
	file := shards.Share(new(shards.Segment), nil)
	rs.keep(&openReader{id: seg.ID, copies: copiesOf(view, seg.ID), reader: new(format.Reader), file: file})
	if rs.lookup(view, seg.ID) == nil {
		t.Error("a reader that knows all copies is opened again")
	}
	if rs.lookup(catalog.NewState(), seg.ID) != nil || rs.lookup(view, seg.ID) != nil {
		t.Error("a reader with outdated copies is kept")
	}
}

func TestReadersOfDeletedSegmentsAreForgotten(t *testing.T) {
	live := catalog.Segment{ID: base.NewSegmentID(1, 7), SchemaID: 1, Rows: 1, Bytes: 1, Hash: "00"}
	view := shardstest.StateWith(t, "m", live)
	rs := NewReaders(shards.NewStore(), func() *catalog.State { return view }, nil, nil)
	for _, id := range []catalog.SegmentID{live.ID, base.NewSegmentID(1, 8)} {
		rs.keep(&openReader{id: id, reader: new(format.Reader), file: shards.Share(new(shards.Segment), nil)})
	}
	rs.ForgetDeleted()
	if len(rs.open) != 1 || rs.open[live.ID] == nil {
		t.Errorf("the cached readers are %v; want only that of %s", rs.open, live.ID)
	}
}

func TestEvictedReaderFollowsItsFile(t *testing.T) {
	seg := catalog.Segment{ID: base.NewSegmentID(1, 7), SchemaID: 1, Rows: 1, Bytes: 1, Hash: "00"}
	name := topology.SegmentFile(seg.ID).String()
	mount := func(id string) *tiering.Disk {
		dir := t.TempDir()
		kit.NoError(t, tiering.Format(tiering.OSFS{}, dir, "c", id))
		return kit.Must(tiering.Mount(tiering.OSFS{}, dir, "c"))
	}
	from := mount("from")
	to := mount("to")
	kit.NoError(t, os.WriteFile(from.Path(name), []byte("x"), 0o600))
	view := shardstest.StateWith(t, "from", seg)
	rs := NewReaders(shards.NewStore(from, to), func() *catalog.State { return view }, nil, nil)
	file := kit.Must(rs.share(view, seg.ID))
	file.Release()
	read := func() error {
		_, err := file.ReadAt(make([]byte, 1), 0)
		return err
	}

	view = shardstest.StateWith(t, "from") // only a transaction knows the file
	kit.NoError(t, read())

	kit.NoError(t, os.Rename(from.Path(name), to.Path(name)))
	view = shardstest.StateWith(t, "to", seg)
	kit.NoError(t, read())

	kit.NoError(t, os.Remove(to.Path(name)))
	view = shardstest.StateWith(t, "to")
	if err := read(); !fault.IsCode(err, fault.VersionNotFound) {
		t.Errorf("after the delete: %v; want %s", err, fault.VersionNotFound)
	}
}

func TestReadersOfWideRowsAreEvicted(t *testing.T) {
	const subcolumns = 1024
	var fields []arrow.Field
	for i := range subcolumns {
		fields = append(fields, arrow.Field{Name: fmt.Sprint("f", i), Type: arrow.PrimitiveTypes.Int32, Nullable: true})
	}
	column := schema.Field{ID: 1, Name: "s", Type: arrow.StructOf(fields...), Nullable: true}
	s := &schema.Schema{ID: 1, Fields: []schema.Field{column}}
	var file bytes.Buffer
	w := kit.Must(format.NewWriter(&file, s, format.Info{}, format.Options{}))
	row := schema.UncheckedNulls(memory.DefaultAllocator, column.Type, 1)
	kit.NoError(t, w.Write(array.NewRecordBatch(s.Arrow(), []arrow.Array{row}, 1)))
	kit.Must(w.Close())
	r := kit.Must(format.Open(bytes.NewReader(file.Bytes()), int64(file.Len())))

	rs := NewReaders(shards.NewStore(), catalog.NewState, nil, nil)
	rs.MaxBytes = 2 << 20
	for id := range catalog.SegmentID(8) {
		rs.keep(&openReader{id: id, reader: r, bytes: r.Memory()})
	}
	kit.WantEqual(t, "cached readers", len(rs.open), 3)
}

func TestReadableCauses(t *testing.T) {
	r := shardstest.New(t, 1, 1)
	r.Apply(catalog.Command{Change: &catalog.RegisterNode{Node: "7f3c", Name: "rack2", Address: "rack2:1"}})
	const cause = "disk d: unreachable: node 7f3c"
	got := readableCauses(r.State(), "segment 1: "+cause+"\ntoo few shards\n"+cause)
	if want := "segment 1: disk d: unreachable: node rack2\ntoo few shards"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
