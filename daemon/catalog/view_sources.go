package catalog

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/schema"
)

// A view follows its sources by id. It moves to another source only if that takes the place of the old one:
//
//	ALTER TABLE t RENAME TO backup     the view reads backup
//	ALTER TABLE fresh RENAME TO t      the view reads the new t, as dbt expects
//	DROP TABLE t                       the view stops
//	CREATE TABLE t …                   the view reads that table, if it trusts its owner
//
// The columns of a new source are matched by name. See docs/internals/sql.md#views-and-schemas.

// followSources updates the sources of views and materialized views after a change. It takes constant time if only
// rows have changed, and otherwise visits the views that the change can reach. A second site copies the sources
// instead.
func (s *State) followSources(before *State) {
	isPromoted := before.follow != nil
	if s.follow != nil || (s.Definitions() == before.Definitions() && !isPromoted) {
		return
	}

	s.summarize()
	changed := append(s.changedNames(before), s.summary.linked(unsettledLink, "")...)
	if isPromoted {
		changed = slices.Concat(s.Namespace.TableNames(), s.Namespace.ViewNames())
	}
	reached := s.readersOf(changed...)

	b := newSourceBinder(before, s)
	for _, old := range plainViews(s, reached) {
		_, existed := before.Namespace.View(old.Name)
		isNew := !existed
		if sources := b.follow(old.Name, old.Sources, isNew); sources != nil {
			s.setViewSources(old.Name, sources)
		}
	}
	materialized := s.materializedAmong(reached)
	slices.SortFunc(materialized, func(a, b *tableState) int { return cmp.Compare(a.id, b.id) })
	for _, old := range materialized {
		isUndropped := !before.TableStore.tables.Contains(old.id)
		if sources := b.follow(old.name, old.options.View.Sources, isUndropped); sources != nil {
			s.setMaterializedSources(old, sources)
		}
	}
}

// setViewSources replaces the sources of a view or materialized view, which must exist.
func (s *State) setViewSources(name string, sources wire.ViewSources) {
	old, isView := s.Namespace.View(name)
	if !isView {
		t, _ := s.findTable(name)
		s.setMaterializedSources(t, sources)
		return
	}
	v := *old
	v.Dependencies = renameDependencies(v.Dependencies, v.Sources, sources)
	v.Sources = sources
	s.Namespace = s.Namespace.WithView(&v)
}

func (s *State) setMaterializedSources(old *tableState, sources wire.ViewSources) {
	v := *old.options.View
	v.Dependencies = renameDependencies(v.Dependencies, v.Sources, sources)
	v.Sources = sources
	t := *old
	t.options.View = &v
	s.TableStore.set(t.publish())
}

// checkNewSources rejects a new view whose sources have changed since the proposer validated its query.
func checkNewSources(s *State, view string, sources wire.ViewSources) error {
	reason := newSourceBinder(s, s).follow(view, sources, true).Stopped()
	for _, source := range sources {
		if reason == "" && source.Fingerprint != 0 && source.Fingerprint != fingerprintOf(s, source) {
			reason = fmt.Sprintf("%q or one of its columns was replaced", source.Current)
		}
	}
	if reason == "" {
		return nil
	}
	return fault.Errorf(fault.Conflict, "a source of view %q was changed concurrently: %s", view, reason).
		WithHint("run the statement again")
}

// renameDependencies returns a view's dependencies after its sources have changed.
func renameDependencies(dependencies []string, old, now wire.ViewSources) (renamed []string) {
	isBound := map[string]bool{}
	for i, source := range old {
		isBound[source.Name] = true
		isBound[source.Current] = true
		renamed = append(renamed, now[i].Current)
	}
	for _, name := range dependencies {
		if !isBound[name] {
			renamed = append(renamed, name)
		}
	}
	slices.Sort(renamed)
	return slices.Compact(renamed)
}

// sourceRelation is a table or a view. The zero value means that there is none.
type sourceRelation struct {
	name  string
	id    sourceID
	owner string

	schema *schema.Schema // of a table
	view   *wire.View
}

// sourceID is the id of a table or of a view.
type sourceID struct {
	table TableID
	view  string
}

func idOfSource(source wire.ViewSource) sourceID { return sourceID{TableID(source.Table), source.View} }

func (r sourceRelation) exists() bool { return r.name != "" }

// columns returns the relation's columns. Those of a view have only names.
func (r sourceRelation) columns() (fields []schema.Field) {
	if r.view == nil {
		return r.schema.Fields
	}
	for _, name := range r.view.Output {
		fields = append(fields, schema.Field{Name: name})
	}
	return fields
}

