package rpc_test

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/client/rpc/internal/testhook"
)

// TestPlainFloats: nearly equal floats of two dictionaries stay what they are, and other
// columns stay as they were.
func TestPlainFloats(t *testing.T) {
	t.Parallel()
	batch := func(f string) arrow.RecordBatch {
		s := arrow.NewSchema([]arrow.Field{
			{
				Name: "f",
				Type: &arrow.DictionaryType{
					IndexType: arrow.PrimitiveTypes.Int8,
					ValueType: arrow.PrimitiveTypes.Float64,
				},
			},
			{
				Name: "s",
				Type: &arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Int8, ValueType: arrow.BinaryTypes.String},
			},
		}, nil)
		b, _, err := array.RecordFromJSON(memory.DefaultAllocator, s, strings.NewReader(`[{"f": `+f+`, "s": "x"}]`))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, f := range []string{"0.000001", "0.000002"} {
		got, err := testhook.PlainFloats(batch(f))
		if err != nil {
			t.Fatal(err)
		}
		if got.Column(0).DataType().ID() != arrow.FLOAT64 || got.Column(0).ValueStr(0) == "0" ||
			got.Column(1).DataType().ID() != arrow.DICTIONARY {
			t.Errorf("%s: got %v", f, got)
		}
	}
	strings := arrow.NewSchema([]arrow.Field{{Name: "s", Type: arrow.BinaryTypes.String}}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, strings).NewRecordBatch()
	if got, err := testhook.PlainFloats(b); err != nil || got != b {
		t.Errorf("a batch without dictionaries: %v, %v; want itself", got, err)
	}
}
