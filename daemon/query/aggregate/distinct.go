package aggregate

import (
	"encoding/binary"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/kern"
)

// distinct is count(DISTINCT x): the exact set of values of each group. With many groups, adding row by row would miss
// the cache in each set. Values are therefore buffered, sorted by group, and added in runs.
type distinct[T comparable] struct {
	typ    arrow.DataType
	values func(*eval.Vec) []T
	store  func(*eval.Vec, []T) // the inverse of values
	sets   []keySet[T]          // by group; nil: empty
	new    func() keySet[T]
	held   int64

	borrows  bool // values refer to the memory of a block, so they cannot stay buffered
	buffered []T
	groups   []int32 // of buffered; it may be empty if there is one group
	ends     []int32 // by group, instead of groups after sortBuffer: the end of its run in buffered

	// See distinct_shared.go.
	newShared func() *sharedSet[T]
	passes    bool
	isLeaving bool
	handovers []handover[T]
}

const (
	valuesPerRun  = 64      // average number of buffered values per group at which they are added
	maxBuffered   = 1 << 19 // values
	bufferedBytes = 32      // approximate memory of a buffered value, also while it is added
)

// keySet is a set of values.
type keySet[T comparable] interface {
	putAll([]T)
	len() int
	atMost() int            // a bound on len, without removing duplicates
	members() iter.Seq[[]T] // in batches, which are valid until the next one
	Bytes() int64           // memory use
}

// textSet is a set of strings.
type textSet struct{ eval.TextKeys }

func (s *textSet) putAll(values []string)      { s.AddAll(values) }
func (s *textSet) len() int                    { return len(s.Keys) }
func (s *textSet) atMost() int                 { return len(s.Keys) }
func (s *textSet) members() iter.Seq[[]string] { return slices.Chunk(s.Keys, memberBatch) }

// memberBatch is about the most values in a batch of keySet.members.
const memberBatch = 64 << 10

func newTextSet() keySet[string] { return &textSet{} }
func newIntSet() keySet[int64]   { return &intSet{} }

func newDistinct(t arrow.DataType) aggregate {
	switch eval.PhysicalOf(t) {
	case eval.PhysicalUint:
		return distinctInts(t,
			func(v *eval.Vec) []int64 { return eval.Convert(v.Uints, func(x uint64) int64 { return int64(x) }) },
			func(v *eval.Vec, keys []int64) {
				v.Uints = eval.Convert(keys, func(x int64) uint64 { return uint64(x) })
			})
	case eval.PhysicalFloat:
		return distinctInts(t, func(v *eval.Vec) []int64 { return eval.Ranks(v.Floats) },
			func(v *eval.Vec, keys []int64) { v.Floats = eval.Convert(keys, kern.Unrank) })
	case eval.PhysicalBool:
		return distinctInts(t, func(v *eval.Vec) []int64 {
			return eval.Convert(eval.BytesOf(v), func(x uint8) int64 { return int64(x) })
		},
			func(v *eval.Vec, keys []int64) {
				v.Bools = eval.Fill(len(keys), func(i int) bool { return keys[i] == 1 })
			})
	case eval.PhysicalDec:
		return distinctTexts(t, func(v *eval.Vec) []string { return eval.Convert(v.Decimals(), decimalBytes) },
			func(v *eval.Vec, keys []string) { v.Decs = eval.Convert(keys, decimalOfBytes) })
	case eval.PhysicalStr:
		return distinctTexts(
			t, func(v *eval.Vec) []string { return v.Strs }, func(v *eval.Vec, keys []string) { v.Strs = keys },
		)
	}

	return distinctInts(
		t, func(v *eval.Vec) []int64 { return v.Ints }, func(v *eval.Vec, keys []int64) { v.Ints = keys },
	)
}

func distinctInts(t arrow.DataType, values func(*eval.Vec) []int64, store func(*eval.Vec, []int64)) aggregate {
	return &distinct[int64]{typ: t, values: values, store: store, new: newIntSet, newShared: newSharedInts}
}

func distinctTexts(t arrow.DataType, values func(*eval.Vec) []string, store func(*eval.Vec, []string)) aggregate {
	return &distinct[string]{
		typ:       t,
		values:    values,
		store:     store,
		borrows:   true,
		new:       newTextSet,
		newShared: newSharedTexts,
	}
}

