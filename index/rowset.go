package index

// rowSet is a set of rows of one block. Empty and full sets need no mask.
type rowSet struct {
	kind setKind
	mask *Mask // only for a partial set
}

type setKind uint8

const (
	none setKind = iota
	all
	some
)

// maskArena is an arena of row bitmaps for evaluating a filter on one block. They are all released together.
type maskArena struct {
	rows  int // row count of the block
	masks []*Mask
	used  int
}

func (s *maskArena) get() *Mask {
	if s.used == len(s.masks) {
		s.masks = append(s.masks, new(Mask))
	}
	s.used++
	return s.masks[s.used-1]
}

// intersect returns the rows that are in both a and b.
func (s *maskArena) intersect(a, b rowSet) rowSet {
	switch {
	case a.kind == none || b.kind == all:
		return a
	case b.kind == none || a.kind == all:
		return b
	}
	m := s.get()
	for i := range m {
		m[i] = a.mask[i] & b.mask[i]
	}
	return rowSetOf(m)
}

// union returns the rows of a or b.
func (s *maskArena) union(a, b rowSet) rowSet {
	switch {
	case a.kind == all || b.kind == none:
		return a
	case b.kind == all || a.kind == none:
		return b
	}
	m := s.get()
	for i := range m {
		m[i] = a.mask[i] | b.mask[i]
	}
	return rowSet{some, m}
}

// complement returns the complement of row set a within the block.
func (s *maskArena) complement(a rowSet) rowSet {
	switch a.kind {
	case none:
		return rowSet{kind: all}
	case all:
		return rowSet{}
	}
	m := s.get()
	*m = *a.mask
	m.invert(s.rows)
	return rowSetOf(m)
}

func rowSetOf(m *Mask) rowSet {
	if m.Empty() {
		return rowSet{}
	}
	return rowSet{some, m}
}
