package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// disks lists and manages the disks of the cluster.
type disks struct {
	engine       *engine.Engine
	self         string       // UUID of this node
	peers        *peer.Client // nil without a cluster
	attachDisk   func(peer.AttachDisk) (topology.DiskFacts, error)
	reports      reports
	checkRowLoss func(cmd catalog.Command, hint string) (*catalog.State, error)
}

// reports is a function that collects the health reports of all nodes that respond, by node UUID.
type reports func(context.Context, *catalog.State) map[string]health.Report

func (s *disks) register(h action.Handlers) {
	action.Handle(h, wire.ActionDisks, s.disks)
	action.Handle(h, wire.ActionKnownDisks, s.knownDisks)
	action.Handle(h, wire.ActionAddDisk, s.addDisk)
	action.Handle(h, wire.ActionSetDisk, s.setDisk)
	action.Handle(h, wire.ActionReplaceDisk, s.replaceDisk)
	action.Handle(h, wire.ActionScrubDisk, s.scrubDisk)
	action.Handle(h, wire.ActionMeasureDisk, s.measureDisk)
}

// disks lists the cluster's disks with their state, used bytes and number of shard positions in placement groups
// (slots).
func (s *disks) disks(ctx context.Context, _ wire.None) (wire.DiskList, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.DiskList{}, err
	}
	return s.disksOf(ctx, view)
}

func (s *disks) knownDisks(ctx context.Context, _ wire.None) (wire.DiskList, error) {
	return s.disksOf(ctx, s.engine.Catalog.View())
}

func (s *disks) disksOf(ctx context.Context, view *catalog.State) (wire.DiskList, error) {
	var list wire.DiskList
	at := map[string]*wire.Disk{}
	reports := s.reports(ctx, view)
	for _, d := range view.Topology.Disks() {
		list.Disks = append(list.Disks, describeDisk(view, d, reports[d.Node]))
	}

	for i := range list.Disks {
		at[list.Disks[i].ID] = &list.Disks[i]
	}

	for _, g := range view.Topology.Groups() {
		_, bytes, missing := view.Topology.GroupLoad(g.ID)
		for i, slot := range g.Slots {
			d := at[slot.Disk]
			d.Slots++
			d.Used += bytes
			d.Missing += missing[i]
			if from := at[slot.From]; from != nil {
				from.Slots++ // until all shards of the slot have moved
			}
		}
	}

	return list, nil
}

// describeDisk combines the catalog entry of a disk with the report of its node.
func describeDisk(view *catalog.State, d *topology.Disk, report health.Report) wire.Disk {
	out := wire.Disk{
		ID:         d.ID,
		Node:       d.Node,
		Tier:       d.Tier,
		State:      string(d.State),
		Reason:     d.Reason,
		Since:      d.Since,
		Bytes:      d.Bytes,
		Cost:       d.Cost,
		ReplacedBy: d.ReplacedBy,
	}
	if n, ok := view.Topology.Node(d.Node); ok {
		out.Node = n.Name
	}
	for _, r := range report.Disks {
		if r.ID == d.ID {
			out.Path = r.Path
			out.Free = r.Free
			out.Scrub = &r.Scrub
			if r.Speed != nil {
				out.Speed = new(wire.DiskSpeed(*r.Speed))
			}
			out.Reason = cmp.Or(d.Reason, r.Reason)
		}
	}
	return out
}

// setDisk changes the state, tier or cost of a disk, or removes the disk.
func (s *disks) setDisk(ctx context.Context, req wire.SetDisk) (wire.None, error) {
	view, d, err := s.disk(ctx, req.ID)
	if err != nil {
		return wire.None{}, err
	}

	set := &catalog.SetDiskState{Disk: d.ID, Reason: topology.OperatorSaid}
	cmd := catalog.Command{Change: set}
	switch req.Change {
	case wire.DiskUse:
		if err := s.checkUsable(ctx, view, d); err != nil {
			return wire.None{}, err
		}
		set.State = topology.DiskUp
		set.Reason = ""
	case wire.DiskDrain:
		set.State = topology.DiskDraining
	case wire.DiskEvict:
		set.State = topology.DiskLost
		if _, err := s.checkRowLoss(cmd, "tarn disk evict "+d.ID); err != nil && !req.Force {
			return wire.None{}, err
		}
	case wire.DiskDescribe:
		cmd = catalog.Command{Change: &catalog.DescribeDisk{Disk: d.ID, Tier: req.Tier, Cost: req.Cost}}
	case wire.DiskRemove:
		if err := s.checkDiskEmpty(ctx, view, d); err != nil {
			return wire.None{}, err
		}
		cmd = catalog.Command{Change: &catalog.RemoveDisk{Disk: d.ID}}
	default:
		return wire.None{}, fault.Errorf(fault.InvalidArgument, "unknown disk operation %q", req.Change)
	}

	if err := checkSecondNode(s.engine.Catalog, cmd); err != nil {
		return wire.None{}, err
	}
	if _, err := s.engine.Catalog.Change(ctx, cmd); err != nil {
		return wire.None{}, err
	}

	s.engine.WakeRepair()
	return wire.None{}, nil
}

