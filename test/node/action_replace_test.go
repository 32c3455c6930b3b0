package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// slotsOn counts the slots that are on a disk or are moving away from it.
func slotsOn(view *catalog.State, disk string) (n int) {
	for _, g := range view.Topology.Groups() {
		for _, s := range g.Slots {
			if s.Disk == disk || s.From == disk {
				n++
			}
		}
	}
	return n
}

// TestDiskReplaced replaces a disk by an empty directory without a restart. All slots
// move there, and the old disk can be removed only when it is empty.
func TestDiskReplaced(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 3)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		old := r.Disk(r.Config.Disks[1].Path)
		others := []wire.Disk{r.Disk(r.Config.Disks[0].Path), r.Disk(r.Config.Disks[2].Path)}
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: old.ID, Change: wire.DiskRemove})
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "is not empty yet") {
			t.Errorf("removing a disk in use: %v; want CONFLICT with what is left", err)
		}
		fresh := filepath.Join(t.TempDir(), "fresh")
		err = rpc.Do(t.Context(), r.Client, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: old.ID, By: fresh})
		if !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("by a directory that is not there: %v; want INVALID_ARGUMENT", err)
		}
		fresh = t.TempDir()
		err = rpc.Do(t.Context(), r.Client, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: old.ID, By: fresh})
		if err != nil {
			t.Fatal(err)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: old.ID, By: fresh})
		if err != nil { // again: no harm
			t.Fatal(err)
		}
		appendRows(r, 100, 200)
		by := r.Disk(fresh)
		r.Until("nothing on the old disk", func(view *catalog.State) bool {
			return slotsOn(view, old.ID) == 0 && testnode.IsRepaired(view)
		})
		if now := r.Disk(fresh); now.Slots != old.Slots {
			t.Errorf("the new disk has %d slots; want the %d of the old one", now.Slots, old.Slots)
		}
		for _, d := range others {
			if now := r.Disk(d.Path); now.Slots != d.Slots {
				t.Errorf("disk %s has %d slots; want %d as before", d.Path, now.Slots, d.Slots)
			}
		}
		checkRows(r, 200)
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: old.ID, Change: wire.DiskRemove})
		if err != nil {
			t.Error(err)
		}
		r.Until("the node has let it go", func(*catalog.State) bool {
			return !slices.ContainsFunc(r.ListedDisks(), func(d nodedir.DiskEntry) bool { return d.ID == old.ID })
		})
		r.Stop()
		r.Config.Disks = slices.Delete(r.Config.Disks, 1, 2)
		r.Start()
		list, err := rpc.Call(t.Context(), r.Client, wire.ActionDisks, wire.None{})
		if err != nil || len(list.Disks) != 3 {
			t.Errorf("after a restart there are %d disks, %v; want 3 without the old one", len(list.Disks), err)
		}
		if got := r.Disk(fresh); got.ID != by.ID || got.State != "up" {
			t.Errorf("after a restart the new disk is %+v; want %s, up", got, by.ID)
		}
		checkRows(r, 200)
	})
}

// TestDiskReplacedInPlace mounts a new disk at the path of the old one while the node runs. The
// command works without a restart, whether the new disk is empty or was in use before.
func TestDiskReplacedInPlace(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 4)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		spare := r.Disk(r.Config.Disks[3].Path)
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: spare.ID, Change: wire.DiskDrain})
		if err != nil {
			t.Fatal(err)
		}
		r.Until("an empty disk", func(view *catalog.State) bool { return slotsOn(view, spare.ID) == 0 })
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: spare.ID, Change: wire.DiskRemove})
		if err != nil {
			t.Fatal(err)
		}
		r.Until("the node has let it go", func(*catalog.State) bool {
			return len(r.ListedDisks()) == 3
		})

		for i, mount := range map[int]func(path string) error{
			0: func(path string) error { return os.Mkdir(path, 0o755) },
			1: func(path string) error { return os.Rename(spare.Path, path) },
		} {
			path := r.Config.Disks[i].Path
			old := r.Disk(path)
			if err := rpc.Do(
				t.Context(), r.Client, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: old.ID, By: path},
			); !fault.IsCode(err, fault.InvalidArgument) {
				t.Errorf("by itself: %v; want INVALID_ARGUMENT", err)
			}
			if err := os.Rename(path, path+".broken"); err != nil {
				t.Fatal(err)
			}
			if err := mount(path); err != nil {
				t.Fatal(err)
			}
			_, err := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: path})
			if hint := fault.FromError(err).Hint; err == nil || !strings.Contains(hint, "tarn disk replace "+old.ID) {
				t.Errorf("adding it: %v, %s; want the command that replaces the old disk", err, hint)
			}
			err = rpc.Do(t.Context(), r.Client, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: old.ID, By: path})
			if err != nil {
				t.Fatal(err)
			}
			r.Until("nothing on the old disk", func(view *catalog.State) bool {
				return slotsOn(view, old.ID) == 0 && testnode.IsRepaired(view)
			})
			if now := r.Disk(path); now.ID == old.ID || now.State != "up" || shardsIn(t, path) != 10 {
				t.Errorf("the new disk is %+v with %d shards; want another one, up, with 10", now, shardsIn(t, path))
			}
			err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
				ID:     old.ID,
				Change: wire.DiskRemove,
			})
			if err != nil {
				t.Error(err)
			}
			checkRows(r, 100)
		}
	})
}

