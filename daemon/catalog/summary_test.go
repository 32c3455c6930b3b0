package catalog

import (
	"fmt"
	"maps"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
)

// wantSameSummary compares the summaries of two equal states, such as one that has followed commands and its snapshot.
func wantSameSummary(t tester, got, want *State) {
	t.Helper()
	text := func(m *summary) string {
		return fmt.Sprint(m.ownedByAll, m.feedReaders, maps.Collect(m.stored.Scan), maps.Collect(m.defined.Scan),
			maps.Collect(m.owned.Scan), maps.Collect(m.links.Scan))
	}
	if a, b := text(got.currentSummary()), text(want.currentSummary()); a != b {
		t.Fatal("the summaries differ at index ", want.index, ":\n", a, "\n", b)
	}
}

// lakeOf returns a state with n tables that have an index each, and a view of each.
func lakeOf(t testing.TB, n int) *State {
	s := withDisk()
	for i := range n {
		s = applied(t, s, tableWithIndex(fmt.Sprint("t", i)), viewOf(fmt.Sprint("v", i), fmt.Sprint("t", i)))
	}
	return s
}

func tableWithIndex(name string) Change {
	c := createTable(name).Change.(*CreateTable)
	c.Options.Indexes = []wire.Index{{Keys: []wire.IndexKey{{Column: c.Fields[0].Name}}}}
	return c
}

func viewOf(name, source string) Change {
	return &CreateView{objdef.CreateView{
		Name:         name,
		Query:        "SELECT 1 FROM " + source,
		Dependencies: []string{source},
		Sources:      wire.ViewSources{{Name: source, Current: source, References: 1}},
		Security:     wire.SecurityDefiner,
	}}
}

func applied(t testing.TB, s *State, changes ...Change) *State {
	for _, c := range changes {
		var r Result
		if s, r = s.Apply(Command{Change: c}.ByNode(), s.index+1); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	return s
}

func TestDDLDoesNotVisitTheLake(t *testing.T) {
	allocations := func(tables int) float64 {
		s := lakeOf(t, tables)
		return testing.AllocsPerRun(3, func() {
			applied(t, s, tableWithIndex("new"), viewOf("of_view", "v1"), &AlterTable{Name: "t1", RenameTo: "renamed"},
				&AlterTable{Name: "t2", Drop: fields()[1].Name}, &DropView{Name: "v3"}, &DropTable{Name: "t4"})
		})
	}
	if small, large := allocations(50), allocations(1000); large > 2*small {
		t.Errorf("DDL makes %v allocations among 50 tables and views, and %v among 1,000", small, large)
	}
}
