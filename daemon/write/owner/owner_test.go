package owner

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

type testLake struct {
	t    *testing.T
	view *catalog.State
}

// newTestLake returns a lake whose nodes are ready.
func newTestLake(t *testing.T, nodes ...catalog.RegisterNode) *testLake {
	l := &testLake{t: t, view: catalog.NewState()}
	for _, n := range nodes {
		n.Name = n.Node
		l.apply(&n)
		l.apply(&catalog.OpenEpoch{Node: n.Node})
		l.setReadiness(n.Node, topology.Starting, topology.Ready)
	}
	return l
}

func (l *testLake) apply(change catalog.Change) {
	l.t.Helper()
	next, r := l.view.Apply(catalog.Command{Change: change}.ByNode(), l.view.Index()+1)
	if r.Err != nil {
		l.t.Fatal(r.Err)
	}
	l.view = next
}

func (l *testLake) setReadiness(node string, from, to topology.Unreadiness) {
	l.apply(&catalog.SetReadiness{Node: node, Epoch: l.view.Epochs.Of(node), From: from, To: to})
}

// createTables creates enough tables for each node to own some. It returns them without their companions.
func (l *testLake) createTables(prefix string, options wire.TableOptions) (all []*catalog.Snapshot) {
	for i := range 30 {
		create := wire.CreateTable{Name: fmt.Sprint(prefix, i), Options: options}
		if options.Topic.Format != wire.TopicRaw {
			create.Fields = []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}}
		}
		l.apply(&catalog.CreateTable{CreateTable: create})
		all = append(all, kit.Must(l.view.Table(create.Name)))
	}
	return all
}

// ownersOf returns the sorted ids of the nodes that own any of the tables, with "-" for none.
func ownersOf(tables []*catalog.Snapshot, ownerOf func(*catalog.Snapshot) *topology.Node) string {
	ids := map[string]bool{}
	for _, t := range tables {
		if n := ownerOf(t); n != nil {
			ids[n.ID] = true
		} else {
			ids["-"] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(ids)), "")
}

func (l *testLake) writer(t *catalog.Snapshot) *topology.Node { return OfTable(l.view, t.ID) }
func (l *testLake) merger(t *catalog.Snapshot) *topology.Node { return OfMerges(l.view, t, "") }

func TestOnlyKafkaTablesNeedABroker(t *testing.T) {
	l := newTestLake(t, catalog.RegisterNode{Node: "a", Kafka: "a:9092"},
		catalog.RegisterNode{Node: "b", Kafka: "b:9092"}, catalog.RegisterNode{Node: "c"})
	plain := l.createTables("plain", wire.TableOptions{})
	readable := slices.Concat(
		l.createTables("raw", wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw}}),
		l.createTables("typed", wire.TableOptions{Topic: wire.TopicOptions{Format: "json"}}),
		l.createTables("followed", wire.TableOptions{Changes: "1 day"}),
	)
	kit.WantEqual(t, "owners of plain tables", ownersOf(plain, l.writer), "abc")
	kit.WantEqual(t, "owners of topics and feeds", ownersOf(readable, l.writer), "ab")
	kit.WantEqual(t, "their mergers", ownersOf(readable, l.merger), "abc")

	companions := slices.DeleteFunc(l.view.Tables(), func(t *catalog.Snapshot) bool { return t.Parent == 0 })
	kit.WantEqual(t, "there are companions", len(companions) > 0, true)
	for _, c := range companions {
		kit.WantEqual(t, "owner of "+c.Name, l.writer(c).ID, OfTable(l.view, c.Parent).ID)
	}

	l.setReadiness("a", topology.Ready, topology.Stopping)
	l.setReadiness("b", topology.Ready, topology.Silent)
	kit.WantEqual(t, "owners without brokers", ownersOf(readable, l.writer), "c")
	kit.WantEqual(t, "coordinator without brokers", OfConsumerGroup(l.view, "g"), nil)
}

func TestNodeThatLeavesMovesOnlyItsTables(t *testing.T) {
	l := newTestLake(t, catalog.RegisterNode{Node: "a"}, catalog.RegisterNode{Node: "b"},
		catalog.RegisterNode{Node: "c"})
	tables := l.createTables("t", wire.TableOptions{})
	before := l.view
	l.setReadiness("c", topology.Ready, topology.Stopping)

	kit.WantEqual(t, "owners", ownersOf(tables, l.writer), "ab")
	for _, table := range tables {
		kit.WantEqual(t, "merger of "+table.Name, l.merger(table), l.writer(table))
		if old := OfTable(before, table.ID).ID; old != "c" {
			kit.WantEqual(t, "owner of "+table.Name, l.writer(table).ID, old)
		}
	}
}

func TestMergesNeedNoReadyNode(t *testing.T) {
	l := newTestLake(t, catalog.RegisterNode{Node: "a"}, catalog.RegisterNode{Node: "b", NoMerge: true},
		catalog.RegisterNode{Node: "c"})
	tables := l.createTables("t", wire.TableOptions{})
	kit.WantEqual(t, "mergers", ownersOf(tables, l.merger), "ac")

	for _, node := range []string{"a", "b", "c"} {
		l.apply(&catalog.OpenEpoch{Node: node})
	}
	kit.WantEqual(t, "owners during a start", ownersOf(tables, l.writer), "-")
	kit.WantEqual(t, "mergers during a start", ownersOf(tables, l.merger), "ac")
}
