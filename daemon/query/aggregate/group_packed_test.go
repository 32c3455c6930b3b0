package aggregate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// keySource makes random values of one key.
type keySource struct {
	typ  arrow.DataType
	fill func(r *rand.Rand, block int, v *eval.Vec)
}

func intSource(typ arrow.DataType, value func(r *rand.Rand, block int) int64) keySource {
	return keySource{typ, func(r *rand.Rand, block int, v *eval.Vec) {
		for range v.N {
			v.Ints = append(v.Ints, value(r, block))
		}
	}}
}

var keySources = map[string]keySource{
	"few": intSource(arrow.PrimitiveTypes.Int32, func(r *rand.Rand, _ int) int64 { return r.Int64N(5) - 2 }),
	"ascending": intSource(arrow.PrimitiveTypes.Int64, func(r *rand.Rand, block int) int64 {
		return int64(block)*1000 + r.Int64N(10)
	}),
	"falling": intSource(arrow.PrimitiveTypes.Int64, func(r *rand.Rand, block int) int64 {
		return -int64(block)*1e6 + r.Int64N(10)
	}),
	"any": intSource(arrow.PrimitiveTypes.Int64, func(r *rand.Rand, block int) int64 {
		if block < 2 {
			return r.Int64N(100)
		}
		return int64(r.Uint64())
	}),
	// the last takes the digit of null
	"limits": intSource(arrow.PrimitiveTypes.Int64, func(r *rand.Rand, block int) int64 {
		return []int64{
			0, 1 << 61, 1<<62 - 2, 1<<62 - 1, math.MaxInt64, math.MinInt64 + 1, math.MinInt64,
		}[r.IntN(min(7, block+1))]
	}),
	"text": {arrow.BinaryTypes.String, func(r *rand.Rand, block int, v *eval.Vec) {
		for range v.N {
			v.Strs = append(v.Strs, fmt.Sprint("t", r.IntN(3*(block+1))))
		}
	}},
	"float": {arrow.PrimitiveTypes.Float64, func(r *rand.Rand, _ int, v *eval.Vec) {
		for range v.N {
			v.Floats = append(v.Floats, float64(r.IntN(4))/4)
		}
	}},
}

// TestGroupsOfBlocks numbers the keys of blocks, merges them, and compares the groups with those of a map.
func TestGroupsOfBlocks(t *testing.T) {
	names := slices.Sorted(func(yield func(string) bool) {
		for name := range keySources {
			if !yield(name) {
				return
			}
		}
	})
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var keys []string
		for range 1 + r.IntN(5)*r.IntN(4) {
			keys = append(keys, names[r.IntN(len(names))])
		}
		checkGroups(t, r, keys, fmt.Sprintf("seed %d: %v", seed, keys))
	}
}

func checkGroups(t *testing.T, r *rand.Rand, keys []string, what string) {
	t.Helper()
	p := &Plan{}
	for _, k := range keys {
		p.Keys = append(p.Keys, &eval.ColNode{T: keySources[k].typ})
	}
	p.keyPacker = newKeyPacker(p)

	total := newGroups(p)
	want := map[string]int32{}
	var order []string
	for block := range 8 {
		columns := randomKeys(r, keys, block, 1+r.IntN(40))
		part := newGroups(p)
		ids := part.numberColumns(columns, columns[0].N)
		into := slices.Clone(total.numberGroups(part))
		for row, id := range ids {
			text := rowText(columns, row)
			if _, ok := want[text]; !ok {
				want[text] = int32(len(order))
				order = append(order, text)
			}
			if got := into[id]; got != want[text] {
				t.Fatalf("%s: block %d row %d (%s) is in group %d; want %d", what, block, row, text, got, want[text])
			}
		}
	}

	got := total.keysAt(eval.FirstRows(total.n))
	for g, text := range order {
		if rowText(got, g) != text {
			t.Fatalf("%s: group %d is %s; want %s", what, g, rowText(got, g), text)
		}
	}
	if total.n != len(order) {
		t.Fatalf("%s: %d groups; want %d", what, total.n, len(order))
	}
}

// Another block may choose a layout in which the digit of null is that of an existing group's key.
func TestRepackKeepsKeysApartFromNull(t *testing.T) {
	p := NewPlan(Query{Keys: []eval.Node{&eval.ColNode{T: arrow.PrimitiveTypes.Int64}}}).keyPacker
	want := []int64{math.MinInt64 + 1, 7, math.MaxInt64}
	packed, from := p.pack(
		nil, []rowKey{keyOfVec(&eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(want), Ints: want})}, len(want),
	)
	p.layout = newPackedLayout([]packedDigit{{size: wholeWord, ranged: true, low: 8}}, from.nth+1)

	packed, to := p.repack(packed, from)
	if got := to.unpack(0, packed, nil); got.valid != nil || !slices.Equal(got.ints, want) {
		t.Errorf("got the keys %v with the validity %v; want %v", got.ints, got.valid, want)
	}
}

// randomKeys returns n rows of keys. Some are null.
func randomKeys(r *rand.Rand, keys []string, block, n int) []*eval.Vec {
	out := make([]*eval.Vec, len(keys))
	for i, k := range keys {
		out[i] = &eval.Vec{Typ: keySources[k].typ, N: n}
		keySources[k].fill(r, block, out[i])
		if r.IntN(2) == 0 {
			out[i].Valid = eval.Fill(n, func(int) bool { return r.IntN(5) > 0 })
		}
	}
	return out
}

func rowText(columns []*eval.Vec, row int) string {
	var parts []string
	for _, v := range columns {
		text := "null"
		if !v.Null(row) {
			text = v.Array().ValueStr(row)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "|")
}
