// Package action connects the actions of package wire to their handlers, and has the steps that handlers share: the
// lookup of a table, the commit of a command, and a checkpoint. Each package registers the actions that it implements,
// and a port dispatches to them by name.
package action

import (
	"context"
	"encoding/json"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// Handler runs an action. body is the request in JSON.
type Handler func(ctx context.Context, sess session.Session, body []byte) (any, error)

// Handlers has the handler of each action, by name.
type Handlers map[string]Handler

// Handle registers the handler of an action. The compiler checks its request and response types.
func Handle[Request, Response any](
	h Handlers, action wire.Action[Request, Response], f func(context.Context, Request) (Response, error),
) {
	HandleInSession(h, action, WithoutSession(f))
}

// WithoutSession adapts a handler that needs no settings of the session.
func WithoutSession[Request, Response any](
	f func(context.Context, Request) (Response, error),
) SessionHandler[Request, Response] {
	return func(ctx context.Context, _ session.Session, req Request) (Response, error) { return f(ctx, req) }
}

// SessionHandler runs an action that depends on the session, as a query or a commit under a statement id does.
type SessionHandler[Request, Response any] = func(context.Context, session.Session, Request) (Response, error)

// HandleInSession is Handle for a SessionHandler.
func HandleInSession[Request, Response any](
	h Handlers, action wire.Action[Request, Response], f SessionHandler[Request, Response],
) {
	h[action.Name] = func(ctx context.Context, sess session.Session, body []byte) (any, error) {
		var req Request
		if err := Decode(body, &req); err != nil {
			return nil, err
		}
		return f(ctx, sess, req)
	}
}

// HandleOutsideTransactions is HandleInSession for an action that cannot be part of a transaction.
func HandleOutsideTransactions[Request, Response any](
	h Handlers, action wire.Action[Request, Response], f SessionHandler[Request, Response],
) {
	HandleInSession(h, action, func(ctx context.Context, sess session.Session, req Request) (res Response, _ error) {
		if err := CheckNoTransaction(sess); err != nil {
			return res, err
		}
		return f(ctx, sess, req)
	})
}

// CheckNoTransaction rejects an operation that cannot be part of a transaction, if the session has one.
func CheckNoTransaction(sess session.Session) error {
	if sess.TransactionID != "" {
		return fault.Errorf(fault.Unsupported,
			"operations on buckets, objects and named versions, and Iceberg commits, cannot be part of a transaction")
	}
	return nil
}

// Do runs an action for another port than Flight. Its handler must check the caller's grants; see
// wire.ActionInfo.ByGrants.
func (h Handlers) Do(ctx context.Context, name string, request any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	_, err = h[name](ctx, session.Default(ctx), body)
	return err
}
