package namespace

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

func view(name string, dependencies ...string) *wire.View {
	return &wire.View{Name: name, Query: "SELECT 1", Dependencies: dependencies}
}

func TestTablesViewsAndSequencesShareTheirNames(t *testing.T) {
	empty := New()
	ns := empty.WithTable("t", 1).WithView(view("v")).WithSequence("q", "id")
	for _, name := range []string{"t", "v", "q"} {
		if err := ns.CheckFree(name); !fault.IsCode(err, fault.TableExists) {
			t.Errorf("%s: %v; want it taken", name, err)
		}
		kit.NoError(t, empty.CheckFree(name))
	}
	kit.WantEqual(t, "the next name", ns.NumberedName("q"), "q1")
}

func TestSequenceFreesOnlyItsOwnName(t *testing.T) {
	ns := New().WithSequence("q", "new")
	if next := ns.WithoutSequence("q", "old"); next != ns {
		t.Error("a dropped sequence has freed the name of its successor")
	}
}

func TestSchemaExistsWhileANameIsInIt(t *testing.T) {
	ns := New().WithSchema("shop", CreatedSchema{}).WithTable("shop.orders", 1).WithoutSchema("shop")
	kit.WantEqual(t, "with a table", ns.HasSchema("shop"), true)
	ns = ns.WithoutTable("shop.orders")
	kit.WantEqual(t, "without it", ns.HasSchema("shop"), false)
}

func TestRenameCannotCloseACycle(t *testing.T) {
	outer := view("b", "a")
	ns := New().WithView(view("a", "c")).WithView(outer)
	kit.Must(ns.RenameView(outer, "d"))
	if _, err := ns.RenameView(outer, "C"); err == nil {
		t.Error("a cycle through a name in another case was accepted")
	}
}

func TestMatchingIgnoresOnlyTheCaseOfASCII(t *testing.T) {
	ns := New().WithTable("Orders", 1).WithTable("orders", 2).WithTable("ordersx", 3).WithTable("É", 4)
	kit.WantEqual(t, "the matches", strings.Join(ns.Matching("ORDERS"), " "), "Orders orders")
	kit.WantEqual(t, "an ambiguous name", ns.Resolve("ORDERS"), "")
	kit.WantEqual(t, "the matches of é", len(ns.Matching("é")), 0)
}
