package source

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/index"
)

// TestParquetText reads strings across the boundaries of pages, row groups and batches, in each encoding.
func TestParquetText(t *testing.T) {
	const rows = 3000
	text := func(row int) string { return strings.Repeat("ä", row%9*row/500) + fmt.Sprint(row % 50)[1:] }
	isNull := func(column, row int) bool { return column > 0 && (row%7 == 0 || row/600 == 2) }
	b := array.NewRecordBuilder(mem, arrow.NewSchema([]arrow.Field{
		{Name: "required", Type: arrow.BinaryTypes.String},
		{Name: "optional", Type: arrow.BinaryTypes.String, Nullable: true},
		{Name: "large", Type: arrow.BinaryTypes.LargeString, Nullable: true},
	}, nil))
	for column, field := range b.Fields() {
		for row := range rows {
			if isNull(column, row) {
				field.AppendNull()
			} else {
				field.(array.StringLikeBuilder).Append(text(row))
			}
		}
	}
	table := array.NewTableFromRecords(b.Schema(), []arrow.RecordBatch{b.NewRecordBatch()})

	for _, encoding := range []parquet.Encoding{
		parquet.Encodings.Plain, parquet.Encodings.DeltaByteArray, parquet.Encodings.DeltaLengthByteArray,
	} {
		f, err := os.Create(filepath.Join(t.TempDir(), "t.parquet"))
		if err != nil {
			t.Fatal(err)
		}
		props := parquet.NewWriterProperties(parquet.WithEncoding(encoding),
			parquet.WithDictionaryDefault(encoding == parquet.Encodings.Plain),
			parquet.WithDictionaryPageSizeLimit(2000), parquet.WithDataPageSize(4000), parquet.WithBatchSize(100))
		err = pqarrow.WriteTable(table, f, 1100, props, pqarrow.NewArrowWriterProperties(pqarrow.WithStoreSchema()))
		if err != nil {
			t.Fatal(err)
		}

		s, err := Open(t.Context(), f.Name(), Options{BatchRows: 700})
		if err != nil {
			t.Fatal(err)
		}
		first := 0
		for batch, err := range s.Batches() {
			if err != nil {
				t.Fatal(err)
			}
			for column, a := range batch.Columns() {
				for i := range a.Len() {
					row := first + i
					if a.IsNull(i) != isNull(column, row) || (a.IsValid(i) && a.ValueStr(i) != text(row)) {
						t.Fatalf("%s: column %d, row %d is %q", encoding, column, row, a.ValueStr(i))
					}
				}
			}
			first += int(batch.NumRows())
		}
		s.Close()
		if first != rows {
			t.Errorf("%s: %d rows; want %d", encoding, first, rows)
		}
	}
}

// TestParquetNumbers reads numbers in both page versions. A small dictionary limit changes the encoding within a column
// chunk.
func TestParquetNumbers(t *testing.T) {
	types := []arrow.DataType{
		arrow.PrimitiveTypes.Int32, arrow.PrimitiveTypes.Int64, arrow.PrimitiveTypes.Float32,
		arrow.PrimitiveTypes.Float64,
		&arrow.Decimal128Type{Precision: 9, Scale: 2}, &arrow.Decimal128Type{Precision: 18, Scale: 2},
	}
	var fields []arrow.Field
	for i, of := range types {
		fields = append(fields, arrow.Field{Name: fmt.Sprint("c", i), Type: of, Nullable: true})
	}
	b := array.NewRecordBuilder(mem, arrow.NewSchema(fields, nil))
	for _, field := range b.Fields() {
		for row := range 5000 {
			if (row < 900 && row%7 == 0) || row/300 == 5 {
				field.AppendNull()
			} else if err := field.AppendValueFromString(fmt.Sprint(row*row/9000 - 50)); err != nil {
				t.Fatal(err)
			}
		}
	}
	want := b.NewRecordBatch()

	for _, option := range []parquet.WriterProperty{
		parquet.WithDataPageVersion(parquet.DataPageV1), parquet.WithDataPageVersion(parquet.DataPageV2),
		parquet.WithEncoding(parquet.Encodings.ByteStreamSplit),
	} {
		f, err := os.Create(filepath.Join(t.TempDir(), "t.parquet"))
		if err != nil {
			t.Fatal(err)
		}
		props := parquet.NewWriterProperties(option, parquet.WithStoreDecimalAsInteger(true),
			parquet.WithDictionaryPageSizeLimit(2000), parquet.WithDataPageSize(500), parquet.WithBatchSize(100))
		err = pqarrow.WriteTable(array.NewTableFromRecords(want.Schema(), []arrow.RecordBatch{want}), f, 2000, props,
			pqarrow.DefaultWriterProps())
		if err != nil {
			t.Fatal(err)
		}
		s, err := Open(t.Context(), f.Name(), Options{BatchRows: 1300})
		if err != nil {
			t.Fatal(err)
		}
		first := int64(0)
		for batch, err := range s.Batches() {
			if err != nil || !array.RecordEqual(batch, want.NewSlice(first, first+batch.NumRows())) {
				t.Fatalf("the batch from row %d differs; error: %v", first, err)
			}
			first += batch.NumRows()
		}
		s.Close()
		if first != want.NumRows() {
			t.Errorf("%d rows; want %d", first, want.NumRows())
		}
	}
}

