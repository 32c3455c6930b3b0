package sink

import (
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

const (
	memoBits    = 12
	memoRows    = 128 // are fetched at once
	memoColumns = 64  // wider rows are written without memos, which take 133 KiB each
)

// memo remembers the texts of recent values of a column, because copying a date or a price is several times as fast as writing it. The key
// of a value is its bits.
type memo struct {
	cells [1 << memoBits]memoCell // by hash

	keys [memoRows]uint64   // of the next rows
	near [memoRows]memoCell // the cells of these keys

	rows, misses int
}

type memoCell struct {
	key  uint64
	text short // its last byte is the length; 0: none
}

func (c *memoCell) length() int { return int(c.text.c >> 56) }

// short is a text in words, so that copying it needs no call.
type short struct{ a, b, c uint64 }

const shortBytes = 24

func shortOf(b []byte) short {
	return short{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:]), binary.LittleEndian.Uint64(b[16:])}
}

func (s short) put(b []byte) {
	binary.LittleEndian.PutUint64(b, s.a)
	binary.LittleEndian.PutUint64(b[8:], s.b)
	binary.LittleEndian.PutUint64(b[16:], s.c)
}

func (m *memo) cellOf(key uint64) *memoCell { return &m.cells[key*0x9e3779b97f4a7c15>>(64-memoBits)] }

// fetch looks up some rows together, so that the processor waits for their cells at the same time. It returns false if the values do not
// fit a key, or if most of them are new.
func (m *memo) fetch(a arrow.Array, from, to int) bool {
	if m.misses > 2*len(m.cells)+m.rows/2 || !m.readKeys(a, from, to) {
		return false
	}
	m.rows += to - from
	for i, key := range m.keys[:to-from] {
		cell := m.cellOf(key)
		m.near[i].key = cell.key
		m.near[i].text = cell.text
	}
	return true
}

// remember notes the text of fetched row i.
func (m *memo) remember(i int, text []byte) {
	m.misses++
	if len(text) < shortBytes && cap(text) >= shortBytes {
		s := shortOf(text[:shortBytes])
		s.c = s.c<<8>>8 | uint64(len(text))<<56
		*m.cellOf(m.keys[i]) = memoCell{m.keys[i], s}
	}
}

func (m *memo) readKeys(a arrow.Array, from, to int) bool {
	values := a.Data().Buffers()[1].Bytes()
	from += a.Data().Offset()
	to += a.Data().Offset()
	switch bits := schema.BitWidth(a.DataType()); {
	case bits == 8:
		widen(m.keys[:], values[from:to])
	case bits == 16:
		widen(m.keys[:], arrow.GetData[uint16](values)[from:to])
	case bits == 32:
		widen(m.keys[:], arrow.GetData[uint32](values)[from:to])
	case bits == 64:
		copy(m.keys[:], arrow.GetData[uint64](values)[from:to])
	case a.DataType().ID() == arrow.DECIMAL128:
		return narrow(m.keys[:], arrow.GetData[int64](values)[2*from:2*to])
	default:
		return false
	}
	return true
}

func widen[T uint8 | uint16 | uint32](keys []uint64, values []T) {
	for i, v := range values {
		keys[i] = uint64(v)
	}
}

// narrow copies the lower halves of numbers with 128 bits, and reports whether they tell the upper ones.
func narrow(keys []uint64, halves []int64) bool {
	other := int64(0)
	for i := range len(halves) / 2 {
		keys[i] = uint64(halves[2*i])
		other |= halves[2*i]>>63 ^ halves[2*i+1]
	}
	return other == 0
}
