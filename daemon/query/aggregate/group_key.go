package aggregate

import (
	"math"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// rowKey is one GROUP BY column for some rows: integers, or dictionary codes. For
//
//	country   FR  DE  FR  null
//
// the codes are 1, 0, 1, 2 with a dictionary of DE and FR. The code after the last stands for null. In a
// numbered key, the codes are those of the query-wide dictionary; see keyPacker.number.
type rowKey struct {
	ints   []int64 // by row
	valid  eval.Bits
	lo, hi int64 // the range of ints

	plain *eval.Vec // by row; instead of ints, until keyPacker.number replaces it with codes

	codes  []int32            // by row; instead of ints
	values *eval.Vec          // by code, unless shared is set
	shared *codec.SharedTexts // the dictionary of the segment, if it has one
	places []uint32           // by code: its number in shared; nil: they are equal

	hasNoNulls bool // among codes; false if that is unknown
}

// rowKeysOf evaluates the GROUP BY keys for the selected rows.
func rowKeysOf(p *Plan, s *filter.Selection) ([]rowKey, error) {
	keys := make([]rowKey, len(p.Keys))
	for i, n := range p.Keys {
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
func computedKey(n eval.Node, s *filter.Selection) (k rowKey, err error) {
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
func codedKey(n eval.Node, s *filter.Selection) (k rowKey, ok bool) {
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
	k.codes = readCodes(codes, s.Rows, c.Mem)
	valid := eval.ValidRows(c.Enc, s.Rows)
	k.hasNoNulls = valid == nil
	if valid != nil {
		for row := range k.codes {
			if !valid.Has(row) {
				k.codes[row] = null
			}
		}
	}
	return k, true
}

// readCodes is eval.ReadIntsInto for dictionary codes. A whole block is decoded by vector, within the CPU cache.
func readCodes(codes *codec.Ints, rows []int32, mem *eval.Arena) []int32 {
	if rows != nil {
		return narrowInto(eval.Allocate[int32](mem, len(rows)), eval.ReadIntsInto(codes, rows, mem))
	}

	all := eval.Allocate[int32](mem, codes.Len())
	vector := (*[kern.Vector]int64)(eval.Allocate[int64](mem, kern.Vector))
	for from := 0; from < len(all); from += kern.Vector {
		codes.ReadVector(vector, from/kern.Vector)
		narrowInto(all[from:min(len(all), from+kern.Vector)], vector[:])
	}
	return all
}

// narrowInto fills dst with the first of some values, and returns it.
func narrowInto(dst []int32, values []int64) []int32 {
	for i, v := range values[:len(dst)] {
		dst[i] = int32(v)
	}
	return dst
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

// addTo adds (value - zero) * unit to words[row*width] for each row of a numbered key, and nothing for a null integer.
// zero applies only to integers.
func (k *rowKey) addTo(words []int64, width int, unit, zero int64) {
	switch {
	case width == 1 && k.ints == nil:
		addScaled(words, k.codes, unit, 0)
	case width == 1 && k.valid == nil:
		addScaled(words, k.ints, unit, zero)
	case k.ints == nil:
		for row, c := range k.codes {
			words[row*width] += int64(c) * unit
		}
	case k.valid != nil:
		for row, v := range k.ints {
			words[row*width] += (v - zero) * unit * int64(eval.Bit(k.valid.Has(row)))
		}
	default:
		for row, v := range k.ints {
			words[row*width] += (v - zero) * unit
		}
	}
}

// addScaled is the usual case of rowKey.addTo, without bounds checks.
func addScaled[T int32 | int64](words []int64, values []T, unit, zero int64) {
	words = words[:len(values)]
	for i, v := range values {
		words[i] += (int64(v) - zero) * unit
	}
}
