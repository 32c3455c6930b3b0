package aggregate

import (
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/blocktest"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
)

// testQuery has the GROUP BY keys, the aggregates and the condition of a query, as SQL. Each may be empty.
type testQuery struct{ keys, aggs, where string }

func (q testQuery) plan(t *testing.T, table *blocktest.Table) *Plan {
	t.Helper()
	bound := Query{Window: math.MaxInt64}
	for _, e := range blocktest.Parse(t, q.keys) {
		key, err := table.Binder().Result(e)
		if err != nil {
			t.Fatal(err)
		}
		bound.Keys = append(bound.Keys, key)
	}
	for _, e := range blocktest.Parse(t, q.aggs) {
		spec, err := Bind(e, table.Binder(), q.keys != "")
		if err != nil {
			t.Fatal(err)
		}
		bound.Aggs = append(bound.Aggs, spec)
	}
	return NewPlan(bound)
}

// selectRows returns the rows of a block that pass the condition.
func (q testQuery) selectRows(t *testing.T, table *blocktest.Table, p *Plan, block int) *filter.Selection {
	t.Helper()
	s := new(filter.Selection)
	s.Begin(t.Context(), table.Reader.BlockRows(block), len(table.Schema.Fields))
	table.Read(t, block, s.Batch)
	if q.where == "" {
		return s
	}

	f := filter.New(table.Condition(t, q.where))
	f.PrefersMasks = p.IsVectorized()
	if err := f.Apply(s, s.AllMasks(), s.N); err != nil {
		t.Fatal(err)
	}
	return s
}

// addBlocks adds all blocks to g, and yields their results.
func (q testQuery) addBlocks(t *testing.T, table *blocktest.Table, g *Grouping) iter.Seq2[*Partial, error] {
	return func(yield func(*Partial, error) bool) {
		for block := range table.Reader.Blocks() {
			if s := q.selectRows(t, table, g.p, block); s.Selected() > 0 && !yield(g.AddBlock(s)) {
				return
			}
		}
	}
}

func (q testQuery) run(t *testing.T, table *blocktest.Table, p *Plan) []string {
	t.Helper()
	g := p.NewGrouping(blocktest.Limits(t.Context(), t))
	return finishedRows(t, g, q.addBlocks(t, table, g))
}

// finishedRows returns the groups as sorted lines of text.
func finishedRows(t *testing.T, g *Grouping, results iter.Seq2[*Partial, error]) (rows []string) {
	t.Helper()
	chunks, err := g.Finish(t.Context(), results)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range chunks {
		b, err := g.p.Batch(t.Context(), f)
		if err != nil {
			t.Fatal(err)
		}
		columns := eval.Convert(b.Cols, func(c eval.Column) arrow.Array { return c.Vec.Array() })
		for i := range b.N {
			rows = append(rows, fmt.Sprint(eval.Convert(columns, func(a arrow.Array) string { return a.ValueStr(i) })))
		}
	}
	slices.Sort(rows)
	return rows
}

// TestExport checks that exported groups give the same result in another plan, in any order.
func TestExport(t *testing.T) {
	table := vectorAggTable(t, rand.New(rand.NewPCG(7, 7)), 5000)
	const aggs = "count(*), avg(price), min(word), count(DISTINCT day), median(some), arg_max(word, huge)"
	for _, keys := range []string{"", "flag", "word, tiny", "wide"} {
		q := testQuery{keys: keys, aggs: aggs}
		var batches []Exported
		from := q.plan(t, table).NewGrouping(blocktest.Limits(t.Context(), t))
		err := from.Export(t.Context(), q.addBlocks(t, table, from), func(b Exported) error {
			batches = append(batches, b)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}

		to := q.plan(t, table).NewGrouping(blocktest.Limits(t.Context(), t))
		got := finishedRows(t, to, func(yield func(*Partial, error) bool) {
			for _, b := range slices.Backward(batches) {
				if !yield(to.AddExported(b)) {
					return
				}
			}
		})
		if want := q.run(t, table, q.plan(t, table)); len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("keys %q:\n got %q\nwant %q", keys, firstFew(got), firstFew(want))
		}
	}
}
