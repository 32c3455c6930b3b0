package catalog

import (
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/immutable"
	"github.com/tarnlake/tarn/fault"
)

func init() { register(&OpenEpoch{}) }

// OpenEpoch starts a new epoch of a node and closes its previous one.
type OpenEpoch struct {
	Node string `json:"node"`
}

func (*OpenEpoch) kind() kind { return kind{"open_epoch", onFollower | onFullDisk} }

func (*OpenEpoch) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *OpenEpoch) apply(s *State) (Result, error) {
	if err := CheckText("node id", c.Node, MaxIDBytes); err != nil {
		return Result{}, err
	}
	if s.nodeIs(c.Node, NodeLost) { // its disks count as lost, so it must register first
		return Result{}, fault.Errorf(fault.Conflict, "node %s was evicted after it registered", s.nodeName(c.Node)).WithHint("restart the node")
	}
	if s.lastEpoch+1 == 0 {
		return Result{}, fault.Errorf(fault.LimitExceeded, "all epochs have been used up")
	}

	open := edit(&s.open)
	var last []Epoch
	open.Scan(func(e Epoch, o *epoch) bool {
		if o.node == c.Node {
			last = append(last, e)
		}
		return true
	})

	for _, e := range last {
		open.Delete(e)
	}

	s.lastEpoch++
	open.Set(s.lastEpoch, &epoch{c.Node, immutable.NewWindow[txn]()})
	return Result{Epoch: s.lastEpoch}, nil
}

// epoch is an open epoch.
type epoch struct {
	node string
	txns immutable.Window[txn] // its newest commits, by transaction id
}

// txn is the result of a commit, in case the node retries it.
type txn struct {
	index   uint64
	table   TableID
	version Version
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

// LastEpoch returns the newest epoch, or 0 if none was opened.
func (s *State) LastEpoch() Epoch { return s.lastEpoch }

// MissesEpoch reports whether an epoch began after this state, so that this state is an outdated
// copy. Epochs far above belong to an abandoned recovery and do not count.
func (s *State) MissesEpoch(e Epoch) bool { return e > s.lastEpoch && e-s.lastEpoch < reservedEpochs/2 }
