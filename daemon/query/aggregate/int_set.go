package aggregate

import (
	"iter"
	"math"
	mathbits "math/bits"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/seeded"
)

// intSet is a set of integers, in one of three forms:
//
//   - A small set is a list. Duplicates are removed whenever it has grown enough, with a temporary hash table that
//     stays in the CPU cache. Thousands of sets with their own hash tables would not.
//   - A large, dense set is a bitmap. Bitmaps merge quickly, which matters if every block contains most of the values.
//   - Other sets are hash tables.
type intSet struct {
	list   []int64
	unique int // length of the list's prefix without duplicates

	table  eval.IntKeys
	lo, hi int64 // range of the keys in the table

	base  int64    // value of the first bit; a multiple of 64
	words []uint64 // nil: use the list or the table
	ones  int
}

const (
	rangePerKey = 64   // memory of one hash table key, in bits
	manyKeys    = 1024 // smaller sets are not converted to a bitmap

	listGrowth = 4 // a list is deduplicated at this multiple of its distinct values
	minList    = 32
	maxList    = 4096 // distinct values
)

// dense reports whether a bitmap for the integers from lo to hi is smaller than a hash table with n keys.
func dense(lo, hi int64, n int) bool { return uint64(hi)-uint64(lo) < rangePerKey*uint64(n) }

func (s *intSet) put(v int64) {
	if at := uint64(v) - uint64(s.base); at < 64*uint64(len(s.words)) {
		s.or(int(at/64), 1<<(at%64))
		return
	}

	if s.words != nil {
		if s.cover(v, v, 1) {
			s.put(v)
			return
		}
		s.scatter()
	}

	before := len(s.table.Keys)
	s.table.Number(v)
	s.noteKeys(before)
}

func (s *intSet) putAll(values []int64) {
	for len(values) > 0 && s.isList() {
		limit := max(minList, listGrowth*min(s.unique, maxList)) // len deduplicates, but does not convert a long list
		n := min(len(values), limit-len(s.list))
		s.list = append(eval.Grow(s.list, n), values[:n]...)
		values = values[n:]
		if len(s.list) == limit {
			s.compact()
		}
	}

	for batch := range slices.Chunk(values, setBatch) {
		if s.words == nil {
			s.putInTable(batch)
			continue
		}
		for _, v := range batch[s.putWhileCovered(batch):] {
			s.put(v)
		}
	}
}

// putWhileCovered adds values to the bitmap, up to the first one outside its range. It returns how many it has added.
func (s *intSet) putWhileCovered(values []int64) (n int) {
	words, base, ones := s.words, uint64(s.base), s.ones // in registers
	for ; n < len(values); n++ {
		at := uint64(values[n]) - base
		if at/64 >= uint64(len(words)) {
			break
		}
		old := words[at/64]
		words[at/64] = old | 1<<(at%64)
		ones += int(^old >> (at % 64) & 1)
	}
	s.ones = ones
	return n
}

// setBatch is the number of values that are added to a set's hash table at once.
const setBatch = 1024

func (s *intSet) putInTable(batch []int64) {
	var ids [setBatch]int32
	before := len(s.table.Keys)
	s.table.NumberAll(ids[:], batch)
	s.noteKeys(before)
}

func (s *intSet) isList() bool { return s.words == nil && len(s.table.Keys) == 0 }

// compact deduplicates the list, and converts it to another form if it is large.
func (s *intSet) compact() {
	s.deduplicate()
	if s.unique < manyKeys {
		return
	}
	if lo, hi := eval.RangeOfInts(s.list); s.unique >= maxList || dense(lo, hi, s.unique) {
		list := s.list
		*s = intSet{}
		s.putInTable(list[:1]) // ends the list form
		s.putAll(list)
		s.gatherIfDense()
	}
}

// listSlots is a hash table of positions in a list, plus one. It is at most a quarter full.
type listSlots [4 * listGrowth * maxList]uint16

var freeListSlots = sync.Pool{New: func() any { return new(listSlots) }}

// deduplicate removes the duplicates from the list.
func (s *intSet) deduplicate() {
	list := s.list
	if len(list) == s.unique || len(list) == 1 {
		return
	}
	slots := freeListSlots.Get().(*listSlots)
	defer freeListSlots.Put(slots)
	bits := mathbits.Len(uint(4*len(list) - 1))
	mask := uint16(1<<bits - 1)
	clear(slots[:1<<bits])

	n := uint16(0)
	for _, v := range list {
		at := uint16(seeded.Mixed(uint64(v)) >> ((64 - bits) & 63))
		for slots[at] != 0 && list[slots[at]-1] != v {
			at = (at + 1) & mask
		}
		if slots[at] == 0 {
			list[n] = v
			n++
			slots[at] = n
		}
	}
	s.list = list[:n]
	s.unique = int(n)
}

