package filter

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// triedTexts caches the result of a condition for each string of a segment dictionary. Only the latest dictionary is
// cached, because the blocks of a segment are consecutive.
type triedTexts struct {
	of     *codec.SharedTexts
	passes eval.Bits
	ok     bool // false: evaluation failed for a string, so rows must be evaluated
}

// valueRange is an inclusive integer range. Floats are first mapped to order-preserving integers (see eval.Ranks).
type valueRange struct{ lo, hi int64 }

// spanOf converts a comparison between a column and a constant to the range of matching values, or nil. Both have the
// same type, which must be stored as integers or floats.
func spanOf(n eval.Node) *valueRange {
	c, ok := n.(*eval.CmpNode)
	if !ok {
		return nil
	}

	col, ok := c.X.(*eval.ColNode)
	k, isConst := c.Y.(*eval.ConstNode)
	if !ok || !isConst || k.V.Null(0) {
		return nil
	}

	var v int64
	switch {
	case eval.PhysicalOf(col.T) == eval.PhysicalInt:
		v = k.V.Ints[0]
	case eval.PhysicalOf(col.T) == eval.PhysicalDec && k.V.Narrow() != nil:
		v = k.V.Narrow()[0]
	case eval.PhysicalOf(col.T) == eval.PhysicalFloat:
		v = kern.Rank(k.V.Floats[0])
	default:
		return nil
	}

	return rangeOf(c.Op, v)
}

func rangeOf(op expr.Op, v int64) *valueRange {
	none := &valueRange{1, 0}
	switch op {
	case expr.Eq:
		return &valueRange{v, v}
	case expr.Le:
		return &valueRange{math.MinInt64, v}
	case expr.Ge:
		return &valueRange{v, math.MaxInt64}
	case expr.Lt:
		if v == math.MinInt64 {
			return none
		}
		return &valueRange{math.MinInt64, v - 1}
	case expr.Gt:
		if v == math.MaxInt64 {
			return none
		}
		return &valueRange{v + 1, math.MaxInt64}
	}

	return nil
}

// tryStored evaluates a condition directly on the encoded columns, and deselects the failing rows in masks. It returns
// false if the condition must be evaluated on decoded rows instead.
func (c *conjunct) tryStored(b *eval.Batch, masks []kern.Mask) bool {
	return c.tryColumn(b, masks) || (c.alternatives != nil && c.tryAlternatives(b, masks))
}

// tryColumn is tryStored for a condition on one column.
func (c *conjunct) tryColumn(b *eval.Batch, masks []kern.Mask) bool {
	if len(c.slots) != 1 {
		return false
	}

	col := b.Cols[c.slots[0]].Enc
	switch {
	case col == nil:
		return false
	case c.span != nil && col.Floats() != nil:
		col.Floats().Within(masks, c.span.lo, c.span.hi)
		dropNulls(masks, col)
		return true
	case c.span != nil && col.Ints() != nil:
		col.Ints().Within(masks, c.span.lo, c.span.hi)
		dropNulls(masks, col)
		return true
	case c.among != nil && col.Ints() != nil:
		c.among.Keep(masks, col.Ints())
		dropNulls(masks, col)
		return true
	}

	if c.joins && c.tryTable(b, masks) {
		return true
	}

	codes := eval.CodesOf(&b.Cols[c.slots[0]])
	if codes == nil {
		return searchPlain(c.find, col, masks)
	}

	set, ok := c.passing(b, &b.Cols[c.slots[0]])
	if !ok {
		return false
	}

	nullPasses := false
	ok = true
	if _, nulls := col.Validity(); nulls > 0 {
		nullPasses, ok = c.tryNull(b, b.Cols[c.slots[0]].Typ)
	}

	if ok {
		keepCodes(masks, col, codes, set, nullPasses)
	}

	return ok
}

// tryTable evaluates the condition once for each value in the range of its column, and reports whether that was
// possible.
func (c *conjunct) tryTable(b *eval.Batch, masks []kern.Mask) bool {
	table := eval.Tabulate(c.node, b, kern.CountMasks(masks)/2)
	if table == nil {
		return false
	}
	passes := table.Values.Truth()
	var entries [kern.Vector]uint16
	for k := range masks {
		if masks[k].Any() {
			table.Read(&entries, k)
			kern.InAnd(&masks[k], entries[:], 16, 0, passes)
		}
	}
	return true
}

// amongOf returns n if it tests a plain column for membership in a key set, or nil.
func amongOf(n eval.Node) *eval.AmongNode {
	if a, ok := n.(*eval.AmongNode); ok {
		if _, isCol := a.X.(*eval.ColNode); isCol {
			return a
		}
	}
	return nil
}

// searchPlain applies a search to a text column without a dictionary, and reports whether there is such a search and
// column. It deselects nulls.
func searchPlain(search eval.TextSearch, col *format.Column, masks []kern.Mask) bool {
	if search == nil || col == nil {
		return false
	}
	text, ok := col.Text().Search()
	if !ok {
		return false
	}
	search(text, masks)
	dropNulls(masks, col)
	return true
}

