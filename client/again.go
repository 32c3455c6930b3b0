package client

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
)

// again calls f, and calls it again at another node if this one stops or cannot answer,
// once for each address, as long as f says that it may be repeated. f must use the
// context that it gets.
//
// A node that went away while it worked may have been ended by the call itself. So the
// call is marked as suspect and repeated only once.
func (c *Client) again(ctx context.Context, s *suspicion, f func(ctx context.Context) (repeatable bool, err error)) error {
	for left := len(c.dialer.addrs); ; left-- {
		at := c.dialer.address()
		reached := c.conn.GetState() == connectivity.Ready
		repeatable, err := f(s.mark(ctx))
		if !repeatable || !gone(ctx, err) && !c.passes(ctx, err) {
			return err
		}
		if reached && lost(err) && !s.first() {
			return fault.Errorf(fault.Unavailable, "the node at %s went away while it worked on this call, as another one did before; no further node gets it, because it may be the reason: %w", at, err).
				WithHint("narrow the query, and look for the reason in the logs of the nodes")
		}
		if left == 0 {
			return err
		}
		if unable(err) {
			c.dialer.skip(at)
		}
		if err := c.dialer.connect(ctx, c.conn); err != nil {
			return err
		}
	}
}

// ended makes sure that the error of a call whose ctx has ended is the error of ctx for
// errors.Is. The stream or the node may have reported another kind. Other answers of the
// node stay unchanged.
func ended(ctx context.Context, err error) error {
	why := ctx.Err()
	if err == nil || why == nil || errors.Is(err, why) {
		return err
	}
	switch fault.FromError(err).Code {
	case fault.Canceled, fault.DeadlineExceeded, fault.Unavailable:
		return fault.Errorf(fault.FromError(why).Code, "%v: %w", why, err)
	}
	return err
}

// suspicion is whether a node went away while it worked on a call.
type suspicion struct{ atomic.Bool }

// first records that a node went away, and reports whether it was the first one.
func (s *suspicion) first() bool { return !s.Swap(true) }

// mark returns a context whose calls are marked as suspect, if they are.
func (s *suspicion) mark(ctx context.Context) context.Context {
	if s.Load() {
		return metadata.AppendToOutgoingContext(ctx, wire.SuspectHeader, "1")
	}
	return ctx
}

// lost reports whether the connection broke during a call.
func lost(err error) bool {
	e := fault.FromError(err)
	return e.Code == fault.Unavailable && e.Unwrap() != nil
}

// gone reports whether err means that the node stopped or the connection broke. A node
// that stops cancels its running calls.
func gone(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	return lost(err) || fault.FromError(err).Code == fault.Canceled
}

// unable reports whether the node answered that it cannot serve any call now, for example
// because it sees no leader.
func unable(err error) bool {
	e := fault.FromError(err)
	return err != nil && e.Code == fault.Unavailable && e.Unwrap() == nil
}

// passes reports whether another node can take a call that this one was unable to serve.
func (c *Client) passes(ctx context.Context, err error) bool {
	return unable(err) && ctx.Err() == nil && len(c.dialer.addrs) > 1
}