// relationFinder finds the tables and views of one state.
type relationFinder struct {
	*State
	names *summary // nil until it is needed
}

func (f *relationFinder) byName(name string) sourceRelation {
	if t, ok := f.findTable(name); ok {
		return sourceRelation{name: name, id: sourceID{table: t.id}, owner: ownerIn(t.rules), schema: t.newest.Schema}
	}
	if v, ok := f.Namespace.View(name); ok {
		return sourceRelation{name: name, id: sourceID{view: v.ID}, owner: ownerIn(v.Rules), view: v}
	}
	return sourceRelation{}
}

func (f *relationFinder) byID(id sourceID) sourceRelation {
	if t, ok := f.TableStore.tables.Get(id.table); ok {
		return f.byName(t.name)
	}
	if id.view == "" {
		return sourceRelation{}
	}
	if f.names == nil {
		f.names = f.currentSummary()
	}
	names := f.names.linked(viewIDLink, id.view)
	if len(names) == 0 {
		return sourceRelation{}
	}
	return f.byName(names[len(names)-1])
}

// sourceBinder binds sources in the state after a change.
type sourceBinder struct {
	before, now relationFinder
	inputs      map[string]map[string]bool // caches transitiveInputs
	columns     map[sourceID]*sourceColumns
	types       map[string]uint64 // caches outputTypes, by view id
	stops       map[string]bool   // caches isStopped
}

func newSourceBinder(before, now *State) *sourceBinder {
	return &sourceBinder{
		before:  relationFinder{State: before},
		now:     relationFinder{State: now},
		inputs:  map[string]map[string]bool{},
		columns: map[sourceID]*sourceColumns{},
		types:   map[string]uint64{},
		stops:   map[string]bool{},
	}
}

func (b *sourceBinder) columnsOf(r sourceRelation) *sourceColumns {
	if b.columns[r.id] == nil {
		b.columns[r.id] = newSourceColumns(r.columns())
		b.columns[r.id].swap = lastColumnSwap(b.now.State, r.name)
	}
	return b.columns[r.id]
}

// follow returns the sources of a view after the change, or nil if they stay the same. isStale is set if they have
// missed earlier changes.
func (b *sourceBinder) follow(view string, sources wire.ViewSources, isStale bool) (changed wire.ViewSources) {
	for i, old := range sources {
		source := old
		source.Fingerprint = 0
		id := idOfSource(old)
		r := b.locate(view, sources, &source)
		isVacancy := func(s wire.ViewSource) bool { return s.IsMissing && foldASCII(s.Current) == foldASCII(r.name) }
		isRenamed := r.exists() && r.id == id && r.name != old.Current && !old.IsMissing
		if isRenamed && slices.ContainsFunc(sources, isVacancy) {
			// It takes the place of a dropped source, as in a rotation of tables. The view must not read it twice.
			source.Table = 0
			source.View = ""
			source.Former = ""
			r = b.successor(view, old)
		}
		isUnchanged := r.exists() && r.id == id && r == b.before.byName(old.Current)
		hasKnownTypes := old.Types != 0 && old.RejectedTypes == 0
		if isUnchanged && hasKnownTypes && !isStale {
			continue
		}

		source.IsMissing = !r.exists()
		if r.exists() {
			source.Current = r.name
			source.Owner = r.owner
			source.Table = int64(r.id.table)
			source.View = r.id.view
			bindColumns(&source, b.columnsOf(r), r.id == id)
			types := b.typesOf(source)
			source.Types = cmp.Or(source.Types, types)
			if source.RejectedTypes != types {
				source.RejectedTypes = 0
			}
		}
		if reflect.DeepEqual(source, old) {
			continue
		}
		if changed == nil {
			changed = slices.Clone(sources)
		}
		changed[i] = source
	}
	return changed
}

// locate returns the relation that a source of a view means after the change, and updates its former name. all has
// the view's sources before the change.
func (b *sourceBinder) locate(view string, all wire.ViewSources, source *wire.ViewSource) sourceRelation {
	r := b.now.byID(idOfSource(*source))
	switch r.name {
	case "":
		r = b.successor(view, *source)
	case source.Current:
	case source.Former: // the rename was undone
		source.Former = ""
	default:
		source.Former = source.Current
	}

	other := b.now.byName(source.Former)
	if !other.exists() || !b.takesOver(view, *source, r, other) {
		return r
	}
	source.Former = ""
	if slices.ContainsFunc(all, func(s wire.ViewSource) bool { return idOfSource(s) == other.id }) {
		return r // otherwise the view would read one relation in the place of two
	}
	return other
}

