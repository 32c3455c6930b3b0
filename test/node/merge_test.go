package node_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// untilMerged waits until there is nothing left to merge.
func untilMerged(r *testnode.Node, width int) {
	r.T.Helper()
	r.Until("merges to end", func(view *catalog.State) bool {
		p := merge.Policy{Target: r.Config.MergeTarget, Width: width, Placement: standing(view, width)}
		return !slices.ContainsFunc(view.Tables(), func(t *catalog.Snapshot) bool {
			return p.Next(t, 0, merge.FinalLevel+1) != nil
		})
	})
}

func standing(view *catalog.State, width int) func(catalog.SegmentID) merge.Placement {
	return func(id catalog.SegmentID) merge.Placement {
		if at, ok := view.Topology.Locate(id); ok && width > 1 && at.Group.Scheme.Copies() {
			return merge.Unstriped
		}
		return merge.Final
	}
}

// stripesOf returns the stripes with parity of the newest version of t.
func stripesOf(r *testnode.Node) (stripes []topology.Location) {
	r.T.Helper()
	view := r.Engine.Catalog.View()
	t, err := view.Table("t")
	if err != nil {
		r.T.Fatal(err)
	}
	for _, s := range t.Segments() {
		if at, _ := view.Topology.Locate(s.ID); !at.Group.Scheme.Copies() && at.ID == s.ID {
			stripes = append(stripes, at)
		}
	}
	return stripes
}

// answersOfVersions returns count and sum of every version that is kept.
func answersOfVersions(r *testnode.Node) (answers []string) {
	r.T.Helper()
	h, err := r.Client.History(r.T.Context(), "t")
	if err != nil {
		r.T.Fatal(err)
	}
	for _, c := range h[1:] {
		answers = append(
			answers, firstRow(r, fmt.Sprintf("SELECT count(*), sum(x) FROM t AS OF VERSION %d", c.Version)),
		)
	}
	return answers
}

// TestMergeUnderIngest merges while several clients write and read. Every version keeps
// its rows, and few segments are left in the end.
func TestMergeUnderIngest(t *testing.T) {
	t.Parallel()
	r := testnode.StartMerging(t, 1, 16<<10)
	makeTable(t, r.Client)
	alterOptions(r, wire.TableOptions{RetainVersions: 1000})
	var wg sync.WaitGroup
	const writers = 4
	const commits = 60
	var next atomic.Int64
	for range writers {
		wg.Go(func() {
			c, err := testnode.TryDial(t, r.Addr())
			if err != nil {
				t.Error(err)
				return
			}
			defer c.Close()
			for range commits {
				if _, err := c.Append(t.Context(), "t", tenFrom(int(next.Add(10)-10))); err != nil {
					t.Error(err)
				}
			}
		})
	}
	done := make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				checkSnapshots(r)
			}
		}
	})
	wg.Wait()
	close(done)
	reader.Wait()
	untilMerged(r, 1)
	checkRows(r, writers*commits*10)
	checkSnapshots(r)
	table, err := r.Engine.Catalog.View().Table("t")
	if err != nil {
		t.Fatal(err)
	}
	if n := len(table.Segments()); n > 40 {
		t.Errorf("%d segments are left of %d commits", n, writers*commits)
	}
}

// checkSnapshots compares the rows of every version with the appends.
func checkSnapshots(r *testnode.Node) {
	r.T.Helper()
	h, err := r.Client.History(r.T.Context(), "t")
	if err != nil {
		r.T.Fatal(err)
	}
	rows := int64(0)
	for _, c := range h {
		if c.Operation == "append" {
			rows += c.Rows
		} else if c.Operation == "merge" && c.Version%3 != 0 {
			continue // a sample of them will do
		}
		if c.TotalRows != rows {
			r.T.Errorf("version %d (%s) has %d rows; want %d", c.Version, c.Operation, c.TotalRows, rows)
		}
	}
	at := h[rand.IntN(len(h))]
	if at.TotalRows == 0 {
		return
	}
	got := firstRow(r, fmt.Sprintf("SELECT count(*), count(DISTINCT x) FROM t AS OF VERSION %d", at.Version))
	if want := fmt.Sprintf("[%d %d]", at.TotalRows, at.TotalRows); got != want {
		r.T.Errorf("version %d: got %s; want %s", at.Version, got, want)
	}
}

