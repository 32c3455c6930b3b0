// Package transaction keeps the open transactions of a node:
//
//	id, err := open.Begin(ctx, "ada", false)
//	ctx, leave, err := open.Enter(ctx, "ada", id)   // for each statement
//	err = open.Commit(ctx, "ada", id)
//
// A transaction sees the tables as they were when it began or was last refreshed, and its own changes. It exists only
// in the memory of its node, so it ends with the node; a [Committer] commits it. See
// docs/internals/writes.md#transactions.
package transaction

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
)

const (
	// maxOpen limits the open transactions of a user.
	maxOpen = 1000

	// maxNameBytes limits the name of a savepoint.
	maxNameBytes = 128

	// DefaultIdle is the default idle timeout for transactions.
	DefaultIdle = 15 * time.Minute
)

// Open holds the open transactions of a node. It is safe for concurrent use. Set its fields before the first use.
type Open struct {
	Catalog *replica.Catalog

	// CommitChanges commits the changes of a transaction; Discard frees the files of changes that are rolled back.
	CommitChanges func(ctx context.Context, t *replica.Transaction, id string) error
	Discard       func([]catalog.Command)

	// Rebase is Committer.Rebase. Only Refresh needs it.
	Rebase func(context.Context, *replica.Transaction) error

	// Keep, if not nil, pins the table versions of a state until release is called.
	Keep func(*catalog.State) (release func())

	// Idle is the idle timeout after which a transaction is rolled back.
	Idle time.Duration

	mu          sync.Mutex
	byID        map[string]*entry
	credentials share.Watcher
}

// entry is an open transaction.
type entry struct {
	*replica.Transaction
	id, user   string
	writer     [sha256.Size]byte // hash of wire.Begin.Writer; zero: none
	savepoints []savepoint
	failure    error // the error that has aborted the transaction, or nil
	pins       []pin
	statement  int64 // see Refresh
	unwatch    func()
	timer      *time.Timer   // rolls back the idle transaction
	running    int           // number of running statements
	done       chan struct{} // closed when no statement runs
}

// forget releases the transaction's holds and pinned versions.
func (e *entry) forget() {
	e.End()
	for _, p := range e.pins {
		p.release()
	}
	e.unwatch()
}

type savepoint struct {
	name string
	at   replica.Savepoint
}

// Begin opens a transaction for a user and returns its id. It is rolled back if the caller's credential is revoked.
func (o *Open) Begin(ctx context.Context, user string, isSerializable bool) (id string, err error) {
	t, err := o.Catalog.Begin(ctx)
	if err != nil {
		return "", err
	}
	t.IsSerializable = isSerializable

	o.mu.Lock()
	defer o.mu.Unlock()
	if o.count(user) >= maxOpen {
		return "", fault.Errorf(fault.LimitExceeded, "you have %d open transactions, which is the limit", maxOpen).
			WithHint("COMMIT or ROLLBACK some of them")
	}
	e := &entry{
		Transaction: t,
		id:          transport.NewID(t.Base().Time()) + ownerOf(user),
		user:        user,
		done:        make(chan struct{}),
	}
	close(e.done)
	o.pinBase(e)
	key := e.id // the runtime may keep a stopped timer, which must not pin the state
	abandon := func() {
		_ = contain.Call("a rollback", func() error { return o.RollBack(context.Background(), user, key) })
	}
	e.timer = time.AfterFunc(o.Idle, abandon)
	e.unwatch = o.credentials.Watch(auth.UserOf(ctx), func(error) { go abandon() })
	if o.byID == nil {
		o.byID = map[string]*entry{}
	}
	o.byID[e.id] = e
	return e.id, nil
}

// SetWriter makes a transaction the only open transaction of a user's named writer, and rolls back the previous
// transaction.
func (o *Open) SetWriter(ctx context.Context, user, id, writer string) {
	hash := sha256.Sum256([]byte(writer))
	var previous []string
	o.mu.Lock()
	for _, e := range o.byID {
		if e.id == id {
			e.writer = hash
		} else if e.user == user && e.writer == hash {
			previous = append(previous, e.id)
		}
	}
	o.mu.Unlock()
	for _, id := range previous {
		_ = o.RollBack(ctx, user, id) // it may have ended already
	}
}

