package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
)

func init() { register(&RegisterNode{}, &SetNodeState{}, &RemoveNode{}) }

// RegisterNode adds or updates a node. The node is up from then on, and so are its disks, except disks that were
// evicted individually.
type RegisterNode struct {
	Node      string                  `json:"node"` // UUID
	Name      string                  `json:"name"`
	Address   string                  `json:"address,omitempty"` // host:port
	Gossip    string                  `json:"gossip,omitempty"`  // host:port
	Kafka     string                  `json:"kafka,omitempty"`   // host:port for Kafka clients; "": none
	Zone      string                  `json:"zone,omitempty"`
	Version   string                  `json:"version,omitempty"`
	Protocols protocols.ProtocolRange `json:"protocols,omitzero"`
	NoMerge   bool                    `json:"no_merge,omitempty"` // the node does not merge
	Disks     []DiskFacts             `json:"disks,omitempty"`    // all disks of the node
}

func (*RegisterNode) kind() changeKind { return changeKind{"register_node", onFollower | onFullDisk} }

func (*RegisterNode) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *RegisterNode) apply(s *State) (Result, error) {
	if s.protocol == 0 { // the first node of a new cluster
		s.protocol = c.Protocols.Known().Newest
	}
	if err := c.check(s); err != nil {
		return Result{}, err
	}

	n := &Node{
		ID:        c.Node,
		Name:      c.Name,
		Address:   c.Address,
		Gossip:    c.Gossip,
		Kafka:     c.Kafka,
		Zone:      c.Zone,
		Version:   c.Version,
		Protocols: c.Protocols,
		NoMerge:   c.NoMerge,
		State:     NodeUp,
		Since:     s.time,
		Unready:   Starting,
	}
	if old, ok := s.Topology.nodes.Get(c.Node); ok {
		n.MaintenanceUntil = old.MaintenanceUntil
		n.Unready = old.Unready // until OpenEpoch, because a repeated registration may arrive late
		if old.State == NodeUp {
			n.Since = old.Since
		}
	}

	collections.Edit(&s.Topology.nodes).Set(n.ID, n)
	if i := slices.Index(s.Topology.removedNodes, n.ID); i >= 0 { // a new join token or a recovery has admitted it
		s.Topology.removedNodes = slices.Concat(s.Topology.removedNodes[:i], s.Topology.removedNodes[i+1:])
	}
	attached := map[string]bool{}
	for _, facts := range c.Disks {
		attached[facts.ID] = true
		s.Topology.attachDisk(s.time, c.Node, facts)
	}

	for _, d := range s.Topology.disksOf(c.Node) {
		if !attached[d.ID] && d.State != DiskLost {
			s.Topology.setDisk(s.time, d, DiskDown, "it was missing when its node started")
		}
	}

	return Result{}, nil
}

func (c *RegisterNode) check(s *State) error {
	if err := base.CheckText("node id", c.Node, base.MaxIDBytes); err != nil {
		return err
	}
	if err := CheckNodeNames(c.Name, c.Zone); err != nil {
		return err
	}
	if err := c.Protocols.Check(c.Name, s.Protocol()); err != nil {
		return err
	}
	if other := s.Topology.NameOwner(c.Name); other != nil && other.ID != c.Node {
		return fault.Errorf(fault.Conflict, "the name %q belongs to node %s, which is %s",
			c.Name, other.ID, other.State).
			WithHint("give the new node another --name; if the other node will not return: tarn node evict %s", c.Name)
	}

	seen := map[string]bool{}
	for _, facts := range c.Disks {
		if err := base.CheckText("disk id", facts.ID, base.MaxIDBytes); err != nil {
			return err
		}
		if seen[facts.ID] {
			return fault.Errorf(fault.Conflict, "disk %s is attached twice: one is a copy of the other", facts.ID)
		}
		seen[facts.ID] = true
		if err := s.Topology.CheckAttach(c.Node, facts.ID); err != nil {
			return err
		}
	}

	return nil
}

// SetNodeState marks a node as up, down or lost. If Epoch is set, the command is rejected if the node has restarted
// since that epoch.
type SetNodeState struct {
	Node   string    `json:"node"`
	State  NodeState `json:"state"`
	Epoch  Epoch     `json:"epoch,omitempty"`
	Reason string    `json:"reason,omitempty"`
}

func (*SetNodeState) kind() changeKind { return changeKind{"set_node_state", onFollower} }

func (c *SetNodeState) audit(before *State, _ Result) audit.Entry {
	if c.State != NodeLost {
		return audit.Entry{}
	}
	return audit.Entry{Change: "node evict", Object: before.Topology.nodeName(c.Node), Detail: c.Reason}
}

func (c *SetNodeState) apply(s *State) (Result, error) {
	n, ok := s.Topology.nodes.Get(c.Node)
	if !ok {
		return Result{}, noSuchNode(c.Node)
	}
	if c.Epoch != 0 && c.Epoch != s.Epochs.Of(c.Node) {
		return Result{}, fault.Errorf(fault.Conflict, "node %q has restarted since epoch %d", n.Name, c.Epoch)
	}

	switch {
	case !c.State.isValid():
		return Result{}, fault.Errorf(fault.InvalidArgument, "invalid node state %q", c.State)
	case n.State == NodeLost && c.State != NodeLost:
		return Result{}, fault.Errorf(fault.Conflict, "node %q was evicted; start it to rejoin the cluster", n.Name)
	}

	next := *n
	next.State = c.State
	next.Reason = c.Reason
	next.Since = s.time
	collections.Edit(&s.Topology.nodes).Set(n.ID, &next)
	if c.State == NodeLost {
		s.Epochs.close(n.ID)
		s.Topology.evictNode(s.time, n.ID)
	}

	return Result{}, nil
}

// RemoveNode removes a node without disks.
type RemoveNode struct {
	Node string `json:"node"`
}

func (*RemoveNode) kind() changeKind { return changeKind{"remove_node", onFollower} }

func (c *RemoveNode) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "node remove", Object: before.Topology.nodeName(c.Node)}
}

func (c *RemoveNode) apply(s *State) (Result, error) {
	n, ok := s.Topology.nodes.Get(c.Node)
	if !ok {
		return Result{}, noSuchNode(c.Node)
	}
	if disks := s.Topology.disksOf(c.Node); len(disks) > 0 {
		return Result{}, fault.Errorf(fault.Conflict, "node %q still has %s", n.Name, fault.Count(len(disks), "disk")).
			WithHint("tarn node drain %s", n.Name)
	}
	s.Epochs.close(c.Node)
	collections.Edit(&s.Topology.nodes).Delete(c.Node)
	s.Topology.removedNodes = append(slices.Clip(s.Topology.removedNodes), c.Node)
	return Result{}, nil
}

// checkNodeUp rejects a node that is not up and so cannot get a new disk.
func (top *Topology) checkNodeUp(node string) error {
	if top.nodeIs(node, NodeUp) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the new disk cannot be added to node %s, which is not up", top.nodeName(node)).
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

func noSuchNode(id string) error {
	return fault.Errorf(fault.InvalidArgument, "node %q does not exist", id).WithHint("tarn node list")
}

func (top *Topology) nodeIs(id string, state NodeState) bool {
	n, ok := top.nodes.Get(id)
	return ok && n.State == state
}

func (top *Topology) nodeName(id string) string {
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
		WithHint("%s: %s %s1", credential.NameRule, flag, what)
}
