package scan

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// keyPacker packs a row's GROUP BY keys into one integer, the same in all blocks of a query. Groups are thus found and merged
// without comparing values. For
//
//	GROUP BY country, qty
//
// with quantities from 1 to 50 and two digits, one for each key:
//
//	row             0     1     2
//	country         FR    DE    FR
//	first digit     0     1     0      the number of the value, in order of first appearance
//	qty             7     null  50
//	second digit    7     0     50     the position in the range from 1 to 50, and 0 for null
//	packed key      7     51    50     first digit * 51 + second digit
//
// It is safe for concurrent use.
type keyPacker struct {
	mu     sync.Mutex
	keys   []*keyNumbers
	layout *packedLayout // replaced when it becomes too small
	full   bool          // the keys have too many combinations

	next []packedDigit // memory for fit
}

// packedLayout describes how GROUP BY keys are packed into one mixed-radix integer. It is immutable.
type packedLayout struct {
	digits []packedDigit
	nth    int // sequence number among the query's layouts
}

// packedDigit is one GROUP BY key's digit in a mixed-radix packed key, from 0 to size-1.
type packedDigit struct {
	size   uint64
	ranged bool  // the digit is an offset in an integer range, not a value number
	low    int64 // the integer with digit 1
}

const (
	maxPacked = 1 << 62 // the largest number of combinations

	// maxPackedKeys is the maximum number of keys to pack. More keys rarely fit, and trying costs memory for each key.
	maxPackedKeys = 8
)

// newKeyPacker returns the packer that combines a row's GROUP BY keys into one integer, or nil for a query without GROUP BY.
func newKeyPacker(p *Plan) *keyPacker {
	if len(p.keys) == 0 {
		return nil
	}
	packer := &keyPacker{layout: &packedLayout{digits: make([]packedDigit, len(p.keys))}, full: len(p.keys) > maxPackedKeys}
	for i, n := range p.keys {
		packer.keys = append(packer.keys, newKeyNumbers(n.Typ()))
		packer.layout.digits[i].ranged = eval.PhysicalOf(n.Typ()) == eval.PhysicalInt
	}
	return packer
}

// fits reports whether all GROUP BY key combinations so far fit into one integer.
func (p *keyPacker) fits() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.full
}

// pack combines each row's GROUP BY keys into one integer, in the memory of dst if that is large enough. The layout is nil if
// there are too many combinations.
func (p *keyPacker) pack(dst []int64, keys []rowKey, n int) ([]int64, *packedLayout) {
	for i, k := range keys {
		if k.plain != nil {
			keys[i] = p.numberRows(i, k.plain)
		}
	}

	layout := p.fit(keys)
	for layout != nil && !layout.matches(keys) {
		for i := range keys {
			if !layout.digits[i].ranged && keys[i].ints != nil {
				keys[i] = p.numberRows(i, keys[i].intVec())
			}
		}
		layout = p.fit(keys)
	}

	if layout == nil {
		return nil, nil
	}

	packed := cleared(dst, n)
	for i := range keys {
		keys[i].addDigits(packed, layout.digits[i])
	}
	return packed, layout
}

// numberRows replaces the values of GROUP BY column i with their query-wide ids. Only new values need the lock.
func (p *keyPacker) numberRows(i int, v *eval.Vec) rowKey {
	k := rowKey{codes: make([]int32, v.N)}
	absent := p.keys[i].find(k.codes, v)
	if len(absent) == 0 {
		return k
	}

	added := make([]int32, len(absent))
	v = v.Pick(absent)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.keys[i].add(added, v)
	for j, row := range absent {
		k.codes[row] = added[j]
	}
	return k
}

// extends reports whether l only adds values to the first digit of an older layout, so that packed keys stay the same.
func (l *packedLayout) extends(old *packedLayout) bool {
	first := old.digits[0]
	first.size = l.digits[0].size
	return first == l.digits[0] && slices.Equal(l.digits[1:], old.digits[1:])
}

// matches reports whether each GROUP BY column has the form that the key packing expects: plain integers or dictionary codes.
func (l *packedLayout) matches(keys []rowKey) bool {
	for i, d := range l.digits {
		if d.ranged != (keys[i].ints != nil) {
			return false
		}
	}
	return true
}

// fit assigns query-wide ids to new GROUP BY values, and returns a layout that packs all keys so far into one integer, or nil.
func (p *keyPacker) fit(keys []rowKey) *packedLayout {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.full {
		return nil
	}

	next := append(p.next[:0], p.layout.digits...)
	p.next = next
	for i := range keys {
		if next[i].ranged {
			next[i].coverRange(&keys[i])
		} else if keys[i].ints == nil {
			p.keys[i].number(&keys[i])
			next[i].coverNumbers(p.keys[i].count())
		}
	}

	for !digitsFit(next) {
		widest := widestRange(next)
		if widest < 0 {
			p.full = true
			return nil
		}
		next[widest] = packedDigit{}
	}

	if !slices.Equal(next, p.layout.digits) {
		p.layout = &packedLayout{digits: slices.Clone(next), nth: p.layout.nth + 1}
	}
	return p.layout
}

