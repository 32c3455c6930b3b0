package catalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

// Namespace has the names of tables, views and schemas. Tables and views share one set of names. The part before the
// first dot is the schema: "shop.orders" is the table orders in the schema shop. A schema exists if it was created or
// contains a table or view. See docs/internals/sql.md.
type Namespace struct {
	tables  collections.Map[string, TableID]
	views   collections.Map[string, *wire.View]
	schemas collections.Map[string, schemaEntry] // created explicitly

	sequences collections.Map[string, string] // their ids; no table or view has one of these names
}

type schemaEntry struct {
	token      string // id of a temporary schema's access token, if any
	properties wire.Properties
}

func newNamespace() Namespace {
	return Namespace{
		tables:    collections.NewMap[string, TableID](),
		views:     collections.NewMap[string, *wire.View](),
		schemas:   collections.NewMap[string, schemaEntry](),
		sequences: collections.NewMap[string, string](),
	}
}

const (
	maxViewBytes   = tablekind.MaxQueryBytes
	maxViewColumns = 10_000
)

// Views returns all views, ordered by name. Do not change them, because they are shared.
func (ns *Namespace) Views() []*wire.View { return ns.views.Values() }

// View returns a view.
func (ns *Namespace) View(name string) (*wire.View, bool) { return ns.views.Get(name) }

// HasViewOfFeed reports whether any view reads a change feed. It takes linear time.
func (ns *Namespace) HasViewOfFeed() bool {
	isFeed := func(source wire.ViewSource) bool { return strings.HasSuffix(source.Current, wire.FeedSuffix) }
	return slices.ContainsFunc(ns.Views(), func(v *wire.View) bool { return slices.ContainsFunc(v.Sources, isFeed) })
}

// Schemas returns the sorted names of all schemas except the default schema.
func (ns *Namespace) Schemas() []string {
	all := ns.schemas.Keys()
	for _, name := range slices.Concat(ns.tables.Keys(), ns.views.Keys(), ns.sequences.Keys()) {
		if in, _ := wire.SplitName(name); in != "" {
			all = append(all, in)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// HasSchema reports whether a schema exists.
func (ns *Namespace) HasSchema(name string) bool {
	for sequence := range ns.sequences.From(name + ".") {
		if strings.HasPrefix(sequence, name+".") {
			return true
		}
		break
	}
	_, created := ns.schemas.Get(name)
	return created || wire.IsDefaultSchema(name) || wire.IsSystemSchema(name) || len(ns.NamesInSchema(name)) > 0
}

// NamesInSchema returns the names of the tables and views in a schema.
func (ns *Namespace) NamesInSchema(schemaName string) []string {
	var found []string
	prefix := schemaName + "."
	add := func(name string) bool {
		if !strings.HasPrefix(name, prefix) {
			return false
		}
		if in, _ := wire.SplitName(name); in == schemaName {
			found = append(found, name)
		}
		return true
	}
	for name := range ns.tables.From(prefix) {
		if !add(name) {
			break
		}
	}
	for name := range ns.views.From(prefix) {
		if !add(name) {
			break
		}
	}
	return found
}

// IsTaken reports whether a table or a view has a name.
func (ns *Namespace) IsTaken(name string) bool { return ns.kindOf(name) != "" }

// kindOf returns whether a name belongs to a "table" or a "view", or "" if it is free.
func (ns *Namespace) kindOf(name string) string {
	if _, ok := ns.tables.Get(name); ok {
		return "table"
	}
	if _, ok := ns.views.Get(name); ok {
		return "view"
	}
	return ""
}

// Definitions identifies the names, definitions and access rules of all tables and views within one process. States
// with equal Definitions differ at most in rows. Commits of rows do not change it.
type Definitions struct {
	names   Namespace
	altered *bool
	rights  *rights.State
}

// Definitions returns the identity of the state's definitions, in constant time.
func (s *State) Definitions() Definitions {
	return Definitions{s.Namespace, s.TableStore.altered, s.Rights}
}

// WithoutTemporary returns a read-only state in which system tables and temporary tables, views and schemas have no
// names, for a backup.
func (s *State) WithoutTemporary() *State {
	next := *s
	next.Namespace = Namespace{
		tables:    permanent(s.Namespace.tables),
		views:     permanent(s.Namespace.views),
		schemas:   permanent(s.Namespace.schemas),
		sequences: permanent(s.Namespace.sequences),
	}
	return &next
}

func permanent[V any](all collections.Map[string, V]) collections.Map[string, V] {
	kept := collections.NewMap[string, V]()
	all.Scan(func(name string, v V) bool {
		if !wire.IsTemporary(name) && !wire.IsSystemTable(name) {
			kept.Set(name, v)
		}
		return true
	})
	return kept
}

// suggest is fault.DidYouMean without hidden tables and the temporary objects of other sessions. It modifies names.
func suggest(name string, names []string) string {
	own := wire.TemporarySchema(name)
	visible := slices.DeleteFunc(names, func(other string) bool {
		return wire.TemporarySchema(other) != own || wire.IsSyncInternal(other)
	})
	return fault.DidYouMean(name, visible)
}

// checkFree rejects a name that a table, view or sequence already uses.
func (ns *Namespace) checkFree(name string) error {
	if ns.sequences.Contains(name) {
		return fault.Errorf(fault.TableExists, "sequence %q already exists", name)
	}
	switch ns.kindOf(name) {
	case "table":
		return ExistsError(name)
	case "view":
		return fault.Errorf(fault.TableExists, "view %q already exists", name).
			WithHint("tarn table show %s", fault.ShellWord(name))
	}
	return nil
}

// notATable returns the error for a view where a table is required.
func notATable(name string) error {
	return fault.Errorf(fault.Unsupported, "%q is a view, not a table", name).
		WithHint("tarn table show %s shows its query", fault.ShellWord(name))
}

// renameTable gives t, a copy of a table, another name. It returns a description for the table's history.
func (ns *Namespace) renameTable(t *tableState, to string) (string, error) {
	if err := base.CheckTableName(to); err != nil {
		return "", err
	}
	if err := ns.checkFree(to); err != nil {
		return "", err
	}
	names := collections.Edit(&ns.tables)
	names.Delete(t.name)
	names.Set(to, t.id)
	detail := fmt.Sprintf("rename table %s to %s", t.name, to)
	t.name = to
	return detail, t.alterKind()
}

// unusedName derives a free table name from a taken name, such as "orders_2" from "orders".
func (ns *Namespace) unusedName(name string) string {
	for n := 2; ; n++ {
		next := name + "_" + strconv.Itoa(n)
		if ns.kindOf(next) == "" {
			return next
		}
	}
}
