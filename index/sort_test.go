package index

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestSort compares Sort and IsSorted with a stable sort of whole keys.
func TestSort(t *testing.T) {
	r := rand.New(rand.NewPCG(41, 7))
	for range 2000 {
		cols := sortColumns(r, 1+r.IntN(40))
		o := Order{{r.IntN(len(cols)), r.IntN(2) == 0}, {r.IntN(len(cols)), r.IntN(2) == 0}}[:1+r.IntN(2)]
		keys := o.Keys(cols, cols[0].Len())
		compare := func(a, b int32) int { return bytes.Compare(keys.At(int(a)), keys.At(int(b))) }

		want := make([]int32, keys.Len())
		for i := range want {
			want[i] = int32(i)
		}
		input := slices.Clone(want)
		slices.SortStableFunc(want, compare)
		if got := o.Sort(cutBatches(t, cols, input, r.IntN(len(input)+1))); !slices.Equal(got, want) {
			t.Fatalf("order %v of %v: got %v; want %v", o, cols, got, want)
		}

		a := r.IntN(len(want))
		b := min(a+r.IntN(2), len(want)-1)
		want[a], want[b] = want[b], want[a]
		batches := cutBatches(t, cols, want, r.IntN(len(want)+1))
		if got := o.IsSorted(batches); got != slices.IsSortedFunc(want, compare) {
			t.Fatalf("order %v of %v: IsSorted is %t", o, batches, got)
		}
	}
}

// sortColumns returns a column for each kind of prefix, with ties, extreme values, and sometimes nulls.
func sortColumns(r *rand.Rand, rows int) (cols []arrow.Array) {
	ints := array.NewInt64Builder(memory.DefaultAllocator)
	floats := array.NewFloat64Builder(memory.DefaultAllocator)
	texts := array.NewStringBuilder(memory.DefaultAllocator)
	decimals := array.NewDecimal128Builder(memory.DefaultAllocator, &arrow.Decimal128Type{Precision: 38})
	all := []array.Builder{ints, floats, texts, decimals}
	hasNulls := r.IntN(2) == 0
	for range rows {
		if hasNulls && r.IntN(5) == 0 {
			for _, b := range all {
				b.AppendNull()
			}
			continue
		}
		ints.Append([]int64{math.MinInt64, math.MaxInt64, 0, -1, r.Int64(), 1 << r.IntN(63)}[r.IntN(6)])
		floats.Append(
			[]float64{math.NaN(), math.Inf(1), math.Inf(-1), 0, math.Copysign(0, -1), r.NormFloat64()}[r.IntN(6)],
		)
		texts.Append([]string{"", "a", "a\x00", "b", "12345678", "12345678a", "12345678b"}[r.IntN(7)])
		decimals.Append(decimal128.New(r.Int64N(3)-1, r.Uint64N(3)))
	}
	for _, b := range all {
		cols = append(cols, b.NewArray())
	}
	return cols
}

// cutBatches returns the rows as two batches.
func cutBatches(t *testing.T, cols []arrow.Array, rows []int32, cut int) []arrow.RecordBatch {
	return []arrow.RecordBatch{takeBatch(t, cols, rows[:cut]), takeBatch(t, cols, rows[cut:])}
}

func takeBatch(t *testing.T, cols []arrow.Array, rows []int32) arrow.RecordBatch {
	fields := make([]arrow.Field, len(cols))
	taken := make([]arrow.Array, len(cols))
	for i, col := range cols {
		var err error
		fields[i].Type = col.DataType()
		taken[i], err = schema.Take(memory.DefaultAllocator, col, rows)
		if err != nil {
			t.Fatal(err)
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), taken, int64(len(rows)))
}
