package part

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/tarnlake/tarn/internal/schema"
)

// alignment is the buffer alignment in an Arrow file, in bytes.
const alignment = 64

func aligned(n int) int { return (n + alignment - 1) &^ (alignment - 1) }

func pad(b []byte) []byte { return append(b, make([]byte, aligned(len(b))-len(b))...) }

// arrowBody writes the buffers of a record batch. Arrow leaves the bytes under a null undefined, so they differ between
// scans. To make the output deterministic, a null is written as zeros, an empty string or an empty list.
type arrowBody struct {
	b       []byte
	start   int        // offset of the body in b
	nodes   [][2]int64 // length and nulls of each array
	buffers [][2]int64 // offset and length
}

// arrayRun is the range [from, to) of an Arrow array. A nil array stands for that many nulls.
type arrayRun struct {
	a        arrow.Array
	from, to int
}

func wholeRuns(arrays []arrow.Array) (runs []arrayRun) {
	for _, a := range arrays {
		runs = append(runs, arrayRun{a, 0, a.Len()})
	}
	return runs
}

// splitNulls splits array ranges so that each range is either all null or free of nulls.
func splitNulls(runs []arrayRun) (out []arrayRun, length, nulls int) {
	for _, r := range runs {
		length += r.to - r.from
		if r.a != nil && r.a.NullN() == 0 {
			out = append(out, r)
			continue
		}
		for from := r.from; from < r.to; {
			next := arrayRun{r.a, from, from + 1}
			null := r.a == nil || r.a.IsNull(from)
			for next.to < r.to && (r.a == nil || r.a.IsNull(next.to) == null) {
				next.to++
			}
			if null {
				next.a = nil
				nulls += next.to - from
			}
			out = append(out, next)
			from = next.to
		}
	}
	return out, length, nulls
}

// column writes the Arrow IPC buffers for an array of type t and for its child arrays.
func (w *arrowBody) column(t arrow.DataType, runs []arrayRun) {
	runs, length, nulls := splitNulls(runs)
	w.nodes = append(w.nodes, [2]int64{int64(length), int64(nulls)})
	w.buffer(func() {
		if nulls > 0 {
			w.bits(runs, length, func(bits []byte, at int, r arrayRun) {
				bitutil.SetBitsTo(bits, int64(at), int64(r.to-r.from), true)
			})
		}
	})

	switch t := schema.StorageType(t).(type) {
	case *arrow.BooleanType:
		w.buffer(func() { w.bits(runs, length, copyBools) })
	case *arrow.StringType, *arrow.BinaryType:
		w.buffer(func() { w.offsets(runs) })
		w.buffer(func() { w.texts(runs) })
	case *arrow.StructType:
		for i, f := range t.Fields() {
			w.column(f.Type, fieldRuns(runs, i))
		}
	case arrow.ListLikeType:
		w.buffer(func() { w.offsets(runs) })
		w.column(t.Elem(), elementRuns(runs))
	default:
		w.buffer(func() { w.writeFixedWidth(runs, schema.BitWidth(t)/8) })
	}
}

// buffer calls write, registers the appended bytes as one Arrow IPC buffer, and pads them to the alignment.
func (w *arrowBody) buffer(write func()) {
	at := len(w.b)
	write()
	w.buffers = append(w.buffers, [2]int64{int64(at - w.start), int64(len(w.b) - at)})
	w.b = pad(w.b)
}

// bits writes a bitmap buffer, calling set for each non-null array range.
func (w *arrowBody) bits(runs []arrayRun, length int, set func(bits []byte, at int, r arrayRun)) {
	start := len(w.b)
	w.b = append(w.b, make([]byte, (length+7)/8)...)
	at := 0
	for _, r := range runs {
		if r.a != nil {
			set(w.b[start:], at, r)
		}
		at += r.to - r.from
	}
}

func copyBools(bits []byte, at int, r arrayRun) {
	values := r.a.(*array.Boolean)
	for i := r.from; i < r.to; i++ {
		if values.Value(i) {
			bitutil.SetBit(bits, at+i-r.from)
		}
	}
}

func (w *arrowBody) writeFixedWidth(runs []arrayRun, width int) {
	for _, r := range runs {
		n := (r.to - r.from) * width
		if r.a == nil {
			w.b = append(w.b, make([]byte, n)...)
		} else if n > 0 {
			data := r.a.Data()
			values := data.Buffers()[1].Bytes()
			w.b = append(w.b, values[(data.Offset()+r.from)*width:][:n]...)
		}
	}
}

// offsetsOf returns the n+1 Arrow offsets for an array range of n non-null strings or lists.
func offsetsOf(r arrayRun) []int32 {
	if r.from == r.to {
		return []int32{0}
	}
	data := r.a.Data()
	offsets := arrow.Int32Traits.CastFromBytes(data.Buffers()[1].Bytes())
	return offsets[data.Offset():][r.from : r.to+1]
}

func (w *arrowBody) offsets(runs []arrayRun) {
	b := binary.LittleEndian.AppendUint32(w.b, 0)
	end := int32(0)
	for _, r := range runs {
		if r.a == nil {
			for range r.to - r.from {
				b = binary.LittleEndian.AppendUint32(b, uint32(end))
			}
			continue
		}
		offsets := offsetsOf(r)
		shift := end - offsets[0]
		for _, at := range offsets[1:] {
			b = binary.LittleEndian.AppendUint32(b, uint32(at+shift))
		}
		end = offsets[len(offsets)-1] + shift
	}
	w.b = b
}

func (w *arrowBody) texts(runs []arrayRun) {
	for _, r := range runs {
		if r.a == nil {
			continue
		}
		offsets := offsetsOf(r)
		from := offsets[0]
		to := offsets[len(offsets)-1]
		if from < to {
			w.b = append(w.b, r.a.Data().Buffers()[2].Bytes()[from:to]...)
		}
	}
}

// fieldRuns returns the array ranges for one struct field, which is null wherever the struct is null.
func fieldRuns(structs []arrayRun, field int) []arrayRun {
	out := make([]arrayRun, len(structs))
	for i, r := range structs {
		out[i] = r
		if r.a != nil {
			out[i].a = r.a.(*array.Struct).Field(field)
		}
	}
	return out
}

// elementRuns returns the child array ranges that hold the elements of lists or maps.
func elementRuns(lists []arrayRun) (out []arrayRun) {
	for _, r := range lists {
		if r.a != nil {
			offsets := offsetsOf(r)
			elements := r.a.(array.ListLike).ListValues()
			out = append(out, arrayRun{elements, int(offsets[0]), int(offsets[len(offsets)-1])})
		}
	}
	return out
}
