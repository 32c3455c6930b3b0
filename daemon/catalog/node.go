package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// registerNode adds a node, or updates what is known of it. The node is up from then on, and so are
// its disks, except those that were evicted for a reason of their own.
func (s *State) registerNode(c RegisterNode) (Result, error) {
	if err := s.checkNode(c); err != nil {
		return Result{}, err
	}

	n := &Node{ID: c.Node, Name: c.Name, Address: c.Address, Gossip: c.Gossip, Zone: c.Zone, Version: c.Version, Protocols: c.Protocols, NoMerge: c.NoMerge, State: NodeUp, Since: s.time}
	if old, ok := s.nodes.Get(c.Node); ok && old.State == NodeUp {
		n.Since = old.Since
	}

	edit(&s.nodes).Set(n.ID, n)
	there := map[string]bool{}
	for _, facts := range c.Disks {
		there[facts.ID] = true
		s.attachDisk(c.Node, facts)
	}

	for _, d := range s.disksOf(c.Node) {
		if !there[d.ID] && d.State != DiskLost {
			s.setDisk(d, DiskDown, "it was missing when its node started")
		}
	}

	return Result{}, nil
}

func (s *State) checkNode(c RegisterNode) error {
	if err := CheckText("node id", c.Node, MaxIDBytes); err != nil {
		return err
	}
	if err := CheckNodeNames(c.Name, c.Zone); err != nil {
		return err
	}
	if err := c.Protocols.Check(c.Name, s.Protocol()); err != nil {
		return err
	}
	if other := s.nodeNamed(c.Name); other != nil && other.ID != c.Node && other.State != NodeLost {
		return fault.Errorf(fault.Conflict, "the name %q belongs to node %s, which is %s", c.Name, other.ID, other.State).
			WithHint("give the new node another --name; if the other node will not return: tarn node evict %s", c.Name)
	}

	seen := map[string]bool{}
	for _, facts := range c.Disks {
		if err := CheckText("disk id", facts.ID, MaxIDBytes); err != nil {
			return err
		}
		if seen[facts.ID] {
			return fault.Errorf(fault.Conflict, "disk %s is attached twice: one is a copy of the other", facts.ID)
		}
		seen[facts.ID] = true
		if err := s.CheckAttach(c.Node, facts.ID); err != nil {
			return err
		}
	}

	return nil
}

// CheckAttach returns fault.Conflict if another node that is up has the disk.
func (s *State) CheckAttach(node, disk string) error {
	if d, ok := s.disks.Get(disk); ok && d.Node != node && s.nodeIs(d.Node, NodeUp) && d.State != DiskDown {
		return fault.Errorf(fault.Conflict, "disk %s is attached to node %s, which is up: this disk is a copy", disk, s.nodeName(d.Node)).
			WithHint("remove one of the two disks, or stop that node if the disk has moved")
	}
	return nil
}

// addDisk adds a disk to a node that is up.
func (s *State) addDisk(c AddDisk) (Result, error) {
	if err := s.checkNodeUp(c.Node); err != nil {
		return Result{}, err
	}
	if err := CheckText("disk id", c.Disk.ID, MaxIDBytes); err != nil {
		return Result{}, err
	}
	if err := s.CheckAttach(c.Node, c.Disk.ID); err != nil {
		return Result{}, err
	}
	s.attachDisk(c.Node, c.Disk)
	return Result{}, nil
}

// checkNodeUp rejects a node that is not up and so cannot get a new disk.
func (s *State) checkNodeUp(node string) error {
	if s.nodeIs(node, NodeUp) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the new disk cannot be added to node %s, which is not up", s.nodeName(node)).WithHint("tarn node list")
}

// attachDisk records a disk of a node.
func (s *State) attachDisk(node string, facts DiskFacts) {
	d, known := s.disks.Get(facts.ID)
	if !known {
		d = &Disk{ID: facts.ID, State: DiskUp, Since: s.time}
	}

	next := *d
	next.Node = node
	if !known { // otherwise only DescribeDisk changes the tier
		next.Tier = facts.Tier
	}
	next.Bytes = facts.Bytes
	if d.State == DiskDown || d.State == DiskSuspect || d.LostWithNode {
		next.State = DiskUp
		next.Reason = ""
		next.Since = s.time
		next.LostWithNode = false
	}

	switch {
	case next.State == DiskUp && next.ReplacedBy != "":
		next.State = DiskDraining
		next.Reason = "it is replaced"
	case next.State == DiskUp && next.Drains:
		next.State = DiskDraining
		next.Reason = OperatorSaid
	}

	edit(&s.disks).Set(next.ID, &next)
	if d.State == DiskLost { // its slots have moved to other disks
		s.readmitIncomplete()
		return
	}

	for _, g := range s.groupsOn(next.ID) { // the disk may have shards that could not be rebuilt
		s.readmit(g)
	}
}

