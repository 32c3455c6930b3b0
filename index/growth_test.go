package index

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// TestValuesGrowth: a column without new values does not grow; a column of keys
// does.
func TestValuesGrowth(t *testing.T) {
	for _, c := range []struct {
		name string
		f    func(i int) int64
		want int64
	}{
		{"few", func(i int) int64 { return int64(i % 100) }, 0},
		{"many, all seen early", func(i int) int64 { return int64(i % 7000) }, 0},
		{"every fourth is new", func(i int) int64 { return int64(i / 4) }, BlockRows / 4 * 4},
	} {
		b := array.NewInt64Builder(memory.DefaultAllocator)
		for i := range BlockRows {
			b.Append(c.f(i))
		}
		v := NewValuesBuilder(arrow.PrimitiveTypes.Int64)
		if !v.Add(new(Scratch), b.NewArray(), 1<<30, 1<<30) || v.Growth(BlockRows) != c.want {
			t.Errorf("%s: growth %d; want %d", c.name, v.Growth(BlockRows), c.want)
		}
	}
}

// TestValuesGiveUpEarly compares a builder that may give up on a last block with one that
// counts to the end: both come to the same section, or to none.
func TestValuesGiveUpEarly(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	gaveUp := 0
	for range 300 {
		rows := 1 + r.IntN(20_000)
		most := int64(1) << r.IntN(18)
		column := skewed(r, rows, 1+r.IntN(1<<r.IntN(15)), false, r.IntN(2) == 0)
		if r.IntN(2) == 0 {
			column = asTexts(column)
		}

		early := NewValuesBuilder(column.DataType())
		if !early.Add(new(Scratch), column, 0, most) {
			gaveUp++
		}
		late := NewValuesBuilder(column.DataType())
		late.Add(new(Scratch), column, 0, math.MaxInt64)

		got, err1 := early.Finish(most)
		want, err2 := late.Finish(most)
		if err1 != nil || err2 != nil || !bytes.Equal(got, want) {
			t.Fatalf("%d rows of %s, at most %d bytes: got a section of %d bytes; want %d (%v, %v)",
				rows, column.DataType(), most, len(got), len(want), err1, err2)
		}
	}
	if gaveUp == 0 {
		t.Error("no builder gave up early")
	}
}

// asTexts returns the values of a as strings.
func asTexts(a arrow.Array) arrow.Array {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
		} else {
			b.Append(a.ValueStr(i))
		}
	}
	return b.NewArray()
}

// TestZoneOfPrefixes: the bounds of texts that have a common prefix, or end in
// zeros, are those of their keys.
func TestZoneOfPrefixes(t *testing.T) {
	texts := []string{
		"", "\x00", "a", "a\x00", "a\x00\x00\x00\x00\x00\x00\x00", "abcdefgh", "abcdefgh\x00", "abcdefghi", "abcdefgz",
		"\xff\xff\xff\xff\xff\xff\xff\xff", "\xff",
	}
	for i, first := range texts {
		for j, second := range texts {
			for _, third := range texts {
				b := array.NewStringBuilder(memory.DefaultAllocator)
				b.AppendNull()
				b.AppendValues([]string{first, second, third, texts[(i+j)%len(texts)]}, nil)
				arr := array.NewSlice(b.NewArray(), 1, 5)
				lo, hi := extremes(arr)
				wantLo, wantHi := keyExtremes(arr)
				s := arr.(*array.String)
				if s.Value(lo) != s.Value(wantLo) || s.Value(hi) != s.Value(wantHi) {
					t.Errorf("%q: extremes %q and %q; want %q and %q",
						s, s.Value(lo), s.Value(hi), s.Value(wantLo), s.Value(wantHi))
				}
			}
		}
	}
}
