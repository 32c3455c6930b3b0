package part_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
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
			v := r.base + row*7919%r.n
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

// TestRangeDictionaries covers every code width, and ranges across zero and the sign bit.
func TestRangeDictionaries(t *testing.T) {
	types := arrow.PrimitiveTypes
	ranges := []valueRange{
		{types.Int8, -128, 256}, {types.Uint16, 65000, 536}, {types.Int32, -5, 10},
		{types.Uint32, math.MaxInt32 - 5, 10},
		{types.Int64, math.MinInt64, 1}, {types.Int64, math.MaxInt64 - 2, 3}, {types.Uint64, math.MaxInt64 - 5, 10},
		{&arrow.Decimal128Type{Precision: 7, Scale: 1}, -5, 10},
		{&arrow.Decimal128Type{Precision: 18, Scale: 2}, -5, 10},
	}
	for width := range 15 {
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
	if got := fmt.Sprintf("%016x", xxh3.Hash(b)); got != "0070f02a3b3a3f15" {
		t.Errorf("the file has the hash %s; see TestNamesKeepTheirBytes", got)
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
