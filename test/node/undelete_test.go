package node_test

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestUndelete restores the only copy of a segment from the trash, and the node finds it.
func TestUndelete(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		makeTable(t, r.Client)
		appendRows(r, 0, 10)
		m := r.Engine.Shards.LocalDisks()[0]
		files, err := m.Inventory()
		if err != nil || len(files) != 1 {
			t.Fatalf("%v, %v; want one file", files, err)
		}
		name := files[0].Name
		if err := m.Trash(name, 1); err != nil {
			t.Fatal(err)
		}
		r.Stop()
		r.Start() // which compares the disk with the catalog
		incomplete := func(view *catalog.State) (is bool) {
			view.Topology.Incomplete(func(topology.Location) bool { is = true; return false })
			return is
		}
		r.Until("the file to be missed, and set aside, for there is no other", func(view *catalog.State) (aside bool) {
			view.Topology.Incomplete(func(at topology.Location) bool { aside = len(at.Quarantined) > 0; return false })
			return aside
		})
		trash, err := offline.Trashed(m.Dir())
		if err != nil || len(trash) != 1 || trash[0].Name != name || trash[0].Size != files[0].Size ||
			trash[0].Index != 1 {
			t.Errorf("the trash is %+v, %v; want %s, deleted at 1", trash, err, name)
		}
		back, err := offline.Undelete(m.Dir(), []string{"00000001-0000ffff.seg", name})
		if back != 1 || !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "0000ffff") {
			t.Errorf("%d came back, %v; want one, and the other is not in the trash", back, err)
		}
		if err := r.Engine.Must(t.Context(), catalog.Command{Change: &catalog.ReadmitShards{}}); err != nil {
			t.Fatal(err)
		}
		r.Engine.WakeRepair()
		r.Until("the file to be found", func(view *catalog.State) bool { return !incomplete(view) })
		checkRows(r, 10)
		if err := r.Engine.Shards.LocalDisks()[0].Trash(name, 2); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			name string
			want fault.Code // "": it comes back
		}{
			{"3/" + name, fault.InvalidArgument},
			{"2/" + name, ""},
			{"2/" + name, fault.InvalidArgument},
			{name, fault.Conflict}, // the record in the pack has stayed in the trash
		} {
			_, err := offline.Undelete(m.Dir(), []string{c.name})
			if (c.want == "") != (err == nil) || (err != nil && !fault.IsCode(err, c.want)) {
				t.Errorf("again, as %s: %v; want %q", c.name, err, c.want)
			}
		}
		if _, err := offline.Trashed(t.TempDir()); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("a directory that is no disk: %v; want INVALID_ARGUMENT", err)
		}
	})
}
