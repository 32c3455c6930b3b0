package exchange

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestColumnHashOfJSON(t *testing.T) {
	hash := func(rows string) *columnHash {
		a, _, err := array.FromJSON(memory.DefaultAllocator, schema.JSON, strings.NewReader(rows))
		if err != nil {
			t.Fatal(err)
		}
		h := new(columnHash)
		h.add(a)
		return h
	}
	if one := hash(`["1", "23"]`); !one.equal(hash(`["1", "23"]`)) || one.equal(hash(`["12", "3"]`)) {
		t.Error("the hash does not follow the documents")
	}
}

// TestRowHash checks that the hash depends on nothing but the rows.
func TestRowHash(t *testing.T) {
	s, err := schema.ParseType("STRUCT(a VARCHAR[], b SMALLINT)")
	if err != nil {
		t.Fatal(err)
	}
	as := arrow.NewSchema(
		[]arrow.Field{
			{Name: "x", Type: s, Nullable: true},
			{Name: "y", Type: arrow.BinaryTypes.String, Nullable: true},
			{Name: "z", Type: arrow.FixedWidthTypes.Boolean, Nullable: true},
		},
		nil,
	)
	rows := func(text string) arrow.RecordBatch {
		rec, _, err := array.RecordFromJSON(eval.Mem, as, strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return rec
	}
	hashed := func(rec arrow.RecordBatch, ends ...int64) *rowHash {
		h := &rowHash{}
		from := int64(0)
		for _, end := range append(ends, rec.NumRows()) {
			h.add(&Chunk{Batch: rec.NewSlice(from, rec.NumRows())}, end-from)
			from = end
		}
		return h
	}
	const text = `[{"x": {"a": ["p", null], "b": 1}, "y": "ab", "z": true}, {"x": null, "y": null, "z": null}, {"x": ` +
		`{"a": null, "b": null}, "y": "", "z": false}, {"x": {"a": [], "b": 2}, "y": "c", "z": null}]`
	want := hashed(rows(text))
	for _, ends := range [][]int64{{1}, {2}, {3}, {1, 2, 3}, {0, 4}} {
		if !hashed(rows(text), ends...).equal(want) {
			t.Errorf("cut at %v the hash is another", ends)
		}
	}
	for _, change := range [][2]string{
		{`"p", null`, `null, "p"`},
		{`["p", null]`, `["p"]`},
		{`"b": 1`, `"b": 3`},
		{`"a": []`, `"a": null`},
		{`"y": "ab"`, `"y": "a"`},
		{`"y": null`, `"y": ""`},
		{`"z": true`, `"z": false`},
		{`"z": false`, `"z": null`},
		{`"y": "", "z": false}`, `"y": "c", "z": false}`},
	} {
		other := strings.Replace(text, change[0], change[1], 1)
		if other == text || hashed(rows(other)).equal(want) {
			t.Errorf("with %s for %s the hash is the same", change[1], change[0])
		}
	}
}
