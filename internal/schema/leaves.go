package schema

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// Leaf is a primitive column, possibly inside a nested column, with the definition and repetition levels of Dremel
// (Melnik et al., VLDB 2010) that Parquet stores. A list [[1,2],null] has the entries 1, 2 and null, with the
// repetition levels 0, 2 and 1.
type Leaf struct {
	Type    arrow.DataType
	Values  arrow.Array // the Storage of the leaf; some of its values may have no entry
	Entries int         // values, nulls and empty lists
	Rows    []int32     // positions in Values of the entries that are not null, in order; nil: all of Values

	// Definition and repetition level of each entry. Def is nil if all levels are MaxDef, and Rep is nil if all are 0.
	Def, Rep       []uint8
	MaxDef, MaxRep int
}

// Count returns the number of entries that are not null.
func (l *Leaf) Count() int {
	if l.Rows == nil {
		return l.Values.Len()
	}
	return len(l.Rows)
}

// Row returns the position in Values of non-null entry i.
func (l *Leaf) Row(i int) int {
	if l.Rows == nil {
		return i
	}
	return int(l.Rows[i])
}

// Leaves shreds a column into its primitive leaf columns, from left to right, as Parquet stores them. The type must be
// canonical. Struct fields, list elements and map values can be null, map keys cannot; nullable says whether the column
// itself can. The leaves share a's memory.
func Leaves(a arrow.Array, nullable bool) []Leaf {
	if _, nested := a.(interface{ NumField() int }); a.NullN() == 0 && !nested && !isList(a) {
		l := Leaf{Type: a.DataType(), Values: Storage(a), Entries: a.Len()}
		if nullable {
			l.MaxDef = 1
		}
		return []Leaf{l}
	}
	top := slots{at: make([]int32, a.Len())}
	for i := range top.at {
		top.at[i] = int32(i)
	}
	var s splitter
	s.split(a, nullable, top)
	return s.leaves
}

func isList(a arrow.Array) bool {
	_, is := a.(array.ListLike)
	return is
}

// slots is the intermediate state of Dremel shredding at one nesting level: each entry's array position, definition
// level and repetition level. A null or an empty list has position -1.
type slots struct {
	at             []int32
	def, rep       []uint8 // nil: all are 0
	maxDef, maxRep int
}

type splitter struct{ leaves []Leaf }

func (s *splitter) split(a arrow.Array, nullable bool, in slots) {
	if nullable {
		in = in.nulls(a)
	}
	switch a := a.(type) {
	case *array.Struct:
		for i := range a.NumField() {
			s.split(a.Field(i), true, in)
		}
	case *array.Map: // must precede the list case, because a map is also a list
		elems := in.elements(a)
		s.split(a.Keys(), false, elems)
		s.split(a.Items(), true, elems)
	case *array.List:
		s.split(a.ListValues(), true, in.elements(a))
	default:
		s.leaves = append(s.leaves, leafOf(a, in))
	}
}

func leafOf(a arrow.Array, in slots) Leaf {
	rows := make([]int32, 0, len(in.at))
	for _, at := range in.at {
		if at >= 0 {
			rows = append(rows, at)
		}
	}
	return Leaf{
		Type:    a.DataType(),
		Values:  Storage(a),
		Entries: len(in.at),
		Rows:    rows,
		Def:     in.def,
		Rep:     in.rep,
		MaxDef:  in.maxDef,
		MaxRep:  in.maxRep,
	}
}

// nulls descends into a nullable field during Dremel shredding: it returns the same entries, with the definition level
// incremented where a is not null.
func (s slots) nulls(a arrow.Array) slots {
	out := slots{at: s.at, def: make([]uint8, len(s.at)), rep: s.rep, maxDef: s.maxDef + 1, maxRep: s.maxRep}
	copy(out.def, s.def)
	if a.NullN() > 0 {
		out.at = make([]int32, len(s.at))
		copy(out.at, s.at)
	}
	for i, at := range s.at {
		switch {
		case at < 0:
		case a.IsNull(int(at)):
			out.at[i] = -1
		default:
			out.def[i]++
		}
	}
	return out
}

// elements descends into a list during Dremel shredding: it returns an entry per list element, and a placeholder entry
// for each null or empty list.
func (s slots) elements(a array.ListLike) slots {
	entries := len(s.at) // at least
	out := slots{
		at:     make([]int32, 0, entries),
		def:    make([]uint8, 0, entries),
		rep:    make([]uint8, 0, entries),
		maxDef: s.maxDef + 1,
		maxRep: s.maxRep + 1,
	}
	for i, at := range s.at {
		def := uint8(0)
		if s.def != nil {
			def = s.def[i]
		}
		rep := uint8(0)
		if s.rep != nil {
			rep = s.rep[i]
		}
		n := len(out.at)
		if at >= 0 {
			for at, end := a.ValueOffsets(int(at)); at < end; at++ {
				out.add(int32(at), def+1, rep)
				rep = uint8(out.maxRep)
			}
		}
		if len(out.at) == n {
			out.add(-1, def, rep)
		}
	}
	return out
}

func (s *slots) add(at int32, def, rep uint8) {
	s.at = append(s.at, at)
	s.def = append(s.def, def)
	s.rep = append(s.rep, rep)
}

// HasLeaves reports whether the size of a column depends on its values, because it is text, binary or nested. Intervals
// count, because Parquet files hold their text.
func HasLeaves(t arrow.DataType) bool {
	_, fixed := StorageType(t).(arrow.FixedWidthDataType)
	return !fixed || IsInterval(t)
}

// EachLeaf calls visit for each primitive (leaf) type within a column type, from left to right, with its nesting depth.
// A non-nested type has depth 1.
func EachLeaf(t arrow.DataType, visit func(leaf arrow.DataType, depth int)) {
	nested, ok := StorageType(t).(arrow.NestedType)
	if !ok {
		visit(t, 1)
		return
	}
	for _, f := range nested.Fields() {
		EachLeaf(f.Type, func(leaf arrow.DataType, depth int) { visit(leaf, depth+1) })
	}
}

// CountLeaves returns the number of primitive (leaf) columns within a column type.
func CountLeaves(t arrow.DataType) (n int) {
	EachLeaf(t, func(arrow.DataType, int) { n++ })
	return n
}

// BitWidth returns a value's in-memory width in bits. t must be a fixed-width type or UUID.
func BitWidth(t arrow.DataType) int { return StorageType(t).(arrow.FixedWidthDataType).BitWidth() }
