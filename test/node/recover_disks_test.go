package node_test

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// evictCatalog deletes the catalog and all checkpoints of a stopped node.
func evictCatalog(t testing.TB, dir string, disks ...string) {
	t.Helper()
	for _, at := range append(disks, filepath.Join(dir, "disks", "0")) {
		if err := os.RemoveAll(filepath.Join(at, "catalog")); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(nodedir.RaftDir(dir)); err != nil {
		t.Fatal(err)
	}
}

func evictCatalogOf(r *testnode.Node) {
	var paths []string
	for _, d := range r.Config.Disks {
		paths = append(paths, d.Path)
	}
	evictCatalog(r.T, r.Config.Dir, paths...)
}

// TestRecoveryWithoutCheckpoint has only stripes of 4+2 on four of six disks, with the
// inputs of their merges. The lake is empty until its rows are loaded, each once.
func TestRecoveryWithoutCheckpoint(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 6, 4<<10)
		makeTable(t, r.Client)
		appendRows(r, 0, 800)
		untilMerged(r, 4)
		r.Until("every shard to be where it belongs", testnode.IsRepaired)
		stripes := stripesOf(r)
		if len(stripes) == 0 {
			t.Fatal("no stripe with parity")
		}
		var lost []string
		for _, d := range r.Config.Disks {
			if id := r.Disk(d.Path).ID; id == stripes[0].Group.Slots[0].Disk || id == stripes[0].Group.Slots[4].Disk {
				lost = append(lost, d.Path) // of a data shard and of parity
			}
		}
		r.Stop()
		evictCatalogOf(r)
		for _, path := range lost {
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
		}
		r.Config.Disks = slices.DeleteFunc(r.Config.Disks, func(d nodedir.DiskConfig) bool {
			return slices.Contains(lost, d.Path)
		})
		r.Config.Dir = t.TempDir()
		plan := r.RecoverFromDisks()
		if plan.Catalog.Last != 0 || plan.Catalog.Tables != 0 || laterText(plan) != "t+800~0-0" {
			t.Errorf("the plan is %+v; want no table, and 800 later rows", plan)
		}
		testnode.LoadLaterRows(t, r.Client)
		checkRows(r, 800)
	})
}

// TestRebuildFromClusterDisks moves the disks of three nodes without a catalog to one
// node, which becomes the first of the cluster.
func TestRebuildFromClusterDisks(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.CreateNumbers(0)
		for i := range int64(3) {
			if err := c.AppendNumbers(int(i), 100*i, 100); err != nil {
				t.Fatal(err)
			}
		}
		var disks []nodedir.DiskConfig
		for i := range c.Nodes {
			c.Stop(i)
			evictCatalog(t, c.Dirs[i])
			if i > 0 {
				disks = append(disks, nodedir.DiskConfig{Path: filepath.Join(c.Dirs[i], "disks", "0")})
			}
		}
		var seen offline.RecoveryPlan
		_, err := offline.RecoverFromDisks(
			t.Context(),
			nil,
			c.Dirs[0],
			disks,
			func(s offline.RecoveryPlan) (string, error) { seen = s; return s.Cluster, nil },
		)
		if err != nil {
			t.Fatal(err)
		}
		if !seen.NoTrust || laterText(seen) != "t+300~0-0" || len(seen.Problems) > 0 {
			t.Errorf("the plan is %+v; want 300 later rows, no authority, and nothing wrong", seen)
		}
		f, err := offline.InitCluster(t.Context(), nil, c.ConfigOf(0).Dir, c.ConfigOf(0).Logger)
		if err != nil {
			t.Fatal(err)
		}
		c.Admin, err = os.ReadFile(f.Admin)
		if err != nil {
			t.Fatal(err)
		}
		c.Start(0)
		testnode.LoadLaterRows(t, c.Dial(0))
		if rows, sum := sumsOn(c, 0); rows != 300 || sum != 299*300/2 {
			t.Errorf("%d rows of sum %d; want 300 of %d", rows, sum, 299*300/2)
		}
		c.Dirs[1] = filepath.Join(t.TempDir(), "anew")
		c.Join(1)
		if err := c.AppendNumbers(1, 300, 10); err != nil {
			t.Fatal(err)
		}
		if rows, _ := sumsOn(c, 1); rows != 310 {
			t.Errorf("%d rows; want 310", rows)
		}
	})
}

