package topology

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/pki"
)

// RegisterNode adds or updates a node, which is up from then on, and attaches all its disks. It ignores the fields of n
// that describe its state. cluster is the protocol that the node must support.
func (top Topology) RegisterNode(
	n Node, disks []DiskFacts, cluster protocols.Protocol, now time.Time,
) (Topology, error) {
	if err := top.checkRegistration(&n, disks, cluster); err != nil {
		return top, err
	}

	n.State = NodeUp
	n.Since = now
	n.Unready = Starting
	if old, ok := top.nodes.Get(n.ID); ok {
		n.MaintenanceUntil = old.MaintenanceUntil
		n.Unready = old.Unready // until OpenEpoch, because a repeated registration may arrive late
		if old.State == NodeUp {
			n.Since = old.Since
		}
	}
	collections.Edit(&top.nodes).Set(n.ID, &n)
	if i := slices.Index(top.removedNodes, n.ID); i >= 0 { // a new join token or a recovery has admitted it
		top.removedNodes = slices.Concat(top.removedNodes[:i], top.removedNodes[i+1:])
	}

	attached := map[string]bool{}
	for _, facts := range disks {
		attached[facts.ID] = true
		top.attachDisk(now, n.ID, facts)
	}
	for _, d := range top.disksOf(n.ID) {
		if !attached[d.ID] && d.State != DiskLost {
			top.setDisk(now, d, DiskDown, "it was missing when its node started")
		}
	}
	return top, nil
}

func (top *Topology) checkRegistration(n *Node, disks []DiskFacts, cluster protocols.Protocol) error {
	if err := base.CheckText("node id", n.ID, base.MaxIDBytes); err != nil {
		return err
	}
	if err := CheckNodeNames(n.Name, n.Zone); err != nil {
		return err
	}
	if err := n.Protocols.Check(n.Name, cluster); err != nil {
		return err
	}
	if other := top.NameOwner(n.Name); other != nil && other.ID != n.ID {
		return fault.Errorf(fault.Conflict, "the name %q belongs to node %s, which is %s",
			n.Name, other.ID, other.State).
			WithHint("give the new node another --name; if the other node will not return: tarn node evict %s", n.Name)
	}

	seen := map[string]bool{}
	for _, facts := range disks {
		if err := base.CheckText("disk id", facts.ID, base.MaxIDBytes); err != nil {
			return err
		}
		if seen[facts.ID] {
			return fault.Errorf(fault.Conflict, "disk %s is attached twice: one is a copy of the other", facts.ID)
		}
		seen[facts.ID] = true
		if err := top.CheckAttach(n.ID, facts.ID); err != nil {
			return err
		}
	}
	return nil
}

// SetNodeState marks a node as up, down or lost. The disks of a lost node are lost too.
func (top Topology) SetNodeState(id string, state NodeState, reason string, now time.Time) (Topology, error) {
	n, err := top.ExistingNode(id)
	switch {
	case err != nil:
		return top, err
	case !state.isValid():
		return top, fault.Errorf(fault.InvalidArgument, "invalid node state %q", state)
	case n.State == NodeLost && state != NodeLost:
		return top, fault.Errorf(fault.Conflict, "node %q was evicted; start it to rejoin the cluster", n.Name)
	}

	top.setNode(now, n, state, reason)
	if state == NodeLost {
		top.evictNode(now, id)
	}
	return top, nil
}

// RecoveredBy marks all nodes that are up as down, except the one whose catalog a recovery has used.
func (top Topology) RecoveredBy(node string, now time.Time) Topology {
	for _, n := range top.Nodes() {
		if n.ID != node && n.State == NodeUp {
			top.setNode(now, n, NodeDown, "the cluster was recovered without it")
		}
	}
	return top
}

func (top *Topology) setNode(now time.Time, n *Node, state NodeState, reason string) {
	next := top.editNode(n)
	next.State = state
	next.Reason = reason
	next.Since = now
}

