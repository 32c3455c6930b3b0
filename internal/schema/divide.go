package schema

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Division is a scatter plan: it assigns each row of several batches to an output, such as a partition. It is safe for
// concurrent use.
type Division struct {
	to   [][]uint32 // target part, by batch and row
	rows []int      // row count by part
}

// NewDivision returns a scatter plan that sends row i of batch b to output number to[b][i], which must be less than
// parts. It retains the slice.
func NewDivision(to [][]uint32, parts int) Division {
	rows := make([]int, parts)
	for _, batch := range to {
		for _, part := range batch {
			rows[part]++
		}
	}
	return Division{to, rows}
}

// Rows returns the number of rows that are assigned to the given output.
func (d Division) Rows(part int) int { return d.rows[part] }

// Divide scatters a column's rows into one array per output (partition), preserving row order. batches holds the
// column's arrays, which have the canonical type t:
//
//	d := NewDivision([][]uint32{{0, 1, 0}}, 2)
//	d.Divide(arrow.BinaryTypes.String, ["a", "b", "c"]) // ["a", "c"], ["b"]
//
// Each array is allocated at its exact size. It fails if an output gets more than 2 GiB of text or 2^31 list elements.
func (d Division) Divide(t arrow.DataType, batches []arrow.Array) ([]arrow.Array, error) {
	values, err := d.values(t, batches)
	if err != nil {
		return nil, err
	}
	valid := d.validity(batches)
	out := make([]arrow.Array, len(d.rows))
	for part, v := range values {
		data := array.NewData(t, d.rows[part], append([]*memory.Buffer{valid[part].buffer()}, v.buffers...), v.children,
			valid[part].nulls, 0)
		out[part] = array.MakeFromData(data)
		data.Release()
	}
	return out, nil
}

// partValues holds the Arrow buffers and child arrays for one partition's share of a column, without the validity
// bitmap.
type partValues struct {
	buffers  []*memory.Buffer
	children []arrow.ArrayData
}

func (d Division) values(t arrow.DataType, batches []arrow.Array) ([]partValues, error) {
	switch t := StorageType(t).(type) {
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

// validBits is the validity bitmap for one partition's share of a column. It is empty if no row is null.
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

// clear marks a row as null. On first use it allocates the bitmap, for the given number of rows.
func (v *validBits) clear(row, rows int) {
	if v.bits == nil {
		v.bits = make([]byte, bitutil.BytesForBits(int64(rows)))
		bitutil.SetBitsTo(v.bits, 0, int64(rows), true)
	}
	bitutil.ClearBit(v.bits, row)
	v.nulls++
}
