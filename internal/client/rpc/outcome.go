package rpc

import (
	"cmp"
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

// resolveTimeout limits the wait for the outcome of an unanswered write. It applies even after the call's context has
// ended.
const resolveTimeout = 5 * time.Second

// write tracks the attempts of one write. If one of them is in doubt, no later error shows that the write has failed.
type write struct {
	id      wire.BatchID
	began   time.Time
	inDoubt bool
}

func newWrite() *write {
	now := time.Now()
	return &write{id: wire.BatchID{Producer: transport.NewID(now), Seq: 1}, began: now}
}

// note records and returns the result of an attempt that may have reached a node.
func (w *write) note(err error) error {
	w.inDoubt = w.inDoubt || (err != nil && !isRejection(err))
	return err
}

// isRejection reports whether err is a node's answer that an attempt has had no effect.
func isRejection(err error) bool {
	switch e := fault.FromError(err); e.Code {
	case fault.OutcomeUnknown, fault.Canceled, fault.DeadlineExceeded, fault.Internal:
		return false
	default:
		return e.Unwrap() == nil // otherwise it is an error of the connection
	}
}

// resolve decides the outcome of a write whose last attempt has failed with err. It returns no error if the write was
// committed.
func (c *Client) resolve(ctx context.Context, w *write, err error) (wire.Outcome, error) {
	if !w.inDoubt {
		return wire.Outcome{}, ended(ctx, err)
	}
	if transactionIn(ctx) != "" {
		return wire.Outcome{}, c.abort(ctx, err)
	}

	outcome, unknown := c.fence(ctx, w)
	switch {
	case unknown != nil:
		return outcome, unknownOutcome(ctx, err, "tarn table history TABLE shows whether the write was committed")
	case outcome.Committed:
		return outcome, nil
	}
	return outcome, notCommitted(ctx, err)
}

// fence prevents the commit of a write, unless it has been committed.
func (c *Client) fence(ctx context.Context, w *write) (wire.Outcome, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resolveTimeout)
	defer cancel()
	return Call(ctx, c, wire.ActionResolve, wire.Sent{BatchID: w.id, Waited: time.Since(w.began)})
}

// abort prevents the commit of the transaction of ctx, because a write that has failed with err may be part of it.
func (c *Client) abort(ctx context.Context, err error) error {
	err = notCommitted(ctx, err)
	c.aborted.Store(transactionIn(ctx), err)
	return err
}

// lingering returns ctx or, if it has ended, a context for fetching the result of a committed write.
func lingering(ctx context.Context) context.Context {
	if ctx.Err() == nil {
		return ctx
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	time.AfterFunc(resolveTimeout, cancel)
	return ctx
}

// notCommitted returns the error for a write that has failed with err, and can no longer be committed.
func notCommitted(ctx context.Context, err error) error {
	if fault.IsCode(err, fault.OutcomeUnknown) {
		err = fault.Errorf(fault.Unavailable, "the node could not complete the write; nothing was committed").
			WithHint("run it again")
	}
	return ended(ctx, err)
}

// unknownOutcome returns the error for a write that has failed with err, and may still have been committed.
func unknownOutcome(ctx context.Context, err error, hint string) error {
	e := fault.FromError(err)
	if e.Code == fault.OutcomeUnknown {
		return e.WithHint("%s", cmp.Or(e.Hint, hint))
	}
	return fault.Errorf(fault.OutcomeUnknown, "the outcome is unknown: %w",
		cmp.Or(ctx.Err(), error(e.WithHint("").WithState("")))).
		WithHint("%s", hint)
}
