package recovery

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/idset"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Disks can have the inputs and the outputs of a merge at the same time, because retention keeps
// inputs, and an interrupted merge leaves uncommitted outputs. Restoring both would double rows.
//
// For example, A and B were merged into C, and C and D into E. A disk has A, B, D and E. E lists its
// inputs C and D, and the older A and B. So E alone has all rows, and A, B and D are superseded.
//
// No file records whether it was committed itself. But each lists all segments that it was merged
// from, and these were committed once.

// mergedPart describes a merge whose output segments a catalog recovery has found on disk. Together, all its outputs
// have exactly the rows of its inputs; a large merge has several such parts.
type mergedPart struct {
	mvcc.Merged
	version   catalog.Version // table version when the merge began, after its inputs were committed
	outputs   []catalog.SegmentID
	rows      int64               // total over the found outputs
	older     []catalog.SegmentID // the found segments of Older
	ancestors []*mergedPart       // found merges whose outputs went into this one, so they were committed
	gap       bool                // inputs were deleted
	proven    bool                // it was committed: its outputs were merged again, or have deleted rows
	decided   bool
}

// whole reports whether a catalog recovery has found all output segments of a merge.
func (p *mergedPart) whole() bool { return p.rows == p.Rows }

// committed reports whether a merge whose outputs a catalog recovery has found was certainly committed.
func (p *mergedPart) committed() bool { return p.whole() && (p.proven || p.gap) }

// mergeResolver decides for each merge whether a recovery takes its output or its input segments.
type mergeResolver struct {
	rows         map[catalog.SegmentID]int64       // row counts of the restorable segments
	ids          []catalog.SegmentID               // the keys of rows, sorted
	partByID     map[catalog.SegmentID]*mergedPart // the key is Merged.Part
	partByOutput map[catalog.SegmentID]*mergedPart // the key is an output segment of the merge
	gone         map[catalog.SegmentID]bool        // superseded segments
}

// superseded returns the segments to skip, because merges have put their rows into other segments too. deleted has the
// segments with deleted rows, which proves that they were committed.
func superseded(found []Segment, deleted map[catalog.SegmentID]mvcc.Deleted) map[catalog.SegmentID]bool {
	m := &mergeResolver{
		rows:         map[catalog.SegmentID]int64{},
		partByID:     map[catalog.SegmentID]*mergedPart{},
		partByOutput: map[catalog.SegmentID]*mergedPart{},
		gone:         map[catalog.SegmentID]bool{},
	}
	for _, f := range found {
		m.rows[f.ID] = f.Rows
	}
	m.ids = slices.Sorted(maps.Keys(m.rows))
	m.collect(found)
	for id := range deleted {
		if p := m.partByOutput[id]; p != nil {
			p.proven = true
		}
	}

	all := m.parts()
	m.dropUncommitted(all)
	for _, p := range all {
		switch {
		case p.decided:
		case m.prefersOutputs(p):
			m.keepOutputs(p)
		default:
			m.keepInputs(p)
		}
	}

	return m.gone
}

func (m *mergeResolver) markSuperseded(ids []catalog.SegmentID) {
	for _, id := range ids {
		m.gone[id] = true
	}
}

// keepInputs makes a recovery take a merge's input segments and skip its outputs.
func (m *mergeResolver) keepInputs(p *mergedPart) {
	p.decided = true
	m.markSuperseded(p.outputs)
}

// dropUncommitted makes a catalog recovery skip the outputs of merges that cannot have been committed, because another
// merge used one of their inputs.
func (m *mergeResolver) dropUncommitted(all []*mergedPart) {
	replacing := map[catalog.SegmentID][]*mergedPart{}
	for _, p := range all {
		for _, id := range p.Replaces {
			replacing[id] = append(replacing[id], p)
		}
	}

	inputs := slices.Sorted(maps.Keys(replacing)) // found or not
	for _, p := range all {
		for _, id := range idset.Among(p.Older, inputs) {
			for _, q := range replacing[id] {
				if q != p && !q.proven && q.Part >= p.Cut {
					m.keepInputs(q)
				}
			}
		}
	}
}

