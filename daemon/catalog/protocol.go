package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Protocol is the version of everything that nodes of different builds exchange: messages,
// commands, catalog snapshots and files on disks. A build supports a range of protocols. The
// cluster uses one that all its nodes support, and only ever changes to a newer one.
type Protocol uint32

// The protocols that this build supports. Each build also supports the protocol before its newest,
// so that nodes can be upgraded one by one.
const (
	OldestProtocol Protocol = 1
	NewestProtocol Protocol = 5
)

// The protocols that introduced a feature.
const (
	protocolThinning       Protocol = 2 // expired versions leave gaps in the history
	protocolTablePlacement Protocol = 2 // table options for tier and scheme
	protocolNoRejoin       Protocol = 2 // a removed node cannot join again with its old token
	protocolKeepDrain      Protocol = 2 // a disk continues to drain after a failure
	protocolUUID           Protocol = 3 // columns of type uuid
	protocolConversions    Protocol = 3 // columns can get types with other index keys
	protocolHistorySpace   Protocol = 3 // old versions take limited space
	protocolClock          Protocol = 3 // the time of the cluster can be set
	protocolKeylessDisks   Protocol = 3 // checkpoints on disks have no keys
	protocolPolicies       Protocol = 5 // tables have storage policies

	// ProtocolTiers introduced DescribeDisk, and groups that get another tier.
	ProtocolTiers Protocol = 5

	// ProtocolNoMerge introduced RegisterNode.NoMerge.
	ProtocolNoMerge Protocol = 2

	// ProtocolGossipKeys introduced SetGossipKeys.
	ProtocolGossipKeys Protocol = 2

	// ProtocolContent introduced CommitSegments.Content and Noncanonical.
	ProtocolContent Protocol = 3

	// ProtocolUndrop introduced UndropTable and PurgeDropped. Before, tables were dropped for good.
	ProtocolUndrop Protocol = 3

	// ProtocolRotation introduced RotateAuthority.
	ProtocolRotation Protocol = 3

	// ProtocolAudit introduced Command.By and the audit log.
	ProtocolAudit Protocol = 3

	// ProtocolStatements introduced Command.Statement, ReserveTable and CommitSegments.Create.
	ProtocolStatements Protocol = 3

	// ProtocolDelete introduced CommitSegments.Delete and Seen.
	ProtocolDelete Protocol = 4

	// ProtocolBranches introduced CloneTable, HoldSegments, deleted rows of new segments, primary keys, which are
	// wire.TableOptions.PrimaryKey and CommitSegments.KeysAt, and wire.CreateTable.Replace.
	ProtocolBranches Protocol = 5

	// ProtocolBackups introduced CommitSegments.Restore.
	ProtocolBackups Protocol = 5

	// ProtocolVaults introduced Segment.Archived, and the commands and storage policies with vaults.
	ProtocolVaults Protocol = 5

	// ProtocolLegalHolds introduced Command.SetHold and ReleaseHold.
	ProtocolLegalHolds Protocol = 5

	// ProtocolSizes introduced Segment.Sizes.
	ProtocolSizes Protocol = 5

	// ProtocolGateways introduced SetS3Root, the role gateway and expr.Query.Stored.
	ProtocolGateways Protocol = 5

	// ProtocolTransactions introduced Transaction.
	ProtocolTransactions Protocol = 5

	// ProtocolNames introduced views, schemas and tables that get another name.
	ProtocolNames Protocol = 3
)

// RequiredProtocol returns the protocol that the cluster must use for a table with these options
// and columns; 0: any.
func RequiredProtocol(o wire.TableOptions, fields ...schema.Field) Protocol {
	if o.PrimaryKey != nil || o.SequenceBy != "" {
		return ProtocolBranches
	}
	if o.StoragePolicy != "" {
		return protocolPolicies
	}
	for _, f := range fields {
		if schema.HoldsUUID(f.Type) {
			return protocolUUID
		}
	}
	if o.Scheme != "" || o.Tier != "" {
		return protocolTablePlacement
	}
	return 0
}

// RequiredByCreate returns the protocol that the cluster must use for a new table; 0: any.
func RequiredByCreate(req wire.CreateTable) Protocol {
	if req.Replace {
		return ProtocolBranches
	}
	return RequiredProtocol(req.Options, req.Fields...)
}

// RequiredProtocol returns the protocol that the cluster must use for this commit; 0: any.
func (c CommitSegments) RequiredProtocol() Protocol {
	if c.Restore != nil || slices.ContainsFunc(c.Segments, func(seg Segment) bool { return seg.Archived != nil }) {
		return ProtocolBackups
	}
	if c.Hold != "" || c.KeysAt != 0 || c.Create != nil && c.Create.Replace || len(c.deletedFromNew()) > 0 {
		return ProtocolBranches
	}
	if c.Delete != nil || c.Seen != nil {
		return ProtocolDelete
	}
	if c.Create != nil {
		return ProtocolStatements
	}
	if c.Content != "" || len(c.Noncanonical) > 0 {
		return ProtocolContent
	}
	return 0
}

