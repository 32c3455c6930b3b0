package tiering

import (
	"fmt"
	"strings"
	"testing"
)

// shipped are the schemes that DefaultSchemes gives.
var shipped = []Scheme{{1, 1}, {1, 2}, {2, 2}, {3, 2}, {4, 2}, {6, 3}, {10, 4}}

func TestSchemeText(t *testing.T) {
	for _, want := range append(shipped, Scheme{1, 0}, Scheme{17, 3}) {
		got, err := ParseScheme(want.String())
		if err != nil || got != want {
			t.Errorf("%v: got %v, %v", want, got, err)
		}
	}
	for _, text := range []string{
		"", "+", "4", "4+", "+2", "4+2+1", " 4+2", "4 + 2", "04+2", "4+02", "-4+2", "4+-2", "+4+2", "4+2 ", "4.0+2",
		"٤+٢", "999999999999999999999+2",
	} {
		if got, err := ParseScheme(text); err == nil {
			t.Errorf("%q: got %v; want an error", text, got)
		}
	}
}

func TestSchemesRefused(t *testing.T) {
	for text, why := range map[string]string{
		"4+1":  "is not enough",
		"2+1":  "is not enough",
		"4+0":  "has no redundancy",
		"0+2":  "at least one data",
		"0+0":  "at least one data",
		"62+3": "at most 64",
		"1+64": "at most 64",
	} {
		if _, err := ParseScheme(text); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: got %v; want an error with %q", text, err, why)
		}
	}
}

func TestDefaultSchemes(t *testing.T) {
	for _, c := range []struct {
		shape      Shape
		l0, merged string
		survives   Loss
	}{
		{Shape{0, 0, 0}, "1+0", "1+0", Loss{0, 0, 0}},
		{Shape{1, 1, 1}, "1+0", "1+0", Loss{0, 0, 0}},
		{Shape{1, 1, 2}, "1+1", "1+1", Loss{1, 0, 0}},
		{Shape{1, 1, 3}, "1+2", "1+2", Loss{2, 0, 0}},
		{Shape{1, 1, 4}, "1+2", "2+2", Loss{2, 0, 0}},
		{Shape{1, 1, 5}, "1+2", "3+2", Loss{2, 0, 0}},
		{Shape{1, 1, 6}, "1+2", "4+2", Loss{2, 0, 0}},
		{Shape{1, 1, 24}, "1+2", "4+2", Loss{2, 0, 0}},
		{Shape{1, 2, 1}, "1+1", "1+1", Loss{1, 1, 0}},
		{Shape{1, 2, 8}, "1+1", "1+1", Loss{1, 1, 0}},
		{Shape{1, 3, 1}, "1+2", "1+2", Loss{2, 2, 0}},
		{Shape{1, 3, 2}, "1+2", "4+2", Loss{2, 1, 0}},
		{Shape{1, 4, 1}, "1+2", "2+2", Loss{2, 2, 0}},
		{Shape{1, 4, 2}, "1+2", "4+2", Loss{2, 1, 0}},
		{Shape{1, 5, 1}, "1+2", "3+2", Loss{2, 2, 0}},
		{Shape{1, 5, 4}, "1+2", "3+2", Loss{2, 2, 0}},
		{Shape{1, 6, 1}, "1+2", "4+2", Loss{2, 2, 0}},
		{Shape{3, 6, 1}, "1+2", "4+2", Loss{2, 2, 1}},
		{Shape{1, 7, 1}, "1+2", "4+2", Loss{2, 2, 0}},
		{Shape{1, 10, 1}, "1+2", "6+3", Loss{2, 2, 0}},
		{Shape{3, 12, 4}, "1+2", "6+3", Loss{2, 2, 1}},
		{Shape{6, 18, 4}, "1+2", "10+4", Loss{2, 2, 1}},
		{Shape{3, 18, 4}, "1+2", "6+3", Loss{2, 2, 1}},
	} {
		got := DefaultSchemes(c.shape)
		if got.L0.String() != c.l0 || got.Merged.String() != c.merged {
			t.Errorf("%+v: got %v and %v; want %s and %s", c.shape, got.L0, got.Merged, c.l0, c.merged)
		}
		if s := got.Survives(c.shape); s != c.survives {
			t.Errorf("%+v: survives %+v; want %+v", c.shape, s, c.survives)
		}
		for _, s := range []Scheme{got.L0, got.Merged} {
			if err := s.Check(); err != nil {
				t.Errorf("%+v: %v", c.shape, err)
			}
			if disks := c.shape.Nodes * c.shape.DisksPerNode; s.Width() > max(disks, 1) {
				t.Errorf("%+v: %v has more shards than there are disks", c.shape, s)
			}
		}
	}
}

// TestFits: a scheme needs a disk for each shard, and nodes enough that none has
// more shards than may be lost.
func TestFits(t *testing.T) {
	for _, c := range []struct {
		scheme Scheme
		nodes  []int // disks of each
		why    string
	}{
		{Scheme{4, 2}, []int{6}, ""},
		{Scheme{4, 2}, []int{5}, "needs 6 disks; the cluster has 5"},
		{Scheme{4, 2}, []int{2, 2, 2}, ""},
		{Scheme{4, 2}, []int{4, 1, 1}, "can lose 2 shards"},
		{Scheme{10, 2}, []int{4, 4, 4}, "can lose 2 shards"},
		{Scheme{2, 2}, []int{2, 2}, ""},
		{Scheme{10, 4}, []int{4, 4, 4, 4}, ""},
	} {
		disks := []Candidate{{ID: "leaves", Node: "0", State: DiskLeaving}}
		for node, n := range c.nodes {
			for i := range n {
				disks = append(disks, Candidate{ID: fmt.Sprint(node, i), Node: fmt.Sprint(node)})
			}
		}
		err := c.scheme.Fits(disks)
		if (err == nil) != (c.why == "") || (err != nil && !strings.Contains(err.Error(), c.why)) {
			t.Errorf("%v on nodes of %v disks: got %v; want %q", c.scheme, c.nodes, err, c.why)
		}
	}
}

func TestShapeOf(t *testing.T) {
	got := ShapeOf([]Candidate{
		{ID: "1", Node: "a", Zone: "x"}, {ID: "2", Node: "a", Zone: "x"},
		{ID: "3", Node: "b", Zone: "y"}, {ID: "4", Node: "c", Zone: "z", State: DiskLeaving},
	})
	if want := (Shape{2, 2, 1}); got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
}

// TestMergedScheme: slow tiers have wider stripes if the cluster is large enough to lose as many nodes.
func TestMergedScheme(t *testing.T) {
	for _, c := range []struct {
		tier               string
		nodes, disksOfEach int
		want               Scheme
	}{
		{"cold", 1, 12, Scheme{8, 3}},
		{"hot", 1, 12, Scheme{4, 2}},
		{"cold", 1, 6, Scheme{4, 2}},
		{"archive", 11, 1, Scheme{8, 3}},
		{"cold", 10, 2, Scheme{6, 3}},
		{"cold", 6, 4, Scheme{4, 2}},
		{"cold", 20, 1, Scheme{10, 4}},
		{"cold", 2, 1, Scheme{1, 1}},
	} {
		var disks []Candidate
		for n := range c.nodes {
			for d := range c.disksOfEach {
				disks = append(disks, Candidate{ID: fmt.Sprint(n, "-", d), Node: fmt.Sprint(n)})
			}
		}
		if got := MergedScheme(c.tier, disks); got != c.want {
			t.Errorf("%d nodes with %d disks on tier %s: %v; want %v", c.nodes, c.disksOfEach, c.tier, got, c.want)
		}
	}
}
