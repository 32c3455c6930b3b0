package source

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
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

	for _, encoding := range []parquet.Encoding{parquet.Encodings.Plain, parquet.Encodings.DeltaByteArray, parquet.Encodings.DeltaLengthByteArray} {
		f, err := os.Create(filepath.Join(t.TempDir(), "t.parquet"))
		if err != nil {
			t.Fatal(err)
		}
		props := parquet.NewWriterProperties(parquet.WithEncoding(encoding), parquet.WithDictionaryDefault(encoding == parquet.Encodings.Plain),
			parquet.WithDictionaryPageSizeLimit(2000), parquet.WithDataPageSize(4000), parquet.WithBatchSize(100))
		if err := pqarrow.WriteTable(table, f, 1100, props, pqarrow.NewArrowWriterProperties(pqarrow.WithStoreSchema())); err != nil {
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
					if row := first + i; a.IsNull(i) != isNull(column, row) || a.IsValid(i) && a.ValueStr(i) != text(row) {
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