// checkUsable refuses a disk that its running node cannot write to, whatever its state in the catalog.
func (s *disks) checkUsable(ctx context.Context, view *catalog.State, d *topology.Disk) error {
	report, isRunning := s.reports(ctx, view)[d.Node]
	i := slices.IndexFunc(report.Disks, func(r health.DiskReport) bool { return r.ID == d.ID })
	switch {
	case !isRunning: // its start examines the disk
		return nil
	case i < 0:
		return NeedsRestart(d.ID, view.Topology.NodeName(d.Node), "the node does not have it open")
	case report.Disks[i].HasFailed:
		return NeedsRestart(d.ID, view.Topology.NodeName(d.Node), report.Disks[i].Reason)
	}
	return nil
}

// NeedsRestart returns the error for using a failed disk again. Only a start may do that, because the disk may have
// lost writes that the node remembers.
func NeedsRestart(disk, node, why string) error {
	return fault.Errorf(fault.Conflict, "node %s cannot use disk %s: %s", node, disk, why).
		WithHint("if the disk is fine, mount it and restart node %s; otherwise: tarn disk replace %s PATH", node, disk)
}

// checkSecondNode is shards.CheckSecondNode for a command. No flag overrides it.
func checkSecondNode(c *replica.Catalog, cmd catalog.Command) error {
	before, after, r := c.DryRun(cmd)
	if r.Err != nil {
		return nil // proposing it returns the error
	}
	return shards.CheckSecondNode(before, after)
}

// disk looks up a disk in the newest catalog state, and returns both; see findDisk.
func (s *disks) disk(ctx context.Context, id string) (*catalog.State, *topology.Disk, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	d, err := findDisk(view, id)
	return view, d, err
}

// findDisk finds a disk by its id or id prefix.
func findDisk(view *catalog.State, id string) (*topology.Disk, error) {
	return findID("disk", view.Topology.Disks(), id, func(d *topology.Disk) string { return d.ID })
}

// addDisk adds a directory as a disk to a running node.
func (s *disks) addDisk(ctx context.Context, req wire.AddDisk) (added wire.AddedDisk, err error) {
	view, n, err := readNode(ctx, s.engine.Catalog, cmp.Or(req.Node, s.self))
	if err != nil {
		return added, err
	}
	facts, err := s.attachInto(ctx, view, n.ID, peer.AttachDisk{
		Path: req.Path,
		Tier: cmp.Or(req.Tier, disktier.Names[0]),
	})
	if err != nil {
		return added, err
	}
	if req.Tier != "" && facts.Tier != req.Tier {
		return added, nodedir.OtherTier(facts.ID, req.Path, facts.Tier, req.Tier)
	}
	d, ok := view.Topology.Disk(facts.ID)
	if ok && d.Node == n.ID && d.State != topology.DiskUp && d.State != topology.DiskDown {
		return added, fault.Errorf(fault.Conflict, "%s is disk %s, which is %s", req.Path, d.ID, d.State).
			WithHint("tarn disk use %s", d.ID)
	}
	_, err = s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.AddDisk{Node: n.ID, Disk: facts}})
	s.engine.WakeRepair()
	return wire.AddedDisk{ID: facts.ID}, err
}

// attachInto asks the node with the given id, local or remote, to open a directory as a disk.
func (s *disks) attachInto(
	ctx context.Context, view *catalog.State, id string, p peer.AttachDisk,
) (topology.DiskFacts, error) {
	if id == s.self {
		return s.attachDisk(p)
	}
	n, ok := view.Topology.Node(id)
	if !ok || n.State != topology.NodeUp || s.peers == nil {
		return topology.DiskFacts{}, fault.Errorf(fault.Unavailable, "the node for %s is not up", p.Path).
			WithHint("tarn node list; choose another node with --node")
	}
	return s.peers.AttachDisk(ctx, id, p)
}

// measureDisk measures the speed of a disk of this node.
func (s *disks) measureDisk(ctx context.Context, req wire.DiskName) (wire.DiskSpeed, error) {
	view, d, err := s.disk(ctx, req.ID)
	if err != nil {
		return wire.DiskSpeed{}, err
	}
	for _, m := range s.engine.Shards.LocalDisks() {
		if m.ID() == d.ID {
			speed, err := m.MeasureSpeed(ctx)
			return wire.DiskSpeed(speed), err
		}
	}
	e := fault.Errorf(fault.InvalidArgument, "disk %s is not on this node", d.ID)
	if n, ok := view.Topology.Node(d.Node); ok {
		e = e.WithHint("tarn disk bench %s --addr %s", req.ID, n.Address)
	}
	return wire.DiskSpeed{}, e
}

// scrubDisk starts a scrub of a disk, on whatever node it is.
func (s *disks) scrubDisk(ctx context.Context, req wire.DiskName) (wire.None, error) {
	_, d, err := s.disk(ctx, req.ID)
	if err != nil {
		return wire.None{}, err
	}
	if scrub, here := s.engine.ScrubOf(d.ID); here {
		scrub.Start()
		return wire.None{}, nil
	}
	if d.Node == s.self || s.peers == nil {
		return wire.None{}, fault.Errorf(fault.Unavailable, "disk %s is not mounted", d.ID).WithHint("tarn disk list")
	}
	return wire.None{}, s.peers.Scrub(ctx, d.Node, d.ID)
}
