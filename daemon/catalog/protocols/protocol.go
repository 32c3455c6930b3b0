// Package protocols has the versions of the cluster's protocol, and the feature gates that keep a new format out of a
// lake until its upgrade is finalized. See docs/internals/cluster.md#protocol-versions.
//
// # Invariants
//
//   - The protocol of a cluster never falls.
//   - What a released protocol stores never changes; daemon/catalog/testdata lists it.
//   - A gate names Go types with their packages, so it must follow a type that moves. Stored bytes have no Go names.
package protocols

import (
	"fmt"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/compat"
)

// Protocol is the version of everything that nodes of different builds exchange or store: messages, commands, catalog
// snapshots, segments and backups. A build supports a range of protocols. A new cluster uses the newest protocol of its
// first node. Only FinalizeUpgrade raises it, and nothing lowers it. FeatureGates says what each protocol adds.
type Protocol uint32

// The protocols that this build supports. Each release also supports the newest protocol of the release before it, so
// that nodes can be upgraded one by one.
const (
	OldestProtocol Protocol = 1
	NewestProtocol Protocol = 2
)

// ProtocolRange is the range of cluster protocol versions that a node supports. The zero value means only version 1.
type ProtocolRange struct {
	Oldest Protocol `json:"oldest,omitempty"`
	Newest Protocol `json:"newest,omitempty"`
}

// BuildProtocols returns the cluster protocol versions that this build supports.
func BuildProtocols() ProtocolRange { return ProtocolRange{OldestProtocol, NewestProtocol} }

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
			WithHint("upgrade tarn on that node, because a finalized upgrade cannot be undone")
	case s.Oldest > cluster:
		return fault.Errorf(fault.Unsupported, "node %s supports protocols from %d; the cluster uses %d",
			node, s.Oldest, cluster).
			WithHint("first upgrade all nodes to an intermediate release, then: tarn cluster finalize")
	}
	return nil
}

// Understands returns fault.Unsupported if something was written with a newer protocol than this range supports. The
// parameter what names it in the error.
func (s ProtocolRange) Understands(what string, p Protocol) error {
	newest := s.Known().Newest
	if p <= newest {
		return nil
	}
	return compat.Newer(
		"%s needs a newer Tarn: its cluster uses protocol %d, and this build supports up to %d", what, p, newest).
		WithHint("upgrade tarn, because a finalized upgrade cannot be undone")
}

// PurgedKeysProtocol is the first protocol that purges the earlier rows of a key.
const PurgedKeysProtocol Protocol = 2

// RewriteProtocol is the first protocol that gives the existing rows of a table a new key, index or type.
const RewriteProtocol Protocol = 2

// LoadIDProtocol is the first protocol whose load histories record all files, and whose rows have the ids of loads.
const LoadIDProtocol Protocol = 2

// ScrubBudgetProtocol is the first protocol whose schedules have a budget, and verify archive vaults.
const ScrubBudgetProtocol Protocol = 2