// TestDiskAdded adds a directory as a disk without a restart, and expects errors for
// unsuitable ones.
func TestDiskAdded(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 2)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		refused := map[string]wire.AddDisk{
			"relative":   {Path: "disk"},
			"no tier":    {Path: t.TempDir(), Tier: "tepid"},
			"not empty":  {Path: r.Config.Dir},
			"no node":    {Path: t.TempDir(), Node: "n9"},
			"not a path": {Path: ""},
			"not there":  {Path: filepath.Join(t.TempDir(), "mistyped")},
		}
		for name, req := range refused {
			if id, err := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, req); err == nil {
				t.Errorf("%s: became disk %s", name, id.ID)
			}
		}
		fresh := t.TempDir()
		id, err := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: fresh})
		if err != nil {
			t.Fatal(err)
		}
		again, err := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: fresh})
		if err != nil || again.ID != id.ID {
			t.Errorf("again: disk %s, %v; want %s", again.ID, err, id.ID)
		}
		r.Until("places on the new disk", func(view *catalog.State) bool {
			return slotsOn(view, id.ID) > 0 && testnode.IsRepaired(view)
		})
		appendRows(r, 100, 200)
		checkRows(r, 200)
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: id.ID, Change: wire.DiskEvict})
		if err != nil {
			t.Fatal(err)
		}
		_, err = rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: fresh})
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "disk use") {
			t.Errorf("an evicted disk: %v; want CONFLICT and how to take it back", err)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: id.ID, Change: wire.DiskUse})
		if err != nil {
			t.Fatal(err)
		}
		r.Stop()
		r.Start()
		if got := r.Disk(fresh); got.ID != id.ID || got.State != "up" {
			t.Errorf("after a restart it is %+v; want %s, up", got, id.ID)
		}
		checkRows(r, 200)
	})
}

// TestTierOfAKnownDisk expects that another tier for a disk in use is refused, with the command that
// changes it. A node that is started with it keeps the old tier and says so. No tier means the one that
// the disk has.
func TestTierOfAKnownDisk(t *testing.T) {
	t.Parallel()
	r := testnode.NewManual(t, daemon.Config{})
	r.AddDisks(2)
	r.Config.Disks[1].Tier = "cold"
	r.Start()
	cold := r.Disk(r.Config.Disks[1].Path)
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: cold.Path, Tier: "warm"})
	hint := fault.FromError(err).Hint
	if !fault.IsCode(err, fault.Conflict) || !strings.Contains(hint, "tarn disk alter "+cold.ID+" tier=warm") {
		t.Errorf("adding it: got %v, %s; want CONFLICT and the command", err, hint)
	}
	id, err := rpc.Call(t.Context(), r.Client, wire.ActionAddDisk, wire.AddDisk{Path: cold.Path})
	if err != nil || id.ID != cold.ID {
		t.Errorf("adding it without a tier: %s, %v; want %s", id.ID, err, cold.ID)
	}

	for given, want := range map[string]bool{"warm": true, "": false, "cold": false} {
		r.Stop()
		r.Config.Disks[1].Tier = given
		r.Start()
		if now := r.Disk(cold.Path); now.Tier != "cold" {
			t.Errorf("started with tier %q: the disk is of tier %s; want cold", given, now.Tier)
		}
		s, err := r.Client.Status(t.Context())
		named := slices.ContainsFunc(s.Health.Problems, func(p wire.Problem) bool {
			return p.Code == health.DiskTier && p.Disk == cold.ID
		})
		if err != nil || named != want {
			t.Errorf("started with tier %q: %v, problems %+v; want the tier among them: %v",
				given, err, s.Health.Problems, want)
		}
	}
}

