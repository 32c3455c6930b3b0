package bucket

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
)

// row is a row of a bucket's objects, versions, uploads or parts.
type row struct {
	wire.Object
	table *catalog.Snapshot
	place
}

// place is the position of a stored row. The zero value means a row that is not committed yet.
type place struct {
	segment *catalog.Segment
	number  uint32
}

// column converts between a column and a field of wire.Object. Null is the zero value.
type column struct {
	write func(array.Builder, *wire.Object)
	read  func(o *wire.Object, a arrow.Array, i int) // of a value that is not null
}

// columns has the columns in the order of naming.ObjectFields, followed by is_delete_marker. A field id is the index
// plus one.
var columns = []column{
	text(func(o *wire.Object) *string { return &o.Key }),
	{
		func(b array.Builder, o *wire.Object) { b.(*array.Int64Builder).Append(o.Size) },
		func(o *wire.Object, a arrow.Array, i int) { o.Size = a.(*array.Int64).Value(i) },
	},
	text(func(o *wire.Object) *string { return &o.ETag }),
	timestamp(func(o *wire.Object) *time.Time { return &o.Modified }),
	id(func(o *wire.Object) *int64 { return &o.Version }),
	id(func(o *wire.Object) *int64 { return &o.Sequence }),
	text(func(o *wire.Object) *string { return &o.Checksum.Algorithm }),
	text(func(o *wire.Object) *string { return &o.Checksum.Type }),
	text(func(o *wire.Object) *string { return &o.Checksum.Value }),
	text(func(o *wire.Object) *string { return &o.ContentType }),
	pairs(func(o *wire.Object) *map[string]string { return &o.Metadata }),
	pairs(func(o *wire.Object) *map[string]string { return &o.Tags }),
	pairs(func(o *wire.Object) *map[string]string { return &o.Headers }),
	text(func(o *wire.Object) *string { return &o.Retention.Mode }),
	timestamp(func(o *wire.Object) *time.Time { return &o.Retention.Until }),
	text(func(o *wire.Object) *string { return &o.LegalHold }),
	{writeParts, func(o *wire.Object, a arrow.Array, i int) { o.Parts = parseParts(a.(*array.String).Value(i)) }},
	id(func(o *wire.Object) *int64 { return &o.Content }),
	timestamp(func(o *wire.Object) *time.Time { return &o.OriginallyModified }),
	{write: func(b array.Builder, _ *wire.Object) { b.AppendNull() }}, // content
	{
		func(b array.Builder, o *wire.Object) { b.(*array.BooleanBuilder).Append(o.IsDeleteMarker) },
		func(o *wire.Object, a arrow.Array, i int) { o.IsDeleteMarker = a.(*array.Boolean).Value(i) },
	},
}

// Field ids. The key comes from the scanner.
const keyField = 1

var (
	listedFields = []int32{2, 3, 4, 5, 6, 7, 8, 19, 21}
	withMetadata = []int32{2, 3, 4, 5, 6, 7, 8, 11, 18, 19, 21}
	allFields    = []int32{2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 21}
)

// nullable returns a column that is null for the zero value.
func nullable[T any](
	field func(*wire.Object) *T, isZero func(T) bool, write func(array.Builder, T), read func(arrow.Array, int) T,
) column {
	return column{
		write: func(b array.Builder, o *wire.Object) {
			if value := *field(o); isZero(value) {
				b.AppendNull()
			} else {
				write(b, value)
			}
		},
		read: func(o *wire.Object, a arrow.Array, i int) { *field(o) = read(a, i) },
	}
}

func text(field func(*wire.Object) *string) column {
	return nullable(field, func(s string) bool { return s == "" },
		func(b array.Builder, s string) { b.(*array.StringBuilder).Append(s) },
		func(a arrow.Array, i int) string { return a.(*array.String).Value(i) })
}

func id(field func(*wire.Object) *int64) column {
	return nullable(field, func(n int64) bool { return n == 0 },
		func(b array.Builder, n int64) { b.(*array.Int64Builder).Append(n) },
		func(a arrow.Array, i int) int64 { return a.(*array.Int64).Value(i) })
}

func timestamp(field func(*wire.Object) *time.Time) column {
	return nullable(field, time.Time.IsZero,
		func(b array.Builder, t time.Time) { b.(*array.TimestampBuilder).Append(arrow.Timestamp(t.UnixMicro())) },
		func(a arrow.Array, i int) time.Time {
			return time.UnixMicro(int64(a.(*array.Timestamp).Value(i))).UTC()
		})
}

func pairs(field func(*wire.Object) *map[string]string) column {
	return nullable(field, func(m map[string]string) bool { return len(m) == 0 }, writePairs, readPairs)
}

func writePairs(to array.Builder, m map[string]string) {
	b := to.(*array.MapBuilder)
	b.Append(true)
	for _, key := range slices.Sorted(maps.Keys(m)) {
		b.KeyBuilder().(*array.StringBuilder).Append(key)
		b.ItemBuilder().(*array.StringBuilder).Append(m[key])
	}
}

func readPairs(from arrow.Array, row int) map[string]string {
	a := from.(*array.Map)
	m := map[string]string{}
	for i, end := a.ValueOffsets(row); i < end; i++ {
		m[a.Keys().(*array.String).Value(int(i))] = a.Items().(*array.String).Value(int(i))
	}
	return m
}

func writeParts(b array.Builder, o *wire.Object) {
	if len(o.Parts) == 0 {
		b.AppendNull()
		return
	}
	text, _ := json.Marshal(o.Parts) // it has only numbers and strings
	b.(*array.StringBuilder).Append(string(text))
}

// parseParts is the inverse of writeParts. It returns nil for "".
func parseParts(text string) (parts []wire.ObjectPart) {
	_ = json.Unmarshal([]byte(text), &parts) // without its parts, reading the content fails
	return parts
}

// batchOf returns rows with the columns of one of a bucket's tables, or nil if there are none.
func batchOf(t *catalog.Snapshot, rows []*row) arrow.RecordBatch {
	if len(rows) == 0 {
		return nil
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, t.Schema.Arrow())
	b.Reserve(len(rows))
	for i, field := range b.Fields() {
		for _, r := range rows {
			columns[i].write(field, &r.Object)
		}
	}
	return b.NewRecordBatch()
}

// readFields fills in some fields of rows that lie in one block, in ascending order.
func readFields(ctx context.Context, r *format.Reader, fields []int32, rows []*row) error {
	block := int(rows[0].number / format.BlockRows)
	present := make([]int32, 0, len(fields))
	for _, field := range fields {
		if !r.Has(field) {
			continue
		}
		zone, err := r.Zone(field, block)
		if err != nil {
			return err
		}
		if zone.Nulls < zone.Rows {
			present = append(present, field)
		}
	}

	numbers := eval.Convert(rows, func(o *row) int32 { return int32(o.number % format.BlockRows) })
	arrays, err := eval.ReadRows(ctx, r, block, present, numbers)
	for n, a := range arrays {
		for i, o := range rows {
			if a.IsValid(i) {
				columns[present[n]-1].read(&o.Object, a, i)
			}
		}
	}
	return err
}
