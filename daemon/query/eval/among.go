package eval

import (
	"iter"
	"math"
	"math/bits"
	"slices"
	"strconv"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// AmongNode tests whether an integer is in a set of join keys, given as a bitmap (expr.Keys).
type AmongNode struct {
	X    Node
	Keys *expr.Keys

	table func() []uint8 // 1 for each key from Keys.First on, and a final 0; nil if the range is wide
}

// among binds a test for membership in an integer set. It adds the set's range as a separate condition, so that zone
// maps can prune blocks.
func (b *Binder) among(e *expr.Expr) (Node, error) {
	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}
	if PhysicalOf(x.Typ()) != PhysicalInt || !IsInteger(x.Typ()) {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is a %s, but a key set filter needs an integer",
			e.Args[0], TypeText(x.Typ()))
	}

	last := e.Keys.First + int64(len(e.Keys.Bits))*8 - 1
	if last < e.Keys.First {
		last = math.MaxInt64
	}
	between := expr.New(
		expr.Between, e.Args[0], expr.Num(strconv.FormatInt(e.Keys.First, 10)), expr.Num(strconv.FormatInt(last, 10)),
	)
	bounds, err := b.Bind(between)
	if err != nil {
		return nil, err
	}

	n := &AmongNode{x, e.Keys, sync.OnceValue(func() []uint8 { return byteTable(e.Keys) })}
	return &AllNode{[]Node{bounds, n}}, nil
}

// Typ implements Node.
func (a *AmongNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Boolean }

// maxPruningKeys is the number of join keys up to which zone maps and indexes test each key.
const maxPruningKeys = 256

func (a *AmongNode) pred() *index.Pred {
	col, ok := a.X.(*ColNode)
	if !ok || a.Keys.Count() > maxPruningKeys {
		return unknown
	}
	var keys [][]byte
	for offset := range offsetsOf(a.Keys) {
		keys = append(keys, index.IntKey(nil, a.Keys.First+int64(offset)))
	}
	if keys == nil {
		return unknown
	}
	return col.leaf(index.In, keys...)
}

// Eval implements Node.
func (a *AmongNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := a.X.Eval(b, live)
	if err != nil {
		return nil, err
	}
	x = x.Expand()
	return boolVec(x.N, Fill(x.N, func(i int) bool { return a.Keys.Has(x.Ints[i]) }), x.Valid), nil
}

// Keep filters an encoded integer column: it deselects the rows whose value is not in the key set. masks has one row
// mask per vector.
func (a *AmongNode) Keep(masks []kern.Mask, stored *codec.Ints) {
	values := new([kern.Vector]int64)
	if a.decidesRuns(masks, stored.RunValues(), values) {
		return
	}

	table := a.table()
	for k := range masks {
		m := &masks[k]
		switch selected := m.Count(); {
		case selected == 0:
		case selected > maxSparse*kern.MaskWords/2 && table != nil:
			stored.ReadVector(values, k)
			keepByTable(m, values, a.Keys.First, table)
		default:
			stored.ReadVector(values, k)
			a.keepByBits(m, values)
		}
	}
}

// decidesRuns applies the test to a block of few runs whose values are all keys, or all no keys, and reports whether
// that is so. runs may be nil.
func (a *AmongNode) decidesRuns(masks []kern.Mask, runs *codec.Ints, buffer *[kern.Vector]int64) bool {
	if runs == nil || runs.Len() > kern.Vector {
		return false
	}
	runs.ReadVector(buffer, 0)
	values := buffer[:runs.Len()]
	if !slices.ContainsFunc(values, a.Keys.Has) {
		clear(masks)
		return true
	}
	return !slices.ContainsFunc(values, func(v int64) bool { return !a.Keys.Has(v) })
}

// maxTableBytes limits the range of keys that are tested by a byte each, to a part of the processor's cache.
const maxTableBytes = 512 << 10

func byteTable(keys *expr.Keys) []uint8 {
	if 8*len(keys.Bits) > maxTableBytes {
		return nil
	}
	table := make([]uint8, 8*len(keys.Bits)+1)
	for offset := range offsetsOf(keys) {
		table[offset] = 1
	}
	return table
}

// offsetsOf yields the keys minus keys.First.
func offsetsOf(keys *expr.Keys) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, b := range keys.Bits {
			for ; b != 0; b &= b - 1 {
				if !yield(8*i + bits.TrailingZeros8(b)) {
					return
				}
			}
		}
	}
}

func keepByTable(m *kern.Mask, values *[kern.Vector]int64, first int64, table []uint8) {
	var hits [kern.Vector]uint8
	for i, v := range values {
		hits[i] = table[min(uint64(v-first), uint64(len(table)-1))]
	}
	var found kern.Mask
	kern.CompareTo(&found, kern.Eq, &hits, 1)
	m.And(&found)
}

func (a *AmongNode) keepByBits(m *kern.Mask, values *[kern.Vector]int64) {
	for w, word := range m {
		if bits.OnesCount64(word) <= maxSparse {
			m[w] = foundSparse(a.Keys, (*[64]int64)(values[w*64:]), word)
		} else {
			m[w] = word & found(a.Keys, (*[64]int64)(values[w*64:]))
		}
	}
}

// maxSparse is the number of selected rows in 64 up to which Keep uses foundSparse. With 9 rows and rare matches, it is
// six times as fast as found.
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
