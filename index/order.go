package index

import (
	"bytes"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// An Order sorts rows by a table's sort key: column by column, ascending or descending. NaN follows all other values,
// and null follows NaN, in both directions.
type Order []sortColumn

type sortColumn struct {
	position int // the column's position in the schema
	desc     bool
}

// NewOrder returns the order for rows of schema s with the sort key keys.
func NewOrder(s *schema.Schema, keys []schema.SortKey) Order {
	o := make(Order, len(keys))
	for i, k := range keys {
		o[i] = sortColumn{s.ByID(k.FieldID), k.Desc}
	}
	return o
}

// Marker bytes that precede each value in a sort key, to order NaN and null last.
const (
	keyValue = iota
	keyNaN
	keyNull
)

// AppendKey appends the sort key of a row to dst. Two rows have equal keys exactly if their sort columns are equal.
func (o Order) AppendKey(dst []byte, cols []arrow.Array, row int) []byte {
	for _, k := range o {
		col := cols[k.position]
		switch {
		case col.IsNull(row):
			dst = append(dst, keyNull)
			continue
		case isNaN(col, row):
			dst = append(dst, keyNaN)
			continue
		}
		dst = append(dst, keyValue)
		from := len(dst)
		dst = appendOrdered(dst, col, row)
		if k.desc {
			for i := range dst[from:] {
				dst[from+i] = ^dst[from+i]
			}
		}
	}

	return dst
}

// appendOrdered appends one column value to a sort key. Strings get a terminator, so that no value is a prefix of
// another.
func appendOrdered(dst []byte, col arrow.Array, row int) []byte {
	from := len(dst)
	dst = AppendKey(dst, col, row)
	switch col.(type) {
	case *array.String, *array.Binary:
		return endText(dst, from)
	}
	return dst
}

// endText terminates a string in a sort key with two zeros. A zero within the string becomes 0x00 0xff, which sorts
// after the terminator.
func endText(dst []byte, from int) []byte {
	if bytes.IndexByte(dst[from:], 0) >= 0 {
		text := bytes.ReplaceAll(dst[from:], []byte{0}, []byte{0, 0xff})
		dst = append(dst[:from], text...)
	}
	return append(dst, 0, 0)
}

func isNaN(col arrow.Array, row int) bool {
	switch col := col.(type) {
	case *array.Float16:
		return col.Value(row).IsNaN()
	case *array.Float32:
		return math.IsNaN(float64(col.Value(row)))
	case *array.Float64:
		return math.IsNaN(col.Value(row))
	}
	return false
}

// Keys returns the byte-comparable sort keys of all rows of cols, which are in the order of the schema.
func (o Order) Keys(cols []arrow.Array, rows int) RowKeys {
	k := RowKeys{ends: make([]int, 0, rows)}
	k.add(o, cols, rows)
	return k
}

func (k *RowKeys) add(o Order, cols []arrow.Array, rows int) {
	for i := range rows {
		k.bytes = o.AppendKey(k.bytes, cols, i)
		k.ends = append(k.ends, len(k.bytes))
	}
}
