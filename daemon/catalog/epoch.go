package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&OpenEpoch{}) }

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
		// its disks count as lost, so it must register first
		return Result{}, fault.Errorf(fault.Conflict, "node %s was evicted after it registered", n.Name).
			WithHint("restart the node")
	}
	if s.Epochs.last+1 == 0 {
		return Result{}, fault.Errorf(fault.LimitExceeded, "no epoch numbers are left")
	}

	s.Topology = s.Topology.SetUnready(c.Node, topology.Starting)
	s.Epochs.close(c.Node)
	s.Epochs.last++
	collections.Edit(&s.Epochs.open).Set(s.Epochs.last, &epochState{c.Node, collections.NewWindow[commitOutcome]()})
	return Result{Epoch: s.Epochs.last}, nil
}

// Epochs tracks each node's open epoch: its current incarnation, from start to stop. Only files of an open epoch can be
// committed.
type Epochs struct {
	last Epoch
	open collections.Map[Epoch, *epochState]
}

// epochState is a node's current incarnation, with the results of its recent commits, for recognizing retries.
type epochState struct {
	node string
	txns collections.Window[commitOutcome] // its newest commits, by transaction id
}

// commitOutcome is the result of a commit, in case the node retries it.
type commitOutcome struct {
	index   uint64
	table   TableID
	version Version
}

// Of returns the number of a node's current incarnation (its open epoch), or 0.
func (es *Epochs) Of(node string) Epoch {
	var open Epoch
	es.open.Scan(func(e Epoch, o *epochState) bool {
		if o.node == node {
			open = e
		}
		return open == 0
	})
	return open
}

// close ends a node's current incarnation (epoch), so that its files can no longer be committed.
func (es *Epochs) close(node string) {
	for e := es.Of(node); e != 0; e = es.Of(node) {
		collections.Edit(&es.open).Delete(e)
	}
}

// Last returns the highest epoch (node incarnation number) that the catalog has assigned, or 0.
func (es *Epochs) Last() Epoch { return es.last }

// Misses reports whether the node incarnation (epoch) e began after this catalog state, which is then an outdated copy.
// Much higher epochs belong to an abandoned recovery and do not count.
func (es *Epochs) Misses(e Epoch) bool { return e > es.last && e-es.last < reservedEpochs/2 }

// IsOpen reports whether files of an epoch can still be committed.
func (es *Epochs) IsOpen(e Epoch) bool { return es.open.Contains(e) }
