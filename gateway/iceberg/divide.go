package iceberg

import (
	"cmp"
	"iter"
	"maps"
	"math"
	"math/bits"
	"slices"
	"sort"
)

// Manifests returns a table version's manifests. It fails with fault.VersionNotFound unless the version is retained. It reads only
// the entries of changed leaves.
func (t *Table) Manifests(version int64) (all []ManifestRef, _ error) {
	s, err := t.SchemaAt(version)
	if err != nil {
		return nil, err
	}
	groups := map[group][]ManifestRef{}
	for leaf := range t.root.leaves(0, math.MaxUint64) {
		for _, m := range t.manifestsOf(leaf, version, s) {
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

// divide joins one group's manifests of leaves into manifests of at most manifestFiles files, and appends them to all. It splits at
// the highest bit in which segment ids differ, so adding or removing files elsewhere does not move the boundaries.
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
	for leaf := range t.root.leaves(ref.first, ref.last) {
		if indexOf(t.manifestsOf(leaf, version, s), ref.group) < 0 {
			continue
		}
		for g, f := range t.filesOf(leaf, version, s) {
			if g == ref.group {
				m.Files = append(m.Files, f)
			}
		}
	}
	return m
}

// leafManifests is a cached result of Table.manifestsOf.
type leafManifests struct {
	version int64
	schema  int
	all     []ManifestRef
}

// manifestsOf returns a manifest for each group of a leaf's files in a version with the schema s.
func (t *Table) manifestsOf(leaf *trie, version int64, s *Schema) (all []ManifestRef) {
	version = min(version, leaf.changed+1) // all later versions have the same files
	if cached := leaf.manifests.Load(); cached != nil && cached.version == version && cached.schema == s.ID {
		return cached.all
	}

	for g, f := range t.filesOf(leaf, version, s) {
		if i := indexOf(all, g); i >= 0 {
			all[i].extend(g.with(f))
		} else {
			all = append(all, g.with(f))
		}
	}
	leaf.manifests.Store(&leafManifests{version, s.ID, all})
	return all
}

func indexOf(all []ManifestRef, g group) int {
	return slices.IndexFunc(all, func(m ManifestRef) bool { return m.group == g })
}

// filesOf returns a leaf's data and delete files in a version with the schema s.
func (t *Table) filesOf(leaf *trie, version int64, s *Schema) iter.Seq2[group, File] {
	return func(yield func(group, File) bool) {
		emit := func(f File) bool {
			g := group{kind: f.Kind, format: s.Format, schema: f.Schema.ID}
			if f.sequence() == version {
				g.addedBy = version
			}
			return yield(g, f)
		}

		deletes := map[int]Kind{2: PositionDeletes, 3: DeletionVector}[s.Format]
		fileSchemas := map[int64]*Schema{} // by the schema that the segment was written with
		for _, e := range leaf.entries {
			if !has(e, version) {
				continue
			}
			if fileSchemas[e.Schema] == nil {
				fileSchemas[e.Schema] = t.Schema(s.fileSchema(t.Schema(int(e.Schema))))
			}
			if !emit(File{Data, e, fileSchemas[e.Schema]}) || e.Deleted > 0 && !emit(File{deletes, e, fileSchemas[e.Schema]}) {
				return
			}
		}
	}
}
