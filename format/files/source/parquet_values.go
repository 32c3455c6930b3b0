package source

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/tarnlake/tarn/internal/schema"
)

// flatValues builds the Arrow buffers of a flatColumn. A result of false means that the page is damaged.
type flatValues interface {
	// setDictionary takes n plain values. It retains data.
	setDictionary(data []byte, n int) bool
	// begin starts an array.
	begin(rows int)
	appendPlain(data []byte, n int) (rest []byte, ok bool)
	appendCodes(codes []uint32) bool
	// spread inserts nulls among the last n values, where levels has 0.
	spread(levels []uint32, n int)
	// finish returns the buffers that follow the validity bitmap.
	finish() []*memory.Buffer
}

// newFlatValues returns the builder for a column that arrow-go reads as type t, and the type that it builds. It returns
// nil for other types.
func newFlatValues(physical parquet.Type, t arrow.DataType, mem memory.Allocator) (flatValues, arrow.DataType) {
	id := t.ID()
	acceptsInt32 := id == arrow.INT32 || id == arrow.DATE32 || id == arrow.DECIMAL128
	acceptsInt64 := id == arrow.INT64 || id == arrow.TIMESTAMP || id == arrow.DECIMAL128
	switch {
	case physical == parquet.Types.Int32 && acceptsInt32, physical == parquet.Types.Float:
		return &flatWords[int32]{isDecimal: id == arrow.DECIMAL128}, t
	case physical == parquet.Types.Int64 && acceptsInt64, physical == parquet.Types.Double:
		return &flatWords[int64]{isDecimal: id == arrow.DECIMAL128}, t
	case physical == parquet.Types.ByteArray:
		if t, err := schema.Canonical(t); err == nil && (t.ID() == arrow.STRING || t.ID() == arrow.BINARY) {
			return &flatStrings{mem: mem}, t
		}
	}
	return nil, nil
}

// flatWords builds an array from values of 4 or 8 bytes.
type flatWords[T int32 | int64] struct {
	isDecimal  bool
	dictionary []T
	values     []T
}

// cutWords splits data after n values.
func cutWords[T int32 | int64](data []byte, n int) (words []T, rest []byte, ok bool) {
	words = arrow.GetData[T](data[:len(data):len(data)])
	if n > len(words) {
		return nil, nil, false
	}
	return words[:n], data[len(arrow.GetBytes(words[:n])):], true
}

func (w *flatWords[T]) setDictionary(data []byte, n int) (ok bool) {
	w.dictionary, _, ok = cutWords[T](data, n)
	return ok
}

func (w *flatWords[T]) begin(rows int) { w.values = make([]T, 0, rows) }

func (w *flatWords[T]) appendPlain(data []byte, n int) ([]byte, bool) {
	words, rest, ok := cutWords[T](data, n)
	w.values = append(w.values, words...)
	return rest, ok
}

func (w *flatWords[T]) appendCodes(codes []uint32) bool {
	dictionary := w.dictionary
	out := w.values[len(w.values):][:len(codes)]
	for i, code := range codes {
		if int(code) >= len(dictionary) {
			return false
		}
		out[i] = dictionary[code]
	}
	w.values = w.values[:len(w.values)+len(codes)]
	return true
}

func (w *flatWords[T]) spread(levels []uint32, n int) {
	from := len(w.values) - n
	w.values = w.values[:from+len(levels)]
	out := w.values[from:]
	for i := len(levels) - 1; i >= 0; i-- {
		n -= int(levels[i])
		out[i] = out[n] * T(levels[i])
	}
}

func (w *flatWords[T]) finish() []*memory.Buffer {
	if !w.isDecimal {
		return []*memory.Buffer{memory.NewBufferBytes(arrow.GetBytes(w.values))}
	}
	wide := make([]decimal128.Num, len(w.values))
	for i, v := range w.values {
		wide[i] = decimal128.New(int64(v)>>63, uint64(v))
	}
	return []*memory.Buffer{memory.NewBufferBytes(arrow.GetBytes(wide))}
}

// flatStrings builds a string or binary array.
type flatStrings struct {
	mem        memory.Allocator // limits the size, which a dictionary can multiply
	dictionary [][]byte
	offsets    []int32
	text       []byte
}

// cutString splits data after its first value, which has a length prefix.
func cutString(data []byte) (value, rest []byte, ok bool) {
	if len(data) < 4 || int(binary.LittleEndian.Uint32(data)) > len(data)-4 {
		return nil, nil, false
	}
	end := 4 + int(binary.LittleEndian.Uint32(data))
	return data[4:end], data[end:], true
}

func (s *flatStrings) setDictionary(data []byte, n int) bool {
	s.dictionary = s.dictionary[:0]
	for range n {
		value, rest, ok := cutString(data)
		if !ok {
			return false
		}
		s.dictionary = append(s.dictionary, value)
		data = rest
	}
	return true
}

func (s *flatStrings) begin(rows int) {
	s.offsets = make([]int32, 1, rows+1)
	s.text = s.mem.Allocate(len(s.text) + len(s.text)/8 + shortString)[:0]
}

// reserve makes room for n more bytes of text.
func (s *flatStrings) reserve(n int) {
	if need := len(s.text) + n; need > cap(s.text) {
		s.text = s.mem.Reallocate(max(need, cap(s.text)+cap(s.text)/2), s.text[:cap(s.text)])[:len(s.text)]
	}
}

func (s *flatStrings) appendPlain(data []byte, n int) ([]byte, bool) {
	for range n {
		value, rest, ok := cutString(data)
		if !ok {
			return nil, false
		}
		s.reserve(len(value))
		s.text = append(s.text, value...)
		s.offsets = append(s.offsets, int32(len(s.text)))
		data = rest
	}
	return data, true
}

// shortString is the length up to which a string is copied with a single move, in bytes. The next string overwrites the
// surplus.
const shortString = 16

func (s *flatStrings) appendCodes(codes []uint32) bool {
	dictionary := s.dictionary
	size := 0
	for _, code := range codes {
		if int(code) >= len(dictionary) {
			return false
		}
		size += len(dictionary[code])
	}
	s.reserve(size + shortString)

	at := len(s.text)
	text := s.text[:at+size+shortString]
	ends := s.offsets[len(s.offsets):][:len(codes)]
	for i, code := range codes {
		value := dictionary[code]
		if len(value) <= shortString && cap(value) >= shortString {
			short := [shortString]byte(value[:shortString])
			*(*[shortString]byte)(text[at:]) = short
		} else {
			copy(text[at:], value)
		}
		at += len(value)
		ends[i] = int32(at)
	}
	s.text = text[:at]
	s.offsets = s.offsets[:len(s.offsets)+len(codes)]
	return true
}

func (s *flatStrings) spread(levels []uint32, n int) {
	from := len(s.offsets) - 1 - n
	s.offsets = s.offsets[:from+1+len(levels)]
	out := s.offsets[from:]
	for i := len(levels) - 1; i >= 0; i-- {
		out[i+1] = out[n]
		n -= int(levels[i])
	}
}

func (s *flatStrings) finish() []*memory.Buffer {
	return []*memory.Buffer{memory.NewBufferBytes(arrow.GetBytes(s.offsets)), memory.NewBufferBytes(s.text)}
}
