package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/daemon/catalog/idset"
)

// Disks can have the inputs and the outputs of a merge at the same time, because retention keeps
// inputs, and an interrupted merge leaves uncommitted outputs. Restoring both would double rows.
//
// For example, A and B were merged into C, and C and D into E. A disk has A, B, D and E. E lists its
// inputs C and D, and the older A and B. So E alone has all rows, and A, B and D are superseded.
//
// No file records whether it was committed itself. But each lists all segments that it was merged
// from, and these were committed once.

// mergedPart describes a merge whose output segments a catalog recovery has found on disk. Together, all its outputs have exactly the
// rows of its inputs; a large merge has several such parts.
type mergedPart struct {
	Merged
	version   Version // table version when the merge began, after its inputs were committed
	outputs   []SegmentID
	rows      int64         // total over the found outputs
	older     []SegmentID   // the found segments of Older
	ancestors []*mergedPart // found merges whose outputs went into this one, so they were committed
	gap       bool          // inputs were deleted
	proven    bool          // it is an ancestor, so it was committed
	decided   bool
}

// whole reports whether a catalog recovery has found all output segments of a merge.
func (p *mergedPart) whole() bool { return p.rows == p.Rows }

// committed reports whether a merge whose outputs a catalog recovery has found was certainly committed.
func (p *mergedPart) committed() bool { return p.whole() && (p.proven || p.gap) }

// merges decides for each merge whether a catalog recovery restores its output or its input segments.
type merges struct {
	rows map[SegmentID]int64       // row counts of the restorable segments
	ids  []SegmentID               // the keys of rows, sorted
	part map[SegmentID]*mergedPart // by Merged.Part
	of   map[SegmentID]*mergedPart // by output
	gone map[SegmentID]bool        // superseded segments
}

