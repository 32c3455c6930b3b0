package aggregate

import (
	"math"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/kern"
)

// Expressions in vectorized aggregation. A condition becomes a row mask, and a computed GROUP BY key becomes codes:
//
//	sum(total) FILTER (WHERE paid)             the sum over fewer rows
//	month(ts), lower(city)                     an entry of a lookup table, see eval.LookupTable
//	CASE WHEN total < 50 THEN 'small' … END    the first branch whose mask has the row
//
// They are computed for the whole block. If that fails, the block takes the general path, which ignores errors in
// excluded rows.

// keyPlan is a GROUP BY key. If it is a CASE with constant results, branches and values are as in
// eval.ConstantBranches.
type keyPlan struct {
	node     eval.Node
	branches []*filter.Filter
	values   *eval.Vec
}

func newKeyPlan(n eval.Node) keyPlan {
	k := keyPlan{node: n}
	if conditions, values := eval.ConstantBranches(n); len(conditions) <= maxBranchMasks {
		k.values = values
		k.branches = eval.Convert(conditions, filter.New)
	}
	return k
}

// maxBranchMasks limits the conditions of a GROUP BY key that become masks, which take 8 KiB each.
const maxBranchMasks = 32

// computedCodes is a computed GROUP BY key in a block. Either table or branches is set.
type computedCodes struct {
	table    *eval.LookupTable
	branches [][]kern.Mask

	codes  []uint16  // by entry of the table, or by result of the CASE
	values *eval.Vec // by code; without duplicates
}

// computed returns the key's codes for a block, or nil.
func (k *keyPlan) computed(b filter.Masked) *computedCodes {
	if codes, dictionary := encodedLookup(k.node); codes != nil {
		table := eval.Tabulate(codes, b.Batch, b.Selected/2)
		if table == nil {
			return nil
		}
		return &computedCodes{
			table:  table,
			codes:  eval.Convert(table.Values.Ints, func(code int64) uint16 { return uint16(code) }),
			values: dictionary,
		}
	}

	c := &computedCodes{}
	values := k.values
	for _, branch := range k.branches {
		masks := b.Where(branch)
		if masks == nil {
			return nil
		}
		c.branches = append(c.branches, masks)
	}
	if values == nil {
		c.table = eval.Tabulate(k.node, b.Batch, b.Selected/2)
		if c.table == nil {
			return nil
		}
		values = c.table.Values
	}

	if slices.ContainsFunc(values.Floats, func(f float64) bool { return f == 0 && math.Signbit(f) }) {
		// 0 and -0 form one group, which must show a value that a row has
		return nil
	}
	distinct := codesOfVec(values)
	c.codes = eval.Convert(distinct.codes, func(code int32) uint16 { return uint16(code) })
	c.values = distinct.values
	return c
}

// read sets dst to the codes of vector k.
func (c *computedCodes) read(dst *[kern.Vector]uint16, k int) {
	if c.values.N == 1 {
		clear(dst[:])
		return
	}
	if c.table != nil {
		c.table.Read(dst, k)
		codes := c.codes
		for i, entry := range dst {
			dst[i] = codes[entry]
		}
		return
	}

	clear(dst[:]) // ELSE is the first value, so its code is 0
	var rows [kern.Vector]uint16
	for i, masks := range slices.Backward(c.branches) {
		code := c.codes[i+1]
		for _, row := range rows[:kern.Rows(&rows, &masks[k], 0)] {
			dst[row%kern.Vector] = code
		}
	}
}

// minRowsPerCode is the ratio from which it is faster to look up the group of each code than that of each row.
const minRowsPerCode = 4

// codedGroups returns the group of each selected row by the codes of the keys, and adds groups for new keys. It serves
// aggregates that are not vectorized. It returns nil if a key has no codes.
func codedGroups(p *Plan, g *groups, b filter.Masked) []int32 {
	t := freeVectorAggs.Get().(*vectorAgg)
	defer freeVectorAggs.Put(t)
	defer t.reset()
	if 8*b.Selected < b.N || !t.beginKeys(p.keyPlans, b) || t.codeCount > b.N/minRowsPerCode {
		return nil
	}

	ids := make([]int32, 0, b.Selected)
	t.rowCounts = eval.Cleared(t.rowCounts, t.codeCount)
	numbers := t.rowCounts // by code: its number in the block, plus one
	var codes []int32
	var rows [kern.Vector]uint16
	for k := range b.Masks {
		if !b.Masks[k].Any() {
			continue
		}
		t.readCodes(k)
		for _, row := range rows[:kern.Rows(&rows, &b.Masks[k], 0)] {
			code := t.rowCodes[row%kern.Vector]
			if numbers[code] == 0 {
				codes = append(codes, int32(code))
				numbers[code] = int64(len(codes))
			}
			ids = append(ids, int32(numbers[code]-1))
		}
	}

	own := newGroups(p)
	t.setGroups(own, codes)
	isFirst := g.n == 0
	into := g.numberGroups(own)
	for i := 0; i < len(ids) && !isFirst; i++ {
		ids[i] = into[ids[i]]
	}
	return ids
}
