package eval

import (
	mathbits "math/bits"

	"github.com/tarnlake/tarn/internal/seeded"
)

// Hash tables that number distinct keys in the order of their first appearance. They take
// a third of the memory of Go's maps, and half the time. Memory limits the number of groups
// of a query.

// slots is the bucket array of an open-addressing hash table. Each slot holds a key's id plus one, or 0 if it is free. At most
// half of the slots are used.
type slots struct {
	table []uint32
	shift uint
}

const minSlots = 8

// grow resizes the hash table for more than n keys. It reports whether it reallocated, in which case all keys must be inserted
// again.
func (s *slots) grow(n int) bool {
	if 2*n < len(s.table) {
		return false
	}
	size := max(minSlots, 2*len(s.table))
	for size <= 2*n {
		size *= 2
	}
	s.table = make([]uint32, size)
	s.shift = uint(64 - mathbits.Len(uint(size-1)))
	return true
}

// insert stores the key id n in the hash table, by linear probing.
func (s *slots) insert(hash uint64, n int) {
	at := hash >> s.shift
	for s.table[at] != 0 {
		at = (at + 1) & uint64(len(s.table)-1)
	}
	s.table[at] = uint32(n + 1)
}

// IntKeys assigns consecutive ids, from 0, to distinct int64 values. Dense values are looked up in a directly indexed array
// instead of a hash table. The zero value is an empty table.
type IntKeys struct {
	slots
	Keys []int64 // by number

	base   int64
	direct []uint32 // the number plus one of each value from base on; nil: use slots
}

const (
	directSlotsPerKey = 16   // largest range of the values, divided by their number
	minDirectKeys     = 1024 // smaller tables use slots

	cachedSlots = 8 << 20 // up to this array size, the range may be four times as large
)

func hashInt(v int64) uint64 { return seeded.Mixed(uint64(v)) }

// Number returns v's id in the hash table, adding v if it is new, and reports whether it was.
func (t *IntKeys) Number(v int64) (n int32, fresh bool) {
	if at := uint64(v) - uint64(t.base); at < uint64(len(t.direct)) {
		if k := t.direct[at]; k != 0 {
			return int32(k - 1), false
		}
		t.Keys = append(t.Keys, v)
		t.direct[at] = uint32(len(t.Keys))
		return int32(len(t.Keys) - 1), true
	}
	return t.search(v)
}

// Reserve presizes an empty hash table for values that will be added: if they are dense, it switches to a directly indexed
// array.
func (t *IntKeys) Reserve(values []int64) {
	if len(t.Keys) > 0 || len(values) < minDirectKeys {
		return
	}
	if lo, hi := RangeOfInts(values); uint64(hi)-uint64(lo) < 4*uint64(len(values)) {
		t.base = lo
		t.direct = make([]uint32, uint64(hi)-uint64(lo)+1)
	}
}

// NumberAll sets out to each value's id in the hash table, adding new values.
func (t *IntKeys) NumberAll(out []int32, values []int64) {
	t.Reserve(values)
	for i, v := range values {
		if at := uint64(v) - uint64(t.base); at < uint64(len(t.direct)) && t.direct[at] != 0 {
			out[i] = int32(t.direct[at] - 1)
			continue
		}
		out[i], _ = t.Number(v)
	}
}

// makeDirect replaces the hash table with a directly indexed array if its keys and v are dense enough, and reports whether it
// did.
func (t *IntKeys) makeDirect(v int64) bool {
	lo, hi := RangeOfInts(t.Keys)
	lo = min(lo, v)
	hi = max(hi, v)
	room := uint64(directSlotsPerKey) * uint64(len(t.Keys))
	room = max(room, min(4*room, cachedSlots))
	if uint64(hi)-uint64(lo) >= room/2 { // the other half is for growth
		return false
	}

	size := uint64(hi) - uint64(lo) + 1
	spare := min(size, room-size) // new keys often continue in the same direction
	t.base = lo
	if v == lo && uint64(lo)-1<<63 >= spare {
		t.base -= int64(spare)
	}

	t.direct = make([]uint32, size+spare)
	t.slots = slots{}
	for i, k := range t.Keys {
		t.direct[uint64(k)-uint64(t.base)] = uint32(i + 1)
	}

	return true
}

// search is the slow path of Number: it finds or adds a value outside the directly indexed array, usually by hashing.
func (t *IntKeys) search(v int64) (n int32, fresh bool) {
	if n := len(t.Keys); n >= minDirectKeys && (t.direct != nil || 2*(n+1) >= len(t.table)) {
		if t.makeDirect(v) {
			return t.Number(v)
		}
		if t.direct != nil { // the slots do not have its keys
			t.base = 0
			t.direct = nil
			t.slots = slots{}
		}
	}

	if t.grow(len(t.Keys) + 1) {
		for i, k := range t.Keys {
			t.insert(hashInt(k), i)
		}
	}

	for at := hashInt(v) >> t.shift; ; at = (at + 1) & uint64(len(t.table)-1) {
		k := t.table[at]
		if k == 0 {
			t.Keys = append(t.Keys, v)
			t.table[at] = uint32(len(t.Keys))
			return int32(len(t.Keys) - 1), true
		}
		if t.Keys[k-1] == v {
			return int32(k - 1), false
		}
	}
}

// Bytes returns the hash table's memory use.
func (t *IntKeys) Bytes() int64 {
	return 4*int64(len(t.table)+len(t.direct)) + 8*int64(cap(t.Keys))
}

// TextKeys is a hash table that assigns consecutive ids, from 0, to distinct strings. It copies them. The zero value is an
// empty table.
type TextKeys struct {
	slots
	Keys   []string // by number; the table owns their memory
	hashes []uint32 // by number: the high 32 bits of the hash
	chunk  []byte   // memory for the next keys
	held   int64    // bytes of all chunks
}

const keyChunkBytes = 64 << 10

// Number returns v's id in the hash table, adding v if it is new, and reports whether it was.
func (t *TextKeys) Number(v string) (n int32, fresh bool) {
	if t.grow(len(t.Keys) + 1) {
		for i, h := range t.hashes {
			t.insert(uint64(h)<<32, i)
		}
	}

	hash := uint32(seeded.String(v) >> 32)
	for at := uint64(hash) << 32 >> t.shift; ; at = (at + 1) & uint64(len(t.table)-1) {
		k := t.table[at]
		if k == 0 {
			t.Keys = append(t.Keys, t.store(v))
			t.hashes = append(t.hashes, hash)
			t.table[at] = uint32(len(t.Keys))
			return int32(len(t.Keys) - 1), true
		}
		if t.hashes[k-1] == hash && t.Keys[k-1] == v {
			return int32(k - 1), false
		}
	}
}

// store copies v into the hash table's memory.
func (t *TextKeys) store(v string) string {
	if len(v) > cap(t.chunk)-len(t.chunk) {
		size := min(keyChunkBytes, max(256, int(t.held))) // small tables stay small
		if len(v) > size/4 {
			t.held += int64(len(v))
			return ViewString([]byte(v))
		}
		t.chunk = make([]byte, 0, size)
		t.held += int64(size)
	}
	start := len(t.chunk)
	t.chunk = append(t.chunk, v...)
	return ViewString(t.chunk[start:len(t.chunk):len(t.chunk)])
}

// Bytes returns the hash table's memory use.
func (t *TextKeys) Bytes() int64 {
	return 4*int64(len(t.table)) + 16*int64(cap(t.Keys)) + 4*int64(cap(t.hashes)) + t.held
}
