package aggregate

import (
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/codec"
)

// keyNumbers is the query-wide dictionary for one GROUP BY column: it gives each distinct value the same number in all
// blocks. It is safe for concurrent use.
//
// The first values, which include the frequent ones, go into head. Once that is full, workers only read it, and add
// other values to the shards of tail. Value i of shard s has the number len(head) + i*len(tail) + s, so the shards need
// no common counter, and few numbers are unused.
type keyNumbers struct {
	typ   arrow.DataType
	limit atomic.Int32 // above all numbers
	bytes atomic.Int64

	mu   sync.RWMutex // guards head until tail is set; neither changes afterwards
	head valueTable
	tail shards[valueTable]
	null int32 // its number, once tail is set

	// By *codec.SharedTexts, an []atomic.Int32. By number in that dictionary, and last for null, it has the number here
	// plus one, or 0.
	known sync.Map
}

// maxHeadValues bounds the values that workers add one after the other.
const maxHeadValues = 64 << 10

// valueTable has some values of a keyNumbers. Value i has the number first + i*step.
type valueTable struct {
	ids         eval.VecKeys
	column      *eval.ColumnBuilder
	first, step int32
}

func newKeyNumbers(t arrow.DataType) *keyNumbers {
	return &keyNumbers{typ: t, head: valueTable{column: eval.NewColumnBuilder(t), step: 1}}
}

// number replaces the values or the block's own codes in k with query-wide numbers. mem may be nil.
func (n *keyNumbers) number(k *rowKey, mem *eval.Arena) {
	switch {
	case k.plain != nil:
		k.codes = eval.Allocate[int32](mem, k.plain.N)
		n.numberAll(k.codes, k.plain)
	case k.shared != nil:
		n.numberShared(k)
	case k.values != nil:
		n.numberValues(k)
	}
	*k = rowKey{codes: k.codes}
}

// numberValues numbers all entries of a block's own dictionary. Either every entry occurs in a row, or there are few.
func (n *keyNumbers) numberValues(k *rowKey) {
	v := k.values
	null := int32(v.N)
	for _, c := range k.codes {
		if c == null {
			v = eval.WithNull(v)
			break
		}
	}
	numbers := make([]int32, v.N)
	n.numberAll(numbers, v)
	translate(k.codes, numbers)
}

// translate replaces each id with its entry in a table.
func translate(ids, table []int32) {
	for i, id := range ids {
		ids[i] = table[id]
	}
}

// numberShared numbers the codes of a segment-wide dictionary. It adds only strings that occur in rows, because a
// filter may leave few out of thousands.
func (n *keyNumbers) numberShared(k *rowKey) {
	texts := k.shared.Texts()
	known := n.knownOf(k.shared)
	var table [maxCodeTable]int32
	if numbers := knownByCode(&table, known, k); numbers != nil {
		translate(k.codes, numbers)
		return
	}

	if k.places != nil {
		for row, code := range k.codes {
			k.codes[row] = int32(len(texts))
			if int(code) < len(k.places) {
				k.codes[row] = int32(k.places[code])
			}
		}
	}

	var unknown []int32 // rows
	for row, place := range k.codes {
		if number := known[place].Load(); number > 0 {
			k.codes[row] = number - 1
		} else {
			unknown = append(unknown, int32(row))
		}
	}
	if len(unknown) == 0 {
		return
	}

	n.learn(known, texts, eval.Gather(k.codes, unknown))
	for _, row := range unknown {
		k.codes[row] = known[k.codes[row]].Load() - 1
	}
}

// maxCodeTable bounds the codes of a block that are looked up once each, instead of once for each row.
const maxCodeTable = 256

// knownByCode returns the number of each code of k, in dst. It returns nil if a value has none yet, or if there are too
// many.
func knownByCode(dst *[maxCodeTable]int32, known []atomic.Int32, k *rowKey) []int32 {
	null := len(known) - 1
	count := null
	if k.places != nil {
		count = len(k.places)
	}
	if count >= len(dst) {
		return nil
	}

	numbers := dst[:count+1]
	for code := range count {
		place := code
		if k.places != nil {
			place = int(k.places[code])
		}
		numbers[code] = known[place].Load() - 1
		if numbers[code] < 0 {
			return nil
		}
	}
	numbers[count] = known[null].Load() - 1
	if numbers[count] < 0 && !k.hasNoNulls {
		return nil
	}
	return numbers
}

func (n *keyNumbers) knownOf(shared *codec.SharedTexts) []atomic.Int32 {
	known, ok := n.known.Load(shared)
	if !ok {
		size := len(shared.Texts()) + 1
		known, ok = n.known.LoadOrStore(shared, make([]atomic.Int32, size))
		n.bytes.Add(4 * int64(size) * int64(eval.Bit(!ok)))
	}
	return known.([]atomic.Int32)
}

// learn fills some places of known, which may repeat. len(texts) stands for null.
func (n *keyNumbers) learn(known []atomic.Int32, texts []string, places []int32) {
	wanted := eval.NewBits(len(known))
	for _, place := range places {
		wanted.Set(int(place))
	}
	places = wanted.Rows(len(known))

	v := &eval.Vec{Typ: n.typ, N: len(places)}
	hasNull := wanted.Has(len(texts))
	v.N -= int(eval.Bit(hasNull))
	v.Strs = eval.Gather(texts, places[:v.N])
	if hasNull {
		v = eval.WithNull(v)
	}

	numbers := make([]int32, v.N)
	n.numberAll(numbers, v)
	for i, place := range places {
		known[place].Store(numbers[i] + 1)
	}
}

