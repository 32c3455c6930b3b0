package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/transport"
)

// Transaction is a private catalog state with uncommitted changes. For example:
//
//	t, err := c.Begin(ctx)
//	inside := t.In(ctx)
//	c.Change(inside, command)  // changes only the state of t
//	c.Read(inside)             // returns this state
//	t.Changes()                // for the one command that commits them
//
// This costs nothing but memory, because states are immutable. It is safe for concurrent use.
type Transaction struct {
	catalog   *Catalog
	rollbacks []catalog.Command // see RollBackTable
	isTrial   bool              // see Catalog.Try

	// Writes is read-locked by each running write, so that a rollback to a savepoint can wait for them.
	Writes sync.RWMutex

	// AppliesRecords is set before the first change if a typed topic owns the transaction. See
	// catalog.CommitSegments.FromRecords.
	AppliesRecords bool

	// IsSerializable is set before the first statement if the commit must check all reads.
	IsSerializable bool

	// ByEngine is set by an Iceberg commit; see catalog.Transaction.ByEngine.
	ByEngine bool

	// MayWait is set before the commit if no client waits for the transaction; see catalog.Command.MayWait.
	MayWait bool

	// IsOneStatement is set for an implicit transaction, whose foreign keys are checked only at its end.
	IsOneStatement bool

	// Requirements are checked atomically with the commit. Only the transaction's owner may change them.
	Requirements []catalog.SnapshotRequirement

	// Restarts has the sequences from which the transaction has taken values.
	Restarts transport.RestartLog

	leasing longlock.Mutex // held by BlockMerges

	mu      sync.Mutex // guards the fields below
	base    *catalog.State
	state   *catalog.State
	changes []catalog.Command       // from base to state
	log     []catalog.Command       // see Log
	claimed []rowClaim              // the claims in order, for RollBack
	later   []func(context.Context) // see AfterCommit
	leases  map[catalog.TableID]MergeLease
	modes   []ConstraintMode // replaced on each change, because savepoints share it

	reads    readset.Set                         // see AddReads
	resolved map[catalog.TableID]catalog.Version // see NoteRead

	commitCPU  time.Duration // see maxCommitCPU
	entryBytes int64         // see EntryBytes
	statement  StatementStart
}

// StatementStart is the time and the private state at which a statement of a transaction began.
type StatementStart struct {
	Time  time.Time
	State *catalog.State
}

// BeginStatement records the start of a write, and returns it. A later part of a write gets the start of the first.
func (t *Transaction) BeginStatement(now time.Time, isLaterPart bool) StatementStart {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !isLaterPart || t.statement.State == nil {
		t.statement = StatementStart{now, t.state}
	}
	return t.statement
}

// Begin returns a transaction that sees the newest catalog state.
func (c *Catalog) Begin(ctx context.Context) (*Transaction, error) {
	s, err := c.Read(ctx)
	return &Transaction{catalog: c, base: s, state: s}, err
}

type transactionKey struct{}

// In returns a context for calls that belong to the transaction.
func (t *Transaction) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, transactionKey{}, t)
}

// OutsideTransaction returns a context in which the catalog ignores the transaction of ctx.
func OutsideTransaction(ctx context.Context) context.Context {
	return context.WithValue(ctx, transactionKey{}, nil)
}

// TransactionOf returns the transaction to which a call belongs, or nil.
func TransactionOf(ctx context.Context) *Transaction {
	t, _ := ctx.Value(transactionKey{}).(*Transaction)
	return t
}

// Base returns the state of the cluster that the transaction sees: that of its start, or of its last Rebase.
func (t *Transaction) Base() *catalog.State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.base
}

