package index

// rowset is a set of rows of one block. Empty and full sets need no mask.
type rowset struct {
	kind setKind
	mask *Mask // only for a partial set
}

type setKind uint8

const (
	none setKind = iota
	all
	some
)

// masks is an arena of row bitmaps for evaluating a filter on one block. They are all released together.
type masks struct {
	rows int // row count of the block
	all  []*Mask
	used int
}

func (s *masks) get() *Mask {
	if s.used == len(s.all) {
		s.all = append(s.all, new(Mask))
	}
	s.used++
	return s.all[s.used-1]
}

// intersect returns the rows that are in both a and b.
func (s *masks) intersect(a, b rowset) rowset {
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
	return of(m)
}

// union returns the rows of a or b.
func (s *masks) union(a, b rowset) rowset {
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
	return rowset{some, m}
}

// others returns the complement of row set a within the block.
func (s *masks) others(a rowset) rowset {
	switch a.kind {
	case none:
		return rowset{kind: all}
	case all:
		return rowset{}
	}
	m := s.get()
	*m = *a.mask
	m.invert(s.rows)
	return of(m)
}

func of(m *Mask) rowset {
	if m.Empty() {
		return rowset{}
	}
	return rowset{some, m}
}
