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
	table TableID // the first table that has it; TableStore.shared has the others
	added Version // the same in all tables, because a clone keeps the numbers of versions
}

// refer adds a table to those that have a file. Segments and shared must be copies that are not published.
func (ts *TableStore) refer(id SegmentID, table TableID, added Version) {
	all := ts.tablesOf(id)
	at, known := slices.BinarySearch(all, table)
	if !known {
		all = slices.Insert(slices.Clone(all), at, table)
	}
	ts.segments.Set(id, segmentRef{all[0], added})
	if len(all) > 1 {
		ts.shared.Set(id, all)
	}
}

// tablesOf returns the tables that have a file, ordered by id. Do not change the slice, because it is shared.
func (ts *TableStore) tablesOf(id SegmentID) []TableID {
	if all, ok := ts.shared.Get(id); ok {
		return all
	}
	if ref, ok := ts.segments.Get(id); ok {
		return []TableID{ref.table}
	}
	return nil
}

// isLiveIn reports whether the newest version of another table has a segment.
func (ts *TableStore) isLiveIn(id SegmentID, beside TableID) bool {
	return slices.ContainsFunc(ts.tablesOf(id), func(other TableID) bool {
		t, ok := ts.tables.Get(other)
		return ok && other != beside && ts.liveEntry(t, id) != nil
	})
}

// cameFrom reports whether a table that has a file is the given one or a clone of it.
func (ts *TableStore) cameFrom(id SegmentID, table TableID) bool {
	return slices.ContainsFunc(ts.tablesOf(id), func(has TableID) bool {
		return has == table || slices.Contains(ts.tableEvenDropped(has).sources, table)
	})
}

// discard removes the references of a table to files. Those that no other table has become garbage. replaced says
// whether their rows are in newer segments.
func (s *State) discard(table TableID, ids []SegmentID, replaced bool) {
	refs := edit(&s.TableStore.segments)
	shared := edit(&s.TableStore.shared)
	for _, id := range ids {
		left := slices.DeleteFunc(slices.Clone(s.TableStore.tablesOf(id)), func(t TableID) bool { return t == table })
		if len(left) > 1 {
			shared.Set(id, left)
		} else {
			shared.Delete(id)
		}
		if len(left) == 0 {
			refs.Delete(id)
			s.Vaults.forget(id)
			s.Topology.release(id, replaced)
			continue
		}
		ref, _ := refs.Get(id)
		refs.Set(id, segmentRef{left[0], ref.added})
	}
}

// IsReferenced reports whether a version of a table refers to the segment.
func (ts *TableStore) IsReferenced(id SegmentID) bool {
	_, ok := ts.segments.Get(id)
	return ok
}
