package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

func init() { register(&FinalizeUpgrade{}) }

// Protocol returns the protocol that the cluster uses. It never falls, so an outdated state is a safe guide to what may
// be written.
func (s *State) Protocol() protocols.Protocol { return max(s.protocol, 1) }

// AfterFinalization returns the state with at least the protocol p. A recovery of an earlier state must not undo a
// finalization, because the later rows and the vaults may have the new formats.
func (s *State) AfterFinalization(p protocols.Protocol) *State {
	next := *s
	next.protocol = max(s.protocol, p)
	return &next
}

// PendingUpgrade returns the upgrade that is not finalized yet, or nil. Evicted nodes do not count.
func (s *State) PendingUpgrade() *wire.Upgrade {
	var supported []protocols.Protocol
	for _, n := range s.Topology.Nodes() {
		if n.State != topology.NodeLost {
			supported = append(supported, n.Protocols.Known().Newest)
		}
	}
	if len(supported) == 0 || slices.Max(supported) <= s.Protocol() {
		return nil
	}
	to := max(slices.Min(supported), s.Protocol()+1)
	return &wire.Upgrade{Protocol: int(to), Blockers: s.Topology.UpgradeBlockers(to)}
}

// FinalizeUpgrade raises the cluster's protocol, which opens its feature gates. Older builds then refuse the lake.
type FinalizeUpgrade struct {
	To protocols.Protocol `json:"to"`
}

func (*FinalizeUpgrade) kind() changeKind { return changeKind{"finalize_upgrade", onFollower} }

func (c *FinalizeUpgrade) audit(before *State, _ Result) audit.Entry {
	if c.To <= before.Protocol() {
		return audit.Entry{}
	}
	return audit.Entry{Change: "cluster finalize", Detail: fmt.Sprintf("protocol %d to %d", before.Protocol(), c.To)}
}

func (c *FinalizeUpgrade) apply(s *State) (Result, error) {
	if c.To <= s.Protocol() {
		return Result{}, nil
	}
	if blockers := s.Topology.UpgradeBlockers(c.To); len(blockers) > 0 {
		return Result{}, fault.Errorf(fault.Conflict, "the upgrade to protocol %d cannot be finalized: %s",
			c.To, strings.Join(blockers, ", ")).
			WithHint("start all nodes with the new release; for a node that will not return: tarn node evict NODE")
	}
	from := s.Protocol()
	s.protocol = c.To
	if from < ownReadersProtocol {
		s.keepReadersOfDropped()
		s.retireDroppedNames()
	}
	return Result{}, nil
}
