package postgres

import (
	"context"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
)

// States of a transaction, as clients see them.
const (
	idle   = 'I' // not in a transaction block
	active = 'T'
	failed = 'E' // aborted by an error; the client must send ROLLBACK
)

// transaction is the session's transaction. Outside of a block it is implicit, and ends with the Query or Sync message.
//
// It starts on the node only when a statement needs it: many clients begin blocks that they never use, and an implicit
// transaction's only statement runs in autocommit mode. At READ COMMITTED, so do all queries before the first write.
type transaction struct {
	status     byte
	started    time.Time        // of the block; zero: none
	continues  bool             // more statements may follow the running one in the implicit transaction
	node       *rpc.Transaction // nil: not begun
	written    bool             // a statement has changed tables in node
	hasQueried bool             // it is too late to change the characteristics
	part       int              // of the long INSERT that is running, from 1; 0: none
	inserts    insertRun
	before     settings
	savepoints []savepoint

	droppedOnCommit []string // the ids of temporary tables
}

// savepoint has the session's state at SAVEPOINT. The node keeps the state of the tables.
type savepoint struct {
	name     string
	settings settings
	portals  int    // session.opened
	copies   int    // of the settings, in this savepoint and the earlier ones
	onNode   string // its unique name there; "": the node's transaction had not begun
}

const (
	maxSavepoints     = 1000
	maxSettingsCopies = 100
	maxSavepointName  = 128 // bytes
)

// restart begins the next implicit transaction.
func (s *session) restart() {
	s.settings.current = s.settings.session
	s.tx = transaction{status: idle, before: s.settings}
	for _, name := range characteristics {
		s.settings.store(name, s.settings.get("default_"+name), true)
	}
	if s.isStandby() {
		s.settings.store("transaction_read_only", "on", true)
	}
	s.openedBefore = s.opened
}

// within returns a context that runs calls to the node in the session's transaction. It begins that transaction on the
// node if the statement is not its only one, and needs the transaction's snapshot or changes.
func (s *session) within(ctx context.Context) (context.Context, error) {
	hasOthers := s.tx.status == active || (s.tx.status == idle && s.tx.continues)
	s.tx.hasQueried = s.tx.hasQueried || hasOthers
	if s.tx.node == nil && hasOthers && (s.tx.written || !s.isolation().ReadsNewest()) {
		begun, err := s.node.BeginAt(ctx, s.isolation(), s.settings.get("transaction_read_only") == "on")
		if err != nil {
			return nil, err
		}
		s.tx.node = begun
	}
	switch {
	case s.tx.node == nil:
		return ctx, nil
	case s.tx.inserts.buffer != nil || s.tx.part > 0: // rows were accepted for the table as it is now
		return s.tx.node.InSameSnapshot(ctx), nil
	}
	return s.tx.node.In(ctx), nil
}

func (s *session) isolation() rpc.Isolation {
	return rpc.Isolation(s.settings.get("transaction_isolation"))
}

// commit ends the transaction, or rolls it back if it cannot be committed.
func (s *session) commit(ctx context.Context) error {
	s.closePortals(func(p *portal) bool { return !p.hold })
	if err := s.endInserts(ctx); err != nil {
		s.rollback()
		return err
	}
	if err := s.dropOnCommit(ctx); err != nil {
		s.rollback()
		return err
	}
	if s.tx.node != nil {
		if err := s.tx.node.Commit(ctx); err != nil {
			s.rollback()
			return err
		}
	}
	s.restart()
	return nil
}

// rollback ends the transaction without its changes, even if the client is gone.
func (s *session) rollback() {
	s.closePortals(func(p *portal) bool { return !p.hold || p.number > s.openedBefore })
	s.discardChanges()
	s.settings = s.tx.before
	s.restart()
}

// discardChanges rolls back the node's transaction, if it has begun.
func (s *session) discardChanges() {
	s.tx.inserts.discard()
	if s.tx.node != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), dropTime)
		defer cancel()
		_ = s.tx.node.Rollback(ctx) // on failure, the node times the transaction out
	}
	s.tx.node = nil
	s.tx.written = false
}

// abort handles an error: it rolls back an implicit transaction, and marks a block as failed.
func (s *session) abort() {
	if s.tx.status == idle {
		s.rollback()
		return
	}
	s.tx.status = failed
}

