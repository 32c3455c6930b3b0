package schema

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// divideWidth scatters a fixed-width column's values to their partitions.
func divideWidth(d Division, width int, batches []arrow.Array) []partValues {
	switch width {
	case 1:
		return divideFixed[uint8](d, batches)
	case 2:
		return divideFixed[uint16](d, batches)
	case 4:
		return divideFixed[uint32](d, batches)
	case 8:
		return divideFixed[uint64](d, batches)
	case 16:
		return divideFixed[[2]uint64](d, batches)
	}
	return divideWide(d, width, batches)
}

// roomFor returns an empty slice for each partition, with capacity for each values per row.
func roomFor[T any](d Division, each int) [][]T {
	out := make([][]T, len(d.rows))
	for part, rows := range d.rows {
		out[part] = make([]T, 0, rows*each)
	}
	return out
}

func buffersOf[T any](parts [][]T) []partValues {
	out := make([]partValues, len(parts))
	for i, values := range parts {
		out[i].buffers = []*memory.Buffer{memory.NewBufferBytes(bytesOf(values))}
	}
	return out
}

func divideFixed[T any](d Division, batches []arrow.Array) []partValues {
	out := roomFor[T](d, 1)
	for b, to := range d.to {
		if len(to) == 0 { // the array may have no buffers
			continue
		}
		from := batches[b].Data()
		values := as[T](from.Buffers()[1].Bytes())[from.Offset():]
		for i, part := range to {
			out[part] = append(out[part], values[i])
		}
	}
	return buffersOf(out)
}

func divideWide(d Division, width int, batches []arrow.Array) []partValues {
	out := roomFor[byte](d, width)
	for b, to := range d.to {
		if len(to) == 0 {
			continue
		}
		from := batches[b].Data()
		values := from.Buffers()[1].Bytes()[from.Offset()*width:]
		for i, part := range to {
			out[part] = append(out[part], values[i*width:(i+1)*width]...)
		}
	}
	return buffersOf(out)
}

func divideBools(d Division, batches []arrow.Array) []partValues {
	bits := make([][]byte, len(d.rows))
	for part, rows := range d.rows {
		bits[part] = make([]byte, bitutil.BytesForBits(int64(rows)))
	}
	next := make([]int, len(d.rows))
	for b, to := range d.to {
		values := batches[b].(*array.Boolean)
		for i, part := range to {
			if values.Value(i) {
				bitutil.SetBit(bits[part], next[part])
			}
			next[part]++
		}
	}
	return buffersOf(bits)
}

// divideTexts scatters a string or binary column's values to their partitions.
func divideTexts(d Division, batches []arrow.Array) ([]partValues, error) {
	offsets, err := divideOffsets(d, func(b int) []int32 {
		offsets, _ := textOf(batches[b])
		return offsets
	})
	if err != nil {
		return nil, err
	}

	texts := make([][]byte, len(d.rows))
	for part, ends := range offsets {
		texts[part] = make([]byte, 0, ends[len(ends)-1])
	}
	for b, to := range d.to {
		if len(to) == 0 {
			continue
		}
		ends, data := textOf(batches[b])
		first := ends[0]
		for i, part := range to {
			texts[part] = append(texts[part], data[ends[i]-first:ends[i+1]-first]...)
		}
	}

	out := buffersOf(offsets)
	for part, text := range texts {
		out[part].buffers = append(out[part].buffers, memory.NewBufferBytes(text))
	}
	return out, nil
}

// textOf returns a string or binary array's offsets, and its data buffer starting at the first value.
func textOf(a arrow.Array) (offsets []int32, data []byte) {
	switch a := Storage(a).(type) {
	case *array.String:
		return a.ValueOffsets(), a.ValueBytes()
	case *array.Binary:
		return a.ValueOffsets(), a.ValueBytes()
	}
	panic("BUG: expected a string or binary array, got " + a.DataType().String())
}

// divideOffsets computes each partition's Arrow offsets when a string or list column is split by partition. n rows have
// n+1 offsets.
func divideOffsets(d Division, of func(batch int) []int32) ([][]int32, error) {
	out := make([][]int32, len(d.rows))
	for part, rows := range d.rows {
		out[part] = make([]int32, 1, rows+1)
	}
	for b, to := range d.to {
		if len(to) == 0 {
			continue
		}
		offsets := of(b)
		for i, part := range to {
			ends := out[part]
			end := int64(ends[len(ends)-1]) + int64(offsets[i+1]-offsets[i])
			if end > math.MaxInt32 {
				return nil, tooManyBytes(len(ends))
			}
			out[part] = append(ends, int32(end))
		}
	}
	return out, nil
}

// divideFields scatters a struct column to its partitions, field by field.
func divideFields(d Division, t *arrow.StructType, batches []arrow.Array) ([]partValues, error) {
	out := make([]partValues, len(d.rows))
	for i, f := range t.Fields() {
		fields := make([]arrow.Array, len(batches))
		for b, a := range batches {
			fields[b] = a.(*array.Struct).Field(i)
		}
		parts, err := d.Divide(f.Type, fields)
		if err != nil {
			return nil, err
		}
		for part, values := range parts {
			out[part].children = append(out[part].children, values.Data())
		}
	}
	return out, nil
}

// divideLists scatters a list or map column's rows, with their elements, to their partitions.
func divideLists(d Division, t arrow.ListLikeType, batches []arrow.Array) ([]partValues, error) {
	offsets, err := divideOffsets(d, func(b int) []int32 { return storedOffsets(batches[b]) })
	if err != nil {
		return nil, err
	}

	elements := make([]arrow.Array, len(batches))
	elementsTo := make([][]uint32, len(batches))
	for b, to := range d.to {
		lists := batches[b].(array.ListLike)
		if len(to) == 0 {
			elements[b] = lists.ListValues()
			continue
		}
		ends := storedOffsets(lists)
		elements[b] = array.NewSlice(lists.ListValues(), int64(ends[0]), int64(ends[len(to)]))
		elementsTo[b] = make([]uint32, 0, elements[b].Len())
		for i, part := range to {
			for range ends[i+1] - ends[i] {
				elementsTo[b] = append(elementsTo[b], part)
			}
		}
	}
	parts, err := NewDivision(elementsTo, len(d.rows)).Divide(t.Elem(), elements)
	if err != nil {
		return nil, err
	}

	out := buffersOf(offsets)
	for part, values := range parts {
		out[part].children = []arrow.ArrayData{values.Data()}
	}
	return out, nil
}

// storedOffsets returns the n+1 offsets of n lists.
func storedOffsets(a arrow.Array) []int32 {
	d := a.Data()
	return as[int32](d.Buffers()[1].Bytes())[d.Offset() : d.Offset()+d.Len()+1]
}