func decimalBytes(d decimal128.Num) string {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), d.LowBits())
	return eval.ViewString(binary.LittleEndian.AppendUint64(b, uint64(d.HighBits())))
}

func decimalOfBytes(s string) decimal128.Num {
	b := []byte(s)
	return decimal128.New(int64(binary.LittleEndian.Uint64(b[8:])), binary.LittleEndian.Uint64(b))
}

func (d *distinct[T]) grow(n int) { d.sets = extend(d.sets, n) }

// setBytes is the approximate memory of an empty count(DISTINCT) value set.
const setBytes = 192

func (d *distinct[T]) Bytes() int64 {
	return d.held + int64(len(d.sets))*setBytes + int64(len(d.buffered))*bufferedBytes
}

func (d *distinct[T]) add(groups []int32, n int, v *eval.Vec) {
	values := d.values(v)
	switch {
	case v.Valid != nil || v.One:
		each(groups, n, v, func(g int32, i int) {
			d.groups = append(d.groups, g)
			d.buffered = append(d.buffered, values[i])
		})
	case len(d.sets) == 1 && d.passes:
		d.buffered = append(d.buffered, values...)
	case len(d.sets) == 1:
		d.put(0, values)
	default:
		d.groups = append(d.groups, groups...)
		d.buffered = append(d.buffered, values...)
	}
	if !d.passes {
		d.flushIfFull()
	}
}

func (d *distinct[T]) flushIfFull() {
	if d.borrows || len(d.buffered) >= min(maxBuffered, valuesPerRun*len(d.sets)) {
		d.flush()
	}
}

// flush adds the buffered values to their sets.
func (d *distinct[T]) flush() {
	if len(d.buffered) > len(d.sets) {
		d.sortBuffer()
		for g := range int32(len(d.sets)) {
			if run := d.runOf(g); len(run) > 0 {
				d.put(g, run)
			}
		}
	} else {
		for i, g := range d.groups {
			d.put(g, d.buffered[i:i+1])
		}
	}
	d.buffered = nil
	d.groups = nil
	d.ends = nil
}

// sortBuffer sorts the buffered values by group, unless it has done so. No value may be buffered until the next flush.
func (d *distinct[T]) sortBuffer() {
	switch {
	case d.ends != nil || len(d.buffered) == 0:
		return
	case len(d.sets) == 1:
		d.ends = []int32{int32(len(d.buffered))}
		return
	}

	next := make([]int32, len(d.sets)+1) // by group: the position of its next value
	for _, g := range d.groups {
		next[g+1]++
	}
	for g := range d.sets {
		next[g+1] += next[g]
	}
	sorted := make([]T, len(d.buffered))
	for i, g := range d.groups {
		sorted[next[g]] = d.buffered[i]
		next[g]++
	}
	d.buffered = sorted
	d.ends = next
}

// runOf returns the buffered values of group g, after sortBuffer.
func (d *distinct[T]) runOf(g int32) []T {
	switch {
	case d.ends == nil:
		return nil
	case g == 0:
		return d.buffered[:d.ends[0]]
	}
	return d.buffered[d.ends[g-1]:d.ends[g]]
}

// put adds values to the set of group g.
func (d *distinct[T]) put(g int32, values []T) {
	if d.sets[g] == nil {
		d.sets[g] = d.new()
	}
	set := d.sets[g]
	before := set.Bytes()
	set.putAll(values)
	d.held += set.Bytes() - before
}

func (d *distinct[T]) merge(into []int32, from aggregate, rows []int32) {
	o := from.(*distinct[T])
	o.sortBuffer()
	for i, g := range into {
		if other := o.sets[rows[i]]; other != nil {
			d.mergeSet(g, other, o)
		}
		if run := o.runOf(rows[i]); len(run) > 0 {
			d.mergeRun(g, run, o)
		}
	}
	d.flushIfFull()
}

// mergeSet adds other, which is a set of from, to the set of group g.
func (d *distinct[T]) mergeSet(g int32, other keySet[T], from *distinct[T]) {
	switch own := d.sets[g]; {
	case from.isLeaving && (isShared(own) || (!isBitmap(other) && shouldShare(own, other.atMost()))):
		d.replace(g, func() keySet[T] { return from.handOver(own, other.members()) })
	case own == nil:
		d.replace(g, func() keySet[T] { return other })
	default:
		d.replace(g, func() keySet[T] { return union(own, other) })
	}
}

