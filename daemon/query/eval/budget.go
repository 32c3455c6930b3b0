package eval

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// A plan chooses the rows of a batch from estimates, and cannot know the lengths of strings. In
//
//	SELECT upper(s), lower(s), s || s, … FROM t
//
// one value of 50 MB is enough to exhaust the memory. So a batch counts the computed values that are in use at the same
// time: results, and operands that wait for other operands.

// inputCopies is how many copies of its columns a batch may hold in addition to schema.MaxExpansion.
const inputCopies = 4

// interrupted returns the error of a context, which may be nil.
func interrupted(ctx context.Context) error {
	if ctx == nil {
		return nil
	}
	return ctx.Err()
}

// checkRoom returns fault.LimitExceeded unless the batch may hold more bytes.
func (b *Batch) checkRoom(bytes int64) error {
	needed := b.heldBytes + bytes
	if needed <= schema.MaxExpansion+inputCopies*b.inputBytes {
		return nil
	}

	b.inputBytes = 0 // more columns may have been decoded
	for i := range b.Cols {
		b.inputBytes += b.Cols[i].decodedBytes()
	}
	if err := schema.CheckExpansion("the computed values", needed-inputCopies*b.inputBytes); err != nil {
		return fault.FromError(err).WithState(fault.QueryMemory)
	}
	return nil
}

// Reserve accounts for memory that is in use as long as the batch. It returns fault.LimitExceeded if there is no room,
// and the error of Ctx.
func (b *Batch) Reserve(bytes int64) error {
	if err := b.checkRoom(bytes); err != nil {
		return err
	}
	b.heldBytes += bytes
	return interrupted(b.Ctx)
}

// reservePath accounts for the values of a path that were computed from a stored column. They become a column of the
// batch, so checkRoom would only allow more for each of them.
func (b *Batch) reservePath(v *Vec, from *Column) error {
	bytes := v.expandedBytes()
	b.pathBytes += bytes
	b.sourceBytes = max(b.sourceBytes, bytes, from.decodedBytes())
	if err := schema.CheckExpansion("the values of paths", b.pathBytes-inputCopies*b.sourceBytes); err != nil {
		return fault.FromError(err).WithState(fault.QueryMemory)
	}
	return interrupted(b.Ctx)
}

// decodedBytes returns the size of a column's values, or 0 while it is only encoded.
func (c *Column) decodedBytes() int64 {
	switch {
	case c.Arr != nil:
		return schema.Bytes(c.Arr)
	case c.Vec != nil:
		return c.Vec.expandedBytes()
	}
	return 0
}

// Materialize evaluates n for all rows, and reserves the memory for a copy of its values.
func (b *Batch) Materialize(n Node) (*Vec, error) {
	v, err := n.Eval(b, nil)
	if err != nil {
		return nil, err
	}
	return v, b.Reserve(v.expandedBytes())
}

// evalHeld evaluates an operand that stays in memory while others are evaluated. The caller must defer releaseTo.
func (b *Batch) evalHeld(n Node, live Bits) (*Vec, error) {
	v, err := n.Eval(b, live)
	if err != nil {
		return nil, err
	}
	if _, isColumn := n.(*ColNode); isColumn || v.One {
		return v, interrupted(b.Ctx)
	}
	return v, b.Reserve(v.expandedBytes())
}

// releaseTo releases the memory that was reserved since heldBytes had the given value.
func (b *Batch) releaseTo(heldBytes int64) { b.heldBytes = heldBytes }

// expandedBytes returns the approximate size of v with a value for each row.
func (v *Vec) expandedBytes() int64 {
	if v.arr != nil {
		return schema.Bytes(v.arr)
	}
	text := int64(0)
	for _, s := range v.Strs {
		text += int64(len(s))
	}
	if v.One {
		text *= int64(v.N)
	}
	return max(text, schema.NullBytes(v.Typ, int64(v.N)))
}
