package sink

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	memoBits    = 12
	memoBytes   = 64 << 10 // cached text at which a memo is reset
	memoRows    = 512      // smaller batches are written without memos
	memoColumns = 64       // wider rows are written without memos, because a memo takes up to 150 KiB
)

// textMemo caches the formatted text of a column's recent values, because looking up a date or a price is several times
// faster than formatting it. The key is the value's bit pattern.
type textMemo struct {
	slots [1 << memoBits]memoSlot // by hash
	texts []byte
	keys  [runRows]uint64 // the keys of the current run; see fetch

	rows, misses int
}

// memoSlot is a hash table entry that locates a value's cached text. Texts are never empty, so the zero value is an
// empty entry.
type memoSlot struct {
	key        uint64
	start, end uint32
}

// fetch prepares lookups in the formatted-value cache: it reads an array's rows [from, to) as 64-bit keys. It returns
// false if the values do not fit 64 bits, or if most lookups miss.
func (m *textMemo) fetch(a arrow.Array, from, to int) bool {
	mostlyMisses := m.misses > 2*len(m.slots)+m.rows/2
	if mostlyMisses || !m.readKeys(a, from, to) {
		return false
	}
	if len(m.texts) > memoBytes {
		clear(m.slots[:])
		m.texts = m.texts[:0]
	}
	m.rows += to - from
	return true
}

// setCells sets the text cells for the non-null rows in r from the formatted-value cache, and formats and caches each
// miss. fetch must be called first; the cells are valid until the next fetch.
func (m *textMemo) setCells(r cellRun, c *lineColumn) {
	for i := m.setKnown(r, 0); i < r.to-r.from; i = m.setKnown(r, i+1) {
		if c.nulls != nil && c.nulls.IsNull(r.from+i) {
			continue
		}
		m.misses++
		start := len(m.texts)
		m.texts = slices.Grow(c.appendCell(m.texts, r.from+i), shortBytes)
		*m.slotOf(m.keys[i]) = memoSlot{m.keys[i], uint32(start), uint32(len(m.texts))}
		r.cells[i*r.width] = m.texts[start:]
	}
}

// setKnown fills text cells from the formatted-value cache, starting at position i, and returns the position of the
// first miss. It has no calls; see joinShort.
//
//go:noinline
func (m *textMemo) setKnown(r cellRun, i int) int {
	texts := m.texts
	for keys := m.keys[:r.to-r.from]; i < len(keys); i++ {
		s := m.slotOf(keys[i])
		if s.key != keys[i] || s.end == 0 {
			break
		}
		r.cells[i*r.width] = texts[s.start:s.end]
	}
	return i
}

func (m *textMemo) slotOf(key uint64) *memoSlot {
	return &m.slots[key*0x9e3779b97f4a7c15>>(64-memoBits)]
}

func (m *textMemo) readKeys(a arrow.Array, from, to int) bool {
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

// narrow copies the low halves of 128-bit numbers, and reports whether all the numbers fit in 64 bits.
func narrow(keys []uint64, halves []int64) bool {
	other := int64(0)
	for i := range len(halves) / 2 {
		keys[i] = uint64(halves[2*i])
		other |= halves[2*i]>>63 ^ halves[2*i+1]
	}
	return other == 0
}
