package catalog

import (
	"maps"
	"slices"

	"cmp"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/immutable"
	"github.com/tarnlake/tarn/fault"
)

// Apply returns the state after a command, and the result. It is a pure function: the same state,
// command and index give the same result on every node. A rejected command (Result.Err) changes
// only the index, the time and the remembered proposals.
//
// Only one goroutine at a time may apply commands to states with a common history. Readers need no
// lock.
func (s *State) Apply(cmd Command, index uint64) (*State, Result) {
	before := s.tick(cmd, index)
	if err := before.admitProposal(cmd.Proposal); err != nil {
		return before, Result{Index: index, Err: fault.FromError(err)}
	}
	if err := before.CheckNeeds(cmd); err != nil {
		return before, Result{Index: index, Err: fault.FromError(err)}
	}

	if cmd.Part != nil && cmd.Count() == 1 {
		return before.applyPart(cmd, index)
	}
	if err := before.checkFollowing(cmd); err != nil {
		return before, Result{Index: index, Err: fault.FromError(err)}
	}

	if r, ok := before.repeatedStatement(cmd); ok {
		return before, r
	}

	next := *before
	r, err := next.apply(cmd)
	if r.Index == 0 { // otherwise an earlier entry decided
		r.Index = index
	}
	if err != nil {
		r.Err = fault.FromError(err)
		return before, r
	}

	next.rememberStatement(cmd)
	next.record(before.describe(cmd, r), r)
	return &next, r
}

// tick returns s with the index and time of a command.
func (s *State) tick(cmd Command, index uint64) *State {
	next := *s
	next.index = index
	next.advance(cmd.Time)
	next.by = audit.Named(cmd.By, s.nodeName)
	next.forgetProposals()
	next.forgetParts()
	return &next
}

// apply changes s, which must be a copy that is not published. After an error s may be half
// changed.
func (s *State) apply(cmd Command) (Result, error) {
	if n := cmd.Count(); n != 1 {
		return Result{}, fault.Errorf(fault.InvalidArgument, "a catalog command holds %d changes; want 1", n)
	}

	switch {
	case cmd.OpenEpoch != nil:
		return s.openEpoch(*cmd.OpenEpoch)
	case cmd.CreateTable != nil:
		return s.createTable(*cmd.CreateTable, cmd.Reserved)
	case cmd.AlterTable != nil:
		return s.alterTable(*cmd.AlterTable)
	case cmd.DropTable != nil:
		return s.dropTable(*cmd.DropTable)
	case cmd.UndropTable != nil:
		return s.undropTable(*cmd.UndropTable)
	case cmd.PurgeDropped != nil:
		return s.purgeDropped()
	case cmd.RollbackTable != nil:
		return s.rollbackTable(*cmd.RollbackTable)
	case cmd.CloneTable != nil:
		return s.cloneTable(*cmd.CloneTable)
	case cmd.HoldSegments != nil:
		return s.holdSegments(*cmd.HoldSegments)
	case cmd.SetHold != nil:
		return s.setHold(*cmd.SetHold)
	case cmd.ReleaseHold != nil:
		return s.releaseHold(*cmd.ReleaseHold)
	case cmd.ReserveTable != nil:
		s.lastTable++
		return Result{Reserved: s.lastTable}, nil
	case cmd.CommitSegments != nil:
		return s.commitSegments(*cmd.CommitSegments)
	case cmd.Transaction != nil:
		return s.transact(*cmd.Transaction)
	case cmd.ExpireVersions != nil:
		return s.expireVersions(*cmd.ExpireVersions)
	}
	if cmd.changesTrust() {
		return s.applyTrust(cmd)
	}
	if cmd.changesVaults() {
		return s.applyVaults(cmd)
	}
	if cmd.changesNames() {
		return s.applyNames(cmd)
	}

	return s.applyStorage(cmd)
}

// transact applies the changes of a transaction in order. After an error s is thrown away.
func (s *State) transact(c Transaction) (r Result, err error) {
	for _, name := range slices.Sorted(maps.Keys(c.Names)) {
		if now, _ := s.names.Get(name); now != c.Names[name] {
			return r, fault.Errorf(fault.Conflict, "table %q was created, renamed or dropped by somebody else during the transaction", name)
		}
	}

	for _, change := range c.Changes {
		if change.Transaction != nil {
			return r, fault.Errorf(fault.InvalidArgument, "a transaction holds another one")
		}
		before := *s
		r, err = s.apply(change)
		if err != nil {
			return r, err
		}
		if change.CommitSegments != nil && r.Duplicate {
			return r, fault.Errorf(fault.Conflict, "a change of the transaction was committed before")
		}
		r.Index = s.index
		s.record(before.describe(change, r), r)
	}
	return Result{}, nil
}

