package sorting

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/blocktest"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// testRun returns the numbers [from, to), sorted by key.
func testRun(from, to int, key func(int64) int64) *Rows {
	ints := func(values []int64) *eval.Vec {
		return &eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(values), Ints: values}
	}
	ids := eval.Convert(eval.RowRange(from, to), func(i int32) int64 { return int64(i) })
	rows := &Rows{N: len(ids), Arrays: []arrow.Array{ints(ids).Array()}}
	rows.Keys = eval.SortKeys([]eval.SortColumn{{Values: ints(eval.Convert(ids, key))}}, len(ids))
	return rows.Take(rows.Keys.Sort())
}

// numbersIn returns the numbers in some parts, and the rows of the largest part.
func numbersIn(t *testing.T, parts iter.Seq2[*Rows, error]) (all []int64, largest int) {
	t.Helper()
	for part, err := range parts {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, eval.VecOf(part.Arrays[0]).Ints...)
		largest = max(largest, part.N)
	}
	return all, largest
}

// TestPartitionsDivideEqualKeys checks that skewed keys keep their order, and do not leave the merge to one worker.
func TestPartitionsDivideEqualKeys(t *testing.T) {
	s := NewSorter(blocktest.Limits(t.Context(), t), math.MaxInt64)
	for from := 0; from < 20_000; from += 5000 {
		if err := s.Add(testRun(from, from+5000, func(id int64) int64 { return min(id/100, 1) })); err != nil {
			t.Fatal(err)
		}
	}

	target := (&runMerge{limits: s.limits, inputs: s.inputs}).partitionRows()
	got, largest := numbersIn(t, s.Rows())
	if len(got) != 20_000 || !slices.IsSorted(got) || largest > 2*target {
		t.Errorf("%d rows, %d in one partition; want all in stable order, and about %d", len(got), largest, target)
	}
}

// TestSorterWithoutLimitSortsOnce checks that ORDER BY without LIMIT does not sort again for each block.
func TestSorterWithoutLimitSortsOnce(t *testing.T) {
	s := NewSorter(blocktest.Limits(t.Context(), t), math.MaxInt64)
	for range 5 {
		if err := s.Add(&Rows{N: 10 * compactSlack, Bytes: 1}); err != nil {
			t.Fatal(err)
		}
	}
	if len(s.inputs) != 5 {
		t.Errorf("%d results are held; want all 5", len(s.inputs))
	}
}

func TestCanceledSort(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	run := wholeRun(&Rows{N: 1})
	s := &Sorter{limits: blocktest.Limits(ctx, t), window: math.MaxInt64, inputs: []runRange{run, run}}
	var last error
	for _, err := range s.Rows() {
		last = err
	}
	if !errors.Is(last, context.Canceled) {
		t.Errorf("got %v; want %v", last, context.Canceled)
	}
}

// TestMergeStreams merges streams that advance at different speeds, and need several rounds.
func TestMergeStreams(t *testing.T) {
	const streams, runRows, rows = 3, 50, 900
	limits := blocktest.Limits(t.Context(), t)
	limits.BatchRows = 10
	key := func(id int64) int64 { return id%rows*(1+id/rows)*streams + id/rows }
	want := eval.VecOf(testRun(0, streams*rows, key).Arrays[0]).Ints

	for _, window := range []int64{1, 1234, streams * rows} {
		var sources []RunSource
		for i := range streams {
			next := i * rows
			sources = append(sources, func() (*Rows, error) {
				if next == (i+1)*rows {
					return nil, nil
				}
				next += runRows
				return testRun(next-runRows, next, key), nil
			})
		}
		if got, _ := numbersIn(t, MergeStreams(limits, sources, window)); !slices.Equal(got, want[:window]) {
			t.Errorf("got %d rows; want the first %d in order", len(got), window)
		}
	}
}
