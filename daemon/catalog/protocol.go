package catalog

import (
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&UpgradeProtocol{}) }

// Protocol is the version of everything that nodes of different builds exchange: messages, commands, catalog snapshots
// and files on disks. A build supports a range of protocols. The cluster uses a protocol that all its nodes support,
// and never downgrades.
type Protocol uint32

// The cluster protocol versions that this build supports. Each build also supports the version before its newest, so
// that nodes can be upgraded one by one.
const (
	OldestProtocol Protocol = 1
	NewestProtocol Protocol = 1
)

// ProtocolRange is the range of cluster protocol versions that a node supports. The zero value means only version 1.
type ProtocolRange struct {
	Oldest Protocol `json:"oldest,omitempty"`
	Newest Protocol `json:"newest,omitempty"`
}

// simulateNext makes a build claim support for the next cluster protocol version. Only the rolling upgrade test sets
// it, with -ldflags -X.
var simulateNext string

// BuildProtocols returns the cluster protocol versions that this build supports.
func BuildProtocols() ProtocolRange {
	if simulateNext != "" {
		return ProtocolRange{NewestProtocol, NewestProtocol + 1}
	}
	return ProtocolRange{OldestProtocol, NewestProtocol}
}

// Known returns the range of protocol versions with unset bounds replaced by 1.
func (s ProtocolRange) Known() ProtocolRange {
	return ProtocolRange{max(s.Oldest, 1), max(s.Newest, 1)}
}

// String returns the range of protocol versions, as in "1-2".
func (s ProtocolRange) String() string {
	return fmt.Sprintf("%d-%d", s.Known().Oldest, s.Known().Newest)
}

// ParseProtocolRange parses a range of protocol versions, such as "1-2".
func ParseProtocolRange(text string) (s ProtocolRange, err error) {
	_, err = fmt.Sscanf(text, "%d-%d", &s.Oldest, &s.Newest)
	if err != nil || s.String() != text || s.Oldest > s.Newest {
		return ProtocolRange{}, fmt.Errorf("protocols %.40q: want oldest-newest, as in 1-2", text)
	}
	return s, nil
}

// Check returns fault.Unsupported if a node's range of supported protocol versions lacks the version that the cluster
// uses.
func (s ProtocolRange) Check(node string, cluster Protocol) error {
	s = s.Known()
	switch {
	case s.Newest < cluster:
		return fault.Errorf(fault.Unsupported, "node %s supports protocols up to %d; the cluster uses %d",
			node, s.Newest, cluster).
			WithHint("upgrade tarn on that node, because a cluster cannot downgrade its protocol")
	case s.Oldest > cluster:
		return fault.Errorf(fault.Unsupported, "node %s supports protocols from %d; the cluster uses %d",
			node, s.Oldest, cluster).
			WithHint("first upgrade all nodes to an intermediate version: tarn node list")
	}
	return nil
}

// Understands returns fault.Unsupported if the cluster uses a newer protocol version than this range supports.
func (s ProtocolRange) Understands(state *State) error {
	if newest := s.Known().Newest; state.Protocol() > newest {
		return fault.Errorf(fault.Unsupported,
			"the catalog belongs to a cluster that uses protocol %d; this build supports up to %d",
			state.Protocol(), newest).
			WithHint("upgrade tarn, because a cluster cannot downgrade its protocol")
	}
	return nil
}

// Protocol returns the protocol version that the cluster uses. Features of newer versions must not be used.
func (s *State) Protocol() Protocol { return max(s.protocol, 1) }

// NewestCommonProtocol returns the newest protocol version that all nodes support. Nodes that are down count, because
// they return with the same build; lost nodes do not count.
func (s *State) NewestCommonProtocol() Protocol {
	newest := Protocol(0)
	for _, n := range s.Topology.Nodes() {
		if n.State != NodeLost && (newest == 0 || n.Protocols.Known().Newest < newest) {
			newest = n.Protocols.Known().Newest
		}
	}
	return max(newest, s.Protocol())
}

// CheckNeeds returns fault.Unsupported for a command that needs a newer protocol version than the cluster uses.
func (s *State) CheckNeeds(c Command) error {
	if c.Needs <= s.Protocol() {
		return nil
	}
	return fault.Errorf(fault.Unsupported,
		"this operation needs protocol %d; the cluster uses %d until all nodes are upgraded", c.Needs, s.Protocol()).
		WithHint("tarn node list")
}

// UpgradeProtocol raises the cluster's protocol version.
type UpgradeProtocol struct {
	To Protocol `json:"to"`
}

func (*UpgradeProtocol) kind() changeKind { return changeKind{"upgrade_protocol", onFollower} }

func (*UpgradeProtocol) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *UpgradeProtocol) apply(s *State) (Result, error) {
	if to := s.NewestCommonProtocol(); c.To > to {
		return Result{}, fault.Errorf(fault.Conflict,
			"the cluster cannot use protocol %d: some nodes support only up to %d", c.To, to).
			WithHint("tarn node list")
	}
	s.protocol = max(s.protocol, c.To)
	return Result{}, nil
}