// begin starts a transaction block, or continues it after an error.
func (t *transaction) begin() {
	t.status = active
	if t.started.IsZero() {
		t.started = time.Now()
	}
}

// check rejects statements in an aborted transaction.
func (t *transaction) check() error {
	if t.status == failed {
		return errorf(failedTransaction,
			"current transaction is aborted, commands ignored until end of transaction block").
			WithHint("ROLLBACK")
	}
	return nil
}

// checkWrite rejects a command that changes tables if the transaction's characteristics forbid that.
func (s *session) checkWrite(command string) error {
	switch {
	case s.isStandby():
		return errorf(readOnlyTransaction, "cannot execute %s on a read-only standby cluster", command).
			WithHint("write to the primary cluster, or fail over: tarn backup promote")
	case s.settings.get("transaction_read_only") == "on":
		return errorf(readOnlyTransaction, "cannot execute %s in a read-only transaction", command).
			WithHint("BEGIN READ WRITE, or SET default_transaction_read_only = off")
	}
	return nil
}

var errNoBlock = errorf(noActiveTransaction, "savepoints can only be used in transaction blocks").WithHint("BEGIN")

// save makes a savepoint.
func (s *session) save(ctx context.Context, name string) error {
	switch {
	case s.tx.status == idle:
		return errNoBlock
	case len(name) > maxSavepointName:
		return errorf(limitExceeded, "a savepoint name has %d bytes; the limit is %d", len(name), maxSavepointName)
	case len(s.tx.savepoints) == maxSavepoints:
		return errorf(limitExceeded, "a transaction can have at most %d savepoints", maxSavepoints).
			WithHint("RELEASE SAVEPOINT %s", s.tx.savepoints[0].name)
	}
	copies := s.tx.copiesWith(s.settings)
	if copies > maxSettingsCopies {
		return errorf(limitExceeded, "at most %d savepoints can have different settings", maxSettingsCopies).
			WithHint("RELEASE SAVEPOINT %s", s.tx.savepoints[0].name)
	}

	if _, err := s.within(ctx); err != nil {
		return err
	}
	saved := savepoint{name: strings.Clone(name), settings: s.settings, portals: s.opened, copies: copies}
	if s.tx.node != nil {
		saved.onNode = strconv.Itoa(len(s.tx.savepoints))
		if err := s.tx.node.Save(ctx, saved.onNode); err != nil {
			return err
		}
	}
	s.tx.savepoints = append(s.tx.savepoints, saved)
	return nil
}

// copiesWith returns how many different settings the savepoints keep in memory if the next one has the given settings.
func (t *transaction) copiesWith(next settings) int {
	if len(t.savepoints) == 0 {
		return 1
	}
	last := t.savepoints[len(t.savepoints)-1]
	if reflect.ValueOf(last.settings.current).UnsafePointer() == reflect.ValueOf(next.current).UnsafePointer() {
		return last.copies
	}
	return last.copies + 1
}

// release forgets a savepoint and all later ones.
func (s *session) release(ctx context.Context, name string) error {
	i, err := s.tx.find(name)
	if err != nil {
		return err
	}
	released := s.tx.savepoints[i:]
	s.tx.savepoints = s.tx.savepoints[:i]
	for _, saved := range released {
		if saved.onNode != "" {
			return s.tx.node.Release(ctx, saved.onNode)
		}
	}
	return nil
}

// rollbackTo rolls back to a savepoint, which also recovers an aborted transaction.
func (s *session) rollbackTo(ctx context.Context, name string) error {
	i, err := s.tx.find(name)
	if err != nil {
		return err
	}
	saved := s.tx.savepoints[i]
	s.closePortals(func(p *portal) bool { return p.started > saved.portals })
	s.tx.inserts.discard() // all earlier rows were sent before the savepoint
	if saved.onNode == "" {
		s.discardChanges()
	} else if err := s.tx.node.RollbackTo(ctx, saved.onNode); err != nil {
		return err
	}

	s.tx.savepoints = s.tx.savepoints[:i+1]
	s.tx.begin()
	s.settings = saved.settings
	return nil
}

// find returns the index of the latest savepoint with a name.
func (t *transaction) find(name string) (int, error) {
	if t.status == idle {
		return 0, errNoBlock
	}
	for i, saved := range slices.Backward(t.savepoints) {
		if saved.name == name {
			return i, nil
		}
	}
	return 0, errorf(invalidSavepoint, "savepoint %q does not exist", name)
}