// TestParquetIsLinearInColumns compares the bytes that are allocated for each column of a narrow and a wide file.
func TestParquetIsLinearInColumns(t *testing.T) {
	bytesPerColumn := func(columns int) uint64 {
		fields := make([]arrow.Field, columns)
		for i := range fields {
			fields[i] = arrow.Field{Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64, Nullable: true}
		}
		b := array.NewRecordBuilder(mem, arrow.NewSchema(fields, nil))
		for _, field := range b.Fields() {
			field.AppendEmptyValue()
		}
		var file strings.Builder
		table := array.NewTableFromRecords(b.Schema(), []arrow.RecordBatch{b.NewRecordBatch()})
		if err := pqarrow.WriteTable(table, &file, 1, nil, pqarrow.DefaultWriterProps()); err != nil {
			t.Fatal(err)
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, _, err := readText(t, "t.parquet", file.String(), Options{}); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return (after.TotalAlloc - before.TotalAlloc) / uint64(columns)
	}
	if narrow, wide := bytesPerColumn(200), bytesPerColumn(2000); wide > narrow*5/4 {
		t.Errorf("a column takes %d bytes among 200, and %d among 2,000", narrow, wide)
	}
}

func TestUnneededColumnsKeepTheNamesOfOthers(t *testing.T) {
	columns := arrow.NewSchema([]arrow.Field{
		{Name: "V", Type: arrow.PrimitiveTypes.Int64},
		{Name: "v", Type: arrow.PrimitiveTypes.Int64},
	}, nil)
	rows, _, err := array.RecordFromJSON(mem, columns, strings.NewReader(`[{"V":1,"v":2}]`))
	if err != nil {
		t.Fatal(err)
	}
	var file strings.Builder
	table := array.NewTableFromRecords(columns, []arrow.RecordBatch{rows})
	if err := pqarrow.WriteTable(table, &file, 1, nil, pqarrow.DefaultWriterProps()); err != nil {
		t.Fatal(err)
	}
	opts := into(t, "V BIGINT", "v_2 BIGINT")
	opts.Unneeded = map[string]bool{"V": true}
	checkCases(t, "x.parquet", []loadCase{{text: file.String(), opts: opts, want: "∅|2"}})
}

func TestUnneededColumnsAndRowGroupsAreNotRead(t *testing.T) {
	opts := into(t, "a BIGINT", "s VARCHAR")
	rows, _, err := array.RecordFromJSON(mem, opts.Want.Arrow(), strings.NewReader(`[{"a":1,"s":"needle"},{"a":2}]`))
	if err != nil {
		t.Fatal(err)
	}
	var file strings.Builder
	table := array.NewTableFromRecords(rows.Schema(), []arrow.RecordBatch{rows})
	if err := pqarrow.WriteTable(table, &file, 1, nil, pqarrow.DefaultWriterProps()); err != nil {
		t.Fatal(err)
	}
	damaged := strings.Replace(file.String(), "\x06\x00\x00\x00needle", "\xff\xff\xff\x7fneedle", 1)

	without := func(unneeded map[string]bool) Options { return Options{Want: opts.Want, Unneeded: unneeded} }
	where := func(op index.PredOp, field int32, key []byte) Options {
		return Options{Want: opts.Want, Filter: &index.Pred{Op: op, Field: field, Keys: [][]byte{key}}}
	}
	checkCases(t, "x.parquet", []loadCase{
		{text: file.String(), opts: without(map[string]bool{"a": true}), want: "∅|needle / ∅|∅"},
		{text: damaged, opts: without(map[string]bool{"a": true}), want: `error: column "s"`},
		{text: damaged, opts: without(map[string]bool{"s": true}), want: "1|∅ / 2|∅"},
		{text: damaged, opts: without(map[string]bool{"a": true, "s": true}), want: "∅|∅ / ∅|∅"},
		{text: damaged, opts: where(index.Gt, 1, index.IntKey(nil, 1)), want: "2|∅"},
		{text: file.String(), opts: where(index.Ge, 1, index.IntKey(nil, 1)), want: "1|needle / 2|∅"},
		{text: file.String(), opts: where(index.Eq, 2, []byte("needle")), want: "1|needle / 2|∅"},
		{text: file.String(), opts: where(index.Eq, 2, []byte("pin")), want: "2|∅"},
	})
}

func TestRowGroupWithoutMaximumIsRead(t *testing.T) {
	opts := into(t, "s VARCHAR")
	long := strings.Repeat("z", 5000)
	rows, _, err := array.RecordFromJSON(mem, opts.Want.Arrow(), strings.NewReader(`[{"s":"a"},{"s":"`+long+`"}]`))
	if err != nil {
		t.Fatal(err)
	}
	var file strings.Builder
	table := array.NewTableFromRecords(rows.Schema(), []arrow.RecordBatch{rows})
	if err := pqarrow.WriteTable(table, &file, 2, nil, pqarrow.DefaultWriterProps()); err != nil {
		t.Fatal(err)
	}
	opts.Filter = &index.Pred{Op: index.Gt, Field: 1, Keys: [][]byte{[]byte("b")}}
	checkCases(t, "x.parquet", []loadCase{{text: file.String(), opts: opts, want: "a / " + long}})
}
