package mvcc

import (
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// History has the retained versions of a table, and their segment entries. A change returns a new History. It does not
// check that the two agree, because a command changes one after the other.
type History struct {
	commits collections.List[Commit] // kept versions, oldest first
	all     *Tree                    // the entries of all kept versions, in the order of CompareSegments
	live    segmentTrees             // the segment entries in the newest version
}

// Commits returns the retained versions, oldest first. Do not change the slice, because it is shared.
func (h *History) Commits() []Commit { return h.commits.View() }

// LastCommit returns the newest version, which must exist.
func (h *History) LastCommit() Commit { return h.Commits()[h.commits.Len()-1] }

// Entries returns the segment entries of all retained versions, in table order.
func (h *History) Entries() *Tree { return h.all }

// Live returns the segment entries of the newest version, in table order.
func (h *History) Live() *Tree { return h.live[byPosition] }

// Append adds versions.
func (h History) Append(commits ...Commit) History {
	h.commits = h.commits.Append(commits...)
	return h
}

// WithCommits replaces all versions. The caller must not change the slice afterwards.
func (h History) WithCommits(commits []Commit) History {
	h.commits = collections.ListOf(commits)
	return h
}

// WithEntriesOf replaces all entries with those of another history.
func (h History) WithEntriesOf(other *History) History {
	h.all = other.all
	h.live = other.live
	return h
}

// WithLive replaces all entries with live ones. Call SortedFor before a search.
func (h History) WithLive(entries []*Segment) History {
	h.all = newTree(treeOrder{}, entries)
	h.live = segmentTrees{h.all, h.all, h.all, h.all}
	return h
}

// Replace removes the entries old, and adds the entries next. Both may belong to any versions.
func (h History) Replace(old, next []*Segment) History {
	h.all = h.all.update(old, next)
	h.live = h.live.update(onlyLive(old), onlyLive(next))
	return h
}

func onlyLive(entries []*Segment) []*Segment {
	isRemoved := func(seg *Segment) bool { return seg.Removed != 0 }
	if !slices.ContainsFunc(entries, isRemoved) {
		return entries
	}
	return base.Omit(entries, isRemoved)
}

// End marks the entries old, which are live and different, as removed at a version, and adds the entries next.
func (h History) End(old, next []*Segment, version base.Version) History {
	ended := make([]*Segment, len(old))
	for i, seg := range old {
		last := *seg
		last.Removed = version
		ended[i] = &last
	}
	h.all = h.all.replace(old, append(ended, next...))
	h.live = h.live.mapTrees(func(tree *Tree) *Tree { return tree.replace(old, next) })
	return h
}

// Purge removes entries of a deleted table. The result has no trees for the newest version, which nobody reads.
func (h History) Purge(gone []*Segment) History {
	rest := h.WithLive(nil)
	rest.all = h.all.update(gone, nil)
	return rest
}

// SortedFor rebuilds the trees whose order differs from what a table's keys need.
func (h History) SortedFor(t *Snapshot) History {
	h.live = h.live.sortedBy(t.treeOrders())
	return h
}

// Attach gives t, a new snapshot of a retained version, its segments. h must not change once readers can see t.
func (h *History) Attach(t *Snapshot) *Snapshot {
	t.segments = h.segmentsAt(t.Version)
	return t
}

// LastEntry returns a segment's newest catalog entry in the table, or nil. added is the table version that added the
// segment.
func (h *History) LastEntry(id base.SegmentID, added base.Version) (last *Segment) {
	for seg := range h.all.from(&Segment{ID: id, Added: added}) {
		if seg.ID != id {
			break
		}
		last = seg
	}
	return last
}

// LastEntries returns the newest catalog entry of each segment in the table. A segment gets a new entry when rows are
// deleted from it.
func (h *History) LastEntries() iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		var last *Segment
		for seg := range h.all.All() {
			if last != nil && last.ID != seg.ID && !yield(last) {
				return
			}
			last = seg
		}
		if last != nil {
			yield(last)
		}
	}
}

// EntriesOf yields a segment's entries, oldest first. added is the version that added the segment.
func (h *History) EntriesOf(id base.SegmentID, added base.Version) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		for seg := range h.all.from(&Segment{ID: id, Added: added}) {
			if seg.ID != id || !yield(seg) {
				return
			}
		}
	}
}

// LiveEntry returns a segment's entry in the newest version, or nil. added is the version that added the segment.
func (h *History) LiveEntry(id base.SegmentID, added base.Version) *Segment {
	return h.Live().firstOf(id, added)
}

// RemovedEntries yields the entries that only old versions have.
func (h *History) RemovedEntries() iter.Seq[*Segment] {
	return h.all.where(func(sum Totals) bool { return sum.removed > 0 })
}

// HasOldEntries reports whether old versions have segment entries that the newest version lacks, and so take extra
// space.
func (h *History) HasOldEntries() bool { return h.all.Len() > h.Live().Len() }

// SharingFiles yields at least one entry for each file of the given entries that the table still references.
func (h *History) SharingFiles(entries []*Segment) iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		var deletions []base.SegmentID
		for _, seg := range entries {
			if other := h.all.firstOf(seg.ID, seg.Added); other != nil && !yield(other) {
				return
			}
			deletions = append(deletions, seg.Files()[1:]...)
		}
		slices.Sort(deletions)
		mayShareDeletion := func(sum Totals) bool { return sum.deletions.containsAny(deletions) }
		h.all.where(mayShareDeletion)(yield)
	}
}

// UnreferencedFiles returns the segment and deletion files that only dropped segment entries (gone) refer to, and no
// kept entry.
func UnreferencedFiles(gone []*Segment, kept iter.Seq[*Segment]) (files []base.SegmentID) {
	only := map[base.SegmentID]bool{}
	for _, seg := range gone {
		for _, id := range seg.Files() {
			only[id] = true
		}
	}
	for seg := range kept {
		delete(only, seg.ID)
		for d := range seg.Deleted.Chain() {
			delete(only, d.File)
		}
	}

	for _, seg := range gone {
		for _, id := range seg.Files() {
			if only[id] {
				files = append(files, id)
				delete(only, id)
			}
		}
	}
	return files
}

// CheckTrees checks that each tree of the newest version has exactly the live entries.
func (h *History) CheckTrees() error {
	live := 0
	for seg := range h.all.All() {
		if seg.Removed != 0 {
			continue
		}
		live++
		for _, tree := range h.live {
			same, _, found := tree.node().Find(seg)
			if !found || same.Hash != seg.Hash || !reflect.DeepEqual(same.Deleted, seg.Deleted) {
				return fmt.Errorf("segment %s differs between the trees", seg.ID)
			}
		}
	}
	if slices.ContainsFunc(h.live[:], func(tree *Tree) bool { return tree.Len() != live }) {
		return fmt.Errorf("a tree has more than the %d live segments", live)
	}
	return nil
}
