package eval

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// ColumnBuilder builds a column value by value, for example the GROUP BY keys. It copies strings, so that it does not
// pin the memory of scanned blocks.
type ColumnBuilder struct {
	V     Vec   // the values so far, without Valid
	valid Bits  // one bit for each value
	Bytes int64 // approximate memory use
}

// NewColumnBuilder returns a builder for a column of type t.
func NewColumnBuilder(t arrow.DataType) *ColumnBuilder { return &ColumnBuilder{V: Vec{Typ: t}} }

// AppendAt appends a copy of row i of v, which may be null.
func (g *ColumnBuilder) AppendAt(v *Vec, i int) {
	at := g.V.N
	g.V.N++
	if at&63 == 0 {
		g.valid = append(g.valid, 0)
		g.V.Bools = append(g.V.Bools, 0)
	}

	null := v.Null(i)
	if !null {
		g.valid.Set(at)
	}

	i &= v.Step()
	g.Bytes += 8
	switch PhysicalOf(g.V.Typ) {
	case PhysicalInt:
		g.V.Ints = append(g.V.Ints, v.Ints[i])
	case PhysicalUint:
		g.V.Uints = append(g.V.Uints, v.Uints[i])
	case PhysicalFloat:
		g.V.Floats = append(g.V.Floats, v.Floats[i])
	case PhysicalDec:
		g.V.Decs = append(g.V.Decs, v.Decimals()[i])
		g.Bytes += 8
	case PhysicalStr:
		s := ""
		if !null {
			s = strings.Clone(v.Strs[i])
		}
		g.V.Strs = append(g.V.Strs, s)
		g.Bytes += 8 + int64(len(s))
	case PhysicalBool:
		if v.Bools.Has(i) {
			g.V.Bools.Set(at)
		}
	}
}

// AppendText appends a string without a copy: its memory must not change.
func (g *ColumnBuilder) AppendText(s string) {
	at := g.V.N
	g.V.N++
	if at&63 == 0 {
		g.valid = append(g.valid, 0)
		g.V.Bools = append(g.V.Bools, 0)
	}
	g.valid.Set(at)
	g.V.Strs = append(Grow(g.V.Strs, 1), s)
	g.Bytes += 16
}

// Vec returns the collected values, which are valid until the next append.
func (g *ColumnBuilder) Vec() *Vec {
	out := g.V
	out.Valid = g.valid
	if g.valid.Count() == out.N {
		out.Valid = nil
	}
	return &out
}