func (s *State) setNodeState(c SetNodeState) (Result, error) {
	n, ok := s.nodes.Get(c.Node)
	if !ok {
		return Result{}, noSuchNode(c.Node)
	}
	if c.Epoch != 0 && c.Epoch != s.EpochOf(c.Node) {
		return Result{}, fault.Errorf(fault.Conflict, "node %q has restarted since epoch %d", n.Name, c.Epoch)
	}

	switch {
	case c.State != NodeUp && c.State != NodeDown && c.State != NodeLost:
		return Result{}, fault.Errorf(fault.InvalidArgument, "a node cannot be %q", c.State)
	case n.State == NodeLost && c.State != NodeLost:
		return Result{}, fault.Errorf(fault.Conflict, "node %q was evicted; start it to bring it back", n.Name)
	}

	next := *n
	next.State = c.State
	next.Reason = c.Reason
	next.Since = s.time
	edit(&s.nodes).Set(n.ID, &next)
	if c.State == NodeLost {
		s.evictNode(n.ID)
	}

	return Result{}, nil
}

// evictNode closes the epoch of a node and marks its disks as lost.
func (s *State) evictNode(id string) {
	s.closeEpochs(id)
	for _, d := range s.disksOf(id) {
		if d.State == DiskLost {
			continue
		}
		lost := *d
		lost.LostWithNode = true
		s.setDisk(&lost, DiskLost, "its node was lost")
		s.markDiskMissing(d.ID)
	}
}

// removeNode removes a node without disks.
func (s *State) removeNode(c RemoveNode) (Result, error) {
	n, ok := s.nodes.Get(c.Node)
	if !ok {
		return Result{}, noSuchNode(c.Node)
	}
	if disks := s.disksOf(c.Node); len(disks) > 0 {
		return Result{}, fault.Errorf(fault.Conflict, "node %q still has %s", n.Name, fault.Count(len(disks), "disk")).
			WithHint("tarn node drain %s", n.Name)
	}
	s.closeEpochs(c.Node)
	edit(&s.nodes).Delete(c.Node)
	return Result{}, nil
}

func (s *State) setDiskState(c SetDiskState) (Result, error) {
	d, ok := s.disks.Get(c.Disk)
	if !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if !c.State.known() {
		return Result{}, fault.Errorf(fault.InvalidArgument, "a disk cannot be %q", c.State)
	}

	next := *d
	next.LostWithNode = false
	switch c.State {
	case DiskUp:
		next.ReplacedBy = ""
		next.Drains = false
	case DiskDraining:
		next.Drains = true
	}

	s.setDisk(&next, c.State, c.Reason)
	switch {
	case c.State == DiskLost && d.State != DiskLost:
		s.markDiskMissing(d.ID)
	case c.State != DiskLost && d.State == DiskLost:
		s.readmitIncomplete() // the disk may have shards that could not be rebuilt
	}

	return Result{}, nil
}

func (s *State) describeDisk(c DescribeDisk) (Result, error) {
	d, ok := s.disks.Get(c.Disk)
	if !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if c.Cost != nil && !(*c.Cost >= 0 && *c.Cost <= 1e9) { // also not a number
		return Result{}, fault.Errorf(fault.InvalidArgument, "a disk cannot cost %v for a TB and month", *c.Cost)
	}
	if c.Tier != "" && !slices.Contains(tiering.Tiers, c.Tier) {
		return Result{}, fault.Errorf(fault.InvalidArgument, "there is no tier %q; want %s", c.Tier, strings.Join(tiering.Tiers, ", "))
	}
	next := *d
	next.Tier = cmp.Or(c.Tier, d.Tier)
	if c.Cost != nil {
		next.Cost = *c.Cost
	}
	edit(&s.disks).Set(d.ID, &next)
	return Result{}, nil
}

// removeDisk removes a disk that is in no group.
func (s *State) removeDisk(c RemoveDisk) (Result, error) {
	if _, ok := s.disks.Get(c.Disk); !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if groups := s.groupsOn(c.Disk); len(groups) > 0 {
		return Result{}, fault.Errorf(fault.Conflict, "disk %s still has slots in %s", c.Disk, fault.Count(len(groups), "placement group")).
			WithHint("tarn disk drain %s", c.Disk)
	}
	edit(&s.disks).Delete(c.Disk)
	return Result{}, nil
}

func (s *State) setDisk(d *Disk, state DiskState, reason string) {
	next := *d
	if next.State != state {
		next.Since = s.time
	}
	next.State = state
	next.Reason = reason
	edit(&s.disks).Set(next.ID, &next)
}

func noSuchNode(id string) error {
	return fault.Errorf(fault.InvalidArgument, "node %q does not exist", id).WithHint("tarn node list")
}

func noSuchDisk(id string) error {
	return fault.Errorf(fault.InvalidArgument, "disk %q does not exist", id).WithHint("tarn disk list")
}

// EpochOf returns the open epoch of a node, or 0.
func (s *State) EpochOf(node string) Epoch {
	var open Epoch
	s.open.Scan(func(e Epoch, o *epoch) bool {
		if o.node == node {
			open = e
		}
		return open == 0
	})
	return open
}

