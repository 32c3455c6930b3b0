package eval

import (
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// inNode computes x IN (literals). The list has no nulls: "x IN (1, NULL)" is bound as "x IN
// (1) OR NULL".
type inNode struct {
	x    Node
	keys [][]byte // index keys of the list values

	ints  map[int64]struct{} // also the ranks of floats
	uints map[uint64]struct{}
	decs  map[decimal128.Num]struct{}
	strs  map[string]struct{}
	bools [2]bool
}

func newInNode(x Node) *inNode {
	return &inNode{
		x:     x,
		ints:  map[int64]struct{}{},
		uints: map[uint64]struct{}{},
		decs:  map[decimal128.Num]struct{}{},
		strs:  map[string]struct{}{},
	}
}

// add adds a value to the IN list. The value must have the operand's type.
func (in *inNode) add(v *Vec) {
	in.keys = append(in.keys, keyOf(v, 0))
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		in.ints[v.Ints[0]] = struct{}{}
	case PhysicalUint:
		in.uints[v.Uints[0]] = struct{}{}
	case PhysicalFloat:
		in.ints[kern.Rank(v.Floats[0])] = struct{}{}
	case PhysicalDec:
		in.decs[v.Decimals()[0]] = struct{}{}
	case PhysicalStr:
		in.strs[v.Strs[0]] = struct{}{}
	case PhysicalBool:
		in.bools[Bit(v.Bools.Has(0))] = true
	}
}

func (in *inNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

func (in *inNode) pred() *index.Pred {
	if col, ok := in.x.(*ColNode); ok {
		return col.leaf(index.In, in.keys...)
	}
	if f, ok := in.x.(*funcNode); ok && f.inPred != nil && len(in.ints) <= maxPrunedResults {
		return f.inPred(slices.Sorted(maps.Keys(in.ints)))
	}
	return unknown
}

// maxPrunedResults limits the list of f(x) IN (…) that prunes, because each value costs several comparisons per block.
const maxPrunedResults = 128

func (in *inNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := in.x.Eval(b, live)
	if err != nil {
		return nil, err
	}

	x = x.Expand()
	var truth Bits
	switch PhysicalOf(x.Typ) {
	case PhysicalInt:
		truth = inSet(x.Ints, in.ints)
	case PhysicalUint:
		truth = inSet(x.Uints, in.uints)
	case PhysicalFloat:
		truth = inSet(Ranks(x.Floats), in.ints)
	case PhysicalDec:
		truth = inSet(x.Decimals(), in.decs)
	case PhysicalStr:
		truth = inSet(x.Strs, in.strs)
	case PhysicalBool:
		truth = Fill(x.N, func(i int) bool { return in.bools[Bit(x.Bools.Has(i))] })
	}

	return boolVec(x.N, truth, x.Valid), nil
}

func inSet[T comparable](values []T, set map[T]struct{}) Bits {
	out := NewBits(len(values))
	for i, v := range values {
		if _, ok := set[v]; ok {
			out.Set(i)
		}
	}
	return out
}