// TestRecoveryAfterCleanStop loses nothing, and keeps the identity of the cluster.
func TestRecoveryAfterCleanStop(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 1)
	if err := c.AppendNumbers(0, 100, 50); err != nil {
		t.Fatal(err)
	}
	dir := c.Dirs[0]
	if _, err := offline.RecoverFromDisks(t.Context(), nil, dir, nil, yes); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("of a node that runs: %v; want a conflict", err)
	}
	c.Stop(0)
	if _, err := offline.RecoverFromDisks(t.Context(), nil, dir, nil, yes); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("with a whole catalog: %v; want a conflict", err)
	}
	if err := os.RemoveAll(nodedir.RaftDir(dir)); err != nil {
		t.Fatal(err)
	}
	before := content(t, dir)
	wrong := func(offline.RecoveryPlan) (string, error) { return "yes", nil }
	_, err := offline.RecoverFromDisks(t.Context(), nil, dir, nil, wrong)
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("with the wrong id: %v; want a refusal", err)
	}
	if !maps.Equal(content(t, dir), before) {
		t.Error("a recovery that was not confirmed has changed files")
	}
	var seen offline.RecoveryPlan
	_, err = offline.RecoverFromDisks(t.Context(), nil, dir, nil, func(s offline.RecoveryPlan) (string, error) {
		seen = s
		return s.Cluster, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if !seen.Checkpoint || seen.NoTrust || seen.Catalog.Rows != 150+testnode.AgedRows || len(seen.Later) > 0 {
		t.Errorf("the plan is %+v; want a checkpoint with all 150 rows", seen)
	}
	c.Start(0)
	if rows, sum := sumsOn(c, 0); rows != 150 || sum != 149*150/2 {
		t.Errorf("%d rows of sum %d; want 150 of %d", rows, sum, 149*150/2)
	}
}

// TestLostMajorityWithADisk loses two of three voters and the last commit. Its rows are
// restored from a disk of one of them.
func TestLostMajorityWithADisk(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		c.Until("the first rows on node 0", func() bool {
			return c.Nodes[0].Engine.Catalog.View().Index() >= c.Nodes[1].Engine.Catalog.View().Index()
		})
		c.Stop(0)
		c.Leader() // of the other two
		if err := c.AppendNumbers(1, 100, 50); err != nil {
			t.Fatal(err)
		}
		c.Stop(1)
		c.Stop(2)
		disk := filepath.Join(c.Dirs[1], "disks", "0")
		if err := os.RemoveAll(filepath.Join(disk, "catalog")); err != nil { // it would know
			t.Fatal(err)
		}
		var seen offline.RecoveryPlan
		done, err := offline.RecoverFromDisks(
			t.Context(),
			nil,
			c.Dirs[0],
			[]nodedir.DiskConfig{{Path: disk}},
			func(s offline.RecoveryPlan) (string, error) { seen = s; return s.Cluster, nil },
		)
		if err != nil || done.OldCatalog == "" || done.NoTrust {
			t.Fatalf("%+v, %v; want that the catalog from before is kept", done, err)
		}
		if seen.Checkpoint || seen.Catalog.Rows != 100+testnode.AgedRows || laterText(seen) != "t+50~0-0" {
			t.Errorf("the plan is %+v; want 50 rows besides the node's own catalog", seen)
		}
		c.Start(0)
		for _, name := range []string{"node1", "node2"} {
			if err := rpc.Do(t.Context(), c.Dial(0), wire.ActionEvictNode, wire.NodeName{Node: name}); err != nil {
				t.Fatal(err)
			}
		}
		c.Until("the cluster to accept writes", func() bool { return c.AppendNumbers(0, 0, 1) == nil })
		testnode.InsertLaterRows(t, c.Dial(0), "t")
		if rows, sum := sumsOn(c, 0); rows != 151 || sum != 149*150/2 {
			t.Errorf("%d rows of sum %d; want 151 of %d", rows, sum, 149*150/2)
		}
	})
}