// applyStorage applies commands about nodes, disks, groups, stripes, the protocol and the time.
func (s *State) applyStorage(cmd Command) (Result, error) {
	switch {
	case cmd.RegisterNode != nil:
		return s.registerNode(*cmd.RegisterNode)
	case cmd.SetNodeState != nil:
		return s.setNodeState(*cmd.SetNodeState)
	case cmd.RemoveNode != nil:
		return s.removeNode(*cmd.RemoveNode)
	case cmd.DescribeDisk != nil:
		return s.describeDisk(*cmd.DescribeDisk)
	case cmd.SetDiskState != nil:
		return s.setDiskState(*cmd.SetDiskState)
	case cmd.AddDisk != nil:
		return s.addDisk(*cmd.AddDisk)
	case cmd.RemoveDisk != nil:
		return s.removeDisk(*cmd.RemoveDisk)
	case cmd.ReplaceDisk != nil:
		return s.replaceDisk(*cmd.ReplaceDisk)
	case cmd.SetGroup != nil:
		return s.setGroup(*cmd.SetGroup)
	case cmd.RemoveGroup != nil:
		return s.removeGroup(*cmd.RemoveGroup)
	case cmd.PlaceShards != nil:
		return s.placeShards(*cmd.PlaceShards)
	case cmd.MissShards != nil:
		return s.missShards(*cmd.MissShards)
	case cmd.QuarantineShard != nil:
		return s.quarantineShard(*cmd.QuarantineShard)
	case cmd.ReadmitShards != nil:
		return s.readmitShards()
	case cmd.UpgradeProtocol != nil:
		return s.upgradeProtocol(*cmd.UpgradeProtocol)
	case cmd.SetClock != nil:
		return s.setClock(*cmd.SetClock)
	}

	return s.forgetShards(*cmd.ForgetShards)
}

// Count returns how many changes the command has. A valid command has one.
func (c Command) Count() int {
	n := 0
	for _, set := range []bool{
		c.AddVault != nil, c.RemoveVault != nil, c.NoteCopies != nil, c.WantSegments != nil, c.SetFollow != nil, c.Part != nil,
		c.OpenEpoch != nil, c.CreateTable != nil, c.AlterTable != nil, c.DropTable != nil, c.UndropTable != nil, c.PurgeDropped != nil, c.RollbackTable != nil, c.CloneTable != nil, c.HoldSegments != nil, c.SetHold != nil, c.ReleaseHold != nil,
		c.CreateView != nil, c.DropView != nil, c.CreateSchema != nil, c.DropSchema != nil,
		c.ReserveTable != nil, c.CommitSegments != nil, c.Transaction != nil, c.ExpireVersions != nil, c.ForgetShards != nil,
		c.RegisterNode != nil, c.SetNodeState != nil, c.RemoveNode != nil, c.SetDiskState != nil, c.DescribeDisk != nil, c.AddDisk != nil, c.RemoveDisk != nil, c.ReplaceDisk != nil,
		c.SetGroup != nil, c.RemoveGroup != nil, c.PlaceShards != nil, c.MissShards != nil, c.QuarantineShard != nil, c.ReadmitShards != nil, c.UpgradeProtocol != nil, c.SetClock != nil,
		c.InitTrust != nil, c.CreateJoin != nil, c.RevokeJoin != nil, c.AdmitNode != nil,
		c.CreateToken != nil, c.RevokeToken != nil, c.IssueCertificate != nil, c.RevokeCertificate != nil, c.SetGossipKeys != nil, c.RotateAuthority != nil, c.SetS3Root != nil,
	} {
		if set {
			n++
		}
	}
	return n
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

func (s *State) openEpoch(c OpenEpoch) (Result, error) {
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

// Limits for texts in commands, in bytes.
const (
	MaxIDBytes  = 255  // node, transaction, producer, operation
	maxKeyBytes = 1024 // idempotency key, detail
)

// CheckText rejects an empty text, and one with more than limit bytes. what names the text in the
// error, which is fault.InvalidArgument.
func CheckText(what, text string, limit int) error {
	if text == "" {
		return fault.Errorf(fault.InvalidArgument, "the %s is empty", what)
	}
	if len(text) > limit {
		return fault.Errorf(fault.InvalidArgument, "the %s has %d bytes; the limit is %d", what, len(text), limit)
	}
	return nil
}

// set replaces a table.
func (s *State) set(t *table) { edit(&s.tables).Set(t.id, t) }

// commitTo adds a version to t, a copy that is not published yet, and stores it in s. c.Version counts only if it is the
// first one of t; the default is 1.
func (s *State) commitTo(t *table, c Commit) Result {
	c.Version = cmp.Or(c.Version, 1)
	c.Time = s.time
	c.Clock = s.proposedAt()
	c.Index = s.index
	c.By = audit.Names(s.by)
	if t.commits.Len() > 0 {
		last := t.lastCommit()
		c.Version = last.Version + 1
		c.TotalRows += last.TotalRows
	}
	t.commits = t.commits.Append(c)
	s.set(t.publish())
	return Result{Table: t.newest, Version: c.Version}
}

func invalid(err error) error { return fault.Errorf(fault.InvalidArgument, "%w", err) }
