package scan

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A plan assumes that a string has eval.UsualValueBytes. If a segment is much larger than that, the sizes in its file
// tell what each block needs. A framed page, or one that repeats the strings of a dictionary, is then read in slices of
// few rows. Any other page is decoded as a whole, so its task reserves the memory, and may have to wait for it.

// valueCopies is how often a value may be in memory while it is read: in its page, decompressed, and in its array.
const valueCopies = 3

// largeValues has the sizes in bytes of the columns of a block whose values vary in length.
type largeValues struct {
	pages  int64     // needed for any row
	perRow int64     // on average, for the strings that are copied from dictionaries
	framed [][]int32 // see format.ValueSizes.Offsets
}

// dependsOnRows reports whether fewer rows need less memory.
func (v largeValues) dependsOnRows() bool { return v.perRow > 0 || v.framed != nil }

// rowBytes returns what a row needs in addition to the pages.
func (v largeValues) rowBytes(row int) int64 {
	bytes := v.perRow
	for _, offsets := range v.framed {
		bytes += int64(offsets[row+1] - offsets[row])
	}
	return bytes
}

// maxValueBytes returns the size of the values that a worker may read without a reservation.
func (p *Plan) maxValueBytes() int64 { return p.opts.Pool.TaskBytes() / 2 }

// largeValuesOf returns the sizes of what a block's task reads up to a step, or zero if a worker has room for it all.
func (p *Plan) largeValuesOf(ctx context.Context, t task, upTo step) (v largeValues) {
	usual := t.seg.Rows * int64(len(p.snap.Schema.Fields)) * eval.UsualValueBytes
	if t.seg.Sizes.Bounds.Arrow-usual <= p.maxValueBytes() {
		return v
	}

	ofRows := int64(0)
	for _, in := range p.inputs {
		// A path usually has a page of its own, and sliceRows knows the size of vectors.
		typ := in.field.Type
		if in.step > upTo || in.path != nil || !schema.HasLeaves(typ) || schema.Dimensions(typ) > 0 {
			continue
		}

		sizes, _ := t.r.ValueSizes(ctx, in.field.ID, t.block) // they only save memory
		isConverted := p.older[t.seg.SchemaID][in.field.ID] != nil
		switch {
		case isConverted || eval.PhysicalOf(typ) != eval.PhysicalStr:
			v.pages += sizes.Decoded
		case sizes.Offsets != nil:
			v.framed = append(v.framed, sizes.Offsets)
			ofRows += sizes.Decoded
		case in.kept && sizes.Decoded > max(2*sizes.Encoded, p.maxValueBytes()):
			v.pages += sizes.Encoded
			v.perRow += sizes.Decoded / int64(t.rows)
			ofRows += sizes.Decoded
		default:
			v.pages += sizes.Encoded
		}
	}
	if v.pages+ofRows <= p.maxValueBytes() {
		return largeValues{}
	}
	return v
}

// reservation returns the memory that a task must reserve to read values of some size.
func (p *Plan) reservation(valueBytes int64) int64 {
	if valueBytes <= p.maxValueBytes() {
		return 0
	}
	copies := int64(valueCopies)
	for _, n := range slices.Concat(p.items, p.groupBy.Keys, []eval.Node{p.filter}) {
		if n != nil {
			copies += 2 * computedCopies(n, false) // in the result, and in its array
		}
	}
	return min(copies*valueBytes, p.opts.Pool.Limit())
}

// computedCopies returns how often an expression may copy the strings or lists of columns: three times for s || s || s.
func computedCopies(n eval.Node, isCopied bool) (copies int64) {
	hasLength := schema.HasLeaves(n.Typ())
	if _, isColumn := n.(*eval.ColNode); isColumn && isCopied && hasLength {
		return 1
	}
	for _, operand := range eval.Operands(n) {
		copies += computedCopies(operand, hasLength)
	}
	return copies
}

// nextSlice returns the end of the slice that starts at row from, and its reservation. The slice has at least one of
// the candidate rows before row end, if there is any. candidates is nil for all rows.
func (p *Plan) nextSlice(v largeValues, candidates *index.Mask, from, end int) (to int, reserves int64) {
	if !v.dependsOnRows() {
		return end, p.reservation(v.pages)
	}

	bytes := int64(0)
	for row := from; row < end; row++ {
		switch {
		case candidates != nil && candidates[row/64] == 0:
			row |= 63 // so that a lookup does not visit every row
		case candidates != nil && !candidates.Has(row):
		case bytes > 0 && bytes+v.rowBytes(row) > p.maxValueBytes():
			return row, p.reservation(v.pages + bytes)
		default:
			bytes += v.rowBytes(row)
		}
	}
	return end, p.reservation(v.pages + bytes)
}

// reservationOfPlaces returns the memory that readPlaces must reserve.
func (p *Plan) reservationOfPlaces(ctx context.Context, places []rowPlace) int64 {
	v := p.largeValuesOf(ctx, places[0].t, forOutput)
	for _, place := range places {
		v.pages += v.rowBytes(int(place.row))
	}
	return p.reservation(v.pages)
}

// mayReturnLargeRows reports whether a row of the result may have megabytes. Other nodes would send such rows before
// this node has memory for them, so it reads their segments itself.
func (p *Plan) mayReturnLargeRows() bool {
	const largeRowBytes = 4 << 20
	returnsText := func(in input) bool { return in.kept && schema.HasLeaves(in.typ()) }
	hasLargeRows := func(seg *catalog.Segment) bool { return seg.Sizes.Bounds.Arrow > seg.Rows*largeRowBytes }
	return !p.grouped && slices.ContainsFunc(p.inputs, returnsText) && slices.ContainsFunc(p.segments, hasLargeRows)
}