// TestForeignDisksAreRejected gives a node the disk of another node, or a copy of it, at
// a start and later. The node rejects it and continues unchanged.
func TestForeignDisksAreRejected(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		theirs := c.Nodes[0].Engine.Shards.LocalDisks()[0]
		mine := c.Nodes[1].Engine.Shards.LocalDisks()[0]
		clone := t.TempDir()
		if err := os.CopyFS(clone, os.DirFS(theirs.Dir())); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{theirs.Dir(), clone} {
			to := c.Dial(1)
			_, err := rpc.Call(t.Context(), to, wire.ActionAddDisk, wire.AddDisk{Path: path})
			if !fault.IsCode(err, fault.Conflict) {
				t.Errorf("adding %s: %v; want CONFLICT", path, err)
			}
			err = rpc.Do(t.Context(), to, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: mine.ID(), By: path})
			if !fault.IsCode(err, fault.Conflict) {
				t.Errorf("replacing a disk by %s: %v; want CONFLICT", path, err)
			}
			c.Stop(1)
			cfg := c.ConfigOf(1)
			cfg.Disks = append(cfg.Disks, nodedir.DiskConfig{Path: path, Tier: "hot"})
			if err := testnode.New(t, cfg).TryStart(); !fault.IsCode(err, fault.Conflict) {
				t.Errorf("with %s it started: %v; want CONFLICT", path, err)
			}
			c.Start(1)
			if disks := c.Nodes[1].Engine.Shards.LocalDisks(); len(disks) != 1 || disks[0].ID() != mine.ID() {
				t.Errorf("after %s node n2 has %d disks; want its own", path, len(disks))
			}
		}
	})
}

// TestNodeReplaced replaces a lost node by a new one. Its slots move there, and no others
// move.
func TestNodeReplaced(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.CreateNumbers(0)
		for i := range int64(10) {
			if err := c.AppendNumbers(0, 10*i, 10); err != nil {
				t.Fatal(err)
			}
		}
		gone := (c.Leader() + 1) % 3
		at := (gone + 1) % 3
		id := c.Nodes[gone].ID.Node
		c.Stop(gone)
		c.Leader()
		cl := c.Dial(at)
		err := rpc.Do(t.Context(), cl, wire.ActionRemoveNode, wire.NodeName{Node: id})
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(fmt.Sprint(err), "is not empty yet") {
			t.Errorf("removing a node in use: %v; want CONFLICT with what is left", err)
		}
		c.Join(3)
		err = rpc.Do(t.Context(), cl, wire.ActionReplaceNode, wire.ReplaceNode{Node: id, By: "node3"})
		if err != nil {
			t.Fatal(err)
		}
		c.Until("nothing on the node that is gone", func() bool {
			view := c.Nodes[at].Engine.Catalog.View()
			for _, d := range disksOfNode(view, id) {
				if slotsOn(view, d.ID) > 0 {
					return false
				}
			}
			return testnode.IsRepaired(view)
		})
		if rows, sum := sumsOn(c, 3); rows != 100 || sum != 99*100/2 {
			t.Errorf("%d rows of sum %d; want 100 of %d", rows, sum, 99*100/2)
		}
		if err := rpc.Do(t.Context(), cl, wire.ActionRemoveNode, wire.NodeName{Node: id}); err != nil {
			t.Error(err)
		}
	})
}

// TestEvictCostsRows expects an error for the eviction of a disk with the last copy of
// rows.
func TestEvictCostsRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 2)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		r.Until("both copies", testnode.IsRepaired)
		a := r.Disk(r.Config.Disks[0].Path)
		b := r.Disk(r.Config.Disks[1].Path)
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: a.ID, Change: wire.DiskEvict})
		if err != nil {
			t.Fatal(err)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: b.ID, Change: wire.DiskEvict})
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "5 stripes would lose") {
			t.Errorf("losing the last copies: %v; want CONFLICT", err)
		}
		checkRows(r, 50)
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     b.ID,
			Change: wire.DiskEvict,
			Force:  true,
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := redundancyOf(r); !strings.HasPrefix(got, "ROWS CANNOT BE READ") {
			t.Errorf("got %q; want that rows are out of reach", got)
		}
	})
}

func disksOfNode(view *catalog.State, node string) []*topology.Disk {
	return slices.DeleteFunc(view.Topology.Disks(), func(d *topology.Disk) bool { return d.Node != node })
}
