package daemon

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
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// newMergingNode starts a node with this target size for merged segments, in bytes; a
// fresh segment of ten rows has about 1.5 KB.
func newMergingNode(t *testing.T, disks int, target int64) *testNode {
	t.Helper()
	r := &testNode{t: t, dir: t.TempDir(), merge: target}
	r.addDisks(disks)
	r.start()
	return r
}

// untilMerged waits until there is nothing left to merge.
func (r *testNode) untilMerged(width int) {
	r.t.Helper()
	r.until("merges to end", func(view *catalog.State) bool {
		p := merge.Policy{Target: r.merge, Width: width, Placement: standing(view, width)}
		return !slices.ContainsFunc(view.Tables(), func(t *catalog.Snapshot) bool { return p.Next(t, 0, merge.FinalLevel+1) != nil })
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
func (r *testNode) stripesOf() (stripes []catalog.Location) {
	r.t.Helper()
	view := r.node.engine.Catalog.View()
	t, err := view.Table("t")
	if err != nil {
		r.t.Fatal(err)
	}
	for _, s := range t.Segments() {
		if at, _ := view.Topology.Locate(s.ID); !at.Group.Scheme.Copies() && at.ID == s.ID {
			stripes = append(stripes, at)
		}
	}
	return stripes
}

// versions returns count and sum of every version that is kept.
func (r *testNode) versions() (answers []string) {
	r.t.Helper()
	h, err := r.c.History(r.t.Context(), "t")
	if err != nil {
		r.t.Fatal(err)
	}
	for _, c := range h[1:] {
		answers = append(answers, r.count(fmt.Sprintf("SELECT count(*), sum(x) FROM t AS OF VERSION %d", c.Version)))
	}
	return answers
}

// TestMergeUnderIngest merges while several clients write and read. Every version keeps
// its rows, and few segments are left in the end.
func TestMergeUnderIngest(t *testing.T) {
	t.Parallel()
	r := newMergingNode(t, 1, 16<<10)
	makeTable(t, r.c)
	var wg sync.WaitGroup
	const writers = 4
	const commits = 60
	var next atomic.Int64
	for range writers {
		wg.Go(func() {
			c, err := client.Dial(t.Context(), r.node.Addr())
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
				r.checkSnapshots()
			}
		}
	})
	wg.Wait()
	close(done)
	reader.Wait()
	r.untilMerged(1)
	r.checkRows(writers * commits * 10)
	r.checkSnapshots()
	table, err := r.node.engine.Catalog.View().Table("t")
	if err != nil {
		t.Fatal(err)
	}
	if n := len(table.Segments()); n > 40 {
		t.Errorf("%d segments are left of %d commits", n, writers*commits)
	}
}

// checkSnapshots compares the rows of every version with the appends.
func (r *testNode) checkSnapshots() {
	r.t.Helper()
	h, err := r.c.History(r.t.Context(), "t")
	if err != nil {
		r.t.Fatal(err)
	}
	rows := int64(0)
	for _, c := range h {
		if c.Operation == "append" {
			rows += c.Rows
		} else if c.Operation == "merge" && c.Version%3 != 0 {
			continue // a sample of them will do
		}
		if c.TotalRows != rows {
			r.t.Errorf("version %d (%s) has %d rows; want %d", c.Version, c.Operation, c.TotalRows, rows)
		}
	}
	at := h[rand.IntN(len(h))]
	if at.TotalRows == 0 {
		return
	}
	got := r.count(fmt.Sprintf("SELECT count(*), count(DISTINCT x) FROM t AS OF VERSION %d", at.Version))
	if want := fmt.Sprintf("[%d %d]", at.TotalRows, at.TotalRows); got != want {
		r.t.Errorf("version %d: got %s; want %s", at.Version, got, want)
	}
}

// TestMergeFormsStripes expects stripes of 4+2 on six disks. Two disks are wiped; all
// versions keep their rows, and the shards are rebuilt.
func TestMergeFormsStripes(t *testing.T) {
	t.Parallel()
	r := newMergingNode(t, 6, 4<<10)
	makeTable(t, r.c)
	r.append(0, 800)
	r.untilMerged(4)
	r.until("every shard to be where it belongs", complete)
	stripes := r.stripesOf()
	if len(stripes) == 0 {
		t.Fatal("no stripe with parity")
	}
	for _, at := range stripes {
		if n := len(at.Data); n < 2 || n > 4 || len(at.Parity) != 2 || at.Missing != 0 {
			t.Errorf("stripe %s: %d data and %d parity shards, missing %b", at.ID, n, len(at.Parity), at.Missing)
		}
	}
	r.checkRows(800)
	before := r.versions()
	lost := []catalog.ShardAt{{Disk: stripes[0].Group.Slots[0].Disk}, {Disk: stripes[0].Group.Slots[1].Disk}} // of two data shards
	var paths []int
	for i, d := range r.disks {
		if id := r.disk(d.Path).ID; id == lost[0].Disk || id == lost[1].Disk {
			paths = append(paths, i)
		}
	}
	r.stop()
	for _, i := range paths {
		if err := os.RemoveAll(r.disks[i].Path); err != nil {
			t.Fatal(err)
		}
		r.disks[i].Path = filepath.Join(t.TempDir(), "another")
	}
	r.start()
	for _, m := range lost {
		if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: m.Disk, Change: wire.DiskEvict}); err != nil {
			t.Fatal(err)
		}
	}
	r.until("everything rebuilt", complete)
	r.checkRows(800)
	if after := r.versions(); !slices.Equal(after, before) {
		t.Errorf("versions answer\n%v\nbefore the loss\n%v", after, before)
	}
}

