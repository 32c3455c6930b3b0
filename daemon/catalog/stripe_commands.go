package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() {
	register(&SetGroup{}, &RemoveGroup{})
	register(&PlaceShards{}, &MissShards{}, &QuarantineShard{}, &ReadmitShards{}, &ForgetShards{})
}

// SetGroup creates a placement group (IfIndex 0), or changes its disks if its last change was at the Raft index
// IfIndex. A replicated group may also get more copies.
type SetGroup topology.GroupChange

func (*SetGroup) kind() changeKind { return changeKind{"set_group", onFollower} }

func (*SetGroup) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SetGroup) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.SetGroup(topology.GroupChange(*c), s.index)
	return Result{}, err
}

// RemoveGroup removes a placement group without stripes, if its last change was at the Raft index IfIndex.
type RemoveGroup struct {
	ID      topology.GroupID `json:"id"`
	IfIndex uint64           `json:"if_index"`
}

func (*RemoveGroup) kind() changeKind { return changeKind{"remove_group", onFollower} }

func (*RemoveGroup) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *RemoveGroup) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.RemoveGroup(c.ID, c.IfIndex)
	return Result{}, err
}

// PlaceShards records that rebuilt or moved shards are durable on their assigned disks, and were read back.
type PlaceShards struct {
	Shards []topology.ShardAt `json:"shards"`
}

func (*PlaceShards) kind() changeKind { return changeKind{"place_shards", routine | onFollower} }

func (*PlaceShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *PlaceShards) apply(s *State) (Result, error) {
	s.Topology = s.Topology.PlaceShards(c.Shards)
	return Result{}, nil
}

// MissShards reports shards as damaged or missing on a disk.
type MissShards struct {
	Shards []topology.ShardAt `json:"shards"`
}

func (*MissShards) kind() changeKind { return changeKind{"miss_shards", routine | onFollower} }

func (*MissShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *MissShards) apply(s *State) (Result, error) {
	s.Topology = s.Topology.MissShards(c.Shards)
	return Result{}, nil
}

// QuarantineShard stops further attempts to rebuild a shard whose rebuild has failed.
type QuarantineShard struct {
	Stripe SegmentID `json:"stripe"`
	Slot   int       `json:"slot"`
	Reason string    `json:"reason"`
}

func (*QuarantineShard) kind() changeKind { return changeKind{"quarantine_shard", onFollower} }

func (*QuarantineShard) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *QuarantineShard) apply(s *State) (_ Result, err error) {
	s.Topology, err = s.Topology.QuarantineShard(c.Stripe, c.Slot, c.Reason, s.time)
	return Result{}, err
}

// ReadmitShards ends the quarantine of all shards whose rebuild has failed, so that it is tried again.
type ReadmitShards struct{}

func (*ReadmitShards) kind() changeKind { return changeKind{"readmit_shards", onFollower} }

func (*ReadmitShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (*ReadmitShards) apply(s *State) (Result, error) {
	s.Topology = s.Topology.ReadmitShards()
	return Result{}, nil
}

// ForgetShards removes shards from the catalog's list of files to delete, after they were moved to the disk's trash.
type ForgetShards struct {
	Shards []topology.GarbageShards `json:"shards"`
}

func (*ForgetShards) kind() changeKind {
	return changeKind{"forget_shards", routine | onFollower | onFullDisk}
}

func (*ForgetShards) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *ForgetShards) apply(s *State) (Result, error) {
	s.Topology = s.Topology.ForgetShards(c.Shards)
	return Result{}, nil
}
