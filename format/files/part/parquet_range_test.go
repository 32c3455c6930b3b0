package part_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/zeebo/xxh3"
)

// valueRange describes a column with n consecutive values.
type valueRange struct {
	typ     arrow.DataType
	base, n int64
}

// rowsInRanges returns two columns for each range; the second has nulls.
func rowsInRanges(t *testing.T, rows int64, ranges ...valueRange) arrow.RecordBatch {
	var fields []arrow.Field
	var columns []arrow.Array
	for i := range 2 * len(ranges) {
		r := ranges[i/2]
		b := array.NewBuilder(memory.DefaultAllocator, r.typ)
		for row := range rows {
			v := r.base + row*(7919+r.n>>16*7919)%r.n
			if i%2 == 1 && row%11 == 0 {
				b.AppendNull()
			} else if unsigned, ok := b.(*array.Uint64Builder); ok {
				unsigned.Append(uint64(v))
			} else if err := b.AppendValueFromString(fmt.Sprint(v)); err != nil {
				t.Fatal(err)
			}
		}
		fields = append(fields, arrow.Field{Name: fmt.Sprint("c", i), Type: r.typ, Nullable: true})
		columns = append(columns, b.NewArray())
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, rows)
}

// TestRangeDictionaries covers the code widths for which deltas are larger, and ranges across zero and the sign bit.
func TestRangeDictionaries(t *testing.T) {
	types := arrow.PrimitiveTypes
	ranges := []valueRange{
		{types.Int8, -128, 256}, {types.Uint16, 65000, 536}, {types.Int32, -5, 10},
		{types.Uint32, math.MaxInt32 - 5, 10},
		{types.Int64, math.MinInt64, 1}, {types.Int64, math.MaxInt64 - 2, 3}, {types.Uint64, math.MaxInt64 - 5, 10},
		{&arrow.Decimal128Type{Precision: 7, Scale: 1}, -5, 10},
		{&arrow.Decimal128Type{Precision: 18, Scale: 1}, -5, 10},
	}
	for width := range 10 {
		ranges = append(ranges, valueRange{types.Int64, -3, 1<<width + 1})
	}
	c := startLake(t)
	createTable(t, c, "t", rowsInRanges(t, 45_003, ranges...))
	checkTable(t, c, "t")

	b := contents(t, opener(t, c)(c))
	r, err := file.NewParquetReader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 2 * len(ranges) {
		if chunk, err := r.MetaData().RowGroup(0).ColumnChunk(i); err != nil || !chunk.HasDictionaryPage() {
			t.Errorf("column %d, %v, has no dictionary: %v", i, ranges[i/2], err)
		}
	}
	if got := fmt.Sprintf("%016x", xxh3.Hash(b)); got != "ed7648cce75a27c0" {
		t.Errorf("the file has the hash %s; see TestNamesKeepTheirBytes", got)
	}
}

// TestDeltas covers every width, and ranges across zero, the sign bit and the ends of each type. The second round has
// only the segment's range, because the block has deleted rows.
func TestDeltas(t *testing.T) {
	types := arrow.PrimitiveTypes
	const n = 1 << 20
	ranges := []valueRange{
		{types.Int32, math.MinInt32, n}, {types.Int32, math.MaxInt32 - n + 1, n}, {types.Uint32, math.MaxInt32 - 5, n},
		{types.Int64, math.MinInt64, n}, {types.Int64, math.MaxInt64 - n + 1, n}, {types.Uint64, math.MaxInt64 - 5, n},
		{&arrow.Decimal128Type{Precision: 9}, -5000, n}, {&arrow.Decimal128Type{Precision: 18}, -5000, n},
	}
	for width := 16; width < 47; width++ {
		ranges = append(ranges, valueRange{types.Int64, -1 << (width - 1), 1 << width})
	}
	c := startLake(t)
	createTable(t, c, "t", rowsInRanges(t, 2*2048+300, ranges...))
	for range 2 {
		checkTable(t, c, "t")
		r := kit.Must(file.NewParquetReader(bytes.NewReader(contents(t, opener(t, c)(c)))))
		for i := range 2 * len(ranges) {
			chunk := kit.Must(r.MetaData().RowGroup(0).ColumnChunk(i))
			if !slices.Contains(chunk.Encodings(), parquet.Encodings.DeltaBinaryPacked) {
				t.Errorf("column %d, %v, has the encodings %v", i, ranges[i/2], chunk.Encodings())
			}
		}
		for _, err := range kit.Must(c.SQL(t.Context(), "DELETE FROM t WHERE c1 IS NULL")).Batches() {
			kit.NoError(t, err)
		}
	}
}

func TestIcebergFilesHaveAdjacentRowGroups(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", rowsInRanges(t, 150_000, valueRange{arrow.PrimitiveTypes.Int64, 0, 1 << 20}))
	changes := kit.Must(c.WatchTable(t.Context(), wire.WatchTable{Name: "t"}))
	files := kit.Must(part.NewIcebergFiles(changes.Table.Schema.Schema(), nil))
	at := func(context.Context) expr.At { return changes.Table.At() }
	p := part.Part{Key: "k", Table: "t", Segment: changes.Added[0], At: at}
	b := contents(t, kit.Must(files.Open(t.Context(), c, p, newCache())))

	r := kit.Must(file.NewParquetReader(bytes.NewReader(b)))
	end := int64(len("PAR1"))
	for g := range r.NumRowGroups() {
		for i := range 2 {
			chunk := kit.Must(r.MetaData().RowGroup(g).ColumnChunk(i))
			if chunk.DataPageOffset() != end {
				t.Errorf("column %d of row group %d is at %d; want %d", i, g, chunk.DataPageOffset(), end)
			}
			end += chunk.TotalCompressedSize()
		}
	}
	if r.NumRowGroups() != 3 || int64(len(b)) > end*11/10 {
		t.Errorf("%d row groups take %d of %d bytes", r.NumRowGroups(), end, len(b))
	}
}

// narrowLake has layouts whose first maximum is too small by one.
type narrowLake struct{ part.Lake }

func (l narrowLake) Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error) {
	layout, err := l.Lake.Layout(ctx, req)
	if err == nil {
		layout.Columns[0].Max[0][7]--
	}
	return layout, err
}

func TestValueOutsideItsZoneMap(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", rowsInRanges(t, 40_000, valueRange{arrow.PrimitiveTypes.Int64, 0, 100}))
	if _, err := readColumns(t, opener(t, c)(narrowLake{c}), 0); !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("got %v; want a corrupt segment", err)
	}
}