// Rebase moves the transaction to a newer state of the cluster. difference has its changes so far, as they would be
// committed in that state. No write may be running.
func (t *Transaction) Rebase(ctx context.Context, base *catalog.State, difference *catalog.Transaction) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := base
	if len(difference.Changes) > 0 {
		cmd := catalog.Command{Change: difference, Time: t.catalog.cfg.Now(), By: audit.CallersOf(ctx)}
		next, r := t.apply(base, cmd)
		if r.Err != nil {
			return r.Err
		}
		state = next
	}

	t.base = base
	t.state = state
	t.changes = difference.Changes
	for _, cmd := range difference.Changes {
		if rows, ok := cmd.Change.(*catalog.CommitSegments); ok && rows.Delete != nil {
			deletionFile := rows.Stripes[len(rows.Stripes)-1:] // the only new file
			t.log = append(t.log, catalog.Command{Change: &catalog.CommitSegments{Stripes: deletionFile}})
		}
	}
	return nil
}

type statementStateKey struct{}

// WithStatementState returns a context in which the transaction of ctx reads one of its earlier states. The scans of a
// cursor need it, because a Rebase gives the private versions of tables other numbers.
func WithStatementState(ctx context.Context, state *catalog.State) context.Context {
	return context.WithValue(ctx, statementStateKey{}, state)
}

// StateIn returns the state that a call in the transaction reads.
func (t *Transaction) StateIn(ctx context.Context) *catalog.State {
	if state, ok := ctx.Value(statementStateKey{}).(*catalog.State); ok {
		return state
	}
	return t.State()
}

// RollBackTable rolls a table back, and moves the transaction's start behind that change, because the commit adds the
// difference from the start as new rows. It must precede all other uses of the transaction. The commit conflicts with
// any version after c.IfVersion.
func (t *Transaction) RollBackTable(ctx context.Context, c *catalog.RollbackTable) error {
	if len(t.changes) > len(t.rollbacks) || c.IfVersion == 0 {
		return fault.Errorf(fault.InvalidArgument,
			"a rollback must begin its transaction, and name the table's newest version")
	}
	cmd := catalog.Command{Change: c, Time: t.catalog.cfg.Now(), By: audit.CallersOf(ctx)}
	next, r := t.apply(t.state, cmd)
	if r.Err != nil {
		return r.Err
	}

	t.base = next
	t.state = next
	t.rollbacks = append(t.rollbacks, cmd)
	t.changes = append(t.changes, catalog.Command{Change: c})
	return nil
}

// WithRollbacks returns a state of the cluster after the transaction's table rollbacks, so that it can be compared with
// Base.
func (t *Transaction) WithRollbacks(s *catalog.State) (*catalog.State, error) {
	for _, cmd := range t.rollbacks {
		next, r := t.apply(s, cmd)
		if r.Err != nil {
			return nil, r.Err
		}
		s = next
	}
	return s, nil
}

// Newest returns this node's newest catalog state, outside the transaction.
func (t *Transaction) Newest() *catalog.State { return t.catalog.View() }

// State returns the transaction's private catalog state, with its uncommitted changes.
func (t *Transaction) State() *catalog.State {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.state
}

// Log returns commands that have all files which the transaction has written and not undone. After a Rebase, these are
// more than Changes has, because a savepoint may need them.
func (t *Transaction) Log() []catalog.Command {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clip(t.log)
}

// Changes returns the commands that lead from Base to State. Do not modify them.
func (t *Transaction) Changes() []catalog.Command {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clip(t.changes)
}

// MergeLease is a transaction's lease against the merges of a table; see catalog.BlocksMerges.
type MergeLease struct {
	ID      string // for CommitSegments.Lease, so that the release needs no log entry of its own
	Release func() // is called by Transaction.End, also after a commit
}

// BlockMerges calls take, unless the transaction already has a MergeLease on the table.
func (t *Transaction) BlockMerges(table catalog.TableID, take func() (MergeLease, error)) error {
	t.leasing.Lock()
	defer t.leasing.Unlock()
	if _, isLeased := t.leases[table]; isLeased { // only this method writes the map
		return nil
	}

	lease, err := take()
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leases == nil {
		t.leases = map[catalog.TableID]MergeLease{}
	}
	t.leases[table] = lease
	return nil
}

// LeaseID returns the id of the transaction's MergeLease on a table, or "".
func (t *Transaction) LeaseID(table catalog.TableID) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.leases[table].ID
}