// numberAll sets out to the number of each row of v, copying new values into the dictionary.
func (n *keyNumbers) numberAll(out []int32, v *eval.Vec) {
	if v.Small != nil {
		v = &eval.Vec{Typ: v.Typ, N: v.N, Valid: v.Valid, Decs: v.Decimals()}
	}
	tail := n.findInHead(out, v)
	absent := rowsWhere(out, func(number int32) bool { return number < 0 })
	if len(absent) == 0 {
		return
	}

	v = v.Pick(absent)
	numbers := make([]int32, v.N)
	if tail != nil {
		n.addToTail(numbers, v)
	} else if !n.addToHead(numbers, v) {
		n.numberAll(numbers, v) // another worker has filled the head meanwhile
	}
	for i, row := range absent {
		out[row] = numbers[i]
	}
}

// findInHead is eval.VecKeys.Find. It returns the tail at that time.
func (n *keyNumbers) findInHead(out []int32, v *eval.Vec) shards[valueTable] {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.head.ids.Find(out, v)
	return n.tail
}

// addToHead is like numberAll. It returns false, and adds nothing, if the head is full.
func (n *keyNumbers) addToHead(out []int32, v *eval.Vec) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.tail != nil {
		return false
	}
	n.add(&n.head, out, v)
	if n.head.column.V.N < maxHeadValues {
		return true
	}

	var null [1]int32
	n.add(&n.head, null[:], eval.Nulls(n.typ, 1).Expand())
	n.null = null[0]
	n.tail = make(shards[valueTable], 1<<minShardBits)
	for i := range n.tail {
		n.tail[i].value = valueTable{
			column: eval.NewColumnBuilder(n.typ),
			first:  int32(n.head.column.V.N + i),
			step:   int32(len(n.tail)),
		}
	}
	return true
}

// addToTail is like numberAll, for values that are not in the full head.
func (n *keyNumbers) addToTail(out []int32, v *eval.Vec) {
	var ids []int32
	_ = n.tail.visit(eval.ShardsOf(v, minShardBits), nil, func(t *valueTable, rows []int32) error { // cannot fail
		ids = eval.Resized(ids, len(rows))
		n.add(t, ids, v.Pick(rows))
		for i, row := range rows {
			out[row] = t.first + ids[i]*t.step
		}
		return nil
	})
}

// add sets out to the position in t of each row of v, copying new values. The caller holds the lock of t.
func (n *keyNumbers) add(t *valueTable, out []int32, v *eval.Vec) {
	count := t.column.V.N
	bytes := t.column.Bytes + t.ids.Bytes()
	isText := eval.PhysicalOf(n.typ) == eval.PhysicalStr
	t.ids.Number(out, v, func(row int) {
		if isText && !v.Null(row) {
			t.column.AppendText(t.ids.Text(out[row]))
		} else {
			t.column.AppendAt(v, row)
		}
	})
	if t.column.V.N == count {
		return
	}

	n.bytes.Add(t.column.Bytes + t.ids.Bytes() - bytes)
	limit := t.first + int32(t.column.V.N-1)*t.step + 1
	for old := n.limit.Load(); old < limit && !n.limit.CompareAndSwap(old, limit); {
		old = n.limit.Load()
	}
}

// values returns the values with the given numbers.
func (n *keyNumbers) values(numbers []int32) *eval.Vec {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.tail == nil {
		return n.head.column.Vec().Pick(numbers)
	}

	out := &eval.Vec{Typ: n.typ, N: len(numbers)}
	out.Valid = eval.Fill(out.N, func(i int) bool { return numbers[i] != n.null })
	if out.Valid.Count() == out.N {
		out.Valid = nil
	}
	switch eval.PhysicalOf(n.typ) {
	case eval.PhysicalUint:
		out.Uints = gatherValues(n, numbers, func(v *eval.Vec) []uint64 { return v.Uints })
	case eval.PhysicalFloat:
		out.Floats = gatherValues(n, numbers, func(v *eval.Vec) []float64 { return v.Floats })
	case eval.PhysicalDec:
		out.Decs = gatherValues(n, numbers, (*eval.Vec).Decimals)
	default: // booleans do not fill the head, and integers need no dictionary
		out.Strs = gatherValues(n, numbers, func(v *eval.Vec) []string { return v.Strs })
	}
	return out
}

// gatherValues implements keyNumbers.values for one physical type.
func gatherValues[T any](n *keyNumbers, numbers []int32, valuesOf func(*eval.Vec) []T) []T {
	head := valuesOf(&n.head.column.V)
	var tail [1 << minShardBits][]T
	for i := range tail {
		s := &n.tail[i]
		s.mu.Lock()
		tail[i] = valuesOf(&s.value.column.V) // others only append
		s.mu.Unlock()
	}

	out := make([]T, len(numbers))
	for i, number := range numbers {
		if at := int(number) - len(head); at >= 0 {
			out[i] = tail[at%len(tail)][at/len(tail)]
		} else {
			out[i] = head[number]
		}
	}
	return out
}