// noteKeys extends the range by the hash table's keys from index before. Whenever their number has doubled, it converts
// a dense set to a bitmap.
func (s *intSet) noteKeys(before int) {
	if before == 0 {
		s.lo = math.MaxInt64
		s.hi = math.MinInt64
	}
	lo, hi := eval.RangeOfInts(s.table.Keys[before:])
	s.lo = min(s.lo, lo)
	s.hi = max(s.hi, hi)

	if mathbits.Len(uint(len(s.table.Keys))) > mathbits.Len(uint(before)) {
		s.gatherIfDense()
	}
}

func (s *intSet) or(word int, w uint64) {
	s.ones += mathbits.OnesCount64(w &^ s.words[word])
	s.words[word] |= w
}

// gatherIfDense converts a large, dense set from a hash table to a bitmap.
func (s *intSet) gatherIfDense() {
	keys := s.table.Keys
	if len(keys) < manyKeys || !dense(s.lo, s.hi, len(keys)) {
		return
	}
	s.base = s.lo &^ 63
	s.words = make([]uint64, (uint64(s.hi)-uint64(s.lo&^63))/64+1)
	s.table = eval.IntKeys{}
	for _, k := range keys {
		s.put(k)
	}
}

// scatter converts the integer set from a bitmap to a hash table.
func (s *intSet) scatter() {
	bitmap := *s
	*s = intSet{}
	for keys := range bitmap.members() {
		for _, k := range keys {
			s.table.Number(k)
		}
	}
	s.lo = s.table.Keys[0]
	s.hi = s.table.Keys[bitmap.ones-1]
}

// cover extends the integer set's bitmap to [lo, hi], unless a hash table with n more keys would be smaller. It reports
// whether the bitmap covers the range.
func (s *intSet) cover(lo, hi int64, n int) bool {
	last := s.base + 64*int64(len(s.words)) - 1
	from := min(s.base, lo&^63)
	to := max(last, hi)
	if from == s.base && to == last {
		return true
	}

	if !dense(from, to, s.len()+n) {
		return false
	}

	size := int((uint64(to)-uint64(from))/64) + 1
	if from == s.base && size <= cap(s.words) {
		s.words = s.words[:size]
		return true
	}

	room := len(s.words) // space for further growth, which is often in small steps
	if below := 64 * int64(room); from < s.base && from >= math.MinInt64+below {
		from -= below
		size += room
	}

	words := make([]uint64, size, size+room)
	copy(words[(uint64(s.base)-uint64(from))/64:], s.words)
	s.base = from
	s.words = words
	return true
}

// merge adds the values of another set, copied.
func (s *intSet) merge(o *intSet) {
	if o.isList() {
		s.putAll(o.list)
		return
	}
	if o.words == nil || !s.joins(o) {
		for values := range o.members() {
			s.putAll(values)
		}
		return
	}
	at := int((uint64(o.base) - uint64(s.base)) / 64)
	for i, w := range o.words {
		s.or(at+i, w)
	}
}

// joins prepares the integer set for a bitwise OR with o's bitmap. It returns false if o must be added value by value.
func (s *intSet) joins(o *intSet) bool {
	if s.isList() && len(s.list) == 0 {
		s.base = o.base
		s.words = make([]uint64, len(o.words))
		return true
	}
	return s.words != nil && s.cover(o.base, o.base+64*int64(len(o.words))-1, o.len())
}

func (s *intSet) len() int {
	s.deduplicate()
	return s.atMost()
}

func (s *intSet) atMost() int { return len(s.list) + s.ones + len(s.table.Keys) }

// members yields the integers in the set. They are in ascending order if the set is a bitmap.
func (s *intSet) members() iter.Seq[[]int64] {
	switch {
	case s.isList():
		s.deduplicate()
		return slices.Chunk(s.list, memberBatch)
	case s.words == nil:
		return slices.Chunk(s.table.Keys, memberBatch)
	}
	return func(yield func([]int64) bool) {
		keys := make([]int64, 0, min(s.ones, memberBatch+64))
		for i, w := range s.words {
			for ; w != 0; w &= w - 1 {
				keys = append(keys, s.base+int64(64*i+mathbits.TrailingZeros64(w)))
			}
			if len(keys) < memberBatch && i < len(s.words)-1 {
				continue
			}
			if !yield(keys) {
				return
			}
			keys = keys[:0]
		}
	}
}

func (s *intSet) Bytes() int64 { return s.table.Bytes() + 8*int64(cap(s.list)+cap(s.words)) }
