package mvcc

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

func randomEntry(r *rand.Rand) *Segment {
	low := r.Int64N(1000)
	seg := &Segment{
		ID:        base.SegmentID(r.Uint64()),
		Added:     base.Version(1 + r.IntN(100)),
		SchemaID:  1 + r.IntN(2),
		Rows:      10,
		Bytes:     r.Int64N(1 << 20),
		Partition: []schema.PartitionValue{{Text: fmt.Sprint(r.IntN(3))}, {Text: fmt.Sprint(r.IntN(12))}},
	}
	if r.IntN(500) > 0 {
		seg.Zones = index.ZonesOf(map[int32]index.Zone{1: {
			Rows:  10,
			Nulls: r.Int64N(2),
			Min:   index.IntKey(nil, low),
			Max:   index.IntKey(nil, low+9),
		}})
	}
	if r.IntN(50) == 0 {
		seg.Deleted = &Deleted{Rows: 3}
	}
	return seg
}

// TestTreeAgainstSlices changes trees at random. Every earlier tree keeps its entries.
func TestTreeAgainstSlices(t *testing.T) {
	for seed, o := range []treeOrder{{}, {id: true}, {field: 1}, {partition: true, field: 1}} {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		tree := newTree(o, nil)
		models := map[*Tree][]*Segment{}
		for range 60 {
			var kept, remove, add []*Segment
			end := r.IntN(tree.Len() + 1)
			share := []float64{0, 0.01, 0.5, 0.99, 1}[r.IntN(5)]
			for i, seg := range models[tree] {
				switch {
				case i >= end/4 && r.Float64() < share:
					remove = append(remove, seg)
				case r.IntN(400) == 0:
					add = append(add, new(*seg))
				default:
					kept = append(kept, seg)
				}
			}
			for range []int{0, 1, 40, 1500}[r.IntN(4)] {
				add = append(add, randomEntry(r))
			}
			tree = tree.update(remove, add)
			models[tree] = slices.SortedFunc(slices.Values(append(kept, add...)), o.Compare)
		}
		for tree, want := range models {
			checkEntries(t, tree, want)
			checkNode(t, tree)
		}
	}
}

// TestTreeConcurrentReads computes the lazy summaries of shared subtrees from several goroutines, while a writer
// derives new trees.
func TestTreeConcurrentReads(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	tree := newTree(treeOrder{field: 1}, nil)
	var readers sync.WaitGroup
	for n := range int64(300) {
		read := tree
		readers.Go(func() {
			bounded := int64(0)
			for _, b := range read.Bounds() {
				bounded += b.Rows
			}
			if total := read.Totals().Rows; total != 10*n || bounded != total {
				t.Errorf("%d entries: %d rows in the totals, %d in the bounds", n, total, bounded)
			}
		})
		tree = tree.update(nil, []*Segment{randomEntry(r)})
	}
	readers.Wait()
}

func checkEntries(t *testing.T, tree *Tree, want []*Segment) {
	t.Helper()
	if !slices.Equal(slices.Collect(tree.All()), want) || tree.Len() != len(want) {
		t.Fatalf("order %+v: the tree's %d entries differ from the model's %d", tree.order(), tree.Len(), len(want))
	}
	space := int64(0)
	for i, seg := range want {
		if _, rank, _ := tree.node().Find(seg); tree.node().At(i) != seg || rank != i {
			t.Fatalf("entry %d has rank %d", i, rank)
		}
		if seg.Added <= 50 && seg.Deleted == nil {
			space += DiskSpace(seg.Bytes)
		}
	}
	if got := tree.PlainSpaceAt(50); tree.order() == (treeOrder{}) && got != space {
		t.Fatalf("version 50 takes %d bytes, want %d", got, space)
	}
	if !slices.Equal(
		slices.Collect(tree.RevisedAfter(0)),
		slices.DeleteFunc(slices.Clone(want), func(s *Segment) bool { return s.Deleted == nil }),
	) {
		t.Fatal("the revised entries differ")
	}
}

// checkNode checks the balance and the summaries of a subtree, and returns its height.
func checkNode(t *testing.T, node *Tree) (height int) {
	for i, child := range node.Children() {
		h := checkNode(t, child)
		children, entries := child.node().Items()
		fanout := len(children) + len(entries)
		if (i > 0 && h != height) || fanout < max(2, btree.Fanout/4) || fanout > btree.Fanout {
			t.Fatalf("a node has height %d beside %d, and fanout %d", h, height, fanout)
		}
		height = h
	}

	runs := slices.CompactFunc(slices.Collect(node.All()), func(a, b *Segment) bool {
		return slices.Equal(a.Partition, b.Partition)
	})
	if sum := node.Totals(); sum.partitions != len(runs) || sum.Rows != 10*int64(node.Len()) {
		t.Fatalf("totals %+v for %d entries in %d partitions", sum, node.Len(), len(runs))
	}
	for _, b := range node.Bounds() {
		checkBounds(
			t,
			b,
			slices.DeleteFunc(slices.Collect(node.All()), func(s *Segment) bool { return s.SchemaID != b.SchemaID }),
		)
	}
	return height + 1
}

func checkBounds(t *testing.T, b *Segment, entries []*Segment) {
	var want index.Zone
	live := int64(0)
	for _, seg := range entries {
		want = want.Merge(ZoneOf(seg, 1))
		live += seg.LiveRows()
		if !slices.Equal(b.Partition, seg.Partition[:len(b.Partition)]) {
			t.Fatalf("partition %v does not begin with %v", seg.Partition, b.Partition)
		}
	}
	got, known := b.Zones.Of(1)
	if b.LiveRows() != live || known != (want.Min != nil) || (known && !reflect.DeepEqual(got, want)) {
		t.Fatalf("bounds %+v with %d rows, want %+v with %d rows", got, b.LiveRows(), want, live)
	}
}

func TestPartitionsWith(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	small := func(sum Totals) bool { return sum.Smallest < 800<<10 }
	for size := range 300 {
		var entries []*Segment
		counts := map[string]int{}
		for range size {
			seg := randomEntry(r)
			entries = append(entries, seg)
			counts[schema.PartitionKey(seg.Partition)] += base.Btoi(small(TotalsOf(seg)))
		}
		n := 2 + size%5
		new(Snapshot).WithSegments(entries).PartitionsWith(n, small, func(p []schema.PartitionValue) {
			delete(counts, schema.PartitionKey(p))
		})
		for key, count := range counts {
			if count >= n {
				t.Fatalf("%d entries: partition %q with %d small segments is missing", size, key, count)
			}
		}
	}
}

func TestMain(m *testing.M) {
	btree.Fanout = 4 // for deep trees
	os.Exit(m.Run())
}

// TestWideEntriesCountMore checks that the entries of wide tables are written to manifests sooner.
func TestWideEntriesCountMore(t *testing.T) {
	unspilled := func(entries, columns int) int {
		var all []*Segment
		for id := range base.SegmentID(entries) {
			all = append(all, &Segment{ID: id, Zones: make(index.Zones, columns)})
		}
		return newTree(treeOrder{}, all).node().Unspilled()
	}
	narrow := unspilled(2*btree.Fanout, 10)
	wide := unspilled(2*btree.Fanout, 1024)
	onlyRoot := unspilled(btree.Fanout, 1024)
	if narrow != 2 || wide != 2+2*btree.Fanout || onlyRoot != 0 {
		t.Errorf("two leaves count as %d nodes, two wide ones as %d, and a wide root as %d", narrow, wide, onlyRoot)
	}
}
