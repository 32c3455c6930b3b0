package segment

import (
	"io"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testwrite"
	"github.com/tarnlake/tarn/tiering"
)

// TestOutput writes a stripe with parity, a segment as copies, and a stripe that is aborted.
func TestOutput(t *testing.T) {
	n := testwrite.Start(t)
	n.AddDisks("e", "f", "g")
	class := shards.StorageClass{Tier: "hot", Scheme: tiering.Scheme{Data: 2, Parity: 2}}
	n.Change(&catalog.SetGroup{ID: 2, Tier: "hot", Scheme: class.Scheme, Disks: []string{"d", "e", "f", "g"}})
	w := NewWriter(t.Context(), Config{Catalog: n.Catalog, Shards: n.Shards, Epoch: n.Epoch, Logger: n.Logger})
	table := n.Table("t").ID

	files := w.NewRestoreOutput("")
	write := func() catalog.SegmentID {
		id := kit.Must(w.NewID())
		kit.Must(io.WriteString(kit.Must(files.Create(table, id)), "content"))
		return kit.Must(files.Commit()).Segment
	}
	exists := func(id catalog.SegmentID) bool {
		_, err := n.Shards.HashLocal(t.Context(), "d", topology.SegmentFile(id), nil)
		return err == nil
	}

	kit.NoError(t, files.BeginStripe(class, table, 1))
	striped := write()
	write()
	kit.WantEqual(t, "stripes before the parity", len(files.Stripes), 0)
	kit.NoError(t, files.Seal(t.Context()))
	copied := write()

	kit.NoError(t, files.BeginStripe(class, table, 1))
	aborted := write()
	kit.NoError(t, files.Abort())

	if len(files.Stripes) != 2 || len(files.Stripes[0].Parity) != 2 || len(files.Stripes[1].Parity) != 0 {
		t.Errorf("got %+v; want a stripe with parity, and one without", files.Stripes)
	}
	for id, want := range map[catalog.SegmentID]bool{striped: true, copied: true, aborted: false} {
		kit.WantEqual(t, "segment "+id.String()+" exists", exists(id), want)
	}
}
