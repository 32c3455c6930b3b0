package keys

import (
	"math"
	"math/bits"
	"math/rand/v2"

	"github.com/tarnlake/tarn/internal/seeded"
)

// Key identifies a row's key: the integer itself, or a 128-bit hash.
type Key struct{ lo, hi uint64 }

// nullKey stands for a row without a key. It must not be added to a Set.
var nullKey = Key{hi: 1}

// NoKey is the number that a row without a key has.
const NoKey = math.MaxUint32

// seed makes hashes unpredictable, so that clients cannot craft colliding keys.
var seed = rand.Uint64()

// Set is a hash set that numbers distinct keys in insertion order. Concurrent reads are safe.
type Set struct {
	lo, hi []uint64 // by number; hi is nil for integers
	slots  []uint32 // number+1 of a key, at its hash or soon after; 0: free
	filter []uint64 // one bit per key hash, which rejects most absent keys quickly
	shift  int      // right shift that maps a hash to a slot
	wide   bool
}

// filterBits sizes the one-hash Bloom filter in front of a key set, in bits per hash table slot.
const filterBits = 8

// NewSet returns an empty hash set for at most n primary keys.
func (c *Columns) NewSet(n int) *Set {
	width := bits.Len(uint(max(n, 32)*4/3 - 1))
	s := &Set{
		slots:  make([]uint32, 1<<width),
		filter: make([]uint64, filterBits<<width/64),
		shift:  64 - width,
		wide:   !c.ints,
		lo:     make([]uint64, 0, n),
	}
	if s.wide {
		s.hi = make([]uint64, 0, n)
	}
	return s
}

// SetBytes returns the memory that a set of n keys needs at most.
func SetBytes(n int64) int64 { return n*(16+3*(4+filterBits/8)) + 1<<10 }

// Len returns the number of keys.
func (s *Set) Len() int { return len(s.lo) }

// Cap returns the number of keys for which the set has memory.
func (s *Set) Cap() int { return cap(s.lo) }

// Add adds a key. It returns the key's insertion number, and whether the key is new.
func (s *Set) Add(k Key) (number int, added bool) {
	h := hashOf(k)
	for at := h >> s.shift; ; at = (at + 1) & uint64(len(s.slots)-1) {
		n := s.slots[at]
		if n == 0 {
			s.slots[at] = uint32(len(s.lo)) + 1
			s.setFilter(h)
			s.lo = append(s.lo, k.lo)
			if s.wide {
				s.hi = append(s.hi, k.hi)
			}
			return len(s.lo) - 1, true
		}
		if s.is(int(n-1), k) {
			return int(n - 1), false
		}
	}
}

// Key returns the key with an insertion number.
func (s *Set) Key(number uint32) Key {
	if s.wide {
		return Key{s.lo[number], s.hi[number]}
	}
	return Key{lo: s.lo[number]}
}

// Find returns a key's insertion number, or -1.
func (s *Set) Find(k Key) int {
	h := hashOf(k)
	if !mayHave(s.filter, h) || k == nullKey {
		return -1
	}
	return s.find(k, h)
}

func (s *Set) find(k Key, h uint64) int {
	for at := h >> s.shift; ; at = (at + 1) & uint64(len(s.slots)-1) {
		n := int(s.slots[at]) - 1
		if n < 0 || s.is(n, k) {
			return n
		}
	}
}

func (s *Set) is(number int, k Key) bool {
	return s.lo[number] == k.lo && (!s.wide || s.hi[number] == k.hi)
}

// hashOf mixes the bits of a key, so that regular integers fall on different slots.
func hashOf(k Key) uint64 { return seeded.Mixed(k.lo) }

func (s *Set) setFilter(h uint64) {
	bit := h & uint64(len(s.filter)*64-1)
	s.filter[bit/64] |= 1 << (bit % 64)
}

func mayHave(filter []uint64, h uint64) bool {
	bit := h & uint64(len(filter)*64-1)
	return filter[bit/64]>>(bit%64)&1 != 0
}
