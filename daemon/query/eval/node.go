package eval

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Node is a compiled expression, with its columns and types resolved. It is immutable.
type Node interface {
	// Typ returns the type of the values.
	Typ() arrow.DataType

	// Eval computes the values for the rows of b. A failed computation, such as an overflow or an invalid cast, is an
	// error only for rows in live; nil means all rows. Thus "x = 0 OR 1 / x > 2" raises no error for rows in which the
	// left side is true.
	Eval(b *Batch, live Bits) (*Vec, error)
}

// Batch is a set of rows as columns. ColNode.Slot is an index into Cols. A batch belongs to
// one goroutine, because columns are decoded when they are first used.
type Batch struct {
	N    int
	Cols []Column
	Rows []int32 // numbers in the block, for stored columns; nil: all rows of the block

	Ctx context.Context // interrupts the evaluation; may be nil

	heldBytes   int64 // see budget.go
	inputBytes  int64 // of Cols, when they were last measured
	pathBytes   int64 // of the columns that Path.Compute has returned
	sourceBytes int64 // of the largest column from which it has computed them
}

// BatchOf returns a batch with at least one column, which shares the memory of the arrays.
func BatchOf(ctx context.Context, columns []arrow.Array) *Batch {
	b := &Batch{Ctx: ctx, N: columns[0].Len(), Cols: make([]Column, len(columns))}
	for i := range columns {
		b.Cols[i].Arr = columns[i]
	}
	return b
}

// Column is one column of a batch, in one or more representations: encoded, Arrow array, or Vec.
type Column struct {
	Enc *format.Column // stored; has all rows of the block
	Typ arrow.DataType // type of Enc in the table
	Mem *Arena         // memory for values of Enc; nil if they are needed after the block
	Arr arrow.Array
	Vec *Vec

	numbers *jsonNumbers // stored; has all rows of the block

	codes    *codec.Ints // see CodesOf
	Distinct int         // number of codes, after CodesOf
	values   *Vec        // dictionary values, see DictionaryOf

	Shared  *codec.SharedTexts // dictionary of the whole segment, after CodesOf; nil: none
	Numbers []uint32           // in Shared, by code; nil: the codes are the numbers
}

// IsRead reports whether the column has values in any representation.
func (c *Column) IsRead() bool {
	return c.Enc != nil || c.Arr != nil || c.Vec != nil || c.numbers != nil
}

func (b *Batch) vec(slot int) *Vec {
	c := &b.Cols[slot]
	switch {
	case c.Vec != nil:
	case c.Enc != nil:
		c.Vec = vecOfColumn(c, b.Rows)
	case c.numbers != nil:
		c.Vec = c.numbers.text(b.Rows)
	default:
		c.Vec = VecOf(c.Arr)
	}
	return c.Vec
}

// Array returns a column as an Arrow array.
func (b *Batch) Array(slot int) arrow.Array {
	c := &b.Cols[slot]
	if c.Arr == nil && c.Vec == nil {
		c.Arr = codedTextArray(c, b.Rows, b.N)
	}
	if c.Arr == nil {
		c.Arr = b.vec(slot).Array()
	}
	return c.Arr
}

// Take returns a batch with the given rows of b. Encoded columns stay encoded.
func (b *Batch) Take(rows []int32) *Batch {
	out := &Batch{Ctx: b.Ctx, N: len(rows), Cols: make([]Column, len(b.Cols)), Rows: rows}
	if b.Rows != nil {
		out.Rows = Gather(b.Rows, rows)
	}

	for i, c := range b.Cols {
		switch {
		case c.Enc != nil || c.numbers != nil:
			c.Arr = nil
			c.Vec = nil // decoded again, for fewer rows
			out.Cols[i] = c
		case c.Arr != nil:
			out.Cols[i].Arr = TakeArray(c.Arr, rows)
		case c.Vec != nil:
			out.Cols[i].Vec = c.Vec.Take(rows)
		}
	}

	return out
}

// Chunks yields the rows of b in batches of at most size rows.
func (b *Batch) Chunks(size int) iter.Seq[*Batch] {
	return func(yield func(*Batch) bool) {
		if b.N <= size {
			yield(b)
			return
		}
		for from := 0; from < b.N; from += size {
			rows := make([]int32, min(size, b.N-from))
			for i := range rows {
				rows[i] = int32(from + i)
			}
			if !yield(b.Take(rows)) {
				return
			}
		}
	}
}

// ArrayOf evaluates n on b and returns an Arrow array. A plain column's array is not copied.
func ArrayOf(n Node, b *Batch) (arrow.Array, error) {
	if c, ok := n.(*ColNode); ok {
		a := b.Array(c.Slot)
		return a, b.Reserve(schema.Bytes(a))
	}
	v, err := b.Materialize(n)
	if err != nil {
		return nil, err
	}
	return v.Array(), nil
}

