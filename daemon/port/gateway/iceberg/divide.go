package iceberg

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/tarnlake/tarn/api/wire"
)

// Manifests returns a table version's manifests. It fails with fault.VersionNotFound unless the version is a retained
// snapshot. It reads only the entries of changed leaves.
func (t *Table) Manifests(version int64) (all []ManifestRef, _ error) {
	s, err := t.snapshotSchema(version)
	if err != nil {
		return nil, err
	}
	versions := t.transactionOf(version)
	groups := map[group][]ManifestRef{}
	for leaf := range t.root.leaves(0, math.MaxUint64) {
		for _, m := range t.manifestsOf(leaf, versions, s) {
			groups[m.group] = append(groups[m.group], m)
		}
	}

	order := func(a, b group) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.addedBy, b.addedBy), cmp.Compare(a.schema, b.schema))
	}
	for _, g := range slices.SortedFunc(maps.Keys(groups), order) {
		all = divide(all, groups[g])
	}
	return all, nil
}

// divide joins one group's manifests of leaves into manifests of at most manifestFiles files, and appends them to all.
// It splits at the highest bit in which segment ids differ, so adding or removing files elsewhere does not move the
// boundaries.
func divide(all, leaves []ManifestRef) []ManifestRef {
	var m ManifestRef
	for _, leaf := range leaves {
		m.extend(leaf)
	}
	if m.files <= manifestFiles {
		return append(all, m)
	}
	bit := bits.Len64(m.first^m.last) - 1
	cut := sort.Search(len(leaves), func(i int) bool { return leaves[i].first>>bit&1 == 1 })
	return divide(divide(all, leaves[:cut]), leaves[cut:])
}

// Expand returns one of a version's manifests with its files.
func (t *Table) Expand(ref ManifestRef, version int64) Manifest {
	m := Manifest{ManifestRef: ref}
	s, _ := t.SchemaAt(version) // Manifests has found it
	versions := t.transactionOf(version)
	for leaf := range t.root.leaves(ref.first, ref.last) {
		if indexOf(t.manifestsOf(leaf, versions, s), ref.group) < 0 {
			continue
		}
		for g, f := range t.filesOf(leaf, versions, s) {
			if g == ref.group {
				m.Files = append(m.Files, f)
			}
		}
	}
	return m
}

// leafManifests is a cached result of Table.manifestsOf.
type leafManifests struct {
	versions wire.VersionRange
	schema   int
	all      []ManifestRef
}

// manifestsOf returns a manifest for each group of a leaf's files in a transaction's snapshot with the schema s.
func (t *Table) manifestsOf(leaf *trie, versions wire.VersionRange, s *Schema) (all []ManifestRef) {
	if next := leaf.changed + 1; versions.First >= next { // all later snapshots have the same files
		versions = wire.VersionRange{First: next, Last: next}
	}
	if cached := leaf.manifests.Load(); cached != nil && cached.versions == versions && cached.schema == s.ID {
		return cached.all
	}

	for g, f := range t.filesOf(leaf, versions, s) {
		if i := indexOf(all, g); i >= 0 {
			all[i].extend(g.with(f))
		} else {
			all = append(all, g.with(f))
		}
	}
	leaf.manifests.Store(&leafManifests{versions, s.ID, all})
	return all
}

func indexOf(all []ManifestRef, g group) int {
	return slices.IndexFunc(all, func(m ManifestRef) bool { return m.group == g })
}

// filesOf returns a leaf's data and delete files in a transaction's snapshot with the schema s.
func (t *Table) filesOf(leaf *trie, versions wire.VersionRange, s *Schema) iter.Seq2[group, File] {
	return func(yield func(group, File) bool) {
		emit := func(f File) bool {
			g := group{kind: f.Kind, format: s.Format, schema: f.Schema.ID}
			if f.sequence() >= versions.First {
				g.addedBy = versions.Last
			}
			return yield(g, f)
		}

		deletes := map[int]Kind{2: PositionDeletes, 3: DeletionVector}[s.Format]
		fileSchemas := map[int64]*Schema{} // by the schema that the segment was written with
		for _, e := range leaf.entries {
			if !has(e, versions.Last) {
				continue
			}
			if fileSchemas[e.Schema] == nil {
				fileSchemas[e.Schema] = t.Schema(s.fileSchema(t.Schema(int(e.Schema))))
			}
			if !emit(File{Data, e, fileSchemas[e.Schema]}) ||
				(e.Deleted > 0 && !emit(File{deletes, e, fileSchemas[e.Schema]})) {
				return
			}
		}
	}
}
