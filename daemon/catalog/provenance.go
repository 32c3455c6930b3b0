package catalog

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
)

// Provenance returns the provenance of a table, which may be dropped. Do not change the slices, because they are
// shared.
func (ts *TableStore) Provenance(id TableID) tabledef.Provenance {
	return ts.tableEvenDropped(id).provenance()
}

func (t *tableState) provenance() tabledef.Provenance {
	return tabledef.Provenance{
		Parent:      t.parent,
		Sources:     t.sources,
		Replaces:    t.predecessors,
		Inputs:      t.inputs,
		FormerNames: t.formerNames,
		SourceNames: t.sourceNames,
		ViewHashes:  t.viewHashes,
	}
}

// maxFormerNames limits the names that a table remembers.
const maxFormerNames = 100

// noteRename records the published name of t, a copy of a table, if the copy has another name.
func (t *tableState) noteRename() {
	if name := t.newest.Name; name != t.name && !slices.Contains(t.formerNames, name) {
		t.formerNames = append(slices.Clip(base.LastN(t.formerNames, maxFormerNames-1)), name)
	}
}

// noteSourceNames records the names of a source in t, which is a copy of its clone.
func (t *tableState) noteSourceNames(source *tableState) {
	names := slices.Concat(t.sourceNames, source.formerNames, []string{source.name})
	slices.Sort(names)
	t.sourceNames = slices.Compact(names)
}

// passNamesToClones gives the clones of a table that is being dropped the names that it got after they were made.
func (ts *TableStore) passNamesToClones(source *tableState) {
	if len(source.formerNames) == 0 {
		return
	}
	for _, t := range ts.tables.Values() {
		if slices.Contains(t.sources, source.id) {
			next := *t
			next.noteSourceNames(source)
			ts.set(next.publish())
		}
	}
	for _, d := range ts.dropped.Values() {
		if slices.Contains(d.sources, source.id) {
			next := *d.tableState
			next.noteSourceNames(source)
			collections.Edit(&ts.dropped).Set(d.id, &droppedTable{next.publish(), d.at, d.by, d.replaced})
		}
	}
}

// hashOfView returns an element of Provenance.ViewHashes.
func hashOfView(v *wire.View) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%+q %+q", v.Query, v.Output)
	for _, source := range v.Sources { // the same text reads other columns after a swap of their names
		for _, column := range source.Columns {
			if column.IsRead {
				fmt.Fprintf(h, " %+q %d", column.Name, column.Field)
			}
		}
	}
	return h.Sum64()
}

// maxViewDepth limits the nesting of views that noteInputs follows.
const maxViewDepth = 32

// noteInputs adds the tables that a materialized view reads to the inputs of t, which is a copy of the view. It follows
// each ordinary view once, because the number of paths through layered views is exponential.
func (s *State) noteInputs(t *tableState) {
	inputs := slices.Clone(t.inputs)
	visited := map[string]bool{}
	layer := slices.Clip(t.options.View.Dependencies)
	for _, source := range t.options.View.Sources { // a new view has its dependencies as the query spells them
		layer = append(layer, source.Current)
	}
	for range maxViewDepth + 1 {
		var next []string
		for _, dependency := range layer {
			name := s.Namespace.Resolve(dependency)
			if id := s.Namespace.TableID(name); id != 0 {
				inputs = append(inputs, id)
			}
			if v, isView := s.Namespace.View(name); isView && !visited[name] {
				visited[name] = true
				if i, isKnown := slices.BinarySearch(t.viewHashes, hashOfView(v)); !isKnown {
					t.viewHashes = slices.Insert(slices.Clip(t.viewHashes), i, hashOfView(v))
				}
				next = append(next, v.Dependencies...)
			}
		}
		layer = next
	}

	slices.Sort(inputs)
	t.inputs = slices.Clone(slices.Compact(inputs)) // without the capacity of the duplicates
}
