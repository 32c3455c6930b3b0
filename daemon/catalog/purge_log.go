package catalog

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

func init() { register(&SetLogErasure{}) }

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

func (c *SetLogErasure) apply(s *State) (Result, error) {
	n, ok := s.Topology.nodes.Get(c.Node)
	if !ok {
		return Result{}, noSuchNode(c.Node)
	}
	if err := s.Topology.CheckLogErasure(c.Node); err != nil && c.IsRunning {
		return Result{}, err
	}
	next := *n
	next.ErasesLog = c.IsRunning
	collections.Edit(&s.Topology.nodes).Set(n.ID, &next)
	return Result{}, nil
}

// CheckLogErasure returns fault.Conflict if another node that is up is erasing its Raft log.
func (top *Topology) CheckLogErasure(node string) error {
	for _, other := range top.Nodes() {
		if other.ID != node && other.ErasesLog && other.State == NodeUp {
			return fault.Errorf(fault.Conflict, "node %s is erasing its Raft log", other.Name)
		}
	}
	return nil
}
