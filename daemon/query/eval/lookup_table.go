package eval

import (
	mathbits "math/bits"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/kern"
)

// LookupTable holds the results of an expression over one stored column of a block, so that it is not computed for each
// row. It has an entry for each
//
//	dictionary value             split_part(page, '/', 2)
//	integer of a narrow range    year(day), qty % 7
//	period of time               hour(ts), strftime(ts, '%Y-%m'); see grain
//
// and a last entry for null, if the column has nulls.
type LookupTable struct {
	Values *Vec // by entry; may have duplicates and nulls

	column      *format.Column
	ints        *codec.Ints // the entry of a row is (its integer - base) / width
	base, width int64
}

// Tabulate returns the lookup table of n for the block that b is part of. It returns nil if the table would have more
// than most entries, or if n fails for an entry, which may have no rows.
func Tabulate(n Node, b *Batch, most int) *LookupTable {
	slots := SlotsOf(n)
	if len(slots) != 1 || b.Cols[slots[0]].Enc == nil || most == 0 {
		return nil
	}

	c := &b.Cols[slots[0]]
	t := &LookupTable{column: c.Enc, width: 1}
	inputs := t.inputs(n, c, min(most, format.BlockRows/2))
	if inputs == nil {
		return nil
	}
	if _, nulls := c.Enc.Validity(); nulls > 0 {
		inputs = WithNull(inputs)
	}

	entries := &Batch{Ctx: b.Ctx, N: inputs.N, Cols: make([]Column, len(b.Cols))}
	entries.Cols[slots[0]].Vec = inputs
	values, err := n.Eval(entries, nil)
	if err != nil {
		return nil
	}
	t.Values = values.Expand()
	return t
}

// inputs chooses the table's entries, and returns a value of the column for each, or nil.
func (t *LookupTable) inputs(n Node, c *Column, most int) *Vec {
	if CodesOf(c) != nil && 0 < c.Distinct && c.Distinct <= most {
		var values *Vec
		values, t.ints = DictionaryOf(c)
		return values
	}

	t.ints = c.Enc.Ints()
	if t.ints == nil || PhysicalOf(c.Typ) != PhysicalInt {
		return nil
	}
	period, periodic := grainOf(n)
	if periodic {
		t.width = period.seconds * perSecond(c.Typ)
	}

	// a small limit tightens loose bounds
	lo, hi, ok := t.ints.BoundsWithin(uint64(t.width) * uint64(min(most, kern.Vector)))
	if !ok {
		lo, hi, ok = t.ints.BoundsWithin(uint64(t.width) * uint64(most))
	}
	t.base = lo
	if ok && periodic {
		t.base, ok = period.start(lo, hi, perSecond(c.Typ))
	}
	if !ok {
		return nil
	}

	values := make([]int64, (hi-t.base)/t.width+1)
	for i := range values {
		values[i] = max(lo, t.base+int64(i)*t.width)
	}
	return &Vec{Typ: c.Typ, N: len(values), Ints: values}
}

// Read sets dst to the entries of the rows in the block's vector k.
func (t *LookupTable) Read(dst *[kern.Vector]uint16, k int) {
	if t.width == 1 {
		t.ints.ReadCodes(dst, k, t.base)
	} else {
		t.readPeriods(dst, k)
	}

	rows := min(kern.Vector, t.column.Rows()-k*kern.Vector)
	clear(dst[rows:])
	if valid, nulls := t.column.Validity(); nulls > 0 {
		null := uint16(t.Values.N - 1)
		for i, bits := range valid[k*kern.Vector/8:][:(rows+7)/8] {
			for missing := ^bits; missing != 0; missing &= missing - 1 {
				dst[8*i+mathbits.TrailingZeros8(missing)] = null
			}
		}
	}
}

// readPeriods divides only at the start of a run, because timestamps are often sorted.
func (t *LookupTable) readPeriods(dst *[kern.Vector]uint16, k int) {
	values := vectors.Get().(*[kern.Vector]int64)
	defer vectors.Put(values)
	t.ints.ReadVector(values, k)

	width := uint64(t.width)
	start := t.base
	entry := uint64(0)
	for i, v := range values {
		if uint64(v-start) >= width {
			entry = uint64(v-t.base) / width
			start = t.base + int64(entry*width)
		}
		dst[i] = uint16(entry)
	}
}

var vectors = sync.Pool{New: func() any { return new([kern.Vector]int64) }}

// Entries returns the entry of each row of b.
func (t *LookupTable) Entries(b *Batch) []int32 {
	out := make([]int32, b.N)
	var entries [kern.Vector]uint16
	current := -1
	for i := range out {
		row := i
		if b.Rows != nil {
			row = int(b.Rows[i])
		}
		if row/kern.Vector != current {
			current = row / kern.Vector
			t.Read(&entries, current)
		}
		out[i] = int32(entries[uint(row)%kern.Vector])
	}
	return out
}

// lookUp evaluates n by a lookup table. It returns nil unless the table is much smaller than the batch.
func lookUp(n Node, b *Batch) *Vec {
	if b.N < kern.Vector/8 || !slices.IsSorted(b.Rows) { // reading whole vectors would take longer
		return nil
	}
	t := Tabulate(n, b, b.N/2)
	if t == nil {
		return nil
	}
	return t.Values.Pick(t.Entries(b))
}

// WithNull returns the values of a stored column's dictionary, followed by a null.
func WithNull(v *Vec) *Vec {
	out := &Vec{Typ: v.Typ, N: v.N + 1, Valid: Fill(v.N+1, func(i int) bool { return i < v.N })}
	switch PhysicalOf(v.Typ) {
	case PhysicalStr:
		out.Strs = append(slices.Clone(v.Strs), "")
	case PhysicalDec:
		out.Small = append(slices.Clone(v.Small), 0)
	default:
		out.Ints = append(slices.Clone(v.Ints), 0)
	}
	return out
}