// digitsFit reports whether the product of the GROUP BY columns' value counts is small enough to pack their keys into one
// integer.
func digitsFit(digits []packedDigit) bool {
	product := uint64(1)
	for _, d := range digits {
		high, low := bits.Mul64(product, max(1, d.size))
		if high != 0 || low > maxPacked {
			return false
		}
		product = low
	}
	return true
}

// widestRange returns the index of the GROUP BY column with the widest integer range in the packed key, or -1.
// Dictionary-encoding that column instead is slower, but needs fewer bits.
func widestRange(digits []packedDigit) int {
	widest := -1
	for i, d := range digits {
		if d.ranged && (widest < 0 || d.size > digits[widest].size) {
			widest = i
		}
	}
	return widest
}

// coverRange extends the integer range that the packed key reserves for a GROUP BY column, to include k's values. An existing
// range is doubled, because the next block often continues in the same direction.
func (d *packedDigit) coverRange(k *rowKey) {
	lo := k.lo
	hi := k.hi
	switch {
	case lo > hi: // only nulls
		d.size = max(d.size, 1)
		return
	case d.size > 1:
		old := int64(d.size) - 2
		if lo >= d.low && hi <= d.low+old {
			return
		}
		if lo < d.low && d.low-old < d.low {
			lo = min(lo, d.low-old)
		}
		if hi > d.low+old && d.low+2*old > d.low {
			hi = max(hi, d.low+2*old)
		}
		lo = min(lo, d.low)
		hi = max(hi, d.low+old)
	}

	d.low = lo
	d.size = uint64(hi) - uint64(lo)
	if d.size >= maxPacked {
		d.size = maxPacked + 1 // does not fit any packed key
		return
	}
	d.size += 2
}

// coverNumbers grows the space that the packed key reserves for a GROUP BY column, to hold count distinct values.
func (d *packedDigit) coverNumbers(count int) {
	switch {
	case uint64(count) <= d.size:
	case d.size == 0:
		d.size = uint64(count)
	default:
		d.size = 2 * uint64(count)
	}
}

// repack re-encodes packed GROUP BY keys in the newest layout, after the columns' value ranges have grown.
func (p *keyPacker) repack(packed []int64, from *packedLayout) ([]int64, *packedLayout) {
	return p.pack(nil, from.unpack(packed), len(packed))
}

// unpack splits packed keys into the individual GROUP BY keys.
func (l *packedLayout) unpack(packed []int64) []rowKey {
	keys := make([]rowKey, len(l.digits))
	rest := slices.Clone(packed)
	for i := len(keys) - 1; i >= 0; i-- {
		d := &l.digits[i]
		own := make([]int64, len(packed))
		if i == 0 {
			copy(own, rest)
		} else {
			size := int64(d.size)
			for row, left := range rest {
				rest[row] = left / size
				own[row] = left % size
			}
		}
		keys[i] = d.keyOf(own)
	}
	return keys
}

// keyOf decodes one GROUP BY key from its digits in the packed keys, reusing their memory.
func (d *packedDigit) keyOf(digits []int64) rowKey {
	if !d.ranged {
		return rowKey{codes: eval.Convert(digits, func(n int64) int32 { return int32(n) })}
	}

	k := rowKey{ints: digits}
	if slices.Contains(digits, 0) {
		k.valid = eval.Fill(len(digits), func(i int) bool { return digits[i] != 0 })
	}
	for i := range digits {
		digits[i] += d.low - 1
	}
	k.lo, k.hi = rangeOfValid(k.ints, k.valid)
	return k
}

// values decodes packed GROUP BY keys into one vector per key column.
func (p *keyPacker) values(packed []int64, from *packedLayout) []*eval.Vec {
	keys := from.unpack(packed)
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make([]*eval.Vec, len(keys))
	for i, k := range keys {
		if from.digits[i].ranged {
			out[i] = &eval.Vec{Typ: p.keys[i].column.V.Typ, N: len(packed), Valid: k.valid, Ints: k.ints}
		} else {
			out[i] = p.keys[i].column.Vec().Pick(k.codes)
		}
	}
	return out
}

// noKeys returns the GROUP BY key columns for a result without groups.
func (p *keyPacker) noKeys() []*eval.Vec {
	out := make([]*eval.Vec, len(p.keys))
	for i := range p.keys {
		out[i] = &eval.Vec{Typ: p.keys[i].column.V.Typ}
	}
	return out
}

// Bytes returns the approximate memory use of the GROUP BY columns' query-wide dictionaries.
func (p *keyPacker) Bytes() (n int64) {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.keys {
		n += p.keys[i].bytes()
	}
	return n
}
