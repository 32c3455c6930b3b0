package duck

import (
	"iter"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// structTable is a table with a struct, of which every fifth is null.
func structTable() Table {
	device := arrow.StructOf(arrow.Field{Name: "system", Type: arrow.BinaryTypes.String, Nullable: true}, arrow.Field{
		Name:     "mobile",
		Type:     arrow.FixedWidthTypes.Boolean,
		Nullable: true,
	})
	s := arrow.NewSchema(
		[]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}, {Name: "device", Type: device, Nullable: true}},
		nil,
	)
	const rows = 5000
	return Table{
		Schema: s,
		Rows:   func() int64 { return rows },
		Scan: func(request Scan) iter.Seq2[arrow.RecordBatch, error] {
			return func(yield func(arrow.RecordBatch, error) bool) {
				b := array.NewRecordBuilder(memory.DefaultAllocator, s)
				d := b.Field(1).(*array.StructBuilder)
				for i := range rows {
					b.Field(0).(*array.Int64Builder).Append(int64(i))
					if i%5 == 0 {
						d.AppendNull()
						continue
					}
					d.Append(true)
					d.FieldBuilder(0).(*array.StringBuilder).Append([]string{"iOS", "a system with a long name"}[i%2])
					d.FieldBuilder(1).(*array.BooleanBuilder).Append(i%2 == 0)
				}
				yield(project(b.NewRecordBatch(), request.Columns), nil)
			}
		},
	}
}

// TestStruct reads fields of a struct.
func TestStruct(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	if err := c.AddTable("t", structTable()); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"SELECT count(*), count(device) FROM t":      "5000|4000",
		"SELECT count(*) FROM t WHERE device.mobile": "2000",
		"SELECT device.system, count(*) FROM t GROUP BY 1 ORDER BY 2 DESC, 1": "a system with a long name|2000\n" +
			"iOS|2000\n(null)|1000",
		"SELECT device.system, device.mobile, id FROM t WHERE id = 4002": "iOS|true|4002",
		"SELECT device FROM t WHERE id = 4003": `{"mobile":false,"system":"a ` +
			`system with a long name"}`,
		"SELECT t.device.system FROM t JOIN t u ON t.id = u.id + 4999 ORDER BY 1": "a system with a long name",
	} {
		if got, err := query(c, text); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", text, got, err, want)
		}
	}
}
