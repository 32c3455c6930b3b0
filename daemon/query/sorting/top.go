package sorting

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// Bound is the cutoff for ORDER BY with LIMIT, shared by all workers: once LIMIT + OFFSET rows are known, rows and
// blocks that sort after the last of them are skipped. It compares the first sort key, abbreviated to an int64 for
// which smaller comes first. It is safe for concurrent use.
type Bound struct {
	bound  atomic.Int64
	Window int

	mu   sync.Mutex
	best eval.IntHeap // best values of all blocks so far; at most window values
}

// NewBound returns the cutoff for the first window rows: LIMIT + OFFSET.
func NewBound(window int) *Bound {
	t := &Bound{Window: window}
	t.bound.Store(math.MaxInt64)
	return t
}

// add tightens the top-N cutoff with the abbreviated sort keys of candidate rows. Each row must be added only once.
func (t *Bound) add(rows []eval.RowValue) {
	if t.Window == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range rows {
		t.best.Offer(eval.RowValue{V: r.V}, t.Window)
	}
	if t.best.Len() == t.Window {
		t.Lower(t.best.Values[0].V)
	}
}

// Excludes reports whether rows whose best abbreviated key is best all sort after the top-N cutoff.
func (t *Bound) Excludes(best int64) bool { return best > t.bound.Load() }

// Cutoff returns an abbreviated sort key that no result row exceeds, or math.MaxInt64.
func (t *Bound) Cutoff() int64 { return t.bound.Load() }

// Lower sets the top-N bound to v if v is smaller.
func (t *Bound) Lower(v int64) {
	for {
		old := t.bound.Load()
		if v >= old || t.bound.CompareAndSwap(old, v) {
			return
		}
	}
}

// TopKey is the first key of ORDER BY with LIMIT, which eliminates most rows. Each value maps to a prefix: an integer
// with the same order. Strings with the same leading bytes have equal prefixes; such ties are broken later by the full
// sort key.
type TopKey struct {
	eval.Node
	Column           *eval.ColNode // the key, if it is a column; else nil
	Desc, NullsFirst bool
	Alone            bool // it is the only key
}

// MinPrefix is the smallest abbreviated sort key. It also stands for an unknown zone map bound, so that the block is
// not skipped.
const MinPrefix = math.MinInt64

// NewTopKey returns the first ORDER BY key if a top-N query can drop rows by it early, or nil. The other keys must be
// plain columns, because an expression may fail, and the rows that it is evaluated for would depend on block order.
func NewTopKey(order []Key, window int64) *TopKey {
	if len(order) == 0 || window > MaxTop {
		return nil
	}
	for _, o := range order[1:] {
		if _, isCol := o.Node.(*eval.ColNode); !isCol {
			return nil
		}
	}
	o := order[0]
	col, _ := o.Node.(*eval.ColNode)
	return &TopKey{Node: o.Node, Column: col, Desc: o.Desc, NullsFirst: o.NullsFirst, Alone: len(order) == 1}
}

// MaxTop is the largest LIMIT + OFFSET for which the top-N algorithm is used.
const MaxTop = 10_000

// Ordered inverts an abbreviated sort key for DESC, so that smaller values always sort first. It is its own inverse.
func (k *TopKey) Ordered(v int64) int64 {
	if k.Desc {
		return ^v
	}
	return v
}

// Best returns the best sort key that a zone map allows, and whether a row certainly has that key.
func (k *TopKey) Best(zoneOf func(field int32) (index.Zone, bool)) (best int64, has bool) {
	if k == nil || k.Column == nil {
		return MinPrefix, false
	}

	z, ok := zoneOf(k.Column.Field) // an error counts as unknown
	bound := z.Min
	exact := z.MinExact
	if k.Desc {
		bound = z.Max
		exact = z.MaxExact
	}

	if !ok || (z.Nulls > 0 && k.NullsFirst) || bound == nil {
		return MinPrefix, false
	}

	prefix, ok := eval.PrefixOfKey(k.Column.T, bound)
	if !ok {
		return MinPrefix, false
	}

	return k.Ordered(prefix), exact
}

// Cut drops the rows whose first ORDER BY key sorts after the current top-N cutoff, or after the block's first LIMIT +
// OFFSET rows. It reports whether any row is left.
func (k *TopKey) Cut(s *filter.Selection, bound *Bound) (some bool, err error) {
	if k.Column != nil && s.Rows == nil && s.Cols[k.Column.Slot].Vec == nil {
		masks := s.Masked().Masks
		k.dropPast(bound, &s.Cols[k.Column.Slot], masks)
		left := kern.CountMasks(masks)
		if left == 0 {
			return false, nil
		}
		if left < s.N {
			s.SetMasks(masks, left)
		}
	}

	s.Compact()
	prefixes, exact, err := k.prefixesIn(s)
	if err != nil {
		return false, err
	}

	if rows := k.top(bound, prefixes, exact); len(rows) < s.N {
		s.Keep(rows)
	}

	return s.N > 0, nil
}