// TestRebuildInEmptyDirectory has only a disk.
func TestRebuildInEmptyDirectory(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	makeTable(t, r.Client)
	appendRows(r, 0, 50)
	r.Stop()
	r.Config.Dir = t.TempDir()
	_, err := offline.RecoverFromDisks(t.Context(), nil, r.Config.Dir, nil, yes)
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("without a disk: %v; want a refusal", err)
	}
	_, err = offline.RecoverFromDisks(t.Context(), nil, r.Config.Dir, []nodedir.DiskConfig{{Path: t.TempDir()}}, yes)
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("with a directory that is no disk: %v; want a refusal", err)
	}
	if _, err := offline.RecoverFromDisks(t.Context(), nil, r.Config.Dir, r.Config.Disks, yes); err != nil {
		t.Fatal(err)
	}
	r.Start()
	checkRows(r, 50)
}

// TestDamagedCopiesAreRejected damages one copy of a segment, and both copies of another,
// which is reported.
func TestDamagedCopiesAreRejected(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 2)
		makeTable(t, r.Client)
		appendRows(r, 0, 20)
		r.Until("every shard to be where it belongs", testnode.IsRepaired)
		r.Stop()
		evictCatalogOf(r)
		first := testshard.Mount(t, r.Config.Disks[0].Path)
		names := testshard.Segments(t, first)
		if len(names) != 2 {
			t.Fatalf("segments are %v; want 2", names)
		}
		testshard.Flip(t, first, names[0], 100)
		for _, d := range r.Config.Disks {
			testshard.Flip(t, testshard.Mount(t, d.Path), names[1], 100)
		}
		if plan := r.RecoverFromDisks(); laterText(plan) != "t+10~0-0" || len(plan.Problems) != 3 {
			t.Errorf("the plan is %+v; want 10 later rows, and three damaged files", plan)
		}
		testnode.LoadLaterRows(t, r.Client)
		if got := firstRow(r, "SELECT count(*) FROM t"); got != "[10]" {
			t.Errorf("got %s; want 10 rows", got)
		}
	})
}

// TestRebuildKeepsMetadata expects the same partitions, sort key, options and added columns as before.
func TestRebuildKeepsMetadata(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
		Name:        "t",
		Fields:      []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
		PartitionBy: []string{"bucket(2, x)"},
		SortBy:      []string{"x desc"},
		Options: wire.TableOptions{
			FlushInterval: 5 * time.Millisecond,
			Profile:       "compact",
			RetainFor:     time.Hour,
			Lookup:        []string{"x"},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	appendRows(r, 0, 50)
	_, err = r.Client.AlterTable(t.Context(), wire.AlterTable{
		Name: "t",
		Add:  &schema.Field{Name: "y", Type: arrow.BinaryTypes.String, Nullable: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	appendRows(r, 50, 100)
	before := r.Table()
	r.Stop()
	evictCatalogOf(r)
	r.RecoverFromDisks()
	testnode.LoadLaterRows(t, r.Client)
	checkRows(r, 100)
	after := r.Table()
	if !reflect.DeepEqual(after.Schema.Fields, before.Schema.Fields) ||
		!reflect.DeepEqual(after.PartitionBy, before.PartitionBy) ||
		!reflect.DeepEqual(after.SortBy, before.SortBy) || !reflect.DeepEqual(after.Options, before.Options) ||
		after.ID != before.ID {
		t.Errorf("the table is %+v; want %+v", after, before)
	}
}