// TestMergeFormsStripes expects stripes of 4+2 on six disks. Two disks are wiped; all
// versions keep their rows, and the shards are rebuilt.
func TestMergeFormsStripes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 6, 4<<10)
		makeTable(t, r.Client)
		alterOptions(r, wire.TableOptions{RetainVersions: 1000})
		appendRows(r, 0, 800)
		untilMerged(r, 4)
		r.Until("every shard to be where it belongs", testnode.IsRepaired)
		stripes := stripesOf(r)
		if len(stripes) == 0 {
			t.Fatal("no stripe with parity")
		}
		for _, at := range stripes {
			if n := len(at.Data); n < 2 || n > 4 || len(at.Parity) != 2 || at.Missing != 0 {
				t.Errorf("stripe %s: %d data and %d parity shards, missing %b", at.ID, n, len(at.Parity), at.Missing)
			}
		}
		checkRows(r, 800)
		before := answersOfVersions(r)
		// of two data shards
		lost := []topology.ShardAt{{Disk: stripes[0].Group.Slots[0].Disk}, {Disk: stripes[0].Group.Slots[1].Disk}}
		var paths []int
		for i, d := range r.Config.Disks {
			if id := r.Disk(d.Path).ID; id == lost[0].Disk || id == lost[1].Disk {
				paths = append(paths, i)
			}
		}
		r.Stop()
		for _, i := range paths {
			if err := os.RemoveAll(r.Config.Disks[i].Path); err != nil {
				t.Fatal(err)
			}
			r.Config.Disks[i].Path = filepath.Join(t.TempDir(), "another")
		}
		r.Start()
		for _, m := range lost {
			err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
				ID:     m.Disk,
				Change: wire.DiskEvict,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		r.Until("everything rebuilt", testnode.IsRepaired)
		checkRows(r, 800)
		if after := answersOfVersions(r); !slices.Equal(after, before) {
			t.Errorf("versions answer\n%v\nbefore the loss\n%v", after, before)
		}
	})
}

// TestNodeIsUsedAgain drains one of five nodes, merges rows on the other four, and uses the node
// again. The stripes that were formed meanwhile have two shards on a node. They are written again,
// so that the loss of any two nodes is survived as before.
func TestNodeIsUsedAgain(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 2, Config: daemon.Config{MergeTarget: 4 << 10}}
		c.Form(5)
		c.CreateNumbers(0)
		away := c.Nodes[(c.Leader()+1)%5].ID.Node
		if err := rpc.Do(t.Context(), c.Dial(0), wire.ActionDrainNode, wire.NodeName{Node: away}); err != nil {
			t.Fatal(err)
		}

		rows := int64(0)
		c.Until("stripes for four nodes", func() bool {
			if err := c.AppendNumbers(0, rows, 100); err != nil {
				t.Fatal(err)
			}
			rows += 100
			return mostShardsOnANode(c) == 2
		})

		for _, d := range disksOfNode(c.Nodes[0].Engine.Catalog.View(), away) {
			err := rpc.Do(t.Context(), c.Dial(0), wire.ActionSetDisk, wire.SetDisk{ID: d.ID, Change: wire.DiskUse})
			if err != nil {
				t.Fatal(err)
			}
		}
		c.Until("one shard on each node", func() bool { return mostShardsOnANode(c) == 1 })
		if got, sum := sumsOn(c, 1); got != rows || sum != rows*(rows-1)/2 {
			t.Errorf("%d rows of sum %d; want %d of %d", got, sum, rows, rows*(rows-1)/2)
		}
	})
}

// mostShardsOnANode returns the largest number of shards on one node of a stripe of the newest
// version of t, or 0 if no stripe has parity.
func mostShardsOnANode(c *testnode.Cluster) (most int) {
	c.T.Helper()
	view := c.Nodes[0].Engine.Catalog.View()
	t, err := view.Table("t")
	if err != nil {
		c.T.Fatal(err)
	}
	for _, s := range t.Segments() {
		at, _ := view.Topology.Locate(s.ID)
		if at.Group.Scheme.Copies() {
			continue
		}
		on := map[string]int{}
		for slot, place := range at.Group.Slots {
			if _, used := at.Shard(at.Group.Scheme, slot); used {
				d, _ := view.Topology.Disk(place.Disk)
				on[d.Node]++
			}
		}
		for _, n := range on {
			most = max(most, n)
		}
	}
	return most
}

// TestMergeByTable changes tier and scheme of a table, and expects its merged segments to
// move.
func TestMergeByTable(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.NewManual(t, daemon.Config{MergeTarget: 4 << 10})
		r.AddDisks(10)
		for i := range 4 {
			r.Config.Disks[6+i].Tier = "cold"
		}
		r.Start()
		create := wire.CreateTable{
			Name: "t", Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
			Options: wire.TableOptions{FlushInterval: 5 * time.Millisecond, Scheme: "10+4"},
		}
		_, err := r.Client.CreateTable(t.Context(), create)
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "14 disks") {
			t.Errorf("a scheme for 14 disks on 6: got %v", err)
		}
		create.Options.Scheme = "2+2"
		if _, err := r.Client.CreateTable(t.Context(), create); err != nil {
			t.Fatal(err)
		}
		appendRows(r, 0, 400)
		untilMoved(r, "hot", "2+2")
		alterOptions(r, wire.TableOptions{Scheme: "3+2"})
		appendRows(r, 400, 800)
		untilMoved(r, "hot", "3+2")
		_, err = r.Client.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{Tier: "cold"}})
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "5 disks") {
			t.Errorf("a scheme for 5 disks on the 4 cold ones: got %v", err)
		}
		_, err = r.Client.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{Tier: "warm"}})
		if !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("a tier without disks: got %v", err)
		}
		alterOptions(r, wire.TableOptions{Tier: "cold", Scheme: wire.Auto})
		untilMoved(r, "cold", "2+2")
		appendRows(r, 800, 1000)
		checkRows(r, 1000)
		alterOptions(r, wire.TableOptions{Tier: "hot"})
		untilMoved(r, "hot", "4+2")
		checkRows(r, 1000)
	})
}

