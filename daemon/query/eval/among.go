package eval

import (
	"math"
	"math/bits"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// AmongNode tests whether an integer is in a set of join keys, given as a bitmap (expr.Keys).
type AmongNode struct {
	X    Node
	Keys *expr.Keys
}

// among binds a test for membership in an integer set. It adds the set's range as a separate condition, so that zone maps can
// prune blocks.
func (b *Binder) among(e *expr.Expr) (Node, error) {
	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}
	if PhysicalOf(x.Typ()) != PhysicalInt || !IsInteger(x.Typ()) {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is a %s, but a key set filter needs an integer", e.Args[0], TypeText(x.Typ()))
	}

	last := e.Keys.First + int64(len(e.Keys.Bits))*8 - 1
	if last < e.Keys.First {
		last = math.MaxInt64
	}
	between := expr.New(expr.Between, e.Args[0], expr.Num(strconv.FormatInt(e.Keys.First, 10)), expr.Num(strconv.FormatInt(last, 10)))
	bounds, err := b.Bind(between)
	if err != nil {
		return nil, err
	}

	n := &AmongNode{x, e.Keys}
	return &AllNode{[]Node{bounds, n}}, nil
}

// Typ implements Node.
func (a *AmongNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

// Eval implements Node.
func (a *AmongNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := a.X.Eval(b, live)
	if err != nil {
		return nil, err
	}
	x = x.Expand()
	return boolVec(x.N, Fill(x.N, func(i int) bool { return a.Keys.Has(x.Ints[i]) }), x.Valid), nil
}

// Keep filters an encoded integer column: it deselects the rows whose value is not in the key set. masks has one row mask per
// vector.
func (a *AmongNode) Keep(masks []kern.Mask, stored *codec.Ints) {
	values := new([kern.Vector]int64)
	for k := range masks {
		if !masks[k].Any() {
			continue
		}
		stored.ReadVector(values, k)
		for w, word := range masks[k] {
			if bits.OnesCount64(word) <= maxSparse {
				masks[k][w] = foundSparse(a.Keys, (*[64]int64)(values[w*64:]), word)
			} else {
				masks[k][w] = word & found(a.Keys, (*[64]int64)(values[w*64:]))
			}
		}
	}
}

// maxSparse is the number of selected rows in 64 up to which Keep uses foundSparse. With 9 rows and rare matches, it is six times as fast as found.
const maxSparse = 16

// foundSparse is like found, but tests only the values whose bit is set in selected.
func foundSparse(keys *expr.Keys, values *[64]int64, selected uint64) (word uint64) {
	for ; selected != 0; selected &= selected - 1 {
		if keys.Has(values[bits.TrailingZeros64(selected)%64]) {
			word |= selected & -selected
		}
	}
	return word
}

// found tests 64 values for membership in the key set, and returns one result bit for each.
func found(keys *expr.Keys, values *[64]int64) (word uint64) {
	set := keys.Bits
	for i, v := range values {
		at := uint64(v - keys.First)
		if at/8 < uint64(len(set)) {
			word |= uint64(set[at/8]>>(at%8)&1) << i
		}
	}
	return word
}
