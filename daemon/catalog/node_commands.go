package catalog

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/span"
)

func init() {
	register(&RegisterNode{}, &SetNodeState{}, &RemoveNode{}, &SetReadiness{}, &SetMaintenance{}, &SetLogErasure{})
	register(&OpenEpoch{})
}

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
	Disks     []topology.DiskFacts    `json:"disks,omitempty"`    // all disks of the node
}

func (*RegisterNode) kind() changeKind { return changeKind{"register_node", onFollower | onFullDisk} }

func (*RegisterNode) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *RegisterNode) apply(s *State) (_ Result, err error) {
	if s.protocol == 0 { // the first node of a new cluster
		s.protocol = c.Protocols.Known().Newest
	}

	n := topology.Node{
		ID:        c.Node,
		Name:      c.Name,
		Address:   c.Address,
		Gossip:    c.Gossip,
		Kafka:     c.Kafka,
		Zone:      c.Zone,
		Version:   c.Version,
		Protocols: c.Protocols,
		NoMerge:   c.NoMerge,
	}
	s.Topology, err = s.Topology.RegisterNode(n, c.Disks, s.Protocol(), s.time)
	return Result{}, err
}

// SetNodeState marks a node as up, down or lost. If Epoch is set, the command is rejected if the node has restarted
// since that epoch.
type SetNodeState struct {
	Node   string             `json:"node"`
	State  topology.NodeState `json:"state"`
	Epoch  Epoch              `json:"epoch,omitempty"`
	Reason string             `json:"reason,omitempty"`
}

func (*SetNodeState) kind() changeKind { return changeKind{"set_node_state", onFollower} }

func (c *SetNodeState) audit(before *State, _ Result) audit.Entry {
	if c.State != topology.NodeLost {
		return audit.Entry{}
	}
	return audit.Entry{Change: "node evict", Object: before.Topology.NodeName(c.Node), Detail: c.Reason}
}

func (c *SetNodeState) apply(s *State) (_ Result, err error) {
	if n, ok := s.Topology.Node(c.Node); ok && c.Epoch != 0 && c.Epoch != s.Epochs.Of(c.Node) {
		return Result{}, fault.Errorf(fault.Conflict, "node %q has restarted since epoch %d", n.Name, c.Epoch)
	}
	if c.State == topology.NodeLost {
		s.Epochs = s.Epochs.Close(c.Node)
	}
	s.Topology, err = s.Topology.SetNodeState(c.Node, c.State, c.Reason, s.time)
	return Result{}, err
}

// RemoveNode removes a node without disks.
type RemoveNode struct {
	Node string `json:"node"`
}

func (*RemoveNode) kind() changeKind { return changeKind{"remove_node", onFollower} }

func (c *RemoveNode) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "node remove", Object: before.Topology.NodeName(c.Node)}
}

func (c *RemoveNode) apply(s *State) (_ Result, err error) {
	s.Epochs = s.Epochs.Close(c.Node)
	s.Topology, err = s.Topology.RemoveNode(c.Node)
	return Result{}, err
}

// SetReadiness changes Node.Unready by compare-and-set. It does nothing if the node is no longer in Epoch or From, so a
// late or repeated command is harmless. A change to Stopping or Diverged ignores From. Only an epoch ends Diverged.
type SetReadiness struct {
	Node  string               `json:"node"`
	Epoch Epoch                `json:"epoch"`
	From  topology.Unreadiness `json:"from,omitempty"`
	To    topology.Unreadiness `json:"to,omitempty"`
}

func (*SetReadiness) kind() changeKind { return changeKind{"set_readiness", onFollower | onFullDisk} }

func (*SetReadiness) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SetReadiness) apply(s *State) (Result, error) {
	n, err := s.Topology.ExistingNode(c.Node)
	if err != nil {
		return Result{}, err
	}
	isExpected := n.Unready == c.From || c.To == topology.Stopping || c.To == topology.Diverged
	if isExpected && n.Unready != topology.Diverged && c.Epoch == s.Epochs.Of(c.Node) {
		s.Topology = s.Topology.SetUnready(c.Node, c.To)
	}
	return Result{}, nil
}

// SetMaintenance suspends the automatic eviction of a node and its disks. The window outlasts restarts of the node.
type SetMaintenance struct {
	Node string        `json:"node"`
	For  time.Duration `json:"for,omitempty"` // the window starts with the command; 0 ends the maintenance
}

func (*SetMaintenance) kind() changeKind {
	return changeKind{"set_maintenance", onFollower | onFullDisk}
}

func (c *SetMaintenance) audit(before *State, _ Result) audit.Entry {
	detail := "end"
	if c.For > 0 {
		detail = "for " + span.Text(c.For)
	}
	return audit.Entry{Change: "node maintenance", Object: before.Topology.NodeName(c.Node), Detail: detail}
}

func (c *SetMaintenance) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.SetMaintenance(c.Node, c.For, s.time)
	return Result{}, err
}

// SetLogErasure begins or ends a node's turn to erase its Raft log for a purge. Nodes take turns, so that a majority of
// the voters always appends at full speed. Beginning fails with fault.Conflict during the turn of another node. A
// restart also ends a turn.
type SetLogErasure struct {
	Node      string `json:"node"`
	IsRunning bool   `json:"is_running,omitempty"`
}

func (*SetLogErasure) kind() changeKind {
	return changeKind{"set_log_erasure", onFollower | onFullDisk}
}

func (*SetLogErasure) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SetLogErasure) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.SetLogErasure(c.Node, c.IsRunning)
	return Result{}, err
}

// OpenEpoch starts a new epoch (incarnation) of a node, in which it allocates segment ids. Files of its previous epoch
// can then no longer be committed.
type OpenEpoch struct {
	Node string `json:"node"`
}

func (*OpenEpoch) kind() changeKind { return changeKind{"open_epoch", onFollower | onFullDisk} }

func (*OpenEpoch) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *OpenEpoch) apply(s *State) (Result, error) {
	if err := base.CheckText("node id", c.Node, base.MaxIDBytes); err != nil {
		return Result{}, err
	}
	if n, ok := s.Topology.Node(c.Node); ok && n.State == topology.NodeLost {
		// Its disks count as lost, so it must register first.
		return Result{}, fault.Errorf(fault.Conflict, "node %s was evicted after it registered", n.Name).
			WithHint("restart the node")
	}

	opened, err := s.Epochs.Open(c.Node)
	if err != nil {
		return Result{}, err
	}
	s.Epochs = opened
	s.Topology = s.Topology.SetUnready(c.Node, topology.Starting)
	return Result{Epoch: opened.Last()}, nil
}
