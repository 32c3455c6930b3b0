package eval

import (
	mathbits "math/bits"
	"slices"

	"github.com/tarnlake/tarn/internal/seeded"
)

// Hash tables that number distinct keys in the order of their first appearance. They take
// a third of the memory of Go's maps, and half the time. Memory limits the number of groups
// of a query.

// slots is the bucket array of an open-addressing hash table with 32-bit hashes. The high bits of a hash select the
// slot. A slot holds the remaining bits of the hash (the tag) above the key's id plus one, or 0 if it is free.
// Collisions thus rarely read a key. At most half of the slots are used, and at most a quarter of a table that fits the
// CPU cache.
type slots struct {
	table []uint32
	bits  uint8 // log2 of the table size
}

const (
	minSlots    = 8
	sparseSlots = 1 << 17 // a smaller table grows when it is a quarter full
)

// holdsKeys reports whether a table of the given size has room for more than n keys.
func holdsKeys(size, n int) bool { return 4*n < size || (2*n < size && size >= sparseSlots) }

// lookupBatch is the number of keys that are looked up together. Each step of a lookup runs for all of them, without
// branches, so that the processor overlaps their cache misses:
//
//  1. hash the keys;
//  2. take a candidate id from the first two slots of each hash;
//  3. compare each key with its candidate, and list the misses.
//
// Only the misses, which are mostly new keys, are then probed one by one.
const lookupBatch = 256

// lookup is the memory for a batch of lookups.
type lookup struct {
	hashes      [lookupBatch]uint32
	differences [lookupBatch]int64 // 0 if the key equals its candidate
	misses      [lookupBatch]uint8
}

// listMisses returns the first n keys that differ from their candidates.
func (l *lookup) listMisses(n int) []uint8 {
	count := uint64(0)
	for i, difference := range l.differences[:n] {
		l.misses[uint8(count)] = uint8(i)
		count += Bit(difference != 0)
	}
	return l.misses[:count]
}

// allMisses lists n keys as misses, for an empty table.
func (l *lookup) allMisses(n int) []uint8 {
	for i := range n {
		l.misses[i] = uint8(i)
	}
	return l.misses[:n]
}

// grow resizes the hash table for more than n keys. It reports whether it reallocated, in which case all keys must be
// inserted again.
func (s *slots) grow(n int) bool {
	if holdsKeys(len(s.table), n) {
		return false
	}
	size := max(minSlots, 2*len(s.table))
	for !holdsKeys(size, n) {
		size *= 2
	}
	s.table = make([]uint32, size)
	s.bits = uint8(mathbits.Len(uint(size - 1)))
	return true
}

// home returns the first slot to probe for a hash.
func (s *slots) home(hash uint32) uint32 { return hash >> ((32 - s.bits) & 31) }

// probe searches linearly from slot at for a key with the hash's tag. It returns the key's slot and id, or a free slot
// and -1.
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

// load sets out to the entry in each hash's first slot. It serves as a prefetch: the shorter a loop, the more cache
// misses overlap.
//
//go:noinline
func (s *slots) load(out []int32, hashes []uint32) {
	table := s.table
	out = out[:len(hashes)]
	for i, hash := range hashes {
		out[i] = int32(table[uint64(hash)*uint64(len(table))>>32])
	}
}

// candidates sets out to the id of a key with each hash's tag, or to 0 if the first two slots have none.
func (s *slots) candidates(out []int32, hashes []uint32) {
	s.load(out, hashes)
	table := s.table
	mask := uint32(len(table) - 1)
	out = out[:len(hashes)]
	for i, hash := range hashes {
		both := uint64(hash) * uint64(len(table)) // the first slot above the tag
		tag := uint32(both)
		id := min(uint32(out[i])^tag, table[(uint32(both>>32)+1)&mask]^tag) - 1 // an equal tag cancels out
		if id >= mask {
			id = 0
		}
		out[i] = int32(id)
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

// locateMisses sets out to the id of each miss among a batch of values, or to -1 if the value is absent.
func locateMisses[K comparable](s *slots, keys []K, l *lookup, out []int32, values []K, misses []uint8) {
	for _, i := range misses {
		out[i] = -1
		if s.table != nil {
			_, out[i] = locate(s, keys, values[i], l.hashes[i])
		}
	}
}

// IntKeys assigns consecutive ids, from 0, to distinct int64 values. Dense values are looked up in a directly indexed
// array instead of a hash table. The zero value is an empty table.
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
		t.Keys = append(Grow(t.Keys, 1), v)
		t.direct[at] = uint32(len(t.Keys))
		return int32(len(t.Keys) - 1), true
	}
	return t.search(v)
}

// Reserve presizes an empty hash table for values that will be added: if they are dense, it switches to a directly
// indexed array.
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
	var l lookup
	for batch := range slices.Chunk(values, lookupBatch) {
		for _, i := range t.match(&l, out, batch) {
			out[i], _ = t.Number(batch[i])
		}
		out = out[len(batch):]
	}
}

// find sets out to the ids of a batch of values, or -1 for absent values.
func (t *IntKeys) find(l *lookup, out []int32, values []int64) {
	locateMisses(&t.slots, t.Keys, l, out, values, t.match(l, out, values))
}

