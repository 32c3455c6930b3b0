package catalog

import "slices"

// A segment belongs to several tables after a clone, and so does a file with deleted rows. Its files stay as long as
// one of them has an entry for it, also a dropped table that can be brought back. For example, orders was cloned to
// trial, and trial has merged the segment S away:
//
//	orders  S  added 3
//	trial   S  added 3  removed 9      S goes when both tables have let go of it

// segmentRef is the commit that has added a segment, or a file with deleted rows.
type segmentRef struct {
	table TableID // the first table that has it; State.shared has the others
	added Version // the same in all tables, because a clone keeps the numbers of versions
}

// refer adds a table to those that have a file. Segments and shared must be copies that are not published.
func (s *State) refer(id SegmentID, table TableID, added Version) {
	all := s.tablesOf(id)
	at, known := slices.BinarySearch(all, table)
	if !known {
		all = slices.Insert(slices.Clone(all), at, table)
	}
	s.segments.Set(id, segmentRef{all[0], added})
	if len(all) > 1 {
		s.shared.Set(id, all)
	}
}

// tablesOf returns the tables that have a file, ordered by id. Do not change the slice, because it is shared.
func (s *State) tablesOf(id SegmentID) []TableID {
	if all, ok := s.shared.Get(id); ok {
		return all
	}
	if ref, ok := s.segments.Get(id); ok {
		return []TableID{ref.table}
	}
	return nil
}

// isLiveIn reports whether the newest version of another table has a segment.
func (s *State) isLiveIn(id SegmentID, beside TableID) bool {
	return slices.ContainsFunc(s.tablesOf(id), func(other TableID) bool {
		t, ok := s.tables.Get(other)
		return ok && other != beside && s.liveEntry(t, id) != nil
	})
}

// cameFrom reports whether a table that has a file is the given one or a clone of it.
func (s *State) cameFrom(id SegmentID, table TableID) bool {
	return slices.ContainsFunc(s.tablesOf(id), func(has TableID) bool {
		return has == table || slices.Contains(s.tableEvenDropped(has).sources, table)
	})
}

// discard removes the references of a table to files. Those that no other table has become garbage. replaced says
// whether their rows are in newer segments.
func (s *State) discard(table TableID, ids []SegmentID, replaced bool) {
	refs := edit(&s.segments)
	shared := edit(&s.shared)
	for _, id := range ids {
		left := slices.DeleteFunc(slices.Clone(s.tablesOf(id)), func(t TableID) bool { return t == table })
		if len(left) > 1 {
			shared.Set(id, left)
		} else {
			shared.Delete(id)
		}
		if len(left) == 0 {
			refs.Delete(id)
			s.release(id, replaced)
			continue
		}
		ref, _ := refs.Get(id)
		refs.Set(id, segmentRef{left[0], ref.added})
	}
}

// IsReferenced reports whether a version of a table refers to the segment.
func (s *State) IsReferenced(id SegmentID) bool {
	_, ok := s.segments.Get(id)
	return ok
}
