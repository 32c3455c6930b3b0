package catalog

import (
	"bytes"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/objdef"
)

func createView(name, query string) Command {
	return Command{Change: &CreateView{CreateView: objdef.CreateView{Name: name, Query: query}}}
}

func rename(name, to string) Command {
	return Command{Change: &AlterTable{Name: name, RenameTo: to}}
}

// TestViews: a view has a name that no table has, and no rows.
func TestViews(t *testing.T) {
	w, _, table := withTable(t)
	w.must(createView("v", "SELECT 1"))
	w.refuse(createView("v", "SELECT 2"), fault.TableExists)
	w.refuse(createView(table.Name, "SELECT 2"), fault.TableExists)
	w.refuse(createTable("v"), fault.TableExists)
	w.refuse(createView("", "SELECT 1"), fault.InvalidArgument)
	w.refuse(createView("u", ""), fault.InvalidArgument)
	w.refuse(createView("u", string(make([]byte, tablekind.MaxQueryBytes+1))), fault.InvalidArgument)
	w.refuse(dropTable("v"), fault.Unsupported)
	w.must(rename("v", "u"))
	w.refuse(rename("u", table.Name), fault.TableExists)
	w.must(rename("u", "v"))
	w.refuse(Command{Change: &AlterTable{Name: "v", Drop: "a"}}, fault.Unsupported)
	w.refuse(rename(table.Name, "v"), fault.TableExists)
	w.refuse(Command{Change: &DropView{Name: table.Name}}, fault.InvalidArgument)
	if _, err := w.s.Snapshot("v", expr.At{}); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("a snapshot of a view: %v; want UNSUPPORTED", err)
	}

	before, _ := w.s.Namespace.View("v")
	w.must(Command{Change: &CreateView{CreateView: objdef.CreateView{Name: "v", Query: "SELECT 3", IfNotExists: true}}})
	w.must(Command{Change: &CreateView{CreateView: objdef.CreateView{Name: "v", Query: "SELECT 4", Replace: true}}})
	after, _ := w.s.Namespace.View("v")
	if before.Query != "SELECT 1" || after.Query != "SELECT 4" || after.ID != before.ID {
		t.Errorf("got %+v, then %+v; want the new query under the old id", before, after)
	}

	w.must(dropTable(table.Name))
	w.must(createView(table.Name, "SELECT 5"))
	w.refuse(undrop(table.Name, ""), fault.TableExists)
	w.must(Command{Change: &DropView{Name: table.Name}})
	w.refuse(Command{Change: &DropView{Name: table.Name}}, fault.TableNotFound)
	w.must(Command{Change: &DropView{Name: table.Name, IfExists: true}})
	w.must(undrop(table.Name, ""))
}

// TestViewCycles: no view can read itself, even if its query was validated before another view changed.
func TestViewCycles(t *testing.T) {
	w, _, _ := withTable(t)
	replace := func(name string, dependencies ...string) Command {
		return Command{Change: &CreateView{CreateView: objdef.CreateView{
			Name:         name,
			Query:        "SELECT 1",
			Dependencies: dependencies,
			Replace:      true,
		}}}
	}
	w.must(replace("a", "shop.B"))
	w.must(replace("c", "a", "d"))
	w.refuse(replace("shop.b", "other", "c"), fault.InvalidArgument)
	w.refuse(replace("c", "c"), fault.InvalidArgument)
	w.refuse(Command{Change: &AlterTable{Name: "c", RenameTo: "d"}}, fault.InvalidArgument)

	w.must(createTable("e"))
	w.must(replace("E", "e"))
	w.must(replace("A", "a"))
}