// OwnerMark occurs in the ids of transactions, and in no other id. A hash of the user's name follows it, so that every
// node can tell who may fence a transaction.
const OwnerMark = "@@"

func ownerOf(user string) string {
	return fmt.Sprintf("%s%.8x", OwnerMark, sha256.Sum256([]byte(user)))
}

func (o *Open) count(user string) (n int) {
	for _, e := range o.byID {
		if e.user == user {
			n++
		}
	}
	return n
}

// find returns a user's open transaction. The caller holds o.mu.
func (o *Open) find(user, id string) (*entry, error) {
	e := o.byID[id]
	if e == nil || e.user != user {
		return nil, fault.Errorf(fault.Conflict,
			"this node has no such transaction: it has ended, its node has stopped, or it was idle for %v", o.Idle).
			WithHint("run the transaction again")
	}
	return e, nil
}

// findActive is like find, but rejects an aborted transaction.
func (o *Open) findActive(user, id string) (*entry, error) {
	e, err := o.find(user, id)
	if err == nil && e.failure != nil {
		failure := fault.FromError(e.failure)
		return nil, fault.Errorf(codeAfter(failure), "the transaction is aborted by an earlier error: %s",
			failure.Message).
			WithHint("ROLLBACK, or ROLLBACK TO a savepoint")
	}
	return e, err
}

// Abort records that a statement has failed. As in PostgreSQL, the transaction then accepts only a rollback, complete
// or to a savepoint, because its earlier statements must not be committed without the failed statement.
func (o *Open) Abort(user, id string, failure error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if e, err := o.findActive(user, id); err == nil {
		e.failure = failure
	}
}

// Enter returns the context for a statement in a transaction. Call leave when the statement has ended.
func (o *Open) Enter(ctx context.Context, user, id string) (_ context.Context, leave func(), err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e, err := o.findActive(user, id)
	if err != nil {
		return nil, nil, err
	}
	e.timer.Stop()
	if e.running == 0 {
		e.done = make(chan struct{})
	}
	e.running++
	return e.In(ctx), func() { o.leave(e) }, nil
}

func (o *Open) leave(e *entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e.running--
	if e.running == 0 {
		close(e.done)
		if o.byID[e.id] == e {
			e.timer.Reset(o.Idle)
		}
	}
}

// Commit commits a transaction atomically; see Committer.Commit for its errors. A client without an answer can
// repeat the call, also on another node.
func (o *Open) Commit(ctx context.Context, user, id string) error {
	e, err := o.end(user, id)
	if err != nil {
		return o.resolve(ctx, user, id)
	}
	defer e.forget()
	if e.failure != nil {
		o.Discard(e.Log())
		return rolledBack(fault.FromError(e.failure))
	}
	return o.commit(ctx, e.Transaction, e.id)
}

func (o *Open) commit(ctx context.Context, t *replica.Transaction, id string) error {
	err := o.CommitChanges(ctx, t, id)
	if err == nil {
		t.Committed(ctx)
	}
	return err
}

// codeAfter returns the code for the calls of a transaction that a failure has aborted. If another run may succeed,
// it is fault.Conflict, because a client may have ignored the first error, or have repeated a call that was cut off.
func codeAfter(failure *fault.Error) fault.Code {
	if failure.Code == fault.Conflict || failure.Code == fault.Canceled || failure.Retryable() {
		return fault.Conflict
	}
	return fault.InvalidArgument
}

// rolledBack returns the error for the commit of an aborted transaction.
func rolledBack(failure *fault.Error) error {
	return fault.Errorf(codeAfter(failure), "the transaction was rolled back, because a statement had failed: %s",
		failure.Message).
		WithHint("run the transaction again; to continue after an error, use SAVEPOINT and ROLLBACK TO")
}

