package aggregate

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
	keys  []*keyNumbers
	split keySplit // how the keys were assigned to partitions; 0: they are whole

	mu     sync.Mutex
	layout *packedLayout // replaced when it becomes too small
	next   []packedDigit // memory for fit
}

// newKeyPacker returns the packer for a query's GROUP BY keys, or nil if there are none.
func newKeyPacker(p *Plan) *keyPacker {
	if len(p.Keys) == 0 {
		return nil
	}
	keys := eval.Convert(p.Keys, func(n eval.Node) *keyNumbers { return newKeyNumbers(n.Typ()) })
	return &keyPacker{keys: keys, layout: emptyLayout(keys)}
}

// partitioned returns a packer with the same dictionaries, for the keys within partitions.
func (p *keyPacker) partitioned(split keySplit) *keyPacker {
	return &keyPacker{keys: p.keys, split: split, layout: emptyLayout(p.keys)}
}

func emptyLayout(keys []*keyNumbers) *packedLayout {
	return newPackedLayout(eval.Convert(keys, func(k *keyNumbers) packedDigit {
		return packedDigit{size: 1, ranged: eval.PhysicalOf(k.typ) == eval.PhysicalInt}
	}), 0)
}

// pack combines number, fit and packedLayout.pack.
func (p *keyPacker) pack(dst []int64, keys []rowKey, n int) ([]int64, *packedLayout) {
	p.number(keys, nil)
	layout := p.fit(keys)
	return layout.pack(dst, keys, n), layout
}

// number gives the keys that are not integers their query-wide numbers. It overwrites their codes. mem may be nil.
func (p *keyPacker) number(keys []rowKey, mem *eval.Arena) {
	for i := range keys {
		if keys[i].ints == nil {
			p.keys[i].number(&keys[i], mem)
		}
	}
}

// fit returns a layout that can pack some numbered keys, and all earlier ones.
func (p *keyPacker) fit(keys []rowKey) *packedLayout {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = append(p.next[:0], p.layout.digits...)
	for i := range keys {
		switch limit := int(p.keys[i].limit.Load()); {
		case p.next[i].ranged:
			p.next[i].coverRange(&keys[i])
		case i == 0:
			p.next[i].coverNumbers((limit-1)>>p.split + 1)
		default:
			p.next[i].coverNumbers(limit)
		}
	}

	if !slices.Equal(p.next, p.layout.digits) {
		p.layout = newPackedLayout(slices.Clone(p.next), p.layout.nth+1)
	}
	return p.layout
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
	if k.ints != nil {
		return &eval.Vec{Typ: p.keys[i].typ, N: len(k.ints), Valid: k.valid, Ints: k.ints}
	}
	return p.keys[i].values(k.codes)
}

// Bytes returns the approximate memory use of the GROUP BY columns' query-wide dictionaries.
func (p *keyPacker) Bytes() (n int64) {
	if p == nil {
		return 0
	}
	for _, k := range p.keys {
		n += k.bytes.Load()
	}
	return n
}