// match sets out to the ids of a batch of values, except for the misses, which it returns; see lookupBatch.
func (t *IntKeys) match(l *lookup, out []int32, values []int64) (misses []uint8) {
	out = out[:len(values)]
	differences := l.differences[:len(values)]
	switch keys := t.Keys; {
	case t.direct != nil:
		for i, v := range values {
			entry := uint32(0)
			if at := uint64(v) - uint64(t.base); at < uint64(len(t.direct)) {
				entry = t.direct[at]
			}
			out[i] = int32(entry) - 1
			differences[i] = int64(Bit(entry == 0))
		}
	case len(keys) == 0:
		return l.allMisses(len(values))
	default:
		t.candidates(out, hashInts(&l.hashes, values))
		for i, v := range values {
			differences[i] = keys[out[i]] ^ v
		}
	}
	return l.listMisses(len(values))
}

// makeDirect replaces the hash table with a directly indexed array if its keys and v are dense enough, and reports
// whether it did.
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
	if n := len(t.Keys); n >= minDirectKeys && (t.direct != nil || !holdsKeys(len(t.table), n+1)) {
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
	t.Keys = append(Grow(t.Keys, 1), v)
	return int32(len(t.Keys) - 1), true
}

// rehash inserts all keys into the empty slots.
func (t *IntKeys) rehash() {
	var hashes [lookupBatch]uint32
	for from := 0; from < len(t.Keys); from += lookupBatch {
		t.insertAll(hashInts(&hashes, t.Keys[from:min(len(t.Keys), from+lookupBatch)]), from)
	}
}

// Grow is slices.Grow for the columns of a hash table. They grow by half, because the quarter that append adds would
// copy each element four times.
func Grow[T any](s []T, n int) []T {
	if n > cap(s)-len(s) {
		return append(make([]T, 0, len(s)+max(n, len(s)/2, 8)), s...)
	}
	return s
}

// Bytes returns the hash table's memory use.
func (t *IntKeys) Bytes() int64 {
	return 4*int64(len(t.table)+len(t.direct)) + 8*int64(cap(t.Keys))
}

// TextKeys is a hash table that assigns consecutive ids, from 0, to distinct strings. It copies them. The zero value is
// an empty table.
type TextKeys struct {
	slots
	Keys   []string // by number; the table owns their memory
	hashes []uint32 // by number: the high 32 bits of the hash
	chunk  []byte   // memory for the next keys
	held   int64    // bytes of all chunks
}

const keyChunkBytes = 64 << 10

// Number returns v's id in the hash table, adding v if it is new, and reports whether it was.
func (t *TextKeys) Number(v string) (n int32, fresh bool) { return t.number(v, hashText(v)) }

func (t *TextKeys) number(v string, hash uint32) (n int32, fresh bool) {
	if t.grow(len(t.Keys) + 1) {
		for from := 0; from < len(t.hashes); from += lookupBatch {
			t.insertAll(t.hashes[from:min(len(t.hashes), from+lookupBatch)], from)
		}
	}

	slot, id := locate(&t.slots, t.Keys, v, hash)
	if id >= 0 {
		return id, false
	}
	t.insert(hash, slot, len(t.Keys))
	t.Keys = append(Grow(t.Keys, 1), t.store(v))
	t.hashes = append(Grow(t.hashes, 1), hash)
	return int32(len(t.Keys) - 1), true
}

// AddAll adds the new values.
func (t *TextKeys) AddAll(values []string) {
	if len(values) < fewLookups {
		for _, v := range values {
			t.Number(v)
		}
		return
	}

	var l lookup
	var ids [lookupBatch]int32
	for batch := range slices.Chunk(values, lookupBatch) {
		for _, i := range t.match(&l, ids[:], batch) {
			t.number(batch[i], l.hashes[i])
		}
	}
}

// fewLookups is the number of keys below which setting up a batch takes longer than it saves.
const fewLookups = 16

func hashText(v string) uint32 { return uint32(seeded.String(v) >> 32) }

// find sets out to the ids of a batch of values, or -1 for absent values.
func (t *TextKeys) find(l *lookup, out []int32, values []string) {
	locateMisses(&t.slots, t.Keys, l, out, values, t.match(l, out, values))
}

// match is like IntKeys.match. Two extra steps bring the candidates into the cache: their headers, then their bytes.
func (t *TextKeys) match(l *lookup, out []int32, values []string) (misses []uint8) {
	for i, v := range values {
		l.hashes[i] = hashText(v)
	}
	if len(t.Keys) == 0 {
		return l.allMisses(len(values))
	}
	t.candidates(out, l.hashes[:len(values)])

	var keys [lookupBatch]string
	for i, id := range out[:len(values)] {
		keys[i] = t.Keys[id]
	}
	var ends [lookupBatch]byte
	for i, key := range keys[:len(values)] {
		ends[i] = xorOfEnds(key)
	}

	for i, v := range values {
		l.differences[i] = int64(Bit(ends[i] != xorOfEnds(v) || keys[i] != v))
	}
	return l.listMisses(len(values))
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