// superseded returns the segments that a catalog recovery must skip, because merges have put their rows into other segments too. known
// are the segments that are certainly committed. rows has the row counts of the restorable segments.
func superseded(found, known []FoundSegment, rows map[SegmentID]int64) map[SegmentID]bool {
	m := &merges{
		rows: rows, ids: slices.Sorted(maps.Keys(rows)),
		part: map[SegmentID]*mergedPart{}, of: map[SegmentID]*mergedPart{}, gone: map[SegmentID]bool{},
	}

	all := m.parts(slices.Concat(known, found))
	m.dropUncommitted(all)
	for _, f := range known {
		if p := m.of[f.ID]; p != nil {
			m.keepOutputs(p)
		}
	}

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

func (m *merges) markSuperseded(ids []SegmentID) {
	for _, id := range ids {
		m.gone[id] = true
	}
}

// keepInputs makes a catalog recovery restore a merge's input segments and skip its outputs.
func (m *merges) keepInputs(p *mergedPart) {
	p.decided = true
	m.markSuperseded(p.outputs)
}

// dropUncommitted makes a catalog recovery skip the outputs of merges that cannot have been committed, because another merge used one of
// their inputs.
func (m *merges) dropUncommitted(all []*mergedPart) {
	replacing := map[SegmentID][]*mergedPart{}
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

// prefersOutputs reports whether a catalog recovery restores a merge's outputs instead of its inputs. It does not if another restored
// merge has replaced one of the inputs, because then this merge was not committed.
func (m *merges) prefersOutputs(p *mergedPart) bool {
	if slices.ContainsFunc(p.Replaces, func(id SegmentID) bool { return m.gone[id] }) {
		return false
	}
	return p.whole() || p.rows > m.inputRows(p)
}

// inputRows counts the rows that a catalog recovery could restore from a merge's input segments.
func (m *merges) inputRows(p *mergedPart) (rows int64) {
	covered := map[SegmentID]bool{}
	below := slices.Concat(p.Replaces, p.older)
	for _, id := range below {
		q := m.of[id]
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

// keepOutputs makes a catalog recovery restore a merge's output segments and skip its direct and indirect inputs.
func (m *merges) keepOutputs(p *mergedPart) {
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

// parts returns the merges that a catalog recovery has found, in the order in which it decides on them. Certainly committed merges come
// first: their outputs were merged again, or their inputs were deleted. Then later merges come before earlier merges, because of several
// merges with the same input only the last can have been committed.
func (m *merges) parts(found []FoundSegment) []*mergedPart {
	m.collect(found)
	names := slices.Sorted(maps.Keys(m.part))
	all := make([]*mergedPart, 0, len(names))
	for _, name := range names {
		p := m.part[name]
		m.findAncestors(p, names)
		p.gap = slices.ContainsFunc(p.Replaces, func(id SegmentID) bool {
			_, there := m.rows[id]
			return !there
		})
		all = append(all, p)
	}

	slices.SortFunc(all, func(a, b *mergedPart) int {
		return cmp.Or(falseFirst(b.proven && b.whole(), a.proven && a.whole()), falseFirst(b.committed(), a.committed()),
			cmp.Compare(b.version, a.version), falseFirst(b.whole(), a.whole()), cmp.Compare(b.Part, a.Part))
	})

	return all
}

func (m *merges) collect(found []FoundSegment) {
	for _, f := range found {
		from := f.Origin.Merged
		if from == nil {
			continue
		}
		p := m.part[from.Part]
		if p == nil {
			p = &mergedPart{Merged: *from}
			m.part[from.Part] = p
		}
		p.outputs = append(p.outputs, f.ID)
		p.rows += f.Rows
		p.version = max(p.version, f.Origin.Version)
		m.of[f.ID] = p
	}
}

// findAncestors finds the earlier merges whose outputs went into the merge p. names are the sorted ids of all merges found on disk.
func (m *merges) findAncestors(p *mergedPart, names []SegmentID) {
	p.older = idset.Among(p.Older, m.ids)
	for _, name := range slices.Concat(idset.Among(p.Older, names), idset.Among(p.Parts, names)) {
		m.addAncestor(p, m.part[name])
	}
	for _, id := range p.Replaces {
		m.addAncestor(p, m.part[id])
	}
	for _, id := range slices.Concat(p.Replaces, p.older) {
		m.addAncestor(p, m.of[id])
	}
}

// addAncestor records that the outputs of merge q went into merge p, which proves that q was committed. It ignores a merge that lists
// itself as its input.
func (m *merges) addAncestor(p, q *mergedPart) {
	if q != nil && q != p {
		p.ancestors = append(p.ancestors, q)
		q.proven = true
	}
}

// falseFirst compares two bools: false is less than true.
func falseFirst(a, b bool) int { return btoi(a) - btoi(b) }

// partitionOf identifies a partition of a table.
type partitionOf struct {
	table TableID
	key   string
}

func (f FoundSegment) partition() partitionOf {
	var key []byte
	for _, v := range f.Partition {
		key = append(strconv.AppendQuote(key, v.Text), '0'+byte(btoi(v.Null)))
	}
	return partitionOf{f.Table, string(key)}
}

// mayCover reports whether segment f may contain the rows of other. That is possible only if f's list of merge inputs is
// incomplete.
func (f FoundSegment) mayCover(other FoundSegment) bool {
	m := f.Origin.Merged
	o := other.Origin.Merged
	return f.ID != other.ID && other.ID < m.Cut && (o == nil || o.Part != m.Part)
}

// findConflicts reports the segments whose rows may be duplicated after a catalog recovery, because a merged segment with an incomplete
// input list may contain them too. Two segments that are both live in the catalog cannot overlap.
func (a *restoration) findConflicts(fresh, live []FoundSegment, gone map[SegmentID]bool) {
	tables := map[TableID]*ConflictNotice{}
	count := func(segments, merges []FoundSegment) {
		short := shortOf(merges, gone)
		for _, f := range segments {
			covers := func(m FoundSegment) bool { return m.mayCover(f) }
			if gone[f.ID] || !slices.ContainsFunc(short[f.partition()], covers) {
				continue
			}
			if tables[f.Table] == nil {
				tables[f.Table] = &ConflictNotice{Table: f.Origin.Table}
			}
			tables[f.Table].Segments++
			tables[f.Table].Rows += f.Rows
		}
	}

	count(fresh, slices.Concat(fresh, live))
	count(live, fresh)
	for _, id := range slices.Sorted(maps.Keys(tables)) {
		a.report.Conflicts = append(a.report.Conflicts, *tables[id])
	}
}

// shortOf returns the merged segments whose files have an incomplete list of merge inputs, by partition.
func shortOf(all []FoundSegment, gone map[SegmentID]bool) map[partitionOf][]FoundSegment {
	short := map[partitionOf][]FoundSegment{}
	for _, f := range all {
		if f.Origin.Merged != nil && f.Origin.Merged.Cut > 0 && !gone[f.ID] {
			short[f.partition()] = append(short[f.partition()], f)
		}
	}
	return short
}
