package admin

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/action"
)

// nodes lists and manages the nodes of the cluster.
type nodes struct {
	engine       *engine.Engine
	self         string       // UUID of this node
	peers        *peer.Client // nil without a cluster
	states       func() (votes, gossip, held map[string]string)
	reports      reports
	checkStop    func(context.Context, *catalog.State, *topology.Node) error
	checkRowLoss func(cmd catalog.Command, hint string) (*catalog.State, error)
}

func (s *nodes) register(h action.Handlers) {
	action.Handle(h, wire.ActionNodes, s.nodes)
	action.Handle(h, wire.ActionKnownNodes, s.knownNodes)
	action.Handle(h, wire.ActionDrainNode, s.drainNode)
	action.Handle(h, wire.ActionEvictNode, s.evictNode)
	action.Handle(h, wire.ActionRemoveNode, s.removeNode)
	action.Handle(h, wire.ActionReplaceNode, s.replaceNode)
	action.Handle(h, wire.ActionMaintenance, s.setMaintenance)
	action.Handle(h, wire.ActionOKToStop, s.okToStop)
}

// nodes lists the nodes of the cluster with their state in the catalog, in gossip and in
// their own reports.
func (s *nodes) nodes(ctx context.Context, _ wire.None) (list wire.NodeList, err error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	return s.nodesOf(ctx, view)
}

func (s *nodes) knownNodes(ctx context.Context, _ wire.None) (wire.NodeList, error) {
	return s.nodesOf(ctx, s.engine.Catalog.View())
}

func (s *nodes) nodesOf(ctx context.Context, view *catalog.State) (list wire.NodeList, _ error) {
	disks := map[string]int{}
	for _, d := range view.Topology.Disks() {
		disks[d.Node]++
	}

	votes, gossip, held := s.states()
	reports := s.reports(ctx, view)
	for _, n := range view.Topology.Nodes() {
		node := wire.Node{
			ID:        n.ID,
			Name:      n.Name,
			Address:   n.Address,
			Zone:      n.Zone,
			Version:   n.Version,
			Protocols: n.Protocols.String(),
			State:     string(n.State),
			Reason:    cmp.Or(n.Reason, reports[n.ID].Clock),
			Since:     n.Since,
			Vote:      votes[n.ID],
			Gossip:    gossip[n.ID],
			Held:      held[n.ID],
			Disks:     disks[n.ID],
		}
		if n.InMaintenance(s.engine.Catalog.Now()) {
			node.MaintenanceUntil = n.MaintenanceUntil
		}
		list.Nodes = append(list.Nodes, node)
	}

	return list, nil
}

// setMaintenance suspends or resumes the automatic eviction of a node and its disks.
func (s *nodes) setMaintenance(ctx context.Context, req wire.SetMaintenance) (wire.Maintenance, error) {
	_, n, err := readNode(ctx, s.engine.Catalog, req.Node)
	if err != nil {
		return wire.Maintenance{}, err
	}
	_, err = s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.SetMaintenance{Node: n.ID, For: req.For}})
	if err != nil {
		return wire.Maintenance{}, err
	}

	_, n, err = readNode(ctx, s.engine.Catalog, n.ID)
	if err != nil {
		return wire.Maintenance{}, err
	}
	return wire.Maintenance{Node: n.Name, Until: n.MaintenanceUntil}, nil
}

// okToStop fails unless the cluster serves all rows without a node.
func (s *nodes) okToStop(ctx context.Context, req wire.NodeName) (wire.None, error) {
	view, n, err := readNode(ctx, s.engine.Catalog, req.Node)
	if err != nil {
		return wire.None{}, err
	}
	return wire.None{}, s.checkStop(ctx, view, n)
}

// drainNode moves the shards of a node to other nodes.
func (s *nodes) drainNode(ctx context.Context, req wire.NodeName) (wire.None, error) {
	view, n, err := readNode(ctx, s.engine.Catalog, req.Node)
	if err != nil {
		return wire.None{}, err
	}
	return wire.None{}, s.eachDisk(ctx, view, n, func(d *topology.Disk) catalog.Command {
		return catalog.Command{Change: &catalog.SetDiskState{
			Disk:   d.ID,
			State:  topology.DiskDraining,
			Reason: "an operator drains its node",
		}}
	})
}

