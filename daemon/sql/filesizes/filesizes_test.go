package filesizes

import (
	"bytes"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// TestMeasureColumn adds two batches to one block. Dictionary values count once.
func TestMeasureColumn(t *testing.T) {
	f := schema.Field{Name: "s", Type: arrow.BinaryTypes.String}
	for dictionary, want := range map[bool]wire.LeafSize{
		false: {Entries: 5, Values: 4, Bytes: 7},
		true:  {Entries: 5, Values: 4, Bytes: 7, Distinct: 3, DistinctBytes: 5},
	} {
		c := wire.ColumnLayout{Nulls: make([]int, 2), Leaves: make([][]wire.LeafSize, 2)}
		m := measureColumn(f, c, 1, dictionary)
		for _, batch := range []string{`["ab", null, "cde"]`, `["ab", ""]`} {
			a, _, err := array.FromJSON(memory.DefaultAllocator, f.Type, strings.NewReader(batch))
			if err != nil {
				t.Fatal(err)
			}
			m.add(a)
		}
		if c.Nulls[0] != 0 || c.Nulls[1] != 1 || c.Leaves[1][0] != want {
			t.Errorf("dictionary %v: nulls %v, sizes %+v; want 1 null and %+v in block 1",
				dictionary, c.Nulls, c.Leaves, want)
		}
	}
}

// TestDroppedField: stored sizes include the values of a struct field, which are gone even if it is added again.
func TestDroppedField(t *testing.T) {
	const whole, dropped = "struct<a: int32, b: string>", "struct<a: int32>"
	for last, isKept := range map[int]bool{2: true, 4: false} {
		table := &catalog.Snapshot{Schemas: map[int]*schema.Schema{}}
		for i, text := range []string{whole, whole, dropped, whole}[:last] {
			f := schema.Field{ID: 1, Name: "s", Type: kit.Must(schema.ParseType(text)), Nullable: true}
			table.Schema = &schema.Schema{ID: i + 1, Fields: []schema.Field{f}}
			table.Schemas[i+1] = table.Schema
		}
		var file bytes.Buffer
		kit.Must(kit.Must(format.NewWriter(&file, table.Schemas[1], format.Info{}, format.Options{})).Close())
		r := kit.Must(format.Open(bytes.NewReader(file.Bytes()), int64(file.Len())))
		entry := &catalog.Segment{SchemaID: 1, Rows: 1}
		entry.Sizes.Text = schema.NullsSize(1)

		s := &segment{table: table, entry: entry, r: r}
		kit.WantEqual(t, "the sizes of blocks apply", s.keptType(table.Schema.Fields[0]), isKept)
		kit.WantEqual(t, "the bounds apply", Bounds(table, entry) != nil, isKept)
		kit.WantEqual(t, "the size of the text applies", Text(table, entry) != nil, isKept)
	}
}
