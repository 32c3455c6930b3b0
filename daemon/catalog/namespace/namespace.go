package namespace

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/internal/naming"
)

// Namespace has the names of tables, views and schemas. Tables and views share one set of names. The part before the
// first dot is the schema: "shop.orders" is the table orders in the schema shop. A schema exists if it was created or
// contains a table or view. See docs/internals/sql.md.
type Namespace struct {
	tables  collections.Map[string, base.TableID]
	views   collections.Map[string, *wire.View]
	schemas collections.Map[string, CreatedSchema] // created explicitly

	sequences collections.Map[string, string] // their ids; no table or view has one of these names
}

// New returns a namespace without names.
func New() Namespace {
	return Namespace{
		tables:    collections.NewMap[string, base.TableID](),
		views:     collections.NewMap[string, *wire.View](),
		schemas:   collections.NewMap[string, CreatedSchema](),
		sequences: collections.NewMap[string, string](),
	}
}

// TableID returns the id of the table with exactly this name, or 0.
func (ns *Namespace) TableID(name string) base.TableID {
	id, _ := ns.tables.Get(name)
	return id
}

// TableNames returns the names of all tables, sorted.
func (ns *Namespace) TableNames() []string { return ns.tables.Keys() }

// TableNamesNear returns the candidates for Suggest. In a large lake they share the first half of the name, so that
// the lookup of a free name, as by CREATE TABLE, takes a bounded time.
func (ns *Namespace) TableNamesNear(name string) (near []string) {
	most := 200
	if ns.tables.Len() <= most {
		return ns.TableNames()
	}
	_, table := wire.SplitName(name)
	prefix := name[:len(name)-len(table)/2]
	for other := range ns.tables.From(prefix) {
		if len(near) == most || !strings.HasPrefix(other, prefix) {
			break
		}
		near = append(near, other)
	}
	return near
}

// TableCount returns the number of tables.
func (ns *Namespace) TableCount() int { return ns.tables.Len() }

// TablesFrom yields the tables whose names are not less than first, ordered by name.
func (ns *Namespace) TablesFrom(first string) iter.Seq2[string, base.TableID] {
	return ns.tables.From(first)
}

// WithTable gives a name to a table. The caller has checked that the name is free.
func (ns Namespace) WithTable(name string, id base.TableID) Namespace {
	collections.Edit(&ns.tables).Set(name, id)
	return ns
}

// WithoutTable frees the name of a table.
func (ns Namespace) WithoutTable(name string) Namespace {
	collections.Edit(&ns.tables).Delete(name)
	return ns
}

// SequenceID returns the id of the sequence with exactly this name, or "".
func (ns *Namespace) SequenceID(name string) string {
	id, _ := ns.sequences.Get(name)
	return id
}

// SequenceIDs returns the ids of the sequences that have a name, sorted by it.
func (ns *Namespace) SequenceIDs() []string { return ns.sequences.Values() }

// WithSequence gives a name to a sequence. The caller has checked that the name is free.
func (ns Namespace) WithSequence(name, id string) Namespace {
	collections.Edit(&ns.sequences).Set(name, id)
	return ns
}

// WithoutSequence frees a name, if the sequence with this id has it.
func (ns Namespace) WithoutSequence(name, id string) Namespace {
	if ns.SequenceID(name) == id {
		collections.Edit(&ns.sequences).Delete(name)
	}
	return ns
}

// IsTaken reports whether a table or a view has a name.
func (ns *Namespace) IsTaken(name string) bool { return ns.KindOf(name) != "" }

// KindOf returns whether a name belongs to a "table" or a "view", or "" if it is free.
func (ns *Namespace) KindOf(name string) string {
	if _, ok := ns.tables.Get(name); ok {
		return "table"
	}
	if _, ok := ns.views.Get(name); ok {
		return "view"
	}
	return ""
}

// WithoutTemporary returns the names that a backup has: none of a system table or a temporary object. It builds new
// maps, so it may run concurrently with Apply.
func (ns *Namespace) WithoutTemporary() Namespace {
	return Namespace{
		tables:    permanent(ns.tables),
		views:     permanent(ns.views),
		schemas:   permanent(ns.schemas),
		sequences: permanent(ns.sequences),
	}
}

func permanent[V any](all collections.Map[string, V]) collections.Map[string, V] {
	kept := collections.NewMap[string, V]()
	all.Scan(func(name string, v V) bool {
		if !naming.IsTemporary(name) && !naming.IsSystemTable(name) {
			kept.Set(name, v)
		}
		return true
	})
	return kept
}

// Suggest is fault.DidYouMean without hidden tables and the temporary objects of other sessions. It modifies names.
func Suggest(name string, names []string) string {
	own := naming.TemporarySchema(name)
	visible := slices.DeleteFunc(names, func(other string) bool {
		return naming.TemporarySchema(other) != own || naming.IsSyncInternal(other)
	})
	return fault.DidYouMean(name, visible)
}

// CheckFree rejects a name that a table, view or sequence already uses.
func (ns *Namespace) CheckFree(name string) error {
	if ns.sequences.Contains(name) {
		return fault.Errorf(fault.TableExists, "sequence %q already exists", name)
	}
	switch ns.KindOf(name) {
	case "table":
		return ExistsError(name)
	case "view":
		return fault.Errorf(fault.TableExists, "view %q already exists", name).
			WithHint("tarn table show %s", fault.ShellWord(name))
	}
	return nil
}

// CheckNew rejects a name that is invalid or in use.
func (ns *Namespace) CheckNew(name string) error {
	if err := base.CheckTableName(name); err != nil {
		return err
	}
	return ns.CheckFree(name)
}

// ExistsError returns the error for a new table whose name is taken.
func ExistsError(name string) error {
	return fault.Errorf(fault.TableExists, "table %q already exists", name).
		WithHint("tarn table show %s", fault.ShellWord(name))
}

// NumberedName returns the first free name of name, name1, name2 and so on.
func (ns *Namespace) NumberedName(name string) string {
	next := name
	for n := 1; ns.CheckFree(next) != nil; n++ {
		next = name + strconv.Itoa(n)
	}
	return next
}

// UnusedName derives a free table name from a taken name, such as "orders_2" from "orders".
func (ns *Namespace) UnusedName(name string) string {
	for n := 2; ; n++ {
		next := name + "_" + strconv.Itoa(n)
		if ns.KindOf(next) == "" {
			return next
		}
	}
}