// TestSchemas: the name of a table says in which schema it is.
func TestSchemas(t *testing.T) {
	w, _, _ := withTable(t)
	create := func(name string) Command { return Command{Change: &CreateSchema{Name: name}} }
	drop := func(name string, cascade bool) Command {
		return Command{Change: &DropSchema{Name: name, Cascade: cascade}}
	}
	w.must(createTable("shop.orders"))
	w.must(createTable("shop-2.orders"))
	w.must(createTable("main.orders"))
	w.must(createView("shop.v", "SELECT 1"))
	w.must(create("empty"))
	if got := w.s.Namespace.Schemas(); !slices.Equal(got, []string{"empty", "shop", "shop-2"}) {
		t.Errorf("schemas %q", got)
	}

	for _, name := range []string{"empty", "shop", "main", "public", "pg_catalog"} {
		w.refuse(create(name), fault.TableExists)
	}
	w.must(Command{Change: &CreateSchema{Name: "public", IfNotExists: true}})
	for _, name := range []string{"", "a.b", "a@b", "a$log"} {
		w.refuse(create(name), fault.InvalidArgument)
	}

	w.refuse(drop("shop", false), fault.Conflict)
	w.refuse(drop("main", true), fault.InvalidArgument)
	w.refuse(drop("nosuch", true), fault.TableNotFound)
	w.must(Command{Change: &DropSchema{Name: "nosuch", IfExists: true}})
	w.must(drop("empty", false))
	w.must(drop("shop", true))
	if got := w.s.Namespace.Schemas(); !slices.Equal(got, []string{"shop-2"}) || len(w.s.Namespace.Views()) != 0 {
		t.Errorf("afterwards: schemas %q, %d views", got, len(w.s.Namespace.Views()))
	}
	w.must(undrop("shop.orders", ""))
}

// TestRename: a table keeps its versions, keys and batches under another name.
func TestRename(t *testing.T) {
	w, e, table := withTable(t)
	commit := commitOf(e, table, 1)
	commit.Change.(*CommitSegments).Key = "k"
	commit.Change.(*CommitSegments).Producers = []wire.BatchID{{Producer: "p", Seq: 1}}
	w.must(commit)

	w.must(createTable("taken"))
	w.refuse(rename(table.Name, "taken"), fault.TableExists)
	w.refuse(rename(table.Name, table.Name), fault.TableExists)
	w.refuse(rename(table.Name, "a@b"), fault.InvalidArgument)
	r := w.must(rename(table.Name, "shop.new"))
	if r.Table.Name != "shop.new" || r.Table.ID != table.ID || r.Version != 3 || r.Table.Commit.TotalRows != 10 {
		t.Errorf("got %+v; want version 3 with all rows", r.Table)
	}
	if _, err := w.s.Table(table.Name); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("the old name: %v; want TABLE_NOT_FOUND", err)
	}
	if old, err := w.s.Snapshot("shop.new", expr.At{Version: 2}); err != nil || old.Commit.Key != "k" {
		t.Errorf("version 2: %+v, %v", old, err)
	}

	if old, err := w.s.Snapshot(table.Name, expr.At{Version: 2, Table: "1"}); err != nil || old.ID != table.ID {
		t.Errorf("a statement that began before: %+v, %v", old, err)
	}

	w.must(commitOf(e, table, 2)) // it began before
	if k, _ := w.s.TableStore.CommittedKey(table.ID, "k"); k.Version != 2 {
		t.Errorf("the key has version %d; want 2", k.Version)
	}
	w.must(createTable(table.Name))
}

// TestRepeatedNames: a statement that changes names has its effect once, also after a restart.
func TestRepeatedNames(t *testing.T) {
	w, _, table := withTable(t)
	for i, cmd := range []Command{
		createView("u", "SELECT 1"), rename("u", "v"), {Change: &DropView{Name: "v"}},
		{Change: &CreateSchema{Name: "s"}}, {Change: &DropSchema{Name: "s"}},
		rename(table.Name, "other"), rename("other", table.Name),
	} {
		id := string(rune('a' + i))
		w.must(withStatement(id, cmd))
		s, err := DecodeState(bytes.NewReader(encoded(t, w.s)))
		if err != nil {
			t.Fatal(err)
		}
		w.s = s
		_, alters := cmd.Change.(*AlterTable)
		again := w.must(withStatement(id, cmd))
		if !again.Duplicate || (alters && id != "b" && again.Table.ID != table.ID) {
			t.Errorf("statement %s again: %+v; want a duplicate", id, again)
		}
	}

	w.must(createTable("shop"))
	w.must(withStatement("a", dropTable("shop"))) // another kind of statement
	if r := w.must(withStatement("a", rename(table.Name, "x"))); !r.Duplicate {
		t.Errorf("another change with a known id: %+v; want a duplicate", r)
	}
	if _, err := w.s.Table(table.Name); err != nil {
		t.Error(err)
	}
}