// tryPrefilter deselects rows that lack the literals of the condition's pattern, before they are decoded. The other
// rows are then decoded twice, so it does nothing if many have passed so far. The first vector serves as a sample.
func (c *conjunct) tryPrefilter(b *eval.Batch, masks []kern.Mask) {
	const maxShare = 0.4
	search := func(masks []kern.Mask) {
		rows := kern.CountMasks(masks)
		if searchPlain(c.prefilter, b.Cols[c.slots[0]].Enc, masks) {
			c.prefiltered.add(rows, kern.CountMasks(masks), 0)
		}
	}

	if c.prefiltered.tried.Load() == 0 {
		sample := make([]kern.Mask, len(masks))
		sample[0] = masks[0]
		search(sample)
	}
	if c.prefiltered.share() <= maxShare {
		search(masks)
	}
}

// passing returns the dictionary codes whose values satisfy the condition. A dictionary shared by all blocks of a
// segment is evaluated once, unless this block has few of its values.
func (c *conjunct) passing(b *eval.Batch, col *eval.Column) (eval.Bits, bool) {
	const few = 16 // fewer than 1/16 of the values
	if col.Shared == nil || col.Distinct < col.Shared.Len()/few {
		values, _ := eval.DictionaryOf(col)
		if equal, ok := c.node.(*eval.CmpNode); ok && c.find != nil && col.Shared == nil {
			return codesEqualTo(values, equal.Y.(*eval.ConstNode).V.Strs[0]), true
		}
		return c.tryAll(b, values)
	}
	known := c.tried.Load()
	if known == nil || known.of != col.Shared {
		passes, ok := c.tryAll(b, eval.SharedValues(col.Typ, col.Shared, nil))
		known = &triedTexts{col.Shared, passes, ok}
		c.tried.Store(known)
	}
	if !known.ok || col.Numbers == nil {
		return known.passes, known.ok
	}
	return eval.Fill(len(col.Numbers), func(i int) bool { return known.passes.Has(int(col.Numbers[i])) }), true
}

// codesEqualTo returns the set with the code of text in a block's own dictionary, which is sorted.
func codesEqualTo(dictionary *eval.Vec, text string) eval.Bits {
	set := eval.NewBits(dictionary.N)
	if code, found := slices.BinarySearch(dictionary.Strs, text); found {
		set.Set(code)
	}
	return set
}

// tryAll evaluates a single-column condition on dictionary values, and returns those that pass. It returns false if
// evaluation fails. The caller must then evaluate the rows, because an earlier condition may exclude the failing value.
func (c *conjunct) tryAll(b *eval.Batch, values *eval.Vec) (eval.Bits, bool) {
	one := &eval.Batch{Ctx: b.Ctx, N: values.N, Cols: make([]eval.Column, len(b.Cols))}
	one.Cols[c.slots[0]].Vec = values
	v, err := c.node.Eval(one, nil)
	if err != nil {
		return nil, false
	}
	return v.Truth(), true
}

func (c *conjunct) tryNull(b *eval.Batch, t arrow.DataType) (passes, ok bool) {
	set, ok := c.tryAll(b, eval.Nulls(t, 1))
	return ok && set.Has(0), ok
}

// keepCodes deselects the rows whose dictionary code is not in set. Null rows stay selected only if nullPasses is set.
func keepCodes(masks []kern.Mask, col *format.Column, codes *codec.Ints, set eval.Bits, nullPasses bool) {
	if !nullPasses {
		keepSet(masks, codes, set)
		dropNulls(masks, col)
		return
	}
	before := slices.Clone(masks)
	keepSet(masks, codes, set)
	dropNulls(masks, col)
	for k := range before {
		OnlyNulls(col, &before[k], k)
	}
	kern.OrMasks(masks, before)
}

// keepSet deselects the rows whose code is not in set. A single code is compared without unpacking.
func keepSet(masks []kern.Mask, codes *codec.Ints, set eval.Bits) {
	if only := set.Rows(2); len(only) == 1 {
		codes.Within(masks, int64(only[0]), int64(only[0]))
		return
	}
	codes.In(masks, set)
}

// dropNulls deselects the rows in which the column is null.
func dropNulls(masks []kern.Mask, col *format.Column) {
	if _, nulls := col.Validity(); nulls > 0 {
		for k := range masks {
			DropNulls(col, &masks[k], k)
		}
	}
}

// DropNulls deselects the rows in which the column is null, in the row mask m for vector k.
func DropNulls(col *format.Column, m *kern.Mask, k int) {
	if valid, nulls := col.Validity(); nulls > 0 {
		own := maskOf(valid, k)
		m.And(&own)
	}
}

// OnlyNulls deselects the rows in which the column is not null, in the row mask m for vector k.
func OnlyNulls(col *format.Column, m *kern.Mask, k int) {
	valid, _ := col.Validity()
	own := maskOf(valid, k)
	m.AndNot(&own)
}

// maskOf returns the mask of vector k in a bitmap.
func maskOf(bitmap []byte, k int) (m kern.Mask) {
	for w := range m {
		m[w] = wordAt(bitmap, (k*kern.MaskWords+w)*8)
	}
	return m
}

// wordAt returns eight bytes of a bitmap, with zeros after its end.
func wordAt(b []byte, at int) (word uint64) {
	if at+8 <= len(b) {
		return binary.LittleEndian.Uint64(b[at:])
	}
	if at >= len(b) {
		return 0
	}
	for i, x := range b[at:min(at+8, len(b))] {
		word |= uint64(x) << (8 * i)
	}
	return word
}