// editNode replaces a node with a copy that may be changed until readers can see the new catalog state.
func (top *Topology) editNode(n *Node) *Node {
	next := *n
	collections.Edit(&top.nodes).Set(n.ID, &next)
	return &next
}

// RemoveNode removes a node without disks.
func (top Topology) RemoveNode(id string) (Topology, error) {
	n, err := top.ExistingNode(id)
	if err != nil {
		return top, err
	}
	if disks := top.disksOf(id); len(disks) > 0 {
		return top, fault.Errorf(fault.Conflict, "node %q still has %s", n.Name, fault.Count(len(disks), "disk")).
			WithHint("tarn node drain %s", n.Name)
	}

	collections.Edit(&top.nodes).Delete(id)
	top.removedNodes = append(slices.Clip(top.removedNodes), id)
	return top, nil
}

// checkNodeUp rejects a node that is not up and so cannot get a new disk.
func (top *Topology) checkNodeUp(node string) error {
	if top.nodeIs(node, NodeUp) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the new disk cannot be added to node %s, which is not up", top.NodeName(node)).
		WithHint("tarn node list")
}

// evictNode marks the disks of a node as lost.
func (top *Topology) evictNode(now time.Time, id string) {
	for _, d := range top.disksOf(id) {
		if d.State == DiskLost {
			continue
		}
		lost := *d
		lost.LostWithNode = true
		top.setDisk(now, &lost, DiskLost, "its node was lost")
		top.markDiskMissing(d.ID)
	}
}

func (st NodeState) isValid() bool { return st == NodeUp || st == NodeDown || st == NodeLost }

// ExistingNode is Node for a command, which fails for an unknown id.
func (top *Topology) ExistingNode(id string) (*Node, error) {
	n, ok := top.nodes.Get(id)
	if !ok {
		return nil, fault.Errorf(fault.InvalidArgument, "node %q does not exist", id).WithHint("tarn node list")
	}
	return n, nil
}

func (top *Topology) nodeIs(id string, state NodeState) bool {
	n, ok := top.nodes.Get(id)
	return ok && n.State == state
}

// NodeName returns the name of a node, or the id of an unknown node.
func (top *Topology) NodeName(id string) string {
	if n, ok := top.nodes.Get(id); ok {
		return n.Name
	}
	return id
}

// NameOwner returns the node that a name belongs to, or nil. Evicted nodes keep their names, but do not own them.
func (top *Topology) NameOwner(name string) *Node {
	for _, n := range top.Nodes() {
		if n.Name == name && n.State != NodeLost {
			return n
		}
	}
	return nil
}

// Nodes returns all nodes, ordered by id. Do not change them, because they are shared.
func (top *Topology) Nodes() []*Node { return top.nodes.Values() }

// RefusedNodes returns the ids of the nodes that were removed or locked out. Their certificates are still valid, so
// only this list tells a removed node from one that has joined after this state.
func (top *Topology) RefusedNodes() []string {
	refused := slices.Clone(top.removedNodes)
	for _, n := range top.Nodes() {
		if n.LockedOut() {
			refused = append(refused, n.ID)
		}
	}
	return refused
}

// NodeIDs returns the ids of nodes.
func NodeIDs(nodes []*Node) []string {
	ids := make([]string, len(nodes))
	for i, n := range nodes {
		ids[i] = n.ID
	}
	return ids
}

// Node returns a node. Do not change it, because it is shared.
func (top *Topology) Node(id string) (*Node, bool) { return top.nodes.Get(id) }

// CheckNodeNames returns fault.InvalidArgument if a node cannot have this name or zone. The zone
// may be empty.
func CheckNodeNames(name, zone string) error {
	if !credential.IsName(name) {
		return errInvalidName("node", "--name", name)
	}
	if zone != "" && !credential.IsName(zone) {
		return errInvalidName("zone", "--zone", zone)
	}
	return nil
}

func errInvalidName(what, flag, name string) error {
	return fault.Errorf(fault.InvalidArgument, "%s cannot be the name of a %s", credential.Quote(name), what).
		WithHint("%s: %s %s1", pki.NameRule, flag, what)
}
