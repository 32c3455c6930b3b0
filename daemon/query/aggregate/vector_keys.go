package aggregate

import (
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// Keys in vectorized aggregation: GROUP BY columns are converted to codes, and codes to the groups of a block. See the
// example in vector.go.

// vectorAggKey is one GROUP BY column in a block, as small integer codes from 0 to size-1: dictionary codes, or offsets
// from the minimum.
type vectorAggKey struct {
	column       *eval.Column
	hasNulls     bool // the code of null is size-1
	codes        *codec.Ints
	isDictionary bool // codes belong to a dictionary; otherwise the value is base + code
	base         int64
	size         int // number of codes

	computed *computedCodes // instead of the column
}

// beginKeys prepares the codes of the GROUP BY keys for a block. It returns false if a key has none, or if there are
// too many.
func (t *vectorAgg) beginKeys(keys []keyPlan, b filter.Masked) bool {
	t.codeCount = 1
	for i := range keys {
		key, ok := keys[i].codesIn(b)
		if !ok || t.codeCount*key.size > maxCodes {
			return false
		}
		t.keys = append(t.keys, key)
		t.codeCount *= key.size
	}
	return true
}

func (k *keyPlan) codesIn(b filter.Masked) (_ vectorAggKey, ok bool) {
	if col, ok := k.node.(*eval.ColNode); ok {
		return vectorAggKeyOf(&b.Cols[col.Slot])
	}
	if c := k.computed(b); c != nil {
		return vectorAggKey{computed: c, size: c.values.N}, true
	}
	return vectorAggKey{}, false
}

// vectorAggKeyOf returns a GROUP BY column as small integer codes, if it is dictionary-encoded or has a narrow integer
// range.
func vectorAggKeyOf(c *eval.Column) (k vectorAggKey, ok bool) {
	if c.Enc == nil {
		return k, false
	}

	k.column = c
	k.codes = eval.CodesOf(c)
	if k.codes != nil {
		k.isDictionary = true
		k.size = c.Distinct
	} else if ints := c.Enc.Ints(); ints != nil {
		lo, hi, ok := ints.BoundsWithin(maxCodes)
		if !ok {
			return k, false
		}
		k.codes = ints
		k.base = lo
		k.size = int(hi-lo) + 1
	} else {
		return k, false
	}

	if _, nulls := c.Enc.Validity(); nulls > 0 {
		k.hasNulls = true
		k.size++
	}

	return k, k.size <= maxCodes
}

// read sets dst to the GROUP BY column's codes in vector n. Nulls get the highest code.
func (k *vectorAggKey) read(dst *[kern.Vector]uint16, n int) {
	if k.computed != nil {
		k.computed.read(dst, n)
		return
	}

	k.codes.ReadCodes(dst, n, k.base)
	if !k.hasNulls {
		return
	}
	var null kern.Mask
	null.Fill(true)
	filter.OnlyNulls(k.column.Enc, &null, n)
	var rows [kern.Vector]uint16
	for _, row := range rows[:kern.Rows(&rows, &null, 0)] {
		dst[row] = uint16(k.size - 1)
	}
}

// readCodes combines the codes of all GROUP BY columns into one group code for each row in vector k.
func (t *vectorAgg) readCodes(k int) {
	t.keys[0].read(&t.rowCodes, k)
	for i := range t.keys[1:] {
		key := &t.keys[i+1]
		key.read(&t.keyCodes, k)
		kern.Combine(&t.rowCodes, &t.keyCodes, uint16(key.size))
	}
}

// listPresentCodes returns the codes of the GROUP BY key combinations that occur in the block, in ascending order.
func (t *vectorAgg) listPresentCodes() []int32 {
	t.presentCodes = t.presentCodes[:0]
	for c, n := range t.rowCounts[:t.codeCount] {
		if n > 0 {
			t.presentCodes = append(t.presentCodes, int32(c))
		}
	}
	return t.presentCodes
}

// setGroups creates one group in g for each combined GROUP BY key code, decoding its key values.
func (t *vectorAgg) setGroups(g *groups, codes []int32) {
	byKey := t.splitCodes(codes)
	t.keyValues = extend(t.keyValues, len(t.keys))
	t.rowKeys = extend(t.rowKeys, len(t.keys))
	keys := t.rowKeys[:len(t.keys)]
	for i := range t.keys {
		key := &t.keys[i]
		if c := key.column; c != nil && c.Shared != nil {
			keys[i] = rowKey{codes: byKey[i], shared: c.Shared, places: c.Numbers}
			continue
		}
		key.valuesOf(&t.keyValues[i], byKey[i])
		keys[i] = keyOfVec(&t.keyValues[i])
	}

	packed, layout := g.shared.pack(g.packed.Keys, keys, len(codes))
	g.setPacked(packed, layout, len(codes))
}

// splitCodes splits combined GROUP BY codes into one code per key column. The result is valid until the next call.
func (t *vectorAgg) splitCodes(codes []int32) [][]int32 {
	t.codesByKey = extend(t.codesByKey, len(t.keys)+1)
	last := len(t.keys)
	left := append(t.codesByKey[last][:0], codes...)
	t.codesByKey[last] = left
	for i := last - 1; i >= 0; i-- {
		size := int32(t.keys[i].size)
		own := eval.Resized(t.codesByKey[i], len(left))
		for j, c := range left {
			own[j] = c % size
			left[j] = c / size
		}
		t.codesByKey[i] = own
	}
	return t.codesByKey[:last]
}

// valuesOf decodes a GROUP BY column's codes into its values, in v.
func (k *vectorAggKey) valuesOf(v *eval.Vec, codes []int32) {
	if k.computed != nil {
		*v = *k.computed.values.Pick(codes)
		return
	}

	ints := v.Ints[:0]
	*v = eval.Vec{Typ: k.column.Typ, N: len(codes)}
	if k.isDictionary {
		values, _ := eval.DictionaryOf(k.column)
		*v = *values.Pick(eval.Convert(codes, func(c int32) int32 { return min(c, int32(values.N-1)) }))
	} else {
		for _, c := range codes {
			ints = append(ints, k.base+int64(c))
		}
		v.Ints = ints // for decimals too, to keep the memory for reuse
		if eval.PhysicalOf(k.column.Typ) == eval.PhysicalDec {
			v.Small = ints
		}
	}

	if k.hasNulls {
		v.Valid = eval.Fill(len(codes), func(i int) bool { return int(codes[i]) != k.size-1 })
	}
}
