package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// After a clone, segments and deletion files belong to several tables. A file stays while any table has an entry for
// it, including a table that can be undropped. For example, orders was cloned to trial, and a merge in trial replaced
// the segment S:
//
//	orders  S  added 3
//	trial   S  added 3  removed 9      S is deleted when neither table references it

// segmentRef identifies the commit that added a segment or a deletion file.
type segmentRef struct {
	table TableID // the first referencing table; TableStore.shared lists all
	added Version // the same in all tables, because a clone keeps the numbers of versions
}

// refer records that a table references a segment or deletion file.
func (ts *TableStore) refer(id SegmentID, table TableID, added Version) {
	all := ts.tablesOf(id)
	at, known := slices.BinarySearch(all, table)
	if !known {
		all = slices.Insert(slices.Clone(all), at, table)
	}
	collections.Edit(&ts.segments).Set(id, segmentRef{all[0], added})
	if len(all) > 1 {
		collections.Edit(&ts.shared).Set(id, all)
	}
}

// tablesOf returns the tables that reference a segment or deletion file, ordered by id. Do not change the slice,
// because it is shared.
func (ts *TableStore) tablesOf(id SegmentID) []TableID {
	if all, ok := ts.shared.Get(id); ok {
		return all
	}
	if ref, ok := ts.segments.Get(id); ok {
		return []TableID{ref.table}
	}
	return nil
}

// isLiveIn reports whether a segment is in the newest version of any table except beside.
func (ts *TableStore) isLiveIn(id SegmentID, beside TableID) bool {
	return slices.ContainsFunc(ts.tablesOf(id), func(other TableID) bool {
		t, ok := ts.tables.Get(other)
		return ok && other != beside && ts.liveEntry(t, id) != nil
	})
}

// cameFrom reports whether a file is referenced by the given table or by a clone of it.
func (ts *TableStore) cameFrom(id SegmentID, table TableID) bool {
	return slices.ContainsFunc(ts.tablesOf(id), func(has TableID) bool {
		return has == table || slices.Contains(ts.referrer(has).sources, table)
	})
}

// discard removes a table's references to segment and deletion files. Files without other references become garbage.
// replaced says whether their rows are in newer segments.
func (s *State) discard(table TableID, ids []SegmentID, replaced bool) {
	unused := s.unrefer(table, ids)
	s.Topology = s.Topology.Release(unused, replaced)
}

// unrefer removes a table's references to files, and returns the files that have no other references.
func (s *State) unrefer(table TableID, ids []SegmentID) (unused []SegmentID) {
	s.TableStore.unspilled += len(ids)
	refs := collections.Edit(&s.TableStore.segments)
	shared := collections.Edit(&s.TableStore.shared)
	for _, id := range ids {
		left := slices.DeleteFunc(slices.Clone(s.TableStore.tablesOf(id)), func(t TableID) bool { return t == table })
		if len(left) > 1 {
			shared.Set(id, left)
		} else {
			shared.Delete(id)
		}
		if len(left) == 0 {
			refs.Delete(id)
			s.Vaults = s.Vaults.Forget(id)
			unused = append(unused, id)
			continue
		}
		ref, _ := refs.Get(id)
		refs.Set(id, segmentRef{left[0], ref.added})
	}
	return unused
}

// IsShared reports whether several tables refer to the segment.
func (ts *TableStore) IsShared(id SegmentID) bool { return len(ts.tablesOf(id)) > 1 }

// IsReferenced reports whether a version of a table refers to the segment.
func (ts *TableStore) IsReferenced(id SegmentID) bool {
	_, ok := ts.segments.Get(id)
	return ok
}

func (r *segmentRef) code(c *manifest.Codec) {
	manifest.Int(c, &r.table)
	manifest.Int(c, &r.added)
}

func codeTableIDs(ids *[]TableID, c *manifest.Codec) {
	for i := range manifest.Slice(c, ids) {
		manifest.Int(c, &(*ids)[i])
	}
}
