package schema

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Division assigns each row of a list of batches to an output part. It is safe for concurrent use.
type Division struct {
	to   [][]uint32 // target part, by batch and row
	rows []int      // row count by part
}

// NewDivision returns a Division that assigns row i of batch b to part to[b][i], which must be less than parts. It retains the
// slice.
func NewDivision(to [][]uint32, parts int) Division {
	rows := make([]int, parts)
	for _, batch := range to {
		for _, part := range batch {
			rows[part]++
		}
	}
	return Division{to, rows}
}

// Rows returns the number of rows of a part.
func (d Division) Rows(part int) int { return d.rows[part] }

// Divide copies a column to one array for each part, in the order of the rows. batches holds the column's arrays, which have
// the canonical type t:
//
//	d := NewDivision([][]uint32{{0, 1, 0}}, 2)
//	d.Divide(arrow.BinaryTypes.String, ["a", "b", "c"]) // ["a", "c"], ["b"]
//
// Each array has exactly the memory that its values need, because the rows of each part were counted before. It fails if a part
// gets more than 2 GiB of text or 2^31 list elements.
func (d Division) Divide(t arrow.DataType, batches []arrow.Array) ([]arrow.Array, error) {
	values, err := d.values(t, batches)
	if err != nil {
		return nil, err
	}
	valid := d.validity(batches)
	out := make([]arrow.Array, len(d.rows))
	for part, v := range values {
		data := array.NewData(t, d.rows[part], append([]*memory.Buffer{valid[part].buffer()}, v.buffers...), v.children, valid[part].nulls, 0)
		out[part] = array.MakeFromData(data)
		data.Release()
	}
	return out, nil
}

// partValues holds the buffers and children of a part's array, except its validity bitmap.
type partValues struct {
	buffers  []*memory.Buffer
	children []arrow.ArrayData
}

func (d Division) values(t arrow.DataType, batches []arrow.Array) ([]partValues, error) {
	switch t := t.(type) {
	case *arrow.StringType, *arrow.BinaryType:
		return divideTexts(d, batches)
	case *arrow.BooleanType:
		return divideBools(d, batches), nil
	case *arrow.StructType:
		return divideFields(d, t, batches)
	case arrow.ListLikeType:
		return divideLists(d, t, batches)
	case arrow.FixedWidthDataType:
		return divideWidth(d, t.BitWidth()/8, batches), nil
	}
	panic(fmt.Sprintf("BUG: values of type %s cannot be split into partitions", t))
}

// validBits is the validity bitmap of a part. It is empty if all rows are valid.
type validBits struct {
	bits  []byte
	nulls int
}

func (v validBits) buffer() *memory.Buffer {
	if v.bits == nil {
		return nil
	}
	return memory.NewBufferBytes(v.bits)
}

func (d Division) validity(batches []arrow.Array) []validBits {
	out := make([]validBits, len(d.rows))
	if !anyNull(batches) {
		return out
	}

	next := make([]int, len(d.rows))
	for b, a := range batches {
		for i, part := range d.to[b] {
			if a.IsNull(i) {
				out[part].clear(next[part], d.rows[part])
			}
			next[part]++
		}
	}
	return out
}

func anyNull(batches []arrow.Array) bool {
	for _, a := range batches {
		if a.NullN() > 0 {
			return true
		}
	}
	return false
}

// clear marks a row as null; rows is the length of the part.
func (v *validBits) clear(row, rows int) {
	if v.bits == nil {
		v.bits = make([]byte, bitutil.BytesForBits(int64(rows)))
		bitutil.SetBitsTo(v.bits, 0, int64(rows), true)
	}
	bitutil.ClearBit(v.bits, row)
	v.nulls++
}
