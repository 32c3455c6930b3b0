package btree

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

type tree = Node[int, struct{}]

// ints is a layout that counts the entries that it codes.
type ints struct{ decoded, encoded int }

func (*ints) Compare(a, b int) int                   { return cmp.Compare(a, b) }
func (*ints) CodeSummary(c *manifest.Codec, n *tree) { manifest.Int(c, &n.First) }

func (l *ints) CodeEntry(c *manifest.Codec, e *int) {
	manifest.Int(c, e)
	if c.Decoding() {
		l.decoded++
	} else {
		l.encoded++
	}
}

// replica is a tree with its manifests.
type replica struct {
	root *tree
	set  manifest.Set
	step int64
}

func (r *replica) spill() {
	live := int64(0)
	for _, page := range r.root.AppendPages(nil) {
		live += page.Bytes()
	}
	w := r.set.NewWriter(manifest.Offline(nil), live)
	w.StepBytes = r.step
	r.root = r.root.Spill(w)
	r.set = w.Finish(r.root.AppendPages(nil)...)
}

func (r *replica) code(c *manifest.Codec) { Code(c, new(ints), &r.root) }

func collect(n *tree, first int) []int {
	return slices.Collect(func(yield func(int) bool) { n.From(first, yield) })
}

func sequence(first, n, step int) (all []int) {
	for i := range n {
		all = append(all, first+i*step)
	}
	return all
}

// TestAgainstAMap also checks that a replica which restarts after each change writes the same manifests.
func TestAgainstAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	steady := replica{root: New(new(ints), nil)}
	restarting := steady
	model := map[int]bool{}
	for range 400 {
		remove := sequence(rng.IntN(5000)-1000, 1<<rng.IntN(14), 1+rng.IntN(2))
		add := sequence(rng.IntN(5000), 1<<rng.IntN(13)-1, 1+rng.IntN(2))
		update := (*tree).Update
		if rng.IntN(2) == 0 {
			remove = slices.DeleteFunc(remove, func(e int) bool { return !model[e] })
			update = (*tree).Replace
		}
		for i, e := range slices.Concat(remove, add) {
			model[e] = true
			if i < len(remove) {
				delete(model, e)
			}
		}

		want := slices.Sorted(maps.Keys(model))
		spills := rng.IntN(2) == 0
		step := rng.Int64N(3) * 500
		for _, r := range []*replica{&steady, &restarting} {
			r.root = update(r.root, remove, add)
			r.step = step
			if spills {
				r.spill()
			}
			checkTree(t, r.root, want, rng.IntN(5000))
		}
		err := restarting.set.Decode(manifest.Encode(restarting.code), restarting.code)
		if err != nil || !slices.Equal(steady.set.Names(), restarting.set.Names()) {
			t.Fatal("the replicas differ", err)
		}
	}
}

func checkTree(t *testing.T, root *tree, want []int, key int) {
	t.Helper()
	at, has := slices.BinarySearch(want, key)
	if _, rank, found := root.Find(key); rank != at || found != has || (has && root.At(at) != key) {
		t.Fatalf("key %d has rank %d, %v; want %d, %v", key, rank, found, at, has)
	}
	if root.Entries != len(want) || !slices.Equal(collect(root, 0), want) ||
		!slices.Equal(collect(root, key), want[at:]) {
		t.Fatalf("%d entries differ from the model's %d", root.Entries, len(want))
	}
}

// TestCostFollowsTheChange counts the entries that lookups read and that updates write, and the space of the manifests.
func TestCostFollowsTheChange(t *testing.T) {
	const size, updates = 50_000, 10_000
	layout := new(ints)
	r := replica{root: New(layout, sequence(0, size, 1))}
	r.spill()
	r.root.Find(size / 3)
	if layout.decoded > Fanout || r.root.Unspilled() > 0 {
		t.Errorf("a lookup decodes %d entries, and %d nodes are in memory", layout.decoded, r.root.Unspilled())
	}

	rng := rand.New(rand.NewPCG(1, 0))
	for i := range updates {
		r.root = r.root.Update(nil, []int{rng.IntN(size)})
		if i%4 == 0 {
			r.spill()
		}
	}
	total := int64(0)
	for _, f := range r.set.Listing().Files {
		total += f.Bytes
	}
	if written := (layout.encoded - size) / updates; written > 8*Fanout || total > 8*r.set.Listing().Live {
		t.Errorf("an update writes %d entries; manifests have %d bytes for %d", written, total, r.set.Listing().Live)
	}

	r.root = r.root.Update(sequence(0, size, 1), nil)
	r.spill()
	if r.set.Len() > 0 {
		t.Errorf("an empty tree has %d manifests", r.set.Len())
	}
}

func FuzzCode(f *testing.F) {
	f.Add(manifest.Encode((&replica{root: New(new(ints), sequence(0, 100, 3))}).code))
	f.Fuzz(func(t *testing.T, b []byte) {
		var r replica
		if manifest.Decode(b, r.code) == nil && r.root.Entries > 0 {
			r.root.Update([]int{r.root.At(r.root.Entries - 1)}, []int{7}).Find(7)
		}
	})
}

func TestReplacingAllEntriesReadsNoLeaf(t *testing.T) {
	const size = 10_000
	layout := new(ints)
	r := replica{root: New(layout, sequence(0, size, 2))}
	r.spill()
	r.root = r.root.Replace(sequence(0, size, 2), sequence(1, size, 2))
	if layout.decoded > 0 {
		t.Errorf("%d entries were decoded", layout.decoded)
	}

	r.step = 1000
	steps := 0
	for ; r.root.Unspilled() > 0; steps++ {
		r.spill()
	}
	if steps < size/1000 {
		t.Errorf("the entries were spilled in %d steps", steps)
	}
	checkTree(t, r.root, sequence(1, size, 2), 7)
}
