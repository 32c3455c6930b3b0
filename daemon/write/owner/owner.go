// Package owner decides which node does the work of a table, and forwards small changes to that node.
//
// There is one rule: among the ready nodes that are able to do the work, the one with the highest rendezvous hash owns
// it. A companion hashes as its parent. So a table's writes, its topic, its feed and its background jobs are on one
// node, and a node that comes or goes changes only what it owns itself.
//
// Ownership is a hint that avoids conflicts. The catalog validates every commit, so any node may still commit, and a
// second owner only wastes its work. See docs/internals/writes.md#table-owners.
package owner

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/zeebo/xxh3"
)

// OfTable returns the node that commits a table's small changes and runs its background work, or nil if no node is
// ready. For a table that Kafka clients can read, that is a broker, unless there is none.
func OfTable(view *catalog.State, table catalog.TableID) *topology.Node {
	return ofTableAmong(view, table, func(*topology.Node) bool { return true })
}

func ofTableAmong(view *catalog.State, table catalog.TableID, isEligible func(*topology.Node) bool) *topology.Node {
	needsBroker := false
	if t, err := view.TableByID(table); err == nil { // otherwise the commit reports that it was dropped
		table = familyOf(t)
		needsBroker = t.Kind == wire.KindTopic || hasKafkaCompanion(view, table)
	}

	if needsBroker {
		brokers := view.Topology.Owners(func(n *topology.Node) bool { return IsBroker(n) && isEligible(n) })
		if len(brokers) > 0 {
			return choose(brokers, table, "")
		}
	}
	return choose(view.Topology.Owners(isEligible), table, "")
}

// OfMerges returns the node that merges a table's partition, or nil. The partition "" stands for the whole table. A
// merge needs no port, so while no merging node is ready, those that are up take their place.
func OfMerges(view *catalog.State, t *catalog.Snapshot, partition string) *topology.Node {
	mergers := view.Topology.Owners(func(n *topology.Node) bool { return !n.NoMerge })
	if len(mergers) == 0 {
		isUnable := func(n *topology.Node) bool { return n.NoMerge || n.State != topology.NodeUp }
		mergers = slices.DeleteFunc(view.Topology.Nodes(), isUnable)
	}
	return choose(mergers, familyOf(t), partition)
}

// OfConsumerGroup returns the broker that coordinates a consumer group, or nil.
func OfConsumerGroup(view *catalog.State, group string) *topology.Node {
	return choose(Brokers(view), 0, group)
}

// Brokers returns the nodes that may lead topics and coordinate consumer groups.
func Brokers(view *catalog.State) []*topology.Node { return view.Topology.Owners(IsBroker) }

// IsBroker reports whether a node, which may be nil, has a Kafka port.
func IsBroker(n *topology.Node) bool { return n != nil && n.Kafka != "" }

// Is reports whether an owner, which may be nil, is the node with the given id.
func Is(owner *topology.Node, id string) bool { return owner != nil && owner.ID == id }

// familyOf returns the id that a table shares with its companions.
func familyOf(t *catalog.Snapshot) catalog.TableID { return cmp.Or(t.Parent, t.ID) }

func hasKafkaCompanion(view *catalog.State, parent catalog.TableID) bool {
	return view.TableStore.Companion(parent, wire.KindTopicLog) != nil ||
		view.TableStore.Companion(parent, wire.KindFeed) != nil
}

// choose returns the node with the highest rendezvous hash for a key of a table, or nil if there are no nodes.
func choose(nodes []*topology.Node, table catalog.TableID, key string) (best *topology.Node) {
	seed := xxh3.HashStringSeed(key, uint64(table))
	highest := uint64(0)
	for _, n := range nodes {
		if hash := xxh3.HashStringSeed(n.ID, seed); best == nil || hash > highest {
			best = n
			highest = hash
		}
	}
	return best
}