// prefixesIn returns each selected row's first ORDER BY key, abbreviated to an int64, in the arena of s. exact
// means that rows with equal abbreviations tie in ORDER BY.
func (k *TopKey) prefixesIn(s *filter.Selection) (prefixes []int64, exact bool, err error) {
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
func (k *TopKey) plainText(s *filter.Selection) *codec.Text {
	if k.Column == nil || s.Rows != nil {
		return nil
	}
	c := &s.Cols[k.Column.Slot]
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
func (k *TopKey) prefixes(mem *eval.Arena, v *eval.Vec) (prefixes []int64, exact bool) {
	if ints := eval.WholeInts(v); ints != nil {
		return ints, k.Alone
	}

	v = v.Expand()
	prefixes = eval.Allocate[int64](mem, v.N)
	prefixesOf(prefixes, v)
	if v.Valid == nil {
		return prefixes, k.Alone && eval.PhysicalOf(v.Typ) != eval.PhysicalStr &&
			eval.PhysicalOf(v.Typ) != eval.PhysicalDec
	}

	null := int64(math.MaxInt64)
	if k.NullsFirst {
		null = MinPrefix
	}

	for i := range prefixes {
		if !v.Valid.Has(i) {
			prefixes[i] = k.Ordered(null)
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
func (k *TopKey) dropPast(t *Bound, c *eval.Column, masks []kern.Mask) {
	bound := t.bound.Load()
	if bound == math.MaxInt64 || c.Enc == nil {
		return
	}

	if _, nulls := c.Enc.Validity(); nulls > 0 {
		return // the range does not tell where nulls are sorted
	}

	lo := int64(math.MinInt64)
	hi := bound
	if k.Desc {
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
func (k *TopKey) top(t *Bound, prefixes []int64, exact bool) []int32 {
	h, bound := k.bestOf(t, prefixes)
	t.add(h.Values)
	if exact || t.Window == 0 {
		return h.Rows()
	}
	rows := []int32{}
	for i, x := range prefixes {
		if k.Ordered(x) <= bound {
			rows = append(rows, int32(i))
		}
	}
	return rows
}

// bestOf returns a block's best LIMIT + OFFSET abbreviated sort keys, and the resulting top-N cutoff. Rows are often
// sorted by this key, so it scans from the better end, which minimizes heap updates.
func (k *TopKey) bestOf(t *Bound, prefixes []int64) (best *eval.IntHeap, bound int64) {
	best = &eval.IntHeap{}
	bound = t.bound.Load()
	at := 0
	step := 1
	if last := len(prefixes) - 1; last > 0 && k.Ordered(prefixes[last]) < k.Ordered(prefixes[0]) {
		at = last
		step = -1
	}

	for range prefixes {
		if x := k.Ordered(prefixes[at]); x <= bound {
			best.Offer(eval.RowValue{V: x, Row: int32(at)}, t.Window)
			if len(best.Values) == t.Window && t.Window > 0 {
				bound = min(bound, best.Values[0].V)
			}
		}
		at += step
	}

	return best, bound
}

// columnReader returns some rows of the column in a slot.
type columnReader func(rows []int32, slot int) (*eval.Vec, error)

// TopCandidates returns those of some ascending rows that may be among the first window, reusing their memory. It reads
// up to step rows at a time, and each sort key only for the rows that tie for the last place so far. It keeps all rows
// unless each key is a column.
func TopCandidates(order []Key, window int64, rows []int32, step int, read columnReader) ([]int32, error) {
	first := NewTopKey(order, window)
	if first == nil || first.Column == nil || window == 0 || int64(len(rows)) <= window {
		return rows, nil
	}

	var top []int32
	tied := rows
	for _, o := range order {
		k := TopKey{Column: o.Node.(*eval.ColNode), Desc: o.Desc, NullsFirst: o.NullsFirst, Alone: true}
		prefixes, exact, err := k.readPrefixes(tied, step, read)
		if err != nil {
			return nil, err
		}

		_, bound := k.bestOf(NewBound(int(window)-len(top)), prefixes)
		rows := tied
		tied = tied[:0]
		for i, prefix := range prefixes {
			if k.Ordered(prefix) < bound {
				top = append(top, rows[i])
			} else if k.Ordered(prefix) == bound {
				tied = append(tied, rows[i])
			}
		}
		if !exact || int64(len(top)+len(tied)) <= window {
			break
		}
	}

	top = append(top, tied...)
	slices.Sort(top)
	return top, nil
}

// readPrefixes is like prefixes, for some rows of the key's column.
func (k *TopKey) readPrefixes(rows []int32, step int, read columnReader) (all []int64, exact bool, _ error) {
	all = make([]int64, 0, len(rows))
	exact = true
	mem := new(eval.Arena)
	for some := range slices.Chunk(rows, step) {
		v, err := read(some, k.Column.Slot)
		if err != nil {
			return nil, false, err
		}
		mem.Reset()
		prefixes, isExact := k.prefixes(mem, v.Expand())
		all = append(all, prefixes...)
		exact = exact && isExact
	}
	return all, exact, nil
}