func alterOptions(r *testnode.Node, o wire.TableOptions) {
	r.T.Helper()
	if _, err := r.Client.AlterTable(r.T.Context(), wire.AlterTable{Name: "t", Options: &o}); err != nil {
		r.T.Fatal(err)
	}
}

// untilMoved waits until the merged segments of t are on disks of a tier, and all but one
// of them in stripes of a scheme.
func untilMoved(r *testnode.Node, tier, scheme string) {
	r.T.Helper()
	r.Until("segments in "+tier+" stripes of "+scheme, func(view *catalog.State) bool {
		t, err := view.Table("t")
		if err != nil {
			return false
		}
		striped := 0
		loose := 0
		for _, s := range t.Segments() {
			switch at, _ := view.Topology.Locate(s.ID); {
			case s.Level < merge.FinalLevel:
			case at.Group.Tier != tier:
				return false
			case at.Group.Scheme.Copies():
				loose++
			case at.Group.Scheme.String() != scheme:
				return false
			default:
				striped++
			}
		}
		return striped > 1 && loose < 4
	})
}

// TestMergeSorts expects disjoint key ranges for the merged segments of each partition.
func TestMergeSorts(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 1, 16<<10)
		_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
			Name:        "t",
			Fields:      []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
			SortBy:      []string{"x desc"},
			PartitionBy: []string{"bucket(2, x)"},
			Options:     wire.TableOptions{FlushInterval: 5 * time.Millisecond},
		})
		if err != nil {
			t.Fatal(err)
		}
		appendRows(r, 0, 800)
		untilMerged(r, 1)
		checkRows(r, 800)
		table, err := r.Engine.Catalog.View().Table("t")
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range table.Segments() {
			reader, err := r.Engine.Readers.OpenSegment(t.Context(), s)
			if err != nil {
				t.Fatal(err)
			}
			cols, err := reader.ReadBlock(t.Context(), memory.DefaultAllocator, 0, []int32{1})
			if err != nil {
				t.Fatal(err)
			}
			if x := int64s(cols[0]); !slices.IsSortedFunc(x, func(a, b int64) int { return int(b - a) }) {
				t.Errorf("segment %s of level %d is not sorted: %v", s.ID, s.Level, x)
			}
		}
		h, err := r.Client.History(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		merges := 0 // the last append may be too small for another merge
		for _, commit := range h {
			if commit.Operation == "merge" && strings.Contains(commit.Detail, " segments to ") {
				merges++
			}
		}
		if merges == 0 {
			t.Errorf("the history is %+v; want a merge of segments", h)
		}
	})
}

func int64s(a arrow.Array) []int64 { return a.(*array.Int64).Int64Values() }

// TestMergeConflict merges segments that were replaced meanwhile. The merge is rejected
// and leaves no files.
func TestMergeConflict(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 6)
	makeTable(t, r.Client)
	appendRows(r, 0, 200)
	m := r.Merger()
	table, err := r.Engine.Catalog.View().Table("t")
	if err != nil {
		t.Fatal(err)
	}
	job := &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()[:8]}, {Inputs: table.Segments()[8:]}}}
	if done, err := m.Run(t.Context(), job); err != nil || done.Stripes != 1 || done.Version != table.Version+1 {
		t.Fatalf("got %+v, %v; want one stripe in the next version", done, err)
	}
	if done, err := m.Run(t.Context(), job); err != nil || done.Version != 0 {
		t.Fatalf("got %+v, %v; want that it was in vain", done, err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if _, err := m.Run(stopped, job); err == nil {
		t.Error("a merge that was stopped has no error")
	}
	checkRows(r, 200)
	view := r.Engine.Catalog.View()
	for _, m := range r.Engine.Shards.LocalDisks() {
		entries, err := m.Inventory()
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			f, err := topology.ParseShardFile(e.Name)
			if _, known := view.Topology.Locate(f.ID); err != nil || !known {
				t.Errorf("%s is on a disk and in no stripe", e.Name)
			}
		}
	}
}

// TestMergeOfWideRows merges segments whose fields take far more memory than their values.
func TestMergeOfWideRows(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	var fields []string
	for i := range 500 {
		fields = append(fields, fmt.Sprintf("f%d INT", i))
	}
	r.RunAll("CREATE TABLE t (id INT, s STRUCT(" + strings.Join(fields, ", ") + "))")
	for i := range 8 {
		r.RunAll(fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", i))
	}

	cfg := r.Engine.MergeConfig(r.Engine.Ingester())
	cfg.Memory = 8 << 20
	table := r.Table()
	job := &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}}
	done, err := merge.New(cfg).Run(t.Context(), job)
	if err != nil || done.Inputs != 4 {
		t.Fatalf("got %+v, %v; want the 4 inputs that fit", done, err)
	}
	r.Want("SELECT id FROM t ORDER BY id", "0 1 2 3 4 5 6 7")
}
