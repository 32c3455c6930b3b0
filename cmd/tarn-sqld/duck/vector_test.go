package duck

import (
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/test/kit"
)

// TestVectors reads values of all types that are copied to DuckDB, from batches that begin in the middle of
// their memory. Every 11th value is null.
func TestVectors(t *testing.T) {
	const rows = 7000
	db := open(t, Options{MemoryBytes: 256 << 20, Threads: 1}).db
	decimal := func(precision int32) arrow.DataType { return &arrow.Decimal128Type{Precision: precision, Scale: 1} }
	text := func(i int) string { return strings.Repeat(string(rune('a'+i%26)), i%30) }
	for _, test := range []struct {
		t    arrow.DataType
		text func(i int) string // of the value i in Arrow
		cast string             // of DuckDB's value to the same text
	}{
		{arrow.PrimitiveTypes.Int8, func(i int) string { return fmt.Sprint(i%200 - 100) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Uint8, func(i int) string { return fmt.Sprint(i % 250) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Int16, func(i int) string { return fmt.Sprint(i - 3000) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Uint16, func(i int) string { return fmt.Sprint(i * 9) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Int32, func(i int) string { return fmt.Sprint(i - 3000) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Uint32, func(i int) string { return fmt.Sprint(i * 600_000) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Int64, func(i int) string { return fmt.Sprint((i - 3000) * 1e12) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Uint64, func(i int) string { return fmt.Sprint(uint64(i) << 51) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Float32, func(i int) string { return fmt.Sprintf("%d.5", i-3000) }, "v::VARCHAR"},
		{arrow.PrimitiveTypes.Float64, func(i int) string { return fmt.Sprintf("%d.5", i-3000) }, "v::VARCHAR"},
		{arrow.FixedWidthTypes.Boolean, func(i int) string { return fmt.Sprint(i%3 == 0) }, "v::VARCHAR"},
		{arrow.FixedWidthTypes.Date32, func(i int) string { return fmt.Sprintf("%04d-02-28", 1000+i) }, "v::VARCHAR"},
		{
			&arrow.TimestampType{Unit: arrow.Microsecond},
			func(i int) string { return fmt.Sprintf("%04d-02-28 01:02:03.456", 1000+i) },
			"v::VARCHAR",
		},
		{
			&arrow.TimestampType{Unit: arrow.Nanosecond},
			func(i int) string { return fmt.Sprintf("1999-02-28 01:02:03.%08d1", 11111111+i) },
			"v::VARCHAR",
		},
		{decimal(4), func(i int) string { return fmt.Sprintf("-%d.5", i%999+1) }, "v::VARCHAR"},
		{decimal(9), func(i int) string { return fmt.Sprintf("-%d.5", i*10_000+1) }, "v::VARCHAR"},
		{decimal(18), func(i int) string { return fmt.Sprintf("-%d.5", i*10_000_000_000_000+1) }, "v::VARCHAR"},
		{decimal(38), func(i int) string { return fmt.Sprintf("-%d000000000000000000.5", i+1) }, "v::VARCHAR"},
		{arrow.BinaryTypes.String, text, "v"},
		{arrow.BinaryTypes.Binary, text, "v::VARCHAR"},
	} {
		t.Run(test.t.String(), func(t *testing.T) {
			b := array.NewBuilder(memory.DefaultAllocator, test.t)
			var want []string
			for i := range rows {
				if i%11 == 0 {
					b.AppendNull()
					want = append(want, "(null)")
					continue
				}
				value := test.text(i)
				want = append(want, value)
				if binary, ok := b.(*array.BinaryBuilder); ok {
					binary.Append([]byte(value)) // AppendValueFromString reads base64
				} else if err := b.AppendValueFromString(value); err != nil {
					t.Fatal(err)
				}
			}

			c := kit.Must(db.Connect(t.Context()))
			defer c.Close()
			if err := c.AddTable("t", sliced(test.t, b.NewArray())); err != nil {
				t.Fatal(err)
			}
			got, err := query(c, "SELECT "+test.cast+" FROM t")
			if err != nil {
				t.Fatal(err)
			}
			for i, line := range strings.Split(got, "\n") {
				if line != want[i] {
					t.Fatalf("row %d is %q; want %q", i, line, want[i])
				}
			}
		})
	}
}

func TestUnexpandedVectors(t *testing.T) {
	const rows = 7000
	texts := []string{"", "abcd", "twelve bytes", "more than twelve bytes"}
	coded := array.NewDictionaryBuilder(memory.DefaultAllocator,
		&arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Uint16, ValueType: arrow.BinaryTypes.String})
	narrow := array.NewBuilder(memory.DefaultAllocator, &arrow.Decimal64Type{Precision: 9, Scale: 1})
	for i := range rows {
		if i%5 == len(texts) {
			coded.AppendNull()
			narrow.AppendNull()
			continue
		}
		kit.NoError(t, coded.(*array.BinaryDictionaryBuilder).AppendString(texts[i%5]))
		kit.NoError(t, narrow.AppendValueFromString("-1.5"))
	}

	c := kit.Must(open(t, Options{MemoryBytes: 256 << 20, Threads: 1}).db.Connect(t.Context()))
	defer c.Close()
	kit.NoError(t, c.AddTable("texts", sliced(arrow.BinaryTypes.String, coded.NewArray())))
	kit.NoError(t, c.AddTable("amounts", sliced(&arrow.Decimal128Type{Precision: 9, Scale: 1}, narrow.NewArray())))
	for text, want := range map[string]string{
		"SELECT v || ':' || count(*) FROM texts GROUP BY v ORDER BY v": ":1400\nabcd:1400\n" +
			"more than twelve bytes:1400\ntwelve bytes:1400\n(null)",
		"SELECT count(*) FROM texts WHERE v IN ('', 'abcd', 'twelve bytes')": "4200",
		"SELECT sum(v)::VARCHAR FROM amounts":                                "-8400.0",
	} {
		kit.WantEqual(t, text, kit.Must(query(c, text)), want)
	}
}

// sliced is a table with the column v, whose batches are slices of one array.
func sliced(t arrow.DataType, values arrow.Array) Table {
	s := arrow.NewSchema([]arrow.Field{{Name: "v", Type: t, Nullable: true}}, nil)
	sent := arrow.NewSchema([]arrow.Field{{Name: "v", Type: values.DataType(), Nullable: true}}, nil)
	scan := func(Scan) iter.Seq2[arrow.RecordBatch, error] {
		return func(yield func(arrow.RecordBatch, error) bool) {
			for from := 0; from < values.Len(); from += 2999 {
				part := array.NewSlice(values, int64(from), int64(min(from+2999, values.Len())))
				if !yield(array.NewRecordBatch(sent, []arrow.Array{part}, int64(part.Len())), nil) {
					return
				}
			}
		}
	}
	return Table{Schema: s, Rows: func() int64 { return int64(values.Len()) }, Scan: scan}
}
