package eval

import (
	mathbits "math/bits"
	"slices"

	"github.com/tarnlake/tarn/internal/seeded"
)

// Hash tables that number distinct keys in the order of their first appearance. They take
// a third of the memory of Go's maps, and half the time. Memory limits the number of groups
// of a query.

// slots is the bucket array of an open-addressing hash table with 32-bit hashes. The high bits of a hash select the slot. A slot
// holds the remaining bits of the hash (the tag) above the key's id plus one, or 0 if it is free. Collisions thus rarely read a key.
// At most half of the slots are used.
type slots struct {
	table []uint32
	bits  uint8 // log2 of the table size
}

const minSlots = 8

// lookupBatch is the number of keys that are looked up together. Each step of a lookup runs for all of them before the next step,
// so that the processor overlaps their cache misses.
const lookupBatch = 256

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
	s.bits = uint8(mathbits.Len(uint(size - 1)))
	return true
}

// home returns the first slot to probe for a hash.
func (s *slots) home(hash uint32) uint32 { return hash >> ((32 - s.bits) & 31) }

// probe searches linearly from slot at for a key with the hash's tag. It returns the key's slot and id, or a free slot and -1.
func (s *slots) probe(hash, at uint32) (slot uint32, id int32) {
	mask := uint32(len(s.table) - 1)
	for tag := hash << (s.bits & 31); ; at++ {
		if entry := s.table[at&mask]; entry == 0 || entry^tag <= mask {
			return at & mask, int32(entry&mask) - 1
		}
	}
}

// insert stores a key's id in the first free slot from at.
func (s *slots) insert(hash, at uint32, id int) {
	for s.table[at] != 0 {
		at = (at + 1) & uint32(len(s.table)-1)
	}
	s.table[at] = hash<<(s.bits&31) | uint32(id+1)
}

// insertAll stores consecutive ids from first for a batch of hashes.
func (s *slots) insertAll(hashes []uint32, first int) {
	var entries [lookupBatch]int32
	s.load(entries[:], hashes)
	for i, hash := range hashes {
		s.insert(hash, s.home(hash), first+i)
	}
}

// load sets out to the entry in each hash's first slot. Because the loop has no branch, it also serves as a prefetch.
//
//go:noinline
func (s *slots) load(out []int32, hashes []uint32) {
	for i, hash := range hashes {
		out[i] = int32(s.table[s.home(hash)])
	}
}

// candidates sets out to the id of the first key with each hash's tag, or -1.
func (s *slots) candidates(out []int32, hashes []uint32) {
	if s.table == nil {
		for i := range hashes {
			out[i] = -1
		}
		return
	}
	s.load(out, hashes)
	for i, hash := range hashes {
		_, out[i] = s.probe(hash, s.home(hash))
	}
}

// locate returns the slot and id of v among a table's keys, or a free slot and -1.
func locate[K comparable](s *slots, keys []K, v K, hash uint32) (slot uint32, id int32) {
	slot, id = s.probe(hash, s.home(hash))
	for id >= 0 && keys[id] != v {
		slot, id = s.probe(hash, slot+1)
	}
	return slot, id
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

func hashInt(v int64) uint32 { return uint32(seeded.Mixed(uint64(v)) >> 32) }

// hashInts returns the hashes of a batch of values, in dst.
func hashInts(dst *[lookupBatch]uint32, values []int64) []uint32 {
	for i, v := range values {
		dst[i] = hashInt(v)
	}
	return dst[:len(values)]
}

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
	for batch := range slices.Chunk(values, lookupBatch) {
		t.find(out, batch)
		for i, v := range batch {
			if out[i] < 0 {
				out[i], _ = t.Number(v)
			}
		}
		out = out[len(batch):]
	}
}

// find sets out to the ids of a batch of values, or -1 for absent values.
func (t *IntKeys) find(out []int32, values []int64) {
	if t.direct != nil {
		for i, v := range values {
			out[i] = -1
			if at := uint64(v) - uint64(t.base); at < uint64(len(t.direct)) {
				out[i] = int32(t.direct[at]) - 1
			}
		}
		return
	}

	var hashes [lookupBatch]uint32
	t.candidates(out, hashInts(&hashes, values))
	for i, v := range values {
		if id := out[i]; id >= 0 && t.Keys[id] != v {
			_, out[i] = locate(&t.slots, t.Keys, v, hashes[i])
		}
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
		t.rehash()
	}

	hash := hashInt(v)
	slot, id := locate(&t.slots, t.Keys, v, hash)
	if id >= 0 {
		return id, false
	}
	t.insert(hash, slot, len(t.Keys))
	t.Keys = append(t.Keys, v)
	return int32(len(t.Keys) - 1), true
}

// rehash inserts all keys into the empty slots.
func (t *IntKeys) rehash() {
	var hashes [lookupBatch]uint32
	for from := 0; from < len(t.Keys); from += lookupBatch {
		t.insertAll(hashInts(&hashes, t.Keys[from:min(len(t.Keys), from+lookupBatch)]), from)
	}
	t.Keys = slices.Grow(t.Keys, min(maxSpareKeys, len(t.table)/2-len(t.Keys)))
}

// maxSpareKeys limits the keys that are allocated ahead when a hash table grows, which saves copying them repeatedly.
const maxSpareKeys = 1 << 18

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
		for from := 0; from < len(t.hashes); from += lookupBatch {
			t.insertAll(t.hashes[from:min(len(t.hashes), from+lookupBatch)], from)
		}
	}

	hash := hashText(v)
	slot, id := locate(&t.slots, t.Keys, v, hash)
	if id >= 0 {
		return id, false
	}
	t.insert(hash, slot, len(t.Keys))
	t.Keys = append(t.Keys, t.store(v))
	t.hashes = append(t.hashes, hash)
	return int32(len(t.Keys) - 1), true
}

// AddAll adds the new values.
func (t *TextKeys) AddAll(values []string) {
	var ids [lookupBatch]int32
	for batch := range slices.Chunk(values, lookupBatch) {
		t.find(ids[:], batch)
		for i, v := range batch {
			if ids[i] < 0 {
				t.Number(v)
			}
		}
	}
}

func hashText(v string) uint32 { return uint32(seeded.String(v) >> 32) }

// find sets out to the ids of a batch of values, or -1 for absent values.
func (t *TextKeys) find(out []int32, values []string) {
	var hashes [lookupBatch]uint32
	for i, v := range values {
		hashes[i] = hashText(v)
	}
	t.candidates(out, hashes[:len(values)])

	var ends [lookupBatch]byte // comparing them first brings the keys into the cache
	for i, id := range out[:len(values)] {
		if id >= 0 {
			ends[i] = xorOfEnds(t.Keys[id])
		}
	}
	for i, v := range values {
		if id := out[i]; id >= 0 && (ends[i] != xorOfEnds(v) || t.Keys[id] != v) {
			_, out[i] = locate(&t.slots, t.Keys, v, hashes[i])
		}
	}
}

// xorOfEnds combines the first and the last byte of s.
func xorOfEnds(s string) byte {
	if s == "" {
		return 0
	}
	return s[0] ^ s[len(s)-1]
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
