package scan

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/index"
)

// TestIndexMasks compares what indexes know of each block with the filter on every row, over
// random tables and conditions.
func TestIndexMasks(t *testing.T) {
	var counts [5]int
	for seed := range uint64(60) {
		g := &generator{
			Rand:      rand.New(rand.NewPCG(seed, 2)),
			ref:       reference{meant: map[*expr.Expr]val{}},
			keepsRows: true,
		}
		g.makeLake(t)
		for range 20 {
			q := &expr.Query{Table: "t", Where: g.condition(3)}
			p, err := New(t.Context(), g.lake.snap, q, Options{})
			if err != nil {
				t.Fatal(err)
			}
			for task, err := range p.tasks(t.Context(), g.lake, 0) {
				if err != nil {
					t.Fatal(err)
				}
				counts[task.found]++
				checkMask(t, p, task)
			}
		}
	}
	for _, f := range []index.Match{index.Unknown, index.Candidates, index.Exact} {
		if counts[f] == 0 {
			t.Errorf("found %d never came up: %v", f, counts)
		}
	}
}

func checkMask(t *testing.T, p *Plan, task task) {
	t.Helper()
	s := newSelection(t.Context(), p, task)
	if err := p.read(t.Context(), task, s, forFilter); err != nil {
		t.Fatal(err)
	}
	v, err := p.filter.Eval(s.Batch, nil)
	if err != nil {
		return // a value that cannot be computed: nothing to compare with
	}
	truth := v.Truth()
	for i := range task.rows {
		is := truth.Has(i)
		in := task.mask != nil && task.mask.Has(i)
		if (task.all && !is) || (task.mask != nil && is && !in) || (task.found == index.Exact && in && !is) {
			t.Fatalf("%s: row %d of block %d of %s is %v; found %d, in its mask %v",
				p.q.Where, i, task.block, task.seg.ID, is, task.found, in)
		}
	}
	left := newSelection(t.Context(), p, task)
	some, err := applyFilter(t.Context(), p, task, left, int64(task.rows))
	if err != nil {
		t.Fatal(err)
	}
	left.Compact()
	if want := truth.Rows(task.rows); some != (len(want) > 0) || (some && left.N != len(want)) ||
		(some && left.Rows != nil && !slices.Equal(left.Rows, want)) {
		t.Fatalf("%s: block %d of %s, found %d: got %+v; want rows %v",
			p.q.Where, task.block, task.seg.ID, task.found, left, want)
	}
}