// mergeRun is like mergeSet, for buffered values. A short run stays buffered.
func (d *distinct[T]) mergeRun(g int32, run []T, from *distinct[T]) {
	switch {
	case len(run) < valuesPerRun:
		d.buffered = append(d.buffered, run...)
		for range run {
			d.groups = append(d.groups, g)
		}
	case from.isLeaving && (isShared(d.sets[g]) || shouldShare(d.sets[g], len(run))):
		d.replace(g, func() keySet[T] { return from.handOver(d.sets[g], slices.Chunk(run, memberBatch)) })
	default:
		d.put(g, run)
	}
}

// replace gives group g the result of next, which may change its old set.
func (d *distinct[T]) replace(g int32, next func() keySet[T]) {
	if d.sets[g] != nil {
		d.held -= d.sets[g].Bytes()
	}
	d.sets[g] = next()
	d.held += d.sets[g].Bytes()
}

// union returns one of two sets, with the values of the other added.
func union[T comparable](a, b keySet[T]) keySet[T] {
	if isBitmap(b) && !isBitmap(a) {
		a, b = b, a
	}
	if ints, ok := any(a).(*intSet); ok {
		ints.merge(any(b).(*intSet))
		return a
	}
	for values := range b.members() {
		a.putAll(values)
	}
	return a
}

func isBitmap(set any) bool {
	ints, ok := set.(*intSet)
	return ok && ints.words != nil
}

func (d *distinct[T]) membersOf(g int) iter.Seq[T] {
	return func(yield func(T) bool) {
		if d.sets[g] == nil {
			return
		}
		for values := range d.sets[g].members() {
			if slices.ContainsFunc(values, func(v T) bool { return !yield(v) }) {
				return
			}
		}
	}
}

func (d *distinct[T]) members(from, to, most int, yield func([]int32, *eval.Vec) bool) bool {
	d.flush()
	return yieldMembers(from, to, most, d.membersOf, func(groups []int32, keys []T) bool {
		v := &eval.Vec{Typ: d.typ, N: len(keys)}
		d.store(v, keys)
		return yield(groups, v)
	})
}

// yieldMembers implements setState.members, given the values of each group.
func yieldMembers[T any](
	from, to, most int, valuesOf func(group int) iter.Seq[T], yield func([]int32, []T) bool,
) bool {
	var groups []int32
	var values []T
	for g := from; g < to; g++ {
		for v := range valuesOf(g) {
			groups = append(groups, int32(g))
			values = append(values, v)
			if len(values) < most {
				continue
			}
			if !yield(groups, values) {
				return false
			}
			groups = nil
			values = nil
		}
	}
	return len(values) == 0 || yield(groups, values)
}

func (d *distinct[T]) result() (*eval.Vec, error) {
	d.flush()
	counts := make([]int64, len(d.sets))
	for i, set := range d.sets {
		if set != nil {
			counts[i] = int64(set.len())
		}
	}
	return &eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(counts), Ints: counts}, nil
}

// codedValues returns the distinct (group, value) pairs for count(DISTINCT) over a dictionary-encoded column, reading
// only the rows' codes. It returns nil if this fast path does not apply.
func (a *Spec) codedValues(s *filter.Selection, ids []int32, groups int) ([]int32, *eval.Vec) {
	col, ok := a.Arg.(*eval.ColNode)
	if !ok || !a.distinct || s.Cols[col.Slot].Enc == nil {
		return nil, nil
	}

	c := &s.Cols[col.Slot]
	values, codes := eval.DictionaryOf(c)
	if codes == nil || values.N*groups > maxCodes {
		return nil, nil
	}

	seen := make([]bool, values.N*groups) // with bits, each row would wait for the store of the row before
	valid := eval.ValidRows(c.Enc, s.Rows)
	for i, code := range eval.ReadIntsInto(codes, s.Rows, c.Mem) {
		if valid == nil || valid.Has(i) {
			seen[int(groupAt(ids, i))*values.N+int(code)] = true
		}
	}

	picks := eval.Fill(len(seen), func(i int) bool { return seen[i] }).Rows(len(seen))
	of := make([]int32, len(picks))
	for j, i := range picks {
		of[j] = i / int32(values.N)
		picks[j] = i % int32(values.N)
	}

	return of, values.Take(picks)
}