// prefersOutputs reports whether a recovery takes a merge's outputs instead of its inputs. It does not if another
// restored merge has replaced one of the inputs, because then this merge was not committed. Without proof of its
// commit, complete inputs win, because rows may have been deleted from them while the merge ran.
func (m *mergeResolver) prefersOutputs(p *mergedPart) bool {
	if slices.ContainsFunc(p.Replaces, func(id catalog.SegmentID) bool { return m.gone[id] }) {
		return false
	}
	return p.committed() || p.rows > m.inputRows(p)
}

// inputRows counts the rows that a catalog recovery could restore from a merge's input segments.
func (m *mergeResolver) inputRows(p *mergedPart) (rows int64) {
	covered := map[catalog.SegmentID]bool{}
	below := slices.Concat(p.Replaces, p.older)
	for _, id := range below {
		q := m.partByOutput[id]
		if _, there := m.rows[id]; !there || q == nil || q == p {
			continue
		}
		for _, under := range slices.Concat(q.Replaces, q.older) {
			covered[under] = true
		}
	}

	for _, id := range below {
		if !covered[id] && !m.gone[id] {
			rows += m.rows[id]
		}
	}

	return rows
}

// keepOutputs makes a recovery take a merge's output segments and skip its direct and indirect inputs.
func (m *mergeResolver) keepOutputs(p *mergedPart) {
	if p.decided {
		return
	}
	p.decided = true
	m.markSuperseded(p.Replaces)
	m.markSuperseded(p.older)
	for _, q := range p.ancestors {
		m.keepOutputs(q)
	}
}

// parts returns the merges that a catalog recovery has found, in the order in which it decides on them. Certainly
// committed merges come first: their outputs were merged again, or their inputs were deleted. Then later merges come
// before earlier merges, because of several merges with the same input only the last can have been committed.
func (m *mergeResolver) parts() []*mergedPart {
	names := slices.Sorted(maps.Keys(m.partByID))
	all := make([]*mergedPart, 0, len(names))
	for _, name := range names {
		p := m.partByID[name]
		m.findAncestors(p, names)
		p.gap = slices.ContainsFunc(p.Replaces, func(id catalog.SegmentID) bool {
			_, there := m.rows[id]
			return !there
		})
		all = append(all, p)
	}

	slices.SortFunc(all, func(a, b *mergedPart) int {
		return cmp.Or(
			falseFirst(b.proven && b.whole(), a.proven && a.whole()),
			falseFirst(b.committed(), a.committed()),
			cmp.Compare(b.version, a.version),
			falseFirst(b.whole(), a.whole()),
			cmp.Compare(b.Part, a.Part),
		)
	})

	return all
}

func (m *mergeResolver) collect(found []Segment) {
	for _, f := range found {
		from := f.Origin.Merged
		if from == nil {
			continue
		}
		p := m.partByID[from.Part]
		if p == nil {
			p = &mergedPart{Merged: *from}
			m.partByID[from.Part] = p
		}
		p.outputs = append(p.outputs, f.ID)
		p.rows += f.Rows
		p.version = max(p.version, f.Origin.Version)
		m.partByOutput[f.ID] = p
	}
}

// findAncestors finds the earlier merges whose outputs went into the merge p. names are the sorted ids of all merges
// found on disk.
func (m *mergeResolver) findAncestors(p *mergedPart, names []catalog.SegmentID) {
	p.older = idset.Among(p.Older, m.ids)
	for _, name := range slices.Concat(idset.Among(p.Older, names), idset.Among(p.Parts, names)) {
		m.addAncestor(p, m.partByID[name])
	}
	for _, id := range p.Replaces {
		m.addAncestor(p, m.partByID[id])
	}
	for _, id := range slices.Concat(p.Replaces, p.older) {
		m.addAncestor(p, m.partByOutput[id])
	}
}

// addAncestor records that the outputs of merge q went into merge p, which proves that q was committed. It ignores a
// merge that lists itself as its input.
func (m *mergeResolver) addAncestor(p, q *mergedPart) {
	if q != nil && q != p {
		p.ancestors = append(p.ancestors, q)
		q.proven = true
	}
}

// falseFirst compares two bools: false is less than true.
func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