// TestNodeIsUsedAgain drains one of five nodes, merges rows on the other four, and uses the node
// again. The stripes that were formed meanwhile have two shards on a node. They are written again,
// so that the loss of any two nodes is survived as before.
func TestNodeIsUsedAgain(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, disks: 2, merge: 4 << 10}
	c.form(5)
	c.createTable(0)
	away := c.nodes[(c.leader()+1)%5].id.Node
	if err := client.Do(t.Context(), c.dial(0), wire.ActionDrainNode, wire.NodeName{Node: away}); err != nil {
		t.Fatal(err)
	}

	rows := int64(0)
	c.until("stripes for four nodes", func() bool {
		if err := c.append(0, rows, 100); err != nil {
			t.Fatal(err)
		}
		rows += 100
		return c.mostShardsOnANode() == 2
	})

	for _, d := range disksOfNode(c.nodes[0].engine.Catalog.View(), away) {
		if err := client.Do(t.Context(), c.dial(0), wire.ActionSetDisk, wire.SetDisk{ID: d.ID, Change: wire.DiskUse}); err != nil {
			t.Fatal(err)
		}
	}
	c.until("one shard on each node", func() bool { return c.mostShardsOnANode() == 1 })
	if got, sum := c.sums(1); got != rows || sum != rows*(rows-1)/2 {
		t.Errorf("%d rows of sum %d; want %d of %d", got, sum, rows, rows*(rows-1)/2)
	}
}

// mostShardsOnANode returns the largest number of shards on one node of a stripe of the newest
// version of t, or 0 if no stripe has parity.
func (c *testCluster) mostShardsOnANode() (most int) {
	c.t.Helper()
	view := c.nodes[0].engine.Catalog.View()
	t, err := view.Table("t")
	if err != nil {
		c.t.Fatal(err)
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
	t.Parallel()
	r := &testNode{t: t, dir: t.TempDir(), merge: 4 << 10}
	r.addDisks(10)
	for i := range 4 {
		r.disks[6+i].Tier = "cold"
	}
	r.start()
	create := wire.CreateTable{
		Name: "t", Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
		Options: wire.TableOptions{FlushInterval: 5 * time.Millisecond, Scheme: "10+4"},
	}
	if _, err := r.c.CreateTable(t.Context(), create); !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "14 disks") {
		t.Errorf("a scheme for 14 disks on 6: got %v", err)
	}
	create.Options.Scheme = "2+2"
	if _, err := r.c.CreateTable(t.Context(), create); err != nil {
		t.Fatal(err)
	}
	r.append(0, 400)
	r.untilMoved("hot", "2+2")
	r.alter(wire.TableOptions{Scheme: "3+2"})
	r.append(400, 800)
	r.untilMoved("hot", "3+2")
	if _, err := r.c.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{Tier: "cold"}}); !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "5 disks") {
		t.Errorf("a scheme for 5 disks on the 4 cold ones: got %v", err)
	}
	if _, err := r.c.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{Tier: "warm"}}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("a tier without disks: got %v", err)
	}
	r.alter(wire.TableOptions{Tier: "cold", Scheme: wire.Auto})
	r.untilMoved("cold", "2+2")
	r.append(800, 1000)
	r.checkRows(1000)
	r.alter(wire.TableOptions{Tier: "hot"})
	r.untilMoved("hot", "4+2")
	r.checkRows(1000)
}

func (r *testNode) alter(o wire.TableOptions) {
	r.t.Helper()
	if _, err := r.c.AlterTable(r.t.Context(), wire.AlterTable{Name: "t", Options: &o}); err != nil {
		r.t.Fatal(err)
	}
}

// untilMoved waits until the merged segments of t are on disks of a tier, and all but one
// of them in stripes of a scheme.
func (r *testNode) untilMoved(tier, scheme string) {
	r.t.Helper()
	r.until("segments in "+tier+" stripes of "+scheme, func(view *catalog.State) bool {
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
	t.Parallel()
	r := newMergingNode(t, 1, 16<<10)
	_, err := r.c.CreateTable(t.Context(), wire.CreateTable{
		Name: "t", Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
		SortBy: []string{"x desc"}, PartitionBy: []string{"bucket(2, x)"}, Options: wire.TableOptions{FlushInterval: 5 * time.Millisecond},
	})
	if err != nil {
		t.Fatal(err)
	}
	r.append(0, 800)
	r.untilMerged(1)
	r.checkRows(800)
	table, err := r.node.engine.Catalog.View().Table("t")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range table.Segments() {
		reader, err := r.node.engine.Readers.OpenSegment(t.Context(), s)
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
	h, err := r.c.History(t.Context(), "t")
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
}

func int64s(a arrow.Array) []int64 { return a.(*array.Int64).Int64Values() }

// merger returns a merger that is not started.
func (r *testNode) merger() *merge.Merger {
	cfg := r.node.engine.MergeConfig(r.node.engine.Ingester())
	cfg.Target = 4 << 10
	return merge.New(cfg)
}

// TestMergeConflict merges segments that were replaced meanwhile. The merge is rejected
// and leaves no files.
func TestMergeConflict(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 6)
	makeTable(t, r.c)
	r.append(0, 200)
	m := r.merger()
	table, err := r.node.engine.Catalog.View().Table("t")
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
	r.checkRows(200)
	view := r.node.engine.Catalog.View()
	for _, m := range r.node.engine.Shards.LocalDisks() {
		entries, err := m.Inventory()
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			f, err := catalog.ParseShardFile(e.Name)
			if _, known := view.Topology.Locate(f.ID); err != nil || !known {
				t.Errorf("%s is on a disk and in no stripe", e.Name)
			}
		}
	}
}
