package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// BoundView is the common part of a view and a materialized view. Its fields are shared, and must not be changed.
type BoundView struct {
	Name           string
	Query          string
	Columns        []string // names for the first columns of the query
	Sources        wire.ViewSources
	Rules          *wire.Rules
	IsMaterialized bool
}

// boundViews returns the views among some names, followed by the materialized views.
func boundViews(s *State, names []string) []BoundView {
	return slices.Concat(plainViews(s, names), materializedViews(s, names))
}

func plainViews(s *State, names []string) (all []BoundView) {
	for _, name := range names {
		v, isView := s.Namespace.View(name)
		if !isView {
			continue
		}
		all = append(all, BoundView{
			Name:    v.Name,
			Query:   v.Query,
			Columns: v.Columns,
			Sources: v.Sources,
			Rules:   v.Rules,
		})
	}
	return all
}

func (s *State) materializedAmong(names []string) (all []*tableState) {
	for _, name := range names {
		if t, isTable := s.findTable(name); isTable && t.traits().IsRefreshed {
			all = append(all, t)
		}
	}
	return all
}

func materializedViews(s *State, names []string) (all []BoundView) {
	for _, view := range s.materializedAmong(names) {
		t := view.newest
		v := t.Options.View
		all = append(all, BoundView{
			Name:           t.Name,
			Query:          v.Query,
			Columns:        v.Columns,
			Sources:        v.Sources,
			Rules:          t.Rules,
			IsMaterialized: true,
		})
	}
	return all
}

// dependent returns the view as a dependent that cannot follow a change.
func (v BoundView) dependent(s *State, who rights.Subject, problem string) dependent {
	d := dependent{
		name:      fmt.Sprintf("view %q", v.Name),
		isVisible: s.Rights.Access(who, v.Name, v.Rules).IsVisible() && !naming.IsTemporary(v.Name),
		removal:   "DROP VIEW " + naming.SQLName(v.Name),
		problem:   problem,
		stop:      func() {}, // followSources notices the missing column
	}
	if v.IsMaterialized {
		d.name = "materialized " + d.name
		d.removal = "DROP MATERIALIZED VIEW " + naming.SQLName(v.Name)
	}
	return d
}

// readColumn returns the current name of a matching column that the view reads from a table or view, or "". A stopped
// view reads nothing.
func (v BoundView) readColumn(relation string, matches func(column string) bool) string {
	for _, source := range v.Sources {
		if source.Current != relation || source.IsPinned {
			continue
		}
		i := slices.IndexFunc(source.Columns, func(c wire.ViewColumn) bool { return c.IsRead && matches(c.Current) })
		if i >= 0 && v.Sources.Stopped() == "" {
			return source.Columns[i].Current
		}
	}
	return ""
}

func dependentViews(s *State, c *definitionChange) []dependent { return c.brokenViews(s, plainViews) }

func dependentMaterializedViews(s *State, c *definitionChange) []dependent {
	return c.brokenViews(s, materializedViews)
}

// brokenViews finds the views that read a column which the change removes from the table, and so from its feed. The
// catalog cannot tell whether a query accepts a new type, so the proposer checks that; see ViewsOfColumns.
func (c *definitionChange) brokenViews(s *State, list func(*State, []string) []BoundView) (found []dependent) {
	if c.next == nil || c.columns() == c.old.newest.Schema {
		return nil
	}
	isLost := lostColumns(c.old.newest.Schema.Fields, c.columns().Fields, !c.isReplacement())
	for _, v := range list(s, s.readersOf(c.old.name, c.old.name+naming.FeedSuffix)) {
		column := v.readColumn(c.old.name, isLost)
		if column == "" {
			column = v.readColumn(c.old.name+naming.FeedSuffix, isLost)
		}
		if column != "" {
			found = append(found,
				v.dependent(s, s.caller(), tablerules.ColumnProblem(&schema.Field{Name: column}, nil)))
		}
	}
	return found
}

// lostColumns returns a test for the names of the old columns that bindColumns would not find among the next columns.
func lostColumns(old, next []schema.Field, isSameRelation bool) func(name string) bool {
	var source wire.ViewSource
	for _, f := range old {
		source.Columns = append(source.Columns, wire.ViewColumn{Name: f.Name, Current: f.Name, Field: f.Identity()})
	}
	bindColumns(&source, newSourceColumns(next), isSameRelation)

	lost := map[string]bool{}
	for _, c := range source.Columns {
		lost[c.Name] = c.IsMissing
	}
	return func(name string) bool { return lost[name] }
}

// checkKeepsColumns rejects the replacement of a view if it lacks a column that another view reads.
func checkKeepsColumns(s *State, old, next *wire.View) error {
	isLost := lostColumns(sourceRelation{view: old}.columns(), sourceRelation{view: next}.columns(), false)
	for _, v := range boundViews(s, s.readersOf(old.Name)) {
		column := v.readColumn(old.Name, isLost)
		if column == "" {
			continue
		}
		return v.BrokenError(
			s, s.caller(), old.Name, tablerules.ColumnProblem(&schema.Field{Name: column}, nil), true, /* isReplaced */
		)
	}
	return nil
}

// ViewsOfColumns returns the views and materialized views that read some columns of a relation, followed by those
// that read these ordinary views at any depth.
func ViewsOfColumns(s *State, relation string, columns ...string) []BoundView {
	// The types of a materialized view change only with its next refresh.
	return viewsOfColumns(s, relation, columns, func(v BoundView) bool { return !v.IsMaterialized })
}

// ViewsDerivedFrom returns all views that a column's values may reach, also through feeds and materialized views.
func ViewsDerivedFrom(s *State, table, column string) []BoundView {
	always := func(BoundView) bool { return true }
	return slices.Concat(
		viewsOfColumns(s, table, []string{column}, always),
		viewsOfColumns(s, table+naming.FeedSuffix, []string{column}, always),
	)
}

func viewsOfColumns(s *State, relation string, columns []string, passesOn func(BoundView) bool) (found []BoundView) {
	isNamed := map[string]bool{}
	for _, name := range columns {
		isNamed[name] = true
	}

	readers := map[string][]BoundView{}
	isFound := map[string]bool{}
	add := func(v BoundView) {
		if !isFound[v.Name] {
			isFound[v.Name] = true
			found = append(found, v)
		}
	}
	for _, v := range boundViews(s, s.readersOf(relation)) {
		for _, source := range v.Sources {
			readers[source.Current] = append(readers[source.Current], v)
		}
		if v.readColumn(relation, func(name string) bool { return isNamed[name] }) != "" {
			add(v)
		}
	}

	for i := 0; i < len(found); i++ {
		if !passesOn(found[i]) {
			continue
		}
		for _, v := range readers[found[i].Name] {
			add(v)
		}
	}
	return found
}

// BrokenError returns the refusal of a relation's change or replacement that would break the view. It names the view
// and the problem only if the caller sees the view.
func (v BoundView) BrokenError(s *State, caller rights.Subject, relation, problem string, isReplaced bool) error {
	broken := []dependent{v.dependent(s, caller, problem)}
	if t, isTable := s.findTable(relation); isTable {
		return tableRefusal(t, isReplaced, broken)
	}
	return dependentsRefusal(fmt.Sprintf("view %q", relation), "first DROP VIEW "+naming.SQLName(relation), broken)
}
