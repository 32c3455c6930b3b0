package schema_test

import (
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

func arrayOf(t *testing.T, dt arrow.DataType, json string) arrow.Array {
	t.Helper()
	b := array.NewBuilder(memory.DefaultAllocator, dt)
	if err := b.UnmarshalJSON([]byte(json)); err != nil {
		t.Fatal(err)
	}
	return b.NewArray()
}

// TestLeaves has the levels of the examples in the documentation of Parquet, and of each way in which an entry can have
// no value.
func TestLeaves(t *testing.T) {
	ints := arrow.ListOf(arrow.PrimitiveTypes.Int64)
	type leaf struct {
		rows     []int32
		def, rep []uint8
	}
	for name, c := range map[string]struct {
		typ      arrow.DataType
		rows     string
		nullable bool
		want     []leaf
	}{
		"required": {arrow.PrimitiveTypes.Int64, `[7, 8]`, false, []leaf{{nil, nil, nil}}},
		"optional": {arrow.PrimitiveTypes.Int64, `[7, null, 8]`, true, []leaf{{[]int32{0, 2}, []uint8{1, 0, 1}, nil}}},
		"list": {ints, `[[1, 2], null, [], [null, 3]]`, true, []leaf{{
			[]int32{0, 1, 3}, []uint8{3, 3, 0, 1, 2, 3}, []uint8{0, 1, 0, 0, 0, 1},
		}}},
		"list of lists": {arrow.ListOf(ints), `[[[1, 2], null], [], [[], [3]]]`, false, []leaf{{
			[]int32{0, 1, 2}, []uint8{4, 4, 1, 0, 2, 4}, []uint8{0, 2, 1, 0, 0, 1},
		}}},
		"struct": {
			arrow.StructOf(arrow.Field{
				Name:     "a",
				Type:     arrow.PrimitiveTypes.Int64,
				Nullable: true,
			}, arrow.Field{Name: "l", Type: ints, Nullable: true}),
			`[{"a": 1, "l": [5, 6]}, null, {"a": null, "l": null}]`, true,
			[]leaf{
				{[]int32{0}, []uint8{2, 0, 1}, nil},
				{[]int32{0, 1}, []uint8{4, 4, 0, 1}, []uint8{0, 1, 0, 0}},
			},
		},
		"map": {
			arrow.MapOf(arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int64),
			`[[{"key": "x", "value": 1}, {"key": "y", "value": null}], []]`, true,
			[]leaf{
				{[]int32{0, 1}, []uint8{2, 2, 1}, []uint8{0, 1, 0}},
				{[]int32{0}, []uint8{3, 2, 1}, []uint8{0, 1, 0}},
			},
		},
	} {
		got := schema.Leaves(arrayOf(t, c.typ, c.rows), c.nullable)
		if len(got) != len(c.want) {
			t.Errorf("%s: %d leaves; want %d", name, len(got), len(c.want))
			continue
		}
		for i, l := range got {
			w := c.want[i]
			if !slices.Equal(l.Rows, w.rows) || !slices.Equal(l.Def, w.def) || !slices.Equal(l.Rep, w.rep) {
				t.Errorf("%s, leaf %d: rows %v, definition %v, repetition %v; want %v, %v, %v",
					name, i, l.Rows, l.Def, l.Rep, w.rows, w.def, w.rep)
			}
		}
	}
}
