package catalog

import "github.com/tarnlake/tarn/daemon/catalog/audit"

func init() { register(&SuspendBroker{}) }

// SuspendBroker moves the topics and consumer groups of a node to the other brokers, or back. That moves no data, so it
// need not wait until the node is down. RegisterNode also ends a suspension.
type SuspendBroker struct {
	Node      string `json:"node"`
	Suspended bool   `json:"suspended,omitempty"`
}

func (*SuspendBroker) kind() changeKind { return changeKind{"suspend_broker", onFollower | onFullDisk} }

func (*SuspendBroker) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *SuspendBroker) apply(s *State) (Result, error) {
	n, ok := s.Topology.nodes.Get(c.Node)
	if !ok {
		return Result{}, noSuchNode(c.Node)
	}
	next := *n
	next.BrokerSuspended = c.Suspended
	edit(&s.Topology.nodes).Set(n.ID, &next)
	return Result{}, nil
}
