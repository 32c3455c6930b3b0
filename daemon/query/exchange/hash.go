package exchange

import (
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// rowHash hashes a scan's result rows, to verify that a failover node repeats the same rows. It depends neither on
// batch sizes nor on the values under nulls.
type rowHash struct {
	columns []columnHash
	blocks  xxh3.Hasher // hashes blocks in their stored form
	rows    int64
}

// add hashes the first n rows of a result batch. An encoded block is always hashed as a whole.
func (h *rowHash) add(it *Chunk, n int64) {
	h.rows += n
	if it.Block != nil {
		for _, page := range it.Block.Pages {
			h.blocks.Write(page)
		}
		return
	}

	if h.columns == nil {
		h.columns = make([]columnHash, it.Batch.NumCols())
	}

	for i, col := range it.Batch.Columns() {
		if n < it.Batch.NumRows() {
			col = array.NewSlice(col, 0, n)
		}
		h.columns[i].add(col)
	}
}

func (h *rowHash) equal(o *rowHash) bool {
	return h.rows == o.rows && h.blocks.Sum64() == o.blocks.Sum64() &&
		slices.EqualFunc(h.columns, o.columns, func(a, b columnHash) bool { return a.equal(&b) })
}

// columnHash hashes a column: its null bitmap, the bytes of its non-null values, and their lengths if variable.
type columnHash struct {
	rows                  int64
	nulls, values, widths xxh3.Hasher
	children              []columnHash
}

func (h *columnHash) equal(o *columnHash) bool {
	return h.rows == o.rows && h.nulls.Sum64() == o.nulls.Sum64() && h.values.Sum64() == o.values.Sum64() &&
		h.widths.Sum64() == o.widths.Sum64() &&
		slices.EqualFunc(h.children, o.children, func(a, b columnHash) bool { return a.equal(&b) })
}

func (h *columnHash) add(a arrow.Array) {
	from := 0
	for i := range a.Len() {
		if a.NullN() > 0 && a.IsNull(i) {
			h.run(a, from, i)
			h.nulls.Write(binary.LittleEndian.AppendUint64(nil, uint64(h.rows)+uint64(i)))
			from = i + 1
		}
	}
	h.run(a, from, a.Len())
	h.rows += int64(a.Len())
}

// run hashes a range of non-null values.
func (h *columnHash) run(a arrow.Array, from, to int) {
	if from == to {
		return
	}

	switch a := schema.Storage(a).(type) {
	case *array.Boolean:
		for i := from; i < to; i++ {
			h.values.Write([]byte{uint8(eval.Bit(a.Value(i)))})
		}
	case *array.String:
		h.texts(a.ValueOffsets(), a.ValueBytes(), from, to)
	case *array.Binary:
		h.texts(a.ValueOffsets(), a.ValueBytes(), from, to)
	case array.ListLike:
		h.lists(a, from, to)
	case *array.Struct:
		h.grow(a.NumField())
		for i := range a.NumField() {
			h.children[i].add(array.NewSlice(a.Field(i), int64(from), int64(to)))
		}
	default:
		d := a.Data()
		width := d.DataType().(arrow.FixedWidthDataType).Bytes()
		h.values.Write(d.Buffers()[1].Bytes()[(d.Offset()+from)*width : (d.Offset()+to)*width])
	}
}

// lists hashes lists and maps, whose values may be anywhere in the child array.
func (h *columnHash) lists(a array.ListLike, from, to int) {
	h.grow(1)
	for i := from; i < to; i++ {
		start, end := a.ValueOffsets(i)
		h.widths.Write(binary.LittleEndian.AppendUint64(nil, uint64(end-start)))
		h.children[0].add(array.NewSlice(a.ListValues(), start, end))
	}
}

func (h *columnHash) grow(n int) {
	if h.children == nil {
		h.children = make([]columnHash, n)
	}
}

// texts hashes the strings [from, to). data starts at the first offset.
func (h *columnHash) texts(offsets []int32, data []byte, from, to int) {
	widths := make([]byte, 0, 4*(to-from))
	for i := from; i < to; i++ {
		widths = binary.LittleEndian.AppendUint32(widths, uint32(offsets[i+1]-offsets[i]))
	}
	h.widths.Write(widths)
	h.values.Write(data[offsets[from]-offsets[0] : offsets[to]-offsets[0]])
}
