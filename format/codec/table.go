package codec

import (
	"bytes"
	"math/bits"

	"github.com/tarnlake/tarn/internal/seeded"
)

// Hash tables that assign numbers to distinct values in the order of first
// appearance. They are reused from block to block. They stop when there are too
// many values for a dictionary.

// hashSlots is an open-addressing hash table for building a dictionary. An element is a dictionary code plus one; 0 is
// free.
type hashSlots struct {
	table []uint32
	shift uint
}

// reset empties the hash table and sizes it so that limit values fill at most half of it.
func (s *hashSlots) reset(limit int) {
	size := 1 << bits.Len(uint(2*limit-1))
	if cap(s.table) < size {
		s.table = make([]uint32, size)
	}
	s.table = s.table[:size]
	clear(s.table)
	s.shift = uint(64 - bits.Len(uint(size-1)))
}

// wordTable is a hash table that assigns dictionary codes to distinct integers.
type wordTable struct {
	hashSlots
	keys  []uint64 // the key of each number
	codes []uint32 // the number of each row's key
	limit int
}

// build empties the integer dictionary's hash table and calls fill to add the values of n rows. It returns false if
// there are more than limit distinct values.
func (t *wordTable) build(n, limit int, fill func(*wordTable) bool) bool {
	t.reset(limit)
	t.limit = limit
	t.keys = t.keys[:0]
	t.codes = resized(t.codes, n)
	return fill(t)
}

func resized(v []uint32, n int) []uint32 {
	if cap(v) < n {
		return make([]uint32, n)
	}
	return v[:n]
}

// add returns the dictionary code of x, or false if the table is full.
func (t *wordTable) add(x uint64) (uint32, bool) {
	mask := uint64(len(t.table) - 1)
	for at := seeded.Word(x) >> t.shift; ; at = (at + 1) & mask {
		k := t.table[at]
		if k == 0 {
			if len(t.keys) == t.limit {
				return 0, false
			}
			t.keys = append(t.keys, x)
			t.table[at] = uint32(len(t.keys))
			return uint32(len(t.keys) - 1), true
		}
		if t.keys[k-1] == x {
			return k - 1, true
		}
	}
}

// stringTable is a hash table that assigns dictionary codes to distinct byte strings.
type stringTable struct {
	hashSlots
	keys   []stringKey // the key of each number
	codes  []uint32    // the number of each row's key
	limit  int
	stored int // bytes of all keys
}

type stringKey struct {
	hash  uint64
	value []byte
}

func (t *stringTable) reset(n, limit int) {
	t.hashSlots.reset(limit)
	t.limit = limit
	t.stored = 0
	clear(t.keys) // do not keep the memory of the last block alive
	t.keys = t.keys[:0]
	t.codes = resized(t.codes, n)
}

// add returns the dictionary code of v, or false if the table is full. The table retains v until it is reset.
func (t *stringTable) add(v []byte) (uint32, bool) {
	hash := seeded.Bytes(v)
	mask := uint64(len(t.table) - 1)
	for at := hash >> t.shift; ; at = (at + 1) & mask {
		k := t.table[at]
		if k == 0 {
			if len(t.keys) == t.limit {
				return 0, false
			}
			t.keys = append(t.keys, stringKey{hash, v})
			t.stored += len(v)
			t.table[at] = uint32(len(t.keys))
			return uint32(len(t.keys) - 1), true
		}
		if key := &t.keys[k-1]; key.hash == hash && bytes.Equal(key.value, v) {
			return k - 1, true
		}
	}
}