// resolve decides the outcome of a transaction that is not open on this node. An earlier commit call may still be
// running, so it fences the transaction before it reports a failure.
func (o *Open) resolve(ctx context.Context, user, id string) error {
	if !strings.HasSuffix(id, ownerOf(user)) {
		return fault.Errorf(fault.PermissionDenied, "this user has no transaction with the id %.80q", id)
	}
	lost := fault.Errorf(fault.Conflict,
		"the transaction was not committed: its connection or node has failed, or it was idle for %v", o.Idle).
		WithHint("run the transaction again")
	if fault.IsCode(auth.CheckRoleOrUser(ctx, auth.Writer, "a commit"), fault.PermissionDenied) {
		// so it has no changes
		return lost
	}

	r, err := o.Catalog.Change(ctx, catalog.Command{Change: &catalog.Fence{BatchID: wire.BatchID{Producer: id}}})
	switch {
	case err != nil:
		return fault.Errorf(fault.OutcomeUnknown, "the outcome of the transaction is unknown: %s",
			fault.FromError(err).Message)
	case r.Duplicate:
		return nil
	}
	return lost
}

// RollBack ends a transaction and discards its changes.
func (o *Open) RollBack(_ context.Context, user, id string) error {
	e, err := o.end(user, id)
	if err != nil {
		return err
	}
	defer e.forget()
	o.Discard(e.Log())
	return nil
}

// end removes a transaction, and waits for its last statement.
func (o *Open) end(user, id string) (*entry, error) {
	o.mu.Lock()
	e, err := o.find(user, id)
	if err != nil {
		o.mu.Unlock()
		return nil, err
	}
	delete(o.byID, id)
	e.timer.Stop()
	done := e.done
	o.mu.Unlock()
	<-done
	return e, nil
}

// Save creates a named savepoint.
func (o *Open) Save(user, id, name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	e, err := o.findActive(user, id)
	if err != nil {
		return err
	}
	if len(name) > maxNameBytes {
		return fault.Errorf(fault.LimitExceeded, "a savepoint name has %d bytes; the limit is %d",
			len(name), maxNameBytes)
	}
	if len(e.savepoints) == maxOpen {
		return fault.Errorf(fault.LimitExceeded, "the transaction has %d savepoints, which is the limit", maxOpen).
			WithHint("RELEASE SAVEPOINT")
	}
	e.savepoints = append(e.savepoints, savepoint{name, e.Transaction.Save()})
	return nil
}

// RollBackTo undoes all changes since the newest savepoint with this name, and keeps that savepoint.
func (o *Open) RollBackTo(user, id, name string) error {
	o.mu.Lock()
	e, err := o.find(user, id)
	o.mu.Unlock()
	if err != nil {
		return err
	}
	e.Writes.Lock() // a canceled write may still be running
	defer e.Writes.Unlock()

	o.mu.Lock()
	defer o.mu.Unlock()
	e, i, err := o.savepoint(user, id, name)
	if err != nil {
		return err
	}
	o.Discard(e.Transaction.RollBack(e.savepoints[i].at))
	e.savepoints = e.savepoints[:i+1]
	e.failure = nil
	return nil
}

// Release removes a savepoint and all later savepoints.
func (o *Open) Release(user, id, name string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, err := o.findActive(user, id); err != nil {
		return err
	}
	e, i, err := o.savepoint(user, id, name)
	if err == nil {
		e.savepoints = e.savepoints[:i]
	}
	return err
}

func (o *Open) savepoint(user, id, name string) (*entry, int, error) {
	e, err := o.find(user, id)
	if err != nil {
		return nil, 0, err
	}
	for i := len(e.savepoints) - 1; i >= 0; i-- {
		if e.savepoints[i].name == name {
			return e, i, nil
		}
	}
	return nil, 0, fault.Errorf(fault.InvalidArgument, "savepoint %q does not exist", name).
		WithHint("SAVEPOINT %s", name)
}

// Close rolls back all transactions.
func (o *Open) Close() {
	o.mu.Lock()
	var all []*entry
	for _, e := range o.byID {
		all = append(all, e)
	}
	o.mu.Unlock()
	for _, e := range all {
		_ = o.RollBack(context.Background(), e.user, e.id) // it may have ended already
	}
}
