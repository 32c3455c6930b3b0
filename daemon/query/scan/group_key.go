package scan

import (
	"math"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/codec"
)

// rowKey is one GROUP BY column for some rows: integers, or dictionary codes. For
//
//	country   FR  DE  FR  null
//
// the codes are 1, 0, 1, 2 with a dictionary of DE and FR. The code after the last stands for null.
type rowKey struct {
	ints   []int64 // by row
	valid  eval.Bits
	lo, hi int64 // the range of ints

	plain *eval.Vec // by row; instead of ints, until keyPacker.fit replaces it with codes

	codes   []int32            // by row; instead of ints
	values  *eval.Vec          // by code, unless shared is set
	shared  *codec.SharedTexts // the dictionary of the segment, if it has one
	places  []uint32           // by code: its number in shared; nil: they are equal
	numbers []int32            // by code: its number in the query; nil: codes are numbers
}

// rowKeysOf evaluates the GROUP BY keys for the selected rows.
func rowKeysOf(p *Plan, s *selection) ([]rowKey, error) {
	keys := make([]rowKey, len(p.keys))
	for i, n := range p.keys {
		var ok bool
		keys[i], ok = codedKey(n, s)
		if ok {
			continue
		}
		var err error
		keys[i], err = computedKey(n, s)
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// computedKey evaluates a GROUP BY key. Strings are computed and hashed once for each dictionary value or branch of a
// CASE, if that is possible.
func computedKey(n eval.Node, s *selection) (k rowKey, err error) {
	if codes, dictionary := encodedLookup(n); codes != nil && dictionary.N <= s.N {
		v, err := codes.Eval(s.Batch, nil)
		if err != nil {
			return k, err
		}
		return rowKey{
			values: dictionary,
			codes:  eval.Convert(v.Ints, func(code int64) int32 { return int32(code) }),
		}, nil
	}

	var values *eval.Vec
	var codes []int32
	if eval.PhysicalOf(n.Typ()) == eval.PhysicalStr {
		if table := eval.Tabulate(n, s.Batch, s.N/2); table != nil {
			values = table.Values
			codes = table.Entries(s.Batch)
		} else {
			values, codes, err = eval.PerBranch(n, s.Batch)
		}
	}

	switch {
	case err != nil:
		return k, err
	case values != nil:
		k = codesOfVec(values)
		k.codes = eval.Gather(k.codes, codes)
		return k, nil
	}

	values, err = s.Materialize(n)
	if err != nil {
		return k, err
	}
	return keyOfVec(values.Expand()), nil
}

// encodedLookup returns the dictionary and the codes of a joined string column, or nil; see eval.LookupNode.Encoded.
func encodedLookup(n eval.Node) (codes eval.Node, dictionary *eval.Vec) {
	if l, ok := n.(*eval.LookupNode); ok && eval.PhysicalOf(n.Typ()) == eval.PhysicalStr {
		return l.Encoded()
	}
	return nil, nil
}

// codedKey returns a dictionary-encoded string column as a GROUP BY key.
func codedKey(n eval.Node, s *selection) (k rowKey, ok bool) {
	col, ok := n.(*eval.ColNode)
	if !ok || s.Cols[col.Slot].Enc == nil || eval.PhysicalOf(n.Typ()) != eval.PhysicalStr {
		return k, false
	}

	c := &s.Cols[col.Slot]
	codes := eval.CodesOf(c)
	if codes == nil {
		return k, false
	}

	k.shared = c.Shared
	k.places = c.Numbers
	if k.shared == nil {
		k.values, _ = eval.DictionaryOf(c)
	}

	null := int32(c.Distinct)
	k.codes = eval.Convert(eval.ReadIntsInto(codes, s.Rows, c.Mem), func(c int64) int32 { return int32(c) })
	if valid := eval.ValidRows(c.Enc, s.Rows); valid != nil {
		for row := range k.codes {
			if !valid.Has(row) {
				k.codes[row] = null
			}
		}
	}
	return k, true
}

// keyOfVec converts a non-constant vector to a GROUP BY key.
func keyOfVec(v *eval.Vec) rowKey {
	if eval.PhysicalOf(v.Typ) != eval.PhysicalInt {
		return rowKey{plain: v}
	}
	k := rowKey{ints: v.Ints, valid: v.Valid}
	if k.ints == nil {
		k.ints = []int64{}
	}
	k.lo, k.hi = rangeOfValid(k.ints, k.valid)
	return k
}

// codesOfVec dictionary-encodes a vector.
func codesOfVec(v *eval.Vec) rowKey {
	var distinct eval.VecKeys
	first := []int32{}
	k := rowKey{codes: make([]int32, v.N)}
	distinct.Number(k.codes, v, func(row int) { first = append(first, int32(row)) })
	k.values = v.Pick(first)
	return k
}

// contains reports whether a row of an integer key has the value v.
func (k *rowKey) contains(v int64) bool {
	if v < k.lo || v > k.hi {
		return false
	}
	for row, own := range k.ints {
		if own == v && (k.valid == nil || k.valid.Has(row)) {
			return true
		}
	}
	return false
}

// rangeOfValid returns the smallest and the largest value that is not null. Without values, lo
// is greater than hi.
func rangeOfValid(ints []int64, valid eval.Bits) (lo, hi int64) {
	if valid == nil {
		return eval.RangeOfInts(ints)
	}
	lo = math.MaxInt64
	hi = math.MinInt64
	for i, v := range ints {
		if valid.Has(i) {
			lo = min(lo, v)
			hi = max(hi, v)
		}
	}
	return lo, hi
}

// keyNumbers is the query-wide dictionary for one GROUP BY column: it gives each distinct value the same id in all
// blocks.
//
// keyPacker.mu guards it. Changes of values also hold mu, so that workers can look up values in parallel.
type keyNumbers struct {
	mu     sync.RWMutex
	values eval.VecKeys
	column *eval.ColumnBuilder            // by number
	shared map[*codec.SharedTexts][]int32 // by number in a dictionary: the number here, plus one; 0: none yet
}

func newKeyNumbers(t arrow.DataType) *keyNumbers {
	return &keyNumbers{column: eval.NewColumnBuilder(t), shared: map[*codec.SharedTexts][]int32{}}
}

func (n *keyNumbers) count() int { return n.column.V.N }

func (n *keyNumbers) bytes() int64 {
	total := n.column.Bytes + n.values.Bytes()
	for _, numbers := range n.shared {
		total += 4 * int64(len(numbers))
	}
	return total
}

// number maps a GROUP BY column's block-local dictionary codes to query-wide ids, in k.numbers.
func (n *keyNumbers) number(k *rowKey) {
	switch {
	case k.shared != nil:
		n.numberShared(k)
	case k.values != nil:
		n.numberValues(k)
	}
}

// numberValues maps all entries of a block's own dictionary to query-wide ids. Either every entry occurs in a row, or
// there are few.
func (n *keyNumbers) numberValues(k *rowKey) {
	v := k.values
	null := int32(v.N)
	for _, c := range k.codes {
		if c == null {
			v = eval.WithNull(v)
			break
		}
	}
	k.numbers = make([]int32, v.N)
	n.add(k.numbers, v)
}

// numberShared maps the entries of a segment-wide dictionary to query-wide ids. It adds only strings that occur in
// rows, because a filter may leave few out of thousands.
func (n *keyNumbers) numberShared(k *rowKey) {
	texts := k.shared.Texts()
	known := n.shared[k.shared]
	if known == nil {
		known = make([]int32, len(texts)+1) // the last one is null
		n.shared[k.shared] = known
	}

	size := len(texts)
	if k.places != nil {
		size = len(k.places)
	}
	k.numbers = cleared(k.numbers, size+1)
	for _, c := range k.codes {
		k.numbers[c] = 1
	}

	var codes, places []int32 // of the strings that have no number yet
	for c, occurs := range k.numbers {
		if occurs == 0 {
			continue
		}
		place := c
		if c == size {
			place = len(texts)
		} else if k.places != nil {
			place = int(k.places[c])
		}
		k.numbers[c] = known[place] - 1
		if known[place] == 0 {
			codes = append(codes, int32(c))
			places = append(places, int32(place))
		}
	}

	for i, number := range n.addTexts(texts, places) {
		k.numbers[codes[i]] = number
		known[places[i]] = number + 1
	}
}

// find is eval.VecKeys.Find. It does not need keyPacker.mu.
func (n *keyNumbers) find(out []int32, v *eval.Vec) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	n.values.Find(out, v)
}

// addTexts returns the query-wide ids of the strings at the given places, adding new ones. len(texts) stands for null,
// and comes last.
func (n *keyNumbers) addTexts(texts []string, places []int32) []int32 {
	if len(places) == 0 {
		return nil
	}

	v := &eval.Vec{Typ: n.column.V.Typ, N: len(places)}
	hasNull := int(places[v.N-1]) == len(texts)
	v.N -= int(eval.Bit(hasNull))
	v.Strs = eval.Gather(texts, places[:v.N])
	if hasNull {
		v = eval.WithNull(v)
	}

	numbers := make([]int32, v.N)
	n.add(numbers, v)
	return numbers
}

// add sets out to the query-wide ids of the GROUP BY values in v, copying new values into the dictionary.
func (n *keyNumbers) add(out []int32, v *eval.Vec) {
	if v.Small != nil {
		v = &eval.Vec{Typ: v.Typ, N: v.N, Valid: v.Valid, Decs: v.Decimals()}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	isText := eval.PhysicalOf(n.column.V.Typ) == eval.PhysicalStr
	n.values.Number(out, v, func(row int) {
		if isText && !v.Null(row) {
			n.column.AppendText(n.values.Text(out[row]))
		} else {
			n.column.AppendAt(v, row)
		}
	})
}