// successor returns the relation that has the name of a source, if the view may read it in the source's place. Only a
// new name may differ from it in case.
func (b *sourceBinder) successor(view string, source wire.ViewSource) sourceRelation {
	name := source.Current
	candidates := slices.DeleteFunc(b.now.Namespace.Matching(name), func(other string) bool {
		return other != name && b.before.byName(other).exists()
	})
	exact, _ := wire.ResolveName(name, candidates) // an ambiguous name finds nothing
	r := b.now.byName(exact)

	id := idOfSource(source)
	isFirstBinding := id == sourceID{} && !source.IsMissing
	isReplacement := b.before.byID(id).name == name // so the name was never free
	needsTrust := r.exists() && !isFirstBinding && !isReplacement
	if !needsTrust || b.hasTrustedOwner(view, source, r) {
		return r
	}
	return sourceRelation{}
}

// takesOver reports whether a view moves from its source, which may not exist, to the relation that has the source's
// former name.
func (b *sourceBinder) takesOver(view string, bound wire.ViewSource, source, other sourceRelation) bool {
	if !source.exists() && !b.hasTrustedOwner(view, bound, other) {
		return false
	}
	if !source.exists() && dependenciesOf(b.now.State, other.name) == nil {
		return true
	}
	if earlier := b.before.byID(other.id); !earlier.exists() || earlier.name == other.name {
		return false
	}
	if source.exists() && b.now.checkManages(source.name) != nil { // anyone could take a free name
		return false
	}

	if b.inputs[other.name] == nil {
		b.inputs[other.name] = transitiveInputs(b.now.State, other.name)
	}
	return !b.inputs[other.name][view] // a view may take the name of the table that it reads
}

// hasTrustedOwner reports whether the owner of a relation could already choose the rows of a view: as the owner of its
// dropped source, or by replacing the view.
func (b *sourceBinder) hasTrustedOwner(view string, dropped wire.ViewSource, r sourceRelation) bool {
	owner := b.now.Rights.Subject(rights.OwnerOf(&wire.Rules{Owner: r.owner}))
	return owner.Owns(&wire.Rules{Owner: dropped.Owner}) || b.now.AccessTo(owner, view).Manages()
}

// sourceColumns indexes the columns of a relation once for all its views.
type sourceColumns struct {
	names      []string
	byName     map[string]schema.Field // in lower case
	byIdentity map[int32]schema.Field
	swap       columnSwap
}

func newSourceColumns(fields []schema.Field) *sourceColumns {
	columns := &sourceColumns{byName: map[string]schema.Field{}, byIdentity: map[int32]schema.Field{}}
	for _, f := range fields {
		columns.names = append(columns.names, f.Name)
		columns.byName[foldASCII(f.Name)] = f
		columns.byIdentity[f.Identity()] = f
	}
	return columns
}

// maxGainedColumns limits the growth of a binding, because one wide replacement of a table reaches all its views.
const maxGainedColumns = 16

// bindColumns finds the columns of a source: by identity if it is still the same table, and otherwise by name. A
// dropped column is never found by name, because a namesake may have values that the view's readers must not see.
func bindColumns(source *wire.ViewSource, columns *sourceColumns, isSameRelation bool) {
	source.Columns = slices.Clone(source.Columns)
	if isSameRelation {
		columns.swap.applyTo(source.Columns)
	}
	for i := range source.Columns {
		c := &source.Columns[i]
		f, found := columns.byName[foldASCII(c.Current)]
		if isSameRelation && c.Field != 0 {
			f, found = columns.byIdentity[c.Field]
			c.DroppedAs = cmp.Or(c.Current, c.DroppedAs)
			c.Current = ""
		} else {
			c.Field = f.Identity()
		}
		if found {
			c.Current = f.Name
			c.DroppedAs = ""
		}
		c.IsMissing = !found
	}

	source.Altered = columns.names
	if limit := len(source.Columns) + maxGainedColumns; len(columns.names) > limit {
		source.Altered = slices.Clone(columns.names[:limit])
		source.ReadsAll = true // readers then always hide the other columns, and need not know their names
	}
	isUnchanged := func(c wire.ViewColumn, name string) bool { return c.Name == name && c.Current == name }
	if slices.EqualFunc(source.Columns, columns.names, isUnchanged) {
		source.Altered = nil
	}
}

// foldASCII returns a name with its ASCII letters in lower case. Other letters stay, because nodes may have different
// Unicode tables.
func foldASCII(name string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, name)
}
