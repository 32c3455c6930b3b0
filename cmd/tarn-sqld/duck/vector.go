package duck

import (
	"encoding/binary"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/schema"
)

// writer copies the rows [from, to) of a column into a DuckDB vector. It does not set nulls.
type writer func(v duckdb.Vector, values arrow.Array, from, to int)

// writerFor returns a writer from an Arrow type to vectors of type logical, or nil if there is none. DuckDB then
// converts the values itself, which is several times slower, because each vector needs its own schema and memory.
func writerFor(t arrow.DataType, logical duckdb.LogicalType) writer {
	switch schema.StorageType(t).ID() {
	case arrow.INT8, arrow.UINT8:
		return writeFixed[uint8]
	case arrow.INT16, arrow.UINT16:
		return writeFixed[uint16]
	case arrow.INT32, arrow.UINT32, arrow.FLOAT32, arrow.DATE32:
		return writeFixed[uint32]
	case arrow.INT64, arrow.UINT64, arrow.FLOAT64:
		return writeFixed[uint64]
	case arrow.TIMESTAMP:
		if t.(*arrow.TimestampType).Unit == arrow.Microsecond {
			return writeFixed[uint64]
		}
	case arrow.DECIMAL128:
		if !isForeign(t) {
			return decimalWriter(duckdb.DecimalInternalType(logical))
		}
	case arrow.STRING:
		return writeStrings
	}
	return nil
}

// writeFixed copies values that Arrow and DuckDB store alike.
func writeFixed[T any](v duckdb.Vector, values arrow.Array, from, to int) {
	copy(vectorOf[T](v, to-from), fixed[T](values, from, to))
}

// vectorOf returns a DuckDB vector's memory as a Go slice.
func vectorOf[T any](v duckdb.Vector, rows int) []T {
	return unsafe.Slice((*T)(duckdb.VectorGetData(v)), rows)
}

// fixed returns the rows [from, to) of a fixed-width Arrow array as a Go slice, without a copy.
func fixed[T any](values arrow.Array, from, to int) []T {
	data := values.Data()
	stored := data.Buffers()[1].Bytes()
	all := unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(stored))), uintptr(len(stored))/unsafe.Sizeof(*new(T)))
	return all[data.Offset()+from : data.Offset()+to]
}

// decimalWriter returns a writer for decimals, of which DuckDB stores only as many bytes as their type needs.
func decimalWriter(stored duckdb.Type) writer {
	switch stored {
	case duckdb.TypeSmallInt:
		return writeDecimals[int16]
	case duckdb.TypeInteger:
		return writeDecimals[int32]
	case duckdb.TypeBigInt:
		return writeDecimals[int64]
	case duckdb.TypeHugeInt:
		return writeFixed[[2]uint64]
	}
	return nil
}

func writeDecimals[T int16 | int32 | int64](v duckdb.Vector, values arrow.Array, from, to int) {
	out := vectorOf[T](v, to-from)
	if values.DataType().ID() == arrow.DECIMAL64 {
		for i, d := range fixed[int64](values, from, to) {
			out[i] = T(d)
		}
		return
	}
	for i, d := range fixed[[2]int64](values, from, to) { // the lower half comes first
		out[i] = T(d[0])
	}
}

// duckString is DuckDB's string_t. Up to 12 bytes are stored inline; a longer string is a 4-byte prefix and a pointer.
type duckString struct {
	length uint32
	start  [4]byte
	rest   [8]byte
}

const inlineBytes = 12

// text returns the string without a copy.
func (s *duckString) text() string {
	if s.length <= inlineBytes {
		return unsafe.String(&s.start[0], s.length)
	}
	return unsafe.String(*(**byte)(unsafe.Pointer(&s.rest)), s.length)
}

// writeStrings copies all strings at once into one block of the vector's memory, which it allocates as if for a single
// string.
func writeStrings(v duckdb.Vector, values arrow.Array, from, to int) {
	texts := schema.Storage(values).(*array.String)
	offsets := texts.ValueOffsets()[from : to+1]
	data := texts.Data()
	var all []byte
	if b := data.Buffers()[2]; b != nil {
		all = b.Bytes()[offsets[0]:offsets[to-from]]
	}

	out := vectorOf[duckString](v, to-from)
	var address uintptr
	if len(all) > inlineBytes {
		duckdb.UnsafeVectorAssignStringElementLen(v, 0, all)
		address = *(*uintptr)(unsafe.Pointer(&out[0].rest))
	}

	words := vectorOf[[2]uint64](v, to-from)
	for i := range words {
		begin := int(offsets[i] - offsets[0])
		length := uint64(offsets[i+1] - offsets[i])
		start := all[begin:]
		if len(start) < inlineBytes {
			start = append(make([]byte, 0, inlineBytes), start...)[:inlineBytes]
		}
		words[i][0] = length | lowBytes(uint64(binary.LittleEndian.Uint32(start)), length)<<32
		words[i][1] = uint64(address) + uint64(begin)
		if length <= inlineBytes {
			words[i][1] = lowBytes(binary.LittleEndian.Uint64(start[4:]), max(length, 4)-4)
		}
	}
}

// lowBytes keeps n bytes of a word, because DuckDB compares short strings with their padding.
func lowBytes(word, n uint64) uint64 { return word & (1<<(8*n) - 1) }

// writeNulls marks the nulls in a vector, which has none yet.
func writeNulls(v duckdb.Vector, values arrow.Array, from, to int) {
	if values.NullN() == 0 {
		return
	}
	duckdb.VectorEnsureValidityWritable(v)
	bitutil.CopyBitmap(values.NullBitmapBytes(), values.Data().Offset()+from, to-from, validityOf(v, to-from), 0)
}

// validity is a vector's bitmap of non-null rows. It is nil if there is no null.
type validity []byte

func validityOf(v duckdb.Vector, rows int) validity {
	bits := duckdb.VectorGetValidity(v)
	if bits == nil {
		return nil
	}
	return unsafe.Slice((*byte)(bits), (rows+63)/64*8)
}

func (v validity) isValid(row int) bool { return v == nil || bitutil.BitIsSet(v, row) }

func (v validity) setNull(row int) { bitutil.ClearBit(v, row) }
