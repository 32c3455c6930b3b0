package matview

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/test/kit"
)

// viewGraph builds a catalog of tables and views without rows.
type viewGraph struct {
	t     *testing.T
	state *catalog.State
}

func (g *viewGraph) apply(cmd catalog.Command) {
	g.t.Helper()
	state, result := g.state.Apply(cmd.ByNode(), g.state.Index()+1)
	if result.Err != nil {
		g.t.Fatal(result.Err)
	}
	g.state = state
}

func (g *viewGraph) addTable(name string, view *wire.Materialized) *catalog.Snapshot {
	create := wire.CreateTable{Name: name, Fields: []schema.Field{{Name: "a", Type: arrow.PrimitiveTypes.Int64}}}
	create.Options.View = view
	g.apply(catalog.Command{Change: &catalog.CreateTable{CreateTable: create}})
	return kit.Must(g.state.Table(name))
}

func unionOf(names []string) string {
	return "SELECT a FROM " + strings.Join(names, " UNION ALL SELECT a FROM ")
}

func (g *viewGraph) addView(name string, reads []string) {
	create := objdef.CreateView{Name: name, Query: unionOf(reads), Dependencies: reads}
	g.apply(catalog.Command{Change: &catalog.CreateView{CreateView: create}})
}

func (g *viewGraph) addAdditiveView(name string, reads []string) {
	g.addTable(name, &wire.Materialized{Query: unionOf(reads), Dependencies: reads, Mode: wire.Additive})
}

// A walk along each of the 2^30 paths would never end.
const layers, viewsPerLayer = 30, 2

// addLayers adds layers of views above the name "base", and returns a materialized view "top" above them. Each view
// reads the whole layer below.
func (g *viewGraph) addLayers(add func(name string, reads []string)) *catalog.Snapshot {
	below := []string{"base"}
	for layer := range layers {
		var names []string
		for i := range viewsPerLayer {
			names = append(names, fmt.Sprintf("v%d_%d", layer, i))
			add(names[i], below)
		}
		below = names
	}
	return g.addTable("top", &wire.Materialized{Query: unionOf(below), Dependencies: below, Mode: wire.Full})
}

func TestLayeredViews(t *testing.T) {
	g := &viewGraph{t, catalog.NewState()}
	base := g.addTable("BASE", nil)
	top := g.addLayers(g.addView)

	if got := g.state.TableStore.Provenance(top.ID).Inputs; !slices.Equal(got, []catalog.TableID{base.ID}) {
		t.Errorf("the catalog has noted the inputs %v; want %d", got, base.ID)
	}
	if in := kit.Must(inputsOf(g.state, top)); len(in.tables) != 1 || in.table(base.ID) == nil {
		t.Errorf("got %d inputs; want only the base table", len(in.tables))
	}
}

func TestLayeredMaterializedViews(t *testing.T) {
	g := &viewGraph{t, catalog.NewState()}
	g.addTable("base", nil)
	top := g.addLayers(g.addAdditiveView)

	in := kit.Must(inputsOf(g.state, top))
	if want := layers*viewsPerLayer + 1; len(in.tables) != want {
		t.Errorf("got %d inputs; want %d", len(in.tables), want)
	}

	in.isExact = false
	beforeAllRefreshes := time.Time{}.Add(-time.Second)
	if in.lagsBehind(beforeAllRefreshes) || !in.lagsBehind(endOfTime) {
		t.Error("the inputs must lag only behind a later time")
	}
}

func TestCycleBelowLayeredViews(t *testing.T) {
	g := &viewGraph{t, catalog.NewState()}
	top := g.addLayers(g.addAdditiveView)
	g.addView("base", []string{"top"})

	if _, err := inputsOf(g.state, top); err == nil || fault.FromError(err).State != fault.InvalidDefinition {
		t.Errorf("got %v; want an invalid definition", err)
	}
}

// A user can build layers from the top, by replacing tables, so that no new view is large when it is validated.
func TestSourcesBelowLayeredViews(t *testing.T) {
	g := &viewGraph{t, catalog.NewState()}
	base := g.addTable("base", nil)
	g.addLayers(func(name string, reads []string) {
		find := func(name string) (string, []string) { return name, []string{"a"} }
		create := objdef.CreateView{Name: name, Query: unionOf(reads), Dependencies: reads, Output: []string{"a"}}
		create.Sources = kit.Must(sql.BindView(create.Query, find))
		g.apply(catalog.Command{Change: &catalog.CreateView{CreateView: create}})
	})
	highest, _ := g.state.Namespace.View(fmt.Sprintf("v%d_0", layers-1))
	if err := g.state.Namespace.CheckExpansion(highest); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("got %v; want that the expansion is refused", err)
	}

	g.apply(catalog.Command{Change: &catalog.AlterTable{Name: "base", RenameTo: "moved"}})
	g.apply(catalog.Command{Change: &catalog.AlterTable{Name: "top", RenameTo: "base"}}) // must not form a cycle
	kit.WantEqual(t, "dependent views", len(catalog.ViewsOfColumns(g.state, "moved", "a")), layers*viewsPerLayer)
	if in := kit.Must(inputsOf(g.state, kit.Must(g.state.Table("base")))); in.table(base.ID) == nil {
		t.Error("the views have not followed the renamed table")
	}
}

// Builds of protocol 1 have stored other hours for these views, with the digest of the inputs alone.
func TestViewsOfLocalHoursAreRebuilt(t *testing.T) {
	g := &viewGraph{t, catalog.NewState()}
	g.addTable("base", nil)
	const hours = "SELECT date_trunc('hour', to_timestamp(a)) FROM base"
	for i, test := range []struct {
		query, zone string
		isCurrent   bool
	}{
		{hours, "Europe/Berlin", false},
		{hours, "UTC", true},
		{"SELECT a FROM base", "Europe/Berlin", true},
	} {
		v := &wire.Materialized{Query: test.query, TimeZone: test.zone, Dependencies: []string{"base"}, Mode: wire.Full}
		view := g.addTable(fmt.Sprint("v", i), v)
		old := newInputs(ownerOf(view), g.state)
		kit.NoError(t, old.addBound(v.Query, v.Sources, []string{view.Name}))

		isCurrent := kit.Must(inputsOf(g.state, view)).areAsIn(old.progress(nil, time.Time{}))
		kit.WantEqual(t, test.query+" in "+test.zone, isCurrent, test.isCurrent)
	}
}
