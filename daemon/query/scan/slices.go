package scan

import (
	"context"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A worker processes a whole block at once, unless its rows are wide. For
//
//	SELECT * FROM t ORDER BY a + 1, a + 2, …, a + 1000
//
// each row needs about 25 KB for its values and sort keys, so the 65,536 rows of a block would need 1.6 GB. The worker
// then processes the block in slices of fewer rows. This bounds its memory use and its cancellation latency for any
// query.

// sliceRows returns how many rows of a block a worker may process at once.
func sliceRows(p *Plan) int {
	bytes, steps := workOf(p)
	rows := min(p.opts.Pool.TaskBytes()/max(bytes, 1), maxSteps/max(steps, 1))
	switch {
	case rows >= format.BlockRows:
		return format.BlockRows
	case rows >= kern.Vector:
		return int(rows) / kern.Vector * kern.Vector
	}
	return max(int(rows), 1)
}

// checkRowBytes rejects a plan for which even a slice of one row is too large.
func checkRowBytes(p *Plan) error {
	bytes, _ := workOf(p)
	return schema.CheckExpansion("the values of one row", bytes)
}

const (
	maxSteps = 1 << 28 // operations between cancellation checks: a fraction of a second

	// keySteps is the per-row cost of an ORDER BY or GROUP BY key, in operations. Keys are encoded, hashed and copied
	// one by one, whereas operations are vectorized.
	keySteps = 256
)

// codeBytes estimates the per-row memory for dictionary-encoding one GROUP BY column, including its hash table.
const codeBytes = 48

// workOf estimates the bytes and operations needed per row of a block, and per group of the result.
func workOf(p *Plan) (bytes, steps int64) {
	operands := int64(0)
	add := func(n eval.Node, copies int64) {
		bytes += copies * (eval.ValueBytes(n.Typ()) + eval.ResultTextBytes(n))
		bytes += (1 + copies) * eval.JoinedBytes(n)
		operands = max(operands, operandBytes(n))
		steps += stepsOf(n)
	}

	if p.filter != nil {
		add(p.filter, 0)
	}
	for _, in := range p.inputs {
		bytes += eval.ValueBytes(in.typ())
		if p.nearest == nil || in.step == forFilter { // otherwise the index selects a few rows first
			bytes += 2 * 4 * int64(schema.Dimensions(in.field.Type)) // the frames and the array
		}
	}
	for _, o := range p.order {
		add(o.Node, 2) // the value and its part of the sort key
	}
	for _, k := range p.groupBy.Keys {
		add(k, 2)
		bytes += codeBytes
	}
	for _, n := range p.groupBy.Derived {
		add(n, 1)
	}
	for _, a := range p.groupBy.Aggs {
		if a.Arg != nil {
			add(a.Arg, 0)
		}
		if len(p.groupBy.Keys) > 0 {
			bytes += a.StateBytes() // every row may have a group of its own
		}
	}
	for _, n := range p.items {
		if _, bare := n.(*eval.ColNode); !bare {
			add(n, 1)
		} else if eval.ValueBytes(n.Typ()) > eval.UsualValueBytes { // a wide column may be listed many times
			bytes += eval.ValueBytes(n.Typ())
		}
	}
	return bytes + operands, steps + int64(len(p.items)) + keySteps*int64(len(p.order)+len(p.groupBy.Keys))
}

// operandBytes estimates the peak per-row memory of the intermediate values of an expression.
func operandBytes(n eval.Node) int64 {
	most := int64(0)
	waiting := int64(0) // finished operands, held while the next operand is computed
	for _, o := range eval.Operands(n) {
		most = max(most, waiting+operandBytes(o))
		waiting += eval.ValueBytes(o.Typ()) + eval.NewTextBytes(o)
	}
	return max(most, waiting+eval.ValueBytes(n.Typ())+eval.NewTextBytes(n))
}

// stepsOf returns the number of operations in an expression.
func stepsOf(n eval.Node) int64 {
	steps := int64(1)
	for _, o := range eval.Operands(n) {
		steps += stepsOf(o)
	}
	return steps
}

// whole reports whether a scan task covers its entire block rather than a row range.
func (t *task) whole() bool { return t.to == 0 }

// inSlices yields a block's scan task, split into row ranges if the whole block needs too much memory. It returns false
// if yield does.
func inSlices(ctx context.Context, p *Plan, t task, accept format.Features, yield func(task, error) bool) bool {
	if t.r == nil || t.groups != nil {
		return yield(t, nil)
	}
	values := p.largeValuesOf(ctx, t, p.lastStep())
	t.hasLargeRows = values.dependsOnRows()
	isWhole := t.rows <= p.opts.SliceRows && !t.hasLargeRows
	if (isWhole && values.pages == 0) || needsNoRows(ctx, p, t, accept) {
		return yield(t, nil)
	}
	if isWhole {
		t.reserves = p.reservation(values.pages)
		return yield(t, nil)
	}

	mask := t.mask
	for t.to < t.rows {
		t.from = t.to
		t.to, t.reserves = p.nextSlice(values, mask, t.from, min(t.from+p.opts.SliceRows, t.rows))
		if mask != nil && t.to < t.rows { // each slice releases its mask
			t.mask = freeIndexMasks.Get().(*index.Mask)
			*t.mask = *mask
		} else {
			t.mask = mask
		}
		if !yield(t, nil) {
			return false
		}
	}

	return true
}

// needsNoRows reports whether a block needs no decoding, because its zone maps answer the query or it is sent still
// encoded. A counting plan has one result for each whole block, on any node.
func needsNoRows(ctx context.Context, p *Plan, t task, accept format.Features) bool {
	if p.opts.counts {
		return true
	}
	if p.grouped {
		part, ok := p.fromZones(t)
		if ok {
			part.Release()
		}
		return ok
	}
	if !t.all {
		return false
	}
	stored, err := p.storedBlockOf(ctx, t, accept)
	return stored != nil && err == nil
}

// keepRange clears the bits of rows outside [from, to).
func keepRange(masks []kern.Mask, from, to int) {
	var before, until kern.Mask
	for k := range masks {
		before.First(from - k*kern.Vector)
		until.First(to - k*kern.Vector)
		for w := range masks[k] {
			masks[k][w] &= until[w] &^ before[w]
		}
	}
}
