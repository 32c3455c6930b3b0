// Package session describes on whose behalf, and with which settings, a node runs a request.
//
// A port builds a [Session] from its own protocol, and a background job from the owner of its work. The SQL layer and
// the services pass it as an argument. The catalog and the write path know no settings, but they authorize, audit and
// apply each change by its caller and its transaction. So an entry point binds these two to the context, once, with
// [Session.Bind], and no function below it can forget them. From there on the context decides: a view that runs as its
// owner, for example, derives a context with another caller.
//
// The zero Session has no rights.
package session

import (
	"context"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

// Session is the caller of a request, with its transaction and settings. It is a value: a change affects only the copy.
type Session struct {
	// Caller and Transaction are for Bind. Transaction is nil outside a transaction.
	Caller      auth.Actor
	Transaction *replica.Transaction

	// TransactionID names the transaction for tarn-sqld. It is "" for an implicit one.
	TransactionID string

	StatementID string        // as the client has sent it; see ScopedStatementID
	Waited      time.Duration // since the first attempt of the statement
	QuotaUser   string        // whose quota a scan uses, if the caller is another node
	TimeZone    string        // for a statement that names none
	Archived    string        // the mode for archived rows, such as wire.ArchivedSkip

	IsDryRun     bool // a write only counts its rows
	IsSuspect    bool // a node has died during an earlier attempt of the request
	IsDiagnostic bool // the result is sent even if the node has no quorum

	// MayNameHidden lets a query name segments without visible rows, because it finds out whether they have any.
	MayNameHidden bool

	state func() (*catalog.State, error) // nil: each call of State reads the catalog
}

// Func is work in a session that is bound to the context.
type Func = func(context.Context, Session) error

// Default returns a session with the default settings, for the caller and the transaction that ctx is bound to.
func Default(ctx context.Context) Session {
	return Session{Caller: auth.ActorOf(ctx), Transaction: replica.TransactionOf(ctx)}
}

// Bind moves the session's caller and transaction into a context, in place of those that ctx has. The returned session
// has neither, so binding it again cannot undo a later change of the caller, such as to the owner of a view.
func (s Session) Bind(ctx context.Context) (context.Context, Session) {
	if s.Caller != auth.ActorOf(ctx) {
		ctx = s.Caller.In(ctx)
	}
	if s.Transaction != replica.TransactionOf(ctx) {
		ctx = s.Transaction.In(ctx)
	}
	s.Caller = auth.Actor{}
	s.Transaction = nil
	return ctx, s
}

// WithArchived overrides the client's mode for archived rows, also in tarn-sqld.
func (s Session) WithArchived(mode string) Session {
	s.Archived = mode
	return s
}

// WithOneState returns a session in which State reads the catalog at most once, because a read may cost a round trip to
// the leader.
func (s Session) WithOneState(ctx context.Context, c *replica.Catalog) Session {
	s.state = sync.OnceValues(func() (*catalog.State, error) { return c.Read(ctx) })
	return s
}

// WithState returns a session in which State returns state.
func (s Session) WithState(state *catalog.State) Session {
	s.state = func() (*catalog.State, error) { return state, nil }
	return s
}

// State returns the catalog state that a query reads.
func (s Session) State(ctx context.Context, c *replica.Catalog) (*catalog.State, error) {
	if s.state != nil {
		return s.state()
	}
	return c.Read(ctx)
}
