package iceberg

import (
	"cmp"
	"maps"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/tarnlake/tarn/api/wire"
)

// Manifests returns the manifests of a list. It fails with fault.VersionNotFound unless the list's versions are
// retained. It reads only the entries of changed leaves.
func (t *Table) Manifests(l List) (all []ManifestRef, _ error) {
	if _, err := t.schemaOfList(l); err != nil {
		return nil, err
	}
	if l.kind == gapList {
		return []ManifestRef{t.gapManifest(Data).ManifestRef, t.gapManifest(PositionDeletes).ManifestRef}, nil
	}
	scope := t.scopeOf(l)
	groups := map[group][]ManifestRef{}
	for leaf := range t.root.leaves(0, math.MaxUint64) {
		for _, m := range t.manifestsOf(leaf, scope) {
			groups[m.group] = append(groups[m.group], m)
		}
	}

	order := func(a, b group) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.status, b.status), cmp.Compare(a.schema, b.schema))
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

// Expand returns one of the manifests of a list, with its files.
func (t *Table) Expand(ref ManifestRef, l List) (m Manifest) {
	if ref.IsGap() {
		return t.gapManifest(ref.kind)
	}
	scope := t.scopeOf(l)
	for leaf := range t.root.leaves(ref.first, ref.last) {
		if indexOf(t.manifestsOf(leaf, scope), ref.group) < 0 {
			continue
		}
		t.eachFile(leaf, scope, func(g group, f File) {
			if g == ref.group {
				m.add(g, f)
			}
		})
	}
	return m
}

// FileNames returns the sorted names of the data and delete files that a scan of a list reads.
func (t *Table) FileNames(l List) (names []string) {
	scope := t.scopeOf(l)
	for leaf := range t.root.leaves(0, math.MaxUint64) {
		t.eachFile(leaf, scope, func(g group, f File) {
			if g.status != deleted {
				names = append(names, t.FileName(f))
			}
		})
	}
	slices.Sort(names)
	return names
}

// listScope has all that determines the manifests of a list, besides the entries.
type listScope struct {
	List
	first          int64 // version of its transaction
	schema, format int

	// replacesFiles is set if a deletion gives a segment a new data file, as it does for a restricted user.
	replacesFiles bool
}

// scopeOf returns the scope of a list that exists.
func (t *Table) scopeOf(l List) listScope {
	s, _ := t.schemaOfList(l)
	return listScope{l, t.transactionOf(l.Version).First, s.ID, s.Format, t.Restriction != "" && l.kind == removingList}
}

// leafManifests is a cached result of Table.manifestsOf.
type leafManifests struct {
	scope listScope
	all   []ManifestRef
}

// manifestsOf returns a manifest for each group of a leaf's files.
func (t *Table) manifestsOf(leaf *trie, scope listScope) (all []ManifestRef) {
	sharesManifests := !scope.isBase() && !scope.replacesFiles
	if next := leaf.changed + 1; scope.first >= next && sharesManifests { // all later snapshots have the same files
		scope.List = List{Version: next}
		scope.first = next
	}
	if cached := leaf.manifests.Load(); cached != nil && cached.scope == scope {
		return cached.all
	}

	t.eachFile(leaf, scope, func(g group, f File) {
		if i := indexOf(all, g); i >= 0 {
			all[i].extend(g.with(f))
		} else {
			all = append(all, g.with(f))
		}
	})
	leaf.manifests.Store(&leafManifests{scope, all})
	return all
}

func indexOf(all []ManifestRef, g group) int {
	return slices.IndexFunc(all, func(m ManifestRef) bool { return m.group == g })
}

// eachFile visits the data and delete files that a list has of a leaf's segments.
func (t *Table) eachFile(leaf *trie, scope listScope, visit func(group, File)) {
	s := t.Schema(scope.schema)
	fileSchemas := map[int64]*Schema{} // by the schema that the segment was written with
	for i, e := range leaf.entries {
		for _, kind := range []Kind{Data, deleteKinds[scope.format]} {
			f := File{Kind: kind, Entry: e}
			status, isListed := scope.statusOf(f, leaf.entries[i+1:])
			if !isListed {
				continue
			}
			if fileSchemas[e.Schema] == nil {
				fileSchemas[e.Schema] = t.Schema(s.fileSchema(t.Schema(int(e.Schema))))
			}
			f.Schema = fileSchemas[e.Schema]
			if scope.isBase() && e.Deleted > 0 {
				f.OmitsDeleted = true
				f.Schema = s // it is a scan of the version
			}

			g := group{kind: kind, format: scope.format, schema: f.Schema.ID, status: status}
			if status != existing || scope.replacesFiles {
				g.list = scope.List
			}
			visit(g, f)
		}
	}
}

// statusOf returns the status of a file in the list. later begins with the later entries of its segment, if any.
func (s listScope) statusOf(f File, later []wire.Entry) (_ entryStatus, isListed bool) {
	e := f.Entry
	isLive := has(e, s.Version)
	isNew := f.sequence() >= s.first || (s.replacesFiles && e.Since >= s.first)
	switch {
	case f.Kind != Data && e.Deleted == 0:
		return 0, false
	case s.isBase():
		hasRows := isLive && f.Kind == Data && e.Deleted < e.Rows
		return added, hasRows && (s.kind == allRowsList || !isNew)
	case isLive && isNew:
		return added, true
	case isLive:
		return existing, true
	case s.kind != removingList || !has(e, s.first-1):
		return 0, false
	case f.Kind != Data || s.replacesFiles:
		return deleted, true
	}

	for i := 0; i < len(later) && later[i].Segment == e.Segment; i++ {
		if has(later[i], s.Version) { // the segment has only lost rows
			return 0, false
		}
	}
	return deleted, true
}
