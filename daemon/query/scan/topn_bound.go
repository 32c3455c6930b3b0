package scan

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// topBound is the cutoff for ORDER BY with LIMIT, shared by all workers: once LIMIT + OFFSET rows are known, rows and
// blocks that sort after the last of them are skipped. It compares the first sort key, abbreviated to an int64 for
// which smaller comes first. It is safe for concurrent use.
type topBound struct {
	bound  atomic.Int64
	window int

	mu   sync.Mutex
	best eval.IntHeap // best values of all blocks so far; at most window values
}

func newTopBound(window int) *topBound {
	t := &topBound{window: window}
	t.bound.Store(math.MaxInt64)
	return t
}

// add tightens the top-N cutoff with the abbreviated sort keys of candidate rows. Each row must be added only once.
func (t *topBound) add(rows []eval.RowValue) {
	if t.window == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range rows {
		t.best.Offer(eval.RowValue{V: r.V}, t.window)
	}
	if t.best.Len() == t.window {
		t.lower(t.best.Values[0].V)
	}
}

// lowerTo tightens the top-N bound if enough blocks certainly contain their zone map's best sort key. Blocks must be
// sorted by that key.
func (t *topBound) lowerTo(blocks []rankedTask) {
	enough := 0
	for _, b := range blocks {
		if !b.attained {
			continue
		}
		enough++
		if enough == t.window {
			t.lower(b.best)
			return
		}
	}
}

// excludes reports whether a block's zone map shows that all its rows sort after the top-N cutoff.
func (t *topBound) excludes(b rankedTask) bool { return b.best > t.bound.Load() }

// lower sets the top-N bound to v if v is smaller.
func (t *topBound) lower(v int64) {
	for {
		old := t.bound.Load()
		if v >= old || t.bound.CompareAndSwap(old, v) {
			return
		}
	}
}

// topKey is the first key of ORDER BY with LIMIT, which eliminates most rows. Each value maps to a prefix: an integer
// with the same order. Strings with the same leading bytes have equal prefixes; such ties are broken later by the full
// sort key.
type topKey struct {
	eval.Node
	col              *eval.ColNode // the key, if it is a column; else nil
	desc, nullsFirst bool
	alone            bool // it is the only key
}

// minPrefix is the smallest abbreviated sort key. It also stands for an unknown zone map bound, so that the block is
// not skipped.
const minPrefix = math.MinInt64

// newTopKey returns the first ORDER BY key if a top-N query can drop rows by it early, or nil. The other keys must be
// plain columns, because an expression may fail, and the rows that it is evaluated for would depend on block order.
func newTopKey(p *Plan) *topKey {
	if len(p.order) == 0 || p.window() > maxTop {
		return nil
	}
	for _, o := range p.order[1:] {
		if _, isCol := o.n.(*eval.ColNode); !isCol {
			return nil
		}
	}
	o := p.order[0]
	col, _ := o.n.(*eval.ColNode)
	return &topKey{Node: o.n, col: col, desc: o.desc, nullsFirst: o.nullsFirst, alone: len(p.order) == 1}
}

// maxTop is the largest LIMIT + OFFSET for which the top-N algorithm is used.
const maxTop = 10_000

// ordered inverts an abbreviated sort key for DESC, so that smaller values always sort first. It is its own inverse.
func (k *topKey) ordered(v int64) int64 {
	if k.desc {
		return ^v
	}
	return v
}

// prefixesIn returns each selected row's first ORDER BY key, abbreviated to an int64, in the arena of s. exact
// means that rows with equal abbreviations tie in ORDER BY.
func (k *topKey) prefixesIn(s *selection) (prefixes []int64, exact bool, err error) {
	if text := k.plainText(s); text != nil {
		prefixes = eval.Allocate[int64](&s.Arena, s.N)
		text.Heads(prefixes)
		return prefixes, false, nil
	}
	v, err := k.Eval(s.Batch, nil)
	if err != nil {
		return nil, false, err
	}
	prefixes, exact = k.prefixes(&s.Arena, v)
	return prefixes, exact, nil
}

// plainText returns the first ORDER BY key's encoded string column if it has neither dictionary nor nulls and the whole
// block is selected, or nil. Its leading bytes can be read without decoding.
func (k *topKey) plainText(s *selection) *codec.Text {
	if k.col == nil || s.Rows != nil {
		return nil
	}
	c := &s.Cols[k.col.Slot]
	if c.Vec != nil || c.Enc == nil || c.Enc.Text() == nil {
		return nil
	}
	_, plain := c.Enc.Text().Search()
	if _, nulls := c.Enc.Validity(); nulls > 0 || !plain {
		return nil
	}
	return c.Enc.Text()
}