// WithoutSizes returns the commit for a cluster that does not use ProtocolSizes yet.
func (c *CommitSegments) WithoutSizes() *CommitSegments {
	if c == nil {
		return nil
	}
	older := *c
	older.Segments = slices.Clone(c.Segments)
	for i := range older.Segments {
		older.Segments[i].Sizes = schema.FileSizes{}
	}
	return &older
}

// RequiredByChange returns the protocol that the cluster must use for a change of a table; 0: any.
func RequiredByChange(req wire.AlterTable) Protocol {
	if req.RenameTo != "" {
		return ProtocolNames
	}

	var options wire.TableOptions
	if req.Options != nil {
		options = *req.Options
	}

	var fields []schema.Field
	if req.Add != nil {
		fields = append(fields, *req.Add)
	}
	if req.Widen != nil {
		if t, err := schema.ParseType(req.Widen.Type); err == nil { // the catalog reports the error
			fields = append(fields, schema.Field{Type: t})
		}
	}

	return RequiredProtocol(options, fields...)
}

// ProtocolRange is the protocols that a node supports. The zero value means only the first.
type ProtocolRange struct {
	Oldest Protocol `json:"oldest,omitempty"`
	Newest Protocol `json:"newest,omitempty"`
}

// BuildProtocols returns the protocols that this build supports.
func BuildProtocols() ProtocolRange { return ProtocolRange{OldestProtocol, NewestProtocol} }

// Known returns the range with zeros replaced by 1.
func (s ProtocolRange) Known() ProtocolRange {
	return ProtocolRange{max(s.Oldest, 1), max(s.Newest, 1)}
}

// String returns the range as in "1-2".
func (s ProtocolRange) String() string {
	return fmt.Sprintf("%d-%d", s.Known().Oldest, s.Known().Newest)
}

// ParseProtocolRange parses the text of ProtocolRange.String.
func ParseProtocolRange(text string) (s ProtocolRange, err error) {
	if _, err := fmt.Sscanf(text, "%d-%d", &s.Oldest, &s.Newest); err != nil || s.String() != text || s.Oldest > s.Newest {
		return ProtocolRange{}, fmt.Errorf("protocols %.40q: want oldest-newest, as in 1-2", text)
	}
	return s, nil
}

// Check returns fault.Unsupported if a node with this range cannot be in a cluster that uses the
// given protocol.
func (s ProtocolRange) Check(node string, cluster Protocol) error {
	s = s.Known()
	switch {
	case s.Newest < cluster:
		return fault.Errorf(fault.Unsupported, "node %s supports protocols up to %d; the cluster uses %d", node, s.Newest, cluster).
			WithHint("use a newer tarn for it, because a cluster cannot return to an older protocol")
	case s.Oldest > cluster:
		return fault.Errorf(fault.Unsupported, "node %s supports protocols from %d; the cluster uses %d", node, s.Oldest, cluster).
			WithHint("first upgrade all nodes to a build in between: tarn node list")
	}
	return nil
}

// Understands returns fault.Unsupported if the cluster of a state uses a protocol that is too new
// for the node.
func (s ProtocolRange) Understands(state *State) error {
	if newest := s.Known().Newest; state.Protocol() > newest {
		return fault.Errorf(fault.Unsupported, "the catalog belongs to a cluster that uses protocol %d; this build supports up to %d", state.Protocol(), newest).
			WithHint("use a newer tarn, because a cluster cannot return to an older protocol")
	}
	return nil
}

// UpgradeProtocol changes the protocol of the cluster to a newer one.
type UpgradeProtocol struct {
	To Protocol `json:"to"`
}

// Protocol returns the protocol that the cluster uses. Features of newer protocols must not be
// used.
func (s *State) Protocol() Protocol { return max(s.protocol, 1) }

// NewestCommonProtocol returns the newest protocol that all nodes support. Nodes that are down
// count, because they return with the same build; lost nodes do not count.
func (s *State) NewestCommonProtocol() Protocol {
	newest := Protocol(0)
	for _, n := range s.Nodes() {
		if n.State != NodeLost && (newest == 0 || n.Protocols.Known().Newest < newest) {
			newest = n.Protocols.Known().Newest
		}
	}
	return max(newest, s.Protocol())
}

func (s *State) upgradeProtocol(c UpgradeProtocol) (Result, error) {
	if to := s.NewestCommonProtocol(); c.To > to {
		return Result{}, fault.Errorf(fault.Conflict, "the cluster cannot use protocol %d: some nodes support only up to %d", c.To, to).
			WithHint("tarn node list")
	}
	s.protocol = max(s.protocol, c.To)
	return Result{}, nil
}

// CheckNeeds returns fault.Unsupported for a command that some node of the cluster may not know.
func (s *State) CheckNeeds(c Command) error {
	if c.Needs <= s.Protocol() {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "this needs protocol %d; the cluster uses %d until all nodes are upgraded", c.Needs, s.Protocol()).
		WithHint("tarn node list")
}
