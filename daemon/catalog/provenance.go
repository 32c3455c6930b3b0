package catalog

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// A purge must find the copies of a table's rows, and must not touch an unrelated table that has taken a name. So the
// catalog records ids: clone sources, the originals of restored tables, the parents of dropped companions, and the
// inputs of materialized views.

// Original identifies a table in a backup from which another table was copied. Its JSON is part of the disk format.
type Original struct {
	Cluster string  `json:"cluster"`
	Table   TableID `json:"table"`
	Vault   string  `json:"vault,omitempty"` // name or location

	// Provenance has the ids of Cluster, because the related tables may be restored later, or never.
	Provenance Provenance `json:"provenance,omitzero"`
}

// IdsIn translates table ids of the original's cluster for a purge in a cluster. A table of another cluster gets a
// negative id, so that it links its copies as a table that is gone does.
func (o Original) IdsIn(cluster string, ids ...TableID) (translated []TableID) {
	if o.Cluster == cluster {
		return ids
	}
	for _, id := range ids {
		h := fnv.New64a()
		fmt.Fprintln(h, id, o.Cluster)
		translated = append(translated, ^TableID(h.Sum64()>>1))
	}
	return translated
}

// Provenance lists the tables of the same cluster from which a table has rows. Its JSON is part of the disk format and
// of the vault format.
type Provenance struct {
	Parent   TableID   `json:"parent,omitempty"`   // see Snapshot.Parent
	Sources  []TableID `json:"sources,omitempty"`  // clone ancestry
	Replaces []TableID `json:"replaces,omitempty"` // see TableStore.Predecessors

	// Inputs has the tables that a materialized view has ever read, sorted, or the parent of a dropped companion.
	Inputs []TableID `json:"inputs,omitempty"`

	FormerNames []string `json:"former_names,omitempty"` // distinct, oldest first
	SourceNames []string `json:"source_names,omitempty"` // the names that Sources have had; they outlast those tables

	// ViewHashes identifies the definitions of the ordinary views that a materialized view has ever read. It is sorted.
	ViewHashes []uint64 `json:"view_hashes,omitempty"`
}

// Provenance returns the provenance of a table, which may be dropped. Do not change the slices, because they are
// shared.
func (ts *TableStore) Provenance(id TableID) Provenance {
	return ts.tableEvenDropped(id).provenance()
}

func (t *tableState) provenance() Provenance {
	return Provenance{t.parent, t.sources, t.predecessors, t.inputs, t.formerNames, t.sourceNames, t.viewHashes}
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