// AfterCommit registers a function for Committed. A rollback discards the function.
func (t *Transaction) AfterCommit(run func(context.Context)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.later = append(t.later, run)
}

// Committed calls the functions from AfterCommit. No statement may be running in the transaction.
func (t *Transaction) Committed(ctx context.Context) {
	for _, run := range t.later {
		run(ctx)
	}
}

// End releases the transaction's segment leases and its locks on deleted rows. Call it once, after the last use.
func (t *Transaction) End() {
	t.catalog.claims.release(t)
	t.mu.Lock()
	t.setEntryBytes(0)
	t.mu.Unlock()
	for _, lease := range t.leases {
		lease.Release()
	}
}

// propose applies a command to the transaction's private state.
func (t *Transaction) propose(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	if _, isRows := cmd.Change.(*catalog.CommitSegments); !isRows && ctx.Err() != nil {
		return catalog.Result{}, ctx.Err() // nothing else interrupts a statement with many changes
	}
	if _, ok := cmd.Change.(*catalog.ReserveTable); ok {
		return t.reserve(ctx, cmd)
	}
	if t.IsSerializable && t.Base().Protocol() < 2 {
		return catalog.Result{}, fault.Errorf(fault.Unsupported,
			"writes at the isolation level SERIALIZABLE need a cluster whose upgrade is finalized").
			WithHint("BEGIN ISOLATION LEVEL REPEATABLE READ; or upgrade all nodes, then: tarn cluster finalize")
	}
	if !cmd.IsTransactional() {
		return catalog.Result{}, fault.Errorf(fault.Unsupported, "this change is not possible in a transaction").
			WithHint("COMMIT, then run it")
	}
	if create, ok := cmd.Change.(*catalog.CreateTable); ok && create.Reserved == 0 {
		// The table's id must be the same after the commit.
		reserved, err := t.reserve(ctx, catalog.Command{Change: &catalog.ReserveTable{}})
		if err != nil || reserved.Err != nil {
			return reserved, err
		}
		cmd.Change = &catalog.CreateTable{CreateTable: create.CreateTable, Reserved: reserved.Reserved}
	}
	cmd.Time = t.catalog.cfg.Now()

	t.mu.Lock()
	defer t.mu.Unlock()
	local := cmd
	local.By = audit.CallersOf(ctx)
	next, r := t.applyMetered(ctx, local)
	if r.Err == nil && next != t.state {
		t.state = next
		t.record(cmd)
	}
	return r, nil
}

// record adds a command that was applied to the private state. The caller holds t.mu.
func (t *Transaction) record(cmd catalog.Command) {
	t.changes = append(t.changes, cmd)
	t.log = append(t.log, cmd)
	t.setEntryBytes(t.entryBytes + cmd.EntryBytes())
}

// EntryBytes returns the memory of the segment entries that the transaction has written.
func (t *Transaction) EntryBytes() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.entryBytes
}

// setEntryBytes also updates Catalog.UncommittedBytes. The caller holds t.mu.
func (t *Transaction) setEntryBytes(bytes int64) {
	if !t.isTrial {
		t.catalog.HoldEntries(bytes - t.entryBytes)
	}
	t.entryBytes = bytes
}

// apply applies a command to a private copy of a catalog state. It takes the Raft state machine's lock, because that
// state shares memory with the cluster's; see State.Apply.
func (t *Transaction) apply(s *catalog.State, cmd catalog.Command) (*catalog.State, catalog.Result) {
	newest := t.Newest()
	t.catalog.fsm.applying.Lock()
	defer t.catalog.fsm.applying.Unlock()
	if commit, isCommit := cmd.Change.(*catalog.CommitSegments); isCommit {
		s = s.WithPlacement(newest, commit.Stripes)
	}
	return t.catalog.fsm.applyUncommitted(s.Private(), cmd)
}

// reserve gets an unused table id from the cluster, outside the transaction.
func (t *Transaction) reserve(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	r, err := t.catalog.Propose(OutsideTransaction(ctx), cmd)
	if err != nil || r.Err != nil {
		return r, err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.state = t.state.Reserve(r.Reserved)
	return r, nil
}