// ColNode is a column reference.
type ColNode struct {
	T     arrow.DataType
	Slot  int
	Field int32 // id of the column in the schema, or a PathField; 0 for groups and aggregates
}

// Typ implements Node.
func (c *ColNode) Typ() arrow.DataType { return c.T }

// Eval implements Node.
func (c *ColNode) Eval(b *Batch, _ Bits) (*Vec, error) { return b.vec(c.Slot), nil }

// pred returns the index predicate "column = true", for a boolean column used as a condition.
func (c *ColNode) pred() *index.Pred { return c.leaf(index.Eq, []byte{1}) }

func (c *ColNode) leaf(op index.PredOp, keys ...[]byte) *index.Pred {
	if c.Field == 0 {
		return unknown
	}
	return &index.Pred{Op: op, Field: c.Field, Keys: keys}
}

// ConstNode is a literal, or the result of an expression that only has literals.
type ConstNode struct {
	V       *Vec
	literal literalKind
}

// Typ implements Node.
func (c *ConstNode) Typ() arrow.DataType { return c.V.Typ }

// Eval implements Node.
func (c *ConstNode) Eval(b *Batch, _ Bits) (*Vec, error) {
	v := *c.V
	v.N = b.N
	return &v, nil
}

func (c *ConstNode) pred() *index.Pred {
	switch {
	case c.V.Null(0):
		return &index.Pred{Op: index.NullRow}
	case c.V.Bools.Has(0):
		return &index.Pred{Op: index.Always}
	}
	return &index.Pred{Op: index.Never}
}

// unknown is the predicate of a condition that indexes cannot evaluate.
var unknown = &index.Pred{Op: index.Opaque}

// PredOf translates the condition n into a predicate for pruning by indexes and zone maps. It returns nil for a nil
// node.
func PredOf(n Node) *index.Pred {
	if n == nil {
		return nil
	}
	if p, ok := n.(interface{ pred() *index.Pred }); ok {
		return p.pred()
	}
	return unknown
}

// maxPredNodes limits the estimated size of a query's index predicate.
const maxPredNodes = 1 << 19

// BoundedPredOf is like PredOf, but gives up pruning if the predicate would be too large.
func BoundedPredOf(n Node) *index.Pred {
	if predNodes(n) > maxPredNodes {
		return unknown
	}
	return PredOf(n)
}

// predNodes estimates the size of the predicates on n, up to about maxPredNodes. One comparison of a function becomes
// several comparisons of its argument, so the size is exponential in the nesting.
func predNodes(n Node) int {
	copies := 1
	switch n := n.(type) {
	case *funcNode:
		if n.drift != nil {
			copies = 8
		} else if n.inPred != nil {
			copies = 4 * h3MaxResolution
		}
	case *CastNode:
		if isExact(n.X.Typ()) || isTemporal(n.X.Typ()) {
			copies = 5
		}
	case *inNode:
		if f, ok := n.x.(*funcNode); ok && f.inPred != nil {
			copies = min(len(n.keys), maxPrunedResults)
		}
	}

	nodes := 1
	for _, o := range Operands(n) {
		nodes += predNodes(o)
	}
	return min(copies*nodes, maxPredNodes+1)
}

func predsOf(nodes []Node) []*index.Pred {
	out := make([]*index.Pred, len(nodes))
	for i, n := range nodes {
		out[i] = PredOf(n)
	}
	return out
}

// evalPair evaluates the operands of a binary node.
func evalPair(x, y Node, b *Batch, live Bits) (*Vec, *Vec, error) {
	defer b.releaseTo(b.heldBytes)
	xv, err := b.evalHeld(x, live)
	if err != nil {
		return nil, nil, err
	}
	yv, err := y.Eval(b, live)
	return xv, yv, err
}

// result returns an empty result vector for a binary operation, and how many values it needs: 1 if both operands are
// constants. It is null where x or y is null.
func result(t arrow.DataType, x, y *Vec) (out *Vec, values int) {
	out = &Vec{Typ: t, N: x.N, One: x.One && y.One}
	if out.One {
		out.Valid = Intersect(x.Valid, y.Valid)
		return out, 1
	}
	out.Valid = Intersect(x.Validity(), y.Validity())
	return out, x.N
}

// isLive reports whether an evaluation error in row i matters: the value is not null, and the row is in the selection
// live (nil: all).
func isLive(v *Vec, i int, live Bits) bool {
	if v.Valid != nil && !v.Valid.Has(i) {
		return false
	}
	if live == nil {
		return true
	}
	if v.One {
		return !live.none()
	}
	return live.Has(i)
}