// closeEpochs closes the epoch of a node, so that nothing of it can be committed.
func (s *State) closeEpochs(node string) {
	for e := s.EpochOf(node); e != 0; e = s.EpochOf(node) {
		edit(&s.open).Delete(e)
	}
}

func (s *State) nodeIs(id string, state NodeState) bool {
	n, ok := s.nodes.Get(id)
	return ok && n.State == state
}

func (s *State) nodeName(id string) string {
	if n, ok := s.nodes.Get(id); ok {
		return n.Name
	}
	return id
}

func (s *State) nodeNamed(name string) *Node {
	for _, n := range s.Nodes() {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// Nodes returns all nodes, ordered by id. Do not change them, because they are shared.
func (s *State) Nodes() []*Node { return s.nodes.Values() }

// Node returns a node. Do not change it, because it is shared.
func (s *State) Node(id string) (*Node, bool) { return s.nodes.Get(id) }

// Disks returns all disks, ordered by id. Do not change them, because they are shared.
func (s *State) Disks() []*Disk { return s.disks.Values() }

// Disk returns a disk. Do not change it, because it is shared.
func (s *State) Disk(id string) (*Disk, bool) { return s.disks.Get(id) }

// Readable reports whether a disk can be read, according to the catalog: neither the disk nor its
// node is down or lost.
func (s *State) Readable(disk string) bool {
	d, ok := s.disks.Get(disk)
	if !ok || d.State == DiskDown || d.State == DiskLost {
		return false
	}
	n, ok := s.nodes.Get(d.Node)
	return ok && n.State == NodeUp
}

func (s *State) disksOf(node string) []*Disk {
	return slices.DeleteFunc(s.Disks(), func(d *Disk) bool { return d.Node != node })
}

// diskHolds reports whether the shards on a disk count as existing.
func (s *State) diskHolds(id string) bool {
	d, ok := s.disks.Get(id)
	return ok && (d.State != DiskLost || failpoint.On(failpoint.CountLostDisk))
}

func (st DiskState) known() bool {
	switch st {
	case DiskUp, DiskSuspect, DiskDown, DiskDraining, DiskLost:
		return true
	}
	return false
}

// CheckNodeNames returns fault.InvalidArgument if a node cannot have this name or zone. The zone
// may be empty.
func CheckNodeNames(name, zone string) error {
	if !credential.IsName(name) {
		return misnamed("node", "--name", name)
	}
	if zone != "" && !credential.IsName(zone) {
		return misnamed("zone", "--zone", zone)
	}
	return nil
}

func misnamed(what, flag, name string) error {
	return fault.Errorf(fault.InvalidArgument, "%s cannot be the name of a %s", credential.Quote(name), what).
		WithHint("%s: %s %s1", credential.NameRule, flag, what)
}

// replaceDisk records which disk gets the slots of another one. The old disk is read until it is
// empty, if possible. The leading node moves the slots, a few at a time.
func (s *State) replaceDisk(c ReplaceDisk) (Result, error) {
	old, ok := s.disks.Get(c.Disk)
	if !ok {
		return Result{}, noSuchDisk(c.Disk)
	}
	if err := s.checkReplacement(c, old); err != nil {
		return Result{}, err
	}
	if c.Node != "" {
		s.attachDisk(c.Node, c.By)
	}

	next := *old
	next.ReplacedBy = c.By.ID
	state := old.State
	if state == DiskUp || state == DiskSuspect {
		state = DiskDraining
	}

	s.setDisk(&next, state, "it is replaced")
	return Result{}, nil
}

func (s *State) checkReplacement(c ReplaceDisk, old *Disk) error {
	if err := CheckText("disk id", c.By.ID, MaxIDBytes); err != nil {
		return err
	}

	by, known := s.disks.Get(c.By.ID)
	switch {
	case c.By.ID == c.Disk:
		return fault.Errorf(fault.InvalidArgument, "disk %s cannot replace itself", c.Disk).
			WithHint("mount the new disk first, or name another directory")
	case c.Node == "" && !known:
		return noSuchDisk(c.By.ID)
	case c.Node != "" && known && by.Node != c.Node:
		return fault.Errorf(fault.Conflict, "disk %s is attached to node %s", c.By.ID, s.nodeName(by.Node))
	case c.Node != "" && !s.nodeIs(c.Node, NodeUp):
		return s.checkNodeUp(c.Node)
	case !known:
		return s.sameTier(c.By.ID, c.By.Tier, old)
	case by.State != DiskUp:
		return fault.Errorf(fault.Conflict, "disk %s is %s: it cannot take new shards", by.ID, by.State).WithHint("tarn disk use %s", by.ID)
	}

	return s.sameTier(by.ID, by.Tier, old)
}

func (s *State) sameTier(id, tier string, old *Disk) error {
	if tier != old.Tier {
		return fault.Errorf(fault.Conflict, "disk %s is in tier %s, but %s is in tier %s", id, tier, old.ID, old.Tier)
	}
	return nil
}
