package schema

import (
	"fmt"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Mask is a row selection bitmap: bit i%8 of byte i/8 is set if row i is kept. Bits after the last row are clear.
type Mask []byte

// Check returns an error if m is not a valid mask for the given row count.
func (m Mask) Check(rows int) error {
	if len(m) != (rows+7)/8 || (rows%8 != 0 && m[len(m)-1]>>(rows%8) != 0) {
		return fmt.Errorf("a row selection mask of %d bytes does not fit %d rows", len(m), rows)
	}
	return nil
}

// Count returns the number of rows to keep.
func (m Mask) Count() (n int) {
	for _, b := range m {
		n += bits.OnesCount8(b)
	}
	return n
}

// run is the row range [from, to).
type run struct{ from, to int }

// runs returns the selected rows as ranges of consecutive rows.
func (m Mask) runs() (all []run) {
	at := 0
	for at < 8*len(m) {
		from := m.next(at, 0)
		if from == 8*len(m) {
			break
		}
		at = m.next(from, 0xff)
		all = append(all, run{from, at})
	}
	return all
}

// next returns the first row from at whose mask bit differs from same (0x00 or 0xff), or the end of the mask.
func (m Mask) next(at int, same byte) int {
	for i := at / 8; i < len(m); i++ {
		different := (m[i] ^ same) >> (at % 8) << (at % 8)
		if different != 0 {
			return 8*i + bits.TrailingZeros8(different)
		}
		at = 8 * (i + 1)
	}
	return 8 * len(m)
}

// Keep filters a batch by a row selection bitmap. It copies ranges of consecutive rows, so it suits masks that keep
// most rows. Types must be canonical, or unexpanded. The caller releases the result, which shares only dictionaries
// with the batch.
func Keep(mem memory.Allocator, batch arrow.RecordBatch, m Mask) (arrow.RecordBatch, error) {
	all := m.runs()
	n := m.Count()
	var rows []int32 // the selected rows, for columns that are not copied in runs
	cols := make([]arrow.Array, batch.NumCols())
	defer func() {
		for _, c := range cols {
			if c != nil {
				c.Release()
			}
		}
	}()
	for i, col := range batch.Columns() {
		coded, isCoded := col.(*array.Dictionary)
		if isCoded {
			col = coded.Indices()
		}
		kept := keepRuns(mem, col, all, n)
		if kept == nil {
			if rows == nil {
				rows = rowsOf(all, n)
			}
			var err error
			kept, err = Take(mem, col, rows)
			if err != nil {
				return nil, err
			}
		}
		cols[i] = kept
		if isCoded {
			cols[i] = array.NewDictionaryArray(coded.DataType(), kept, coded.Dictionary())
			kept.Release()
		}
	}
	return array.NewRecordBatch(batch.Schema(), cols, int64(n)), nil
}

func rowsOf(all []run, n int) []int32 {
	rows := make([]int32, 0, n)
	for _, r := range all {
		for row := r.from; row < r.to; row++ {
			rows = append(rows, int32(row))
		}
	}
	return rows
}

// keepRuns copies the given row ranges of a column, n rows in total, into a new array. It returns nil if the column has
// nulls or an unsupported type.
func keepRuns(mem memory.Allocator, a arrow.Array, all []run, n int) arrow.Array {
	if a.NullN() > 0 || n == 0 {
		return nil
	}
	t := taker{mem: mem, buffers: []*memory.Buffer{nil}}
	defer t.release()
	switch a := a.(type) {
	case *array.String:
		t.textRuns(a.ValueOffsets(), a.ValueBytes(), all, n)
	case *array.Binary:
		t.textRuns(a.ValueOffsets(), a.ValueBytes(), all, n)
	default:
		fixed, ok := a.DataType().(arrow.FixedWidthDataType)
		if !ok || fixed.BitWidth()%8 != 0 {
			return nil
		}
		t.fixedRuns(a.Data(), fixed.BitWidth()/8, all, n)
	}
	data := array.NewData(a.DataType(), n, t.buffers, nil, 0, 0)
	defer data.Release()
	return array.MakeFromData(data)
}

func (t *taker) fixedRuns(d arrow.ArrayData, width int, all []run, n int) {
	from := d.Buffers()[1].Bytes()[d.Offset()*width:]
	to := t.buffer(n * width)
	for _, r := range all {
		to = to[copy(to, from[r.from*width:r.to*width]):]
	}
}

func (t *taker) textRuns(offsets []int32, data []byte, all []run, n int) {
	ends := as[int32](t.buffer(4 * (n + 1)))
	ends[0] = 0
	total := int32(0)
	row := 1
	for _, r := range all {
		moved := total - offsets[r.from]
		for _, end := range offsets[r.from+1 : r.to+1] {
			ends[row] = end + moved
			row++
		}
		total = offsets[r.to] + moved
	}

	to := t.buffer(int(total))
	for _, r := range all {
		to = to[copy(to, data[offsets[r.from]-offsets[0]:offsets[r.to]-offsets[0]]):]
	}
}
