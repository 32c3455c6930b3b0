package scan

import (
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// keyPacker packs a row's GROUP BY keys into integers, the same in all blocks of a query. Groups are thus found and
// merged without comparing values. For
//
//	GROUP BY country, qty
//
// with quantities from 1 to 50 and two digits, one for each key:
//
//	row             0     1     2
//	country         FR    DE    FR
//	first digit     0     1     0      the number of the value, in a query-wide dictionary
//	qty             7     null  50
//	second digit    7     0     50     the position in the range from 1 to 50, and 0 for null
//	packed key      7     51    50     first digit * 51 + second digit
//
// Keys with too many combinations for one 64-bit word take several words. It is safe for concurrent use.
type keyPacker struct {
	mu     sync.Mutex
	keys   []*keyNumbers
	layout *packedLayout // replaced when it becomes too small

	next []packedDigit // memory for fit
}

// newKeyPacker returns the packer for a query's GROUP BY keys, or nil if there are none.
func newKeyPacker(p *Plan) *keyPacker {
	if len(p.keys) == 0 {
		return nil
	}
	packer := &keyPacker{}
	digits := make([]packedDigit, len(p.keys))
	for i, n := range p.keys {
		packer.keys = append(packer.keys, newKeyNumbers(n.Typ()))
		digits[i] = packedDigit{size: 1, ranged: eval.PhysicalOf(n.Typ()) == eval.PhysicalInt}
	}
	packer.layout = newPackedLayout(digits, 0)
	return packer
}

// pack combines fit and packedLayout.pack.
func (p *keyPacker) pack(dst []int64, keys []rowKey, n int) ([]int64, *packedLayout) {
	layout := p.fit(keys)
	return layout.pack(dst, keys, n), layout
}

// fit assigns query-wide ids to new GROUP BY values, and returns a layout that can pack all keys so far.
func (p *keyPacker) fit(keys []rowKey) *packedLayout {
	for i, k := range keys {
		if k.plain != nil {
			keys[i] = p.numberRows(i, k.plain)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = append(p.next[:0], p.layout.digits...)
	for i := range keys {
		if p.next[i].ranged {
			p.next[i].coverRange(&keys[i])
		} else {
			p.keys[i].number(&keys[i])
			p.next[i].coverNumbers(p.keys[i].count())
		}
	}

	if !slices.Equal(p.next, p.layout.digits) {
		p.layout = newPackedLayout(slices.Clone(p.next), p.layout.nth+1)
	}
	return p.layout
}

// numberRows replaces the values of GROUP BY column i with their query-wide ids. Only new values need the lock.
func (p *keyPacker) numberRows(i int, v *eval.Vec) rowKey {
	k := rowKey{codes: make([]int32, v.N)}
	p.keys[i].find(k.codes, v)
	absent := rowsWhere(k.codes, func(id int32) bool { return id < 0 })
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

// repack re-encodes packed GROUP BY keys in the newest layout, after the columns' value ranges have grown. It unpacks
// one column at a time, because all columns together can be much larger than the packed keys, which the query's budget
// counts.
func (p *keyPacker) repack(packed []int64, from *packedLayout) ([]int64, *packedLayout) {
	to := p.fit(nil)
	n := len(packed) / from.width
	repacked := make([]int64, n*to.width)
	for i := 0; i < len(to.digits) && n > 0; i++ {
		d := &to.digits[i]
		k := from.unpack(i, packed, nil)
		if d.collidesWithNull(&k) {
			p.cover(i, &k)
			return p.repack(packed, from)
		}
		d.add(repacked[d.word:], to.width, &k)
	}
	return repacked, to
}

// cover makes the newest layout fit the values of integer column i.
func (p *keyPacker) cover(i int, k *rowKey) {
	p.mu.Lock()
	defer p.mu.Unlock()
	digits := slices.Clone(p.layout.digits)
	digits[i].coverRange(k)
	p.layout = newPackedLayout(digits, p.layout.nth+1)
}

// values returns the values of GROUP BY column i, given its unpacked digits.
func (p *keyPacker) values(i int, k rowKey) *eval.Vec {
	p.mu.Lock()
	defer p.mu.Unlock()
	if k.ints != nil {
		return &eval.Vec{Typ: p.keys[i].column.V.Typ, N: len(k.ints), Valid: k.valid, Ints: k.ints}
	}
	return p.keys[i].column.Vec().Pick(k.codes)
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