// removeNode removes a node and its disks from the catalog, if no shards belong on them.
func (s *nodes) removeNode(ctx context.Context, req wire.NodeName) (wire.None, error) {
	view, n, err := readNode(ctx, s.engine.Catalog, req.Node)
	if err != nil {
		return wire.None{}, err
	}

	undo := "tarn node drain " + n.Name + ", or if it will not come back: tarn node evict " + n.Name
	if err := checkEmpty(ctx, s.reports, view, "node "+n.Name, undo, disksBySize(view, n.ID)...); err != nil {
		return wire.None{}, err
	}

	err = s.eachDisk(ctx, view, n, func(d *topology.Disk) catalog.Command {
		return catalog.Command{Change: &catalog.RemoveDisk{Disk: d.ID}}
	})
	if err != nil {
		return wire.None{}, err
	}

	_, err = s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.RemoveNode{Node: n.ID}})
	return wire.None{}, err
}

// evictNode evicts a node that will not come back. Its shards are rebuilt on other nodes.
func (s *nodes) evictNode(ctx context.Context, req wire.NodeName) (wire.None, error) {
	_, n, err := readNode(ctx, s.engine.Catalog, req.Node)
	if err != nil {
		return wire.None{}, err
	}

	if n.ID == s.self {
		return wire.None{}, fault.Errorf(fault.Conflict, "node %q cannot evict itself", n.Name)
	}

	if !req.Force && s.answers(ctx, n.ID) {
		return wire.None{}, fault.Errorf(fault.Conflict, "node %q is running: eviction would stop it at once", n.Name).
			WithHint("tarn node drain %s, then tarn node remove %s", n.Name, n.Name)
	}

	cmd := catalog.Command{Change: &catalog.SetNodeState{
		Node:   n.ID,
		State:  topology.NodeLost,
		Reason: topology.OperatorSaid,
	}}
	if _, err := s.checkRowLoss(cmd, "tarn node evict "+n.Name); err != nil && !req.Force {
		return wire.None{}, err
	}
	if err := checkSecondNode(s.engine.Catalog, cmd); err != nil {
		return wire.None{}, err
	}

	_, err = s.engine.Catalog.Change(ctx, cmd)
	s.engine.WakeRepair()
	return wire.None{}, err
}

// answerTime is how long a node may take to answer before it counts as unreachable.
const answerTime = 2 * time.Second

func (s *nodes) answers(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	_, err := s.peers.Ping(ctx, node, 0, false)
	return err == nil
}

// eachDisk proposes a command for each disk of a node.
func (s *nodes) eachDisk(
	ctx context.Context, view *catalog.State, n *topology.Node, cmd func(*topology.Disk) catalog.Command,
) error {
	for _, d := range view.Topology.Disks() {
		if d.Node != n.ID {
			continue
		}
		if _, err := s.engine.Catalog.Change(ctx, cmd(d)); err != nil {
			return err
		}
	}
	s.engine.WakeRepair()
	return nil
}

// readNode looks up a node in the newest catalog state, and returns both; see findNode.
func readNode(ctx context.Context, c *replica.Catalog, name string) (*catalog.State, *topology.Node, error) {
	view, err := c.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	n, err := findNode(view, name)
	return view, n, err
}

// findNode finds a node by its name, its id, or a prefix of its id.
func findNode(view *catalog.State, name string) (*topology.Node, error) {
	if n := view.Topology.NameOwner(name); n != nil {
		return n, nil
	}
	for _, n := range view.Topology.Nodes() { // an evicted node, whose name nobody has taken
		if n.Name == name {
			return n, nil
		}
	}
	return findID("node", view.Topology.Nodes(), name, func(n *topology.Node) string { return n.ID })
}

// leastPrefix is the minimum length of an id prefix, so that a typo matches nothing.
const leastPrefix = 4

// findID finds an object by its id or by a unique prefix of its id.
func findID[T any](what string, all []T, id string, idOf func(T) string) (found T, err error) {
	n := 0
	for _, one := range all {
		if idOf(one) == id {
			return one, nil
		}
		if len(id) >= leastPrefix && strings.HasPrefix(idOf(one), id) {
			found = one
			n++
		}
	}

	switch n {
	case 1:
		return found, nil
	case 0:
		return found, fault.Errorf(fault.InvalidArgument, "there is no %s %q", what, id).WithHint("tarn %s list", what)
	}

	return found, fault.Errorf(fault.InvalidArgument, "ambiguous id: %d %ss begin with %q", n, what, id).
		WithHint("use a longer prefix: tarn %s list", what)
}