// prefixes abbreviates the ORDER BY values in v to order-preserving int64s. exact means that rows with equal
// abbreviations tie.
func (k *topKey) prefixes(mem *eval.Arena, v *eval.Vec) (prefixes []int64, exact bool) {
	if ints := eval.WholeInts(v); ints != nil {
		return ints, k.alone
	}

	v = v.Expand()
	prefixes = eval.Allocate[int64](mem, v.N)
	prefixesOf(prefixes, v)
	if v.Valid == nil {
		return prefixes, k.alone && eval.PhysicalOf(v.Typ) != eval.PhysicalStr &&
			eval.PhysicalOf(v.Typ) != eval.PhysicalDec
	}

	null := int64(math.MaxInt64)
	if k.nullsFirst {
		null = minPrefix
	}

	for i := range prefixes {
		if !v.Valid.Has(i) {
			prefixes[i] = k.ordered(null)
		}
	}

	return prefixes, false
}

// prefixesOf abbreviates each value to an order-preserving int64. The result for a null is arbitrary.
func prefixesOf(prefixes []int64, v *eval.Vec) {
	switch eval.PhysicalOf(v.Typ) {
	case eval.PhysicalInt:
		copy(prefixes, v.Ints)
	case eval.PhysicalUint:
		setPrefixes(prefixes, v.Uints, func(x uint64) int64 { return int64(x ^ 1<<63) })
	case eval.PhysicalFloat:
		setPrefixes(prefixes, v.Floats, kern.Rank)
	case eval.PhysicalDec:
		if copy(prefixes, v.Small) == 0 {
			setPrefixes(prefixes, v.Decs, eval.PrefixOfDec)
		}
	case eval.PhysicalStr:
		setPrefixes(prefixes, v.Strs, codec.Head[string])
	case eval.PhysicalBool:
		for i := range prefixes {
			prefixes[i] = int64(eval.Bit(v.Bools.Has(i)))
		}
	default:
		panic("BUG: no order of type " + v.Typ.String())
	}
}

func setPrefixes[T any](prefixes []int64, values []T, prefix func(T) int64) {
	for i, x := range values {
		prefixes[i] = prefix(x)
	}
}

// dropPast deselects the rows that sort after the top-N bound, in a stored column without nulls.
func (k *topKey) dropPast(t *topBound, c *eval.Column, masks []kern.Mask) {
	bound := t.bound.Load()
	if bound == math.MaxInt64 || c.Enc == nil {
		return
	}

	if _, nulls := c.Enc.Validity(); nulls > 0 {
		return // the range does not tell where nulls are sorted
	}

	lo := int64(math.MinInt64)
	hi := bound
	if k.desc {
		lo = ^bound
		hi = math.MaxInt64
	}

	if floats := c.Enc.Floats(); floats != nil {
		floats.Within(masks, lo, hi)
	} else if ints := c.Enc.Ints(); ints != nil {
		ints.Within(masks, lo, hi)
	}
}

// top returns a block's top-N candidate rows in row order: the LIMIT + OFFSET rows with the best abbreviated sort keys,
// plus ties unless exact is set. It tightens the shared cutoff.
func (k *topKey) top(t *topBound, prefixes []int64, exact bool) []int32 {
	h, bound := k.bestOf(t, prefixes)
	t.add(h.Values)
	if exact || t.window == 0 {
		return h.Rows()
	}
	rows := []int32{}
	for i, x := range prefixes {
		if k.ordered(x) <= bound {
			rows = append(rows, int32(i))
		}
	}
	return rows
}

// bestOf returns a block's best LIMIT + OFFSET abbreviated sort keys, and the resulting top-N cutoff. Rows are often
// sorted by this key, so it scans from the better end, which minimizes heap updates.
func (k *topKey) bestOf(t *topBound, prefixes []int64) (best *eval.IntHeap, bound int64) {
	best = &eval.IntHeap{}
	bound = t.bound.Load()
	at := 0
	step := 1
	if last := len(prefixes) - 1; last > 0 && k.ordered(prefixes[last]) < k.ordered(prefixes[0]) {
		at = last
		step = -1
	}

	for range prefixes {
		if x := k.ordered(prefixes[at]); x <= bound {
			best.Offer(eval.RowValue{V: x, Row: int32(at)}, t.window)
			if len(best.Values) == t.window && t.window > 0 {
				bound = min(bound, best.Values[0].V)
			}
		}
		at += step
	}

	return best, bound
}
