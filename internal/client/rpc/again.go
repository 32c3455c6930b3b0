package rpc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// again calls f, and retries it on another node if the current node stops or is unavailable: once for each address, as
// long as f reports that it is repeatable. f must use the context that it gets.
//
// If a node dies during the call, the call may have crashed it. So the call is marked as suspect and retried only once.
func (c *Client) again(
	ctx context.Context, s *suspicion, f func(ctx context.Context) (repeatable bool, err error),
) error {
	for left := len(c.dialer.addrs); ; left-- {
		at := c.dialer.address()
		var isSent atomic.Bool
		repeatable, err := f(context.WithValue(s.mark(ctx), sentKey{}, &isSent))
		if !repeatable || (!gone(ctx, err) && !c.passes(ctx, err)) {
			return err
		}
		if isSent.Load() && lost(err) && !s.first() {
			return fault.Errorf(fault.Unavailable, "the node at %s is the second node that died during this call; "+
				"the call is not retried, because it may be the cause: %w", c.dialer.address(), err).
				WithHint("narrow the query, and look for the cause in the node logs")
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

// sentKey is the context key of an *atomic.Bool that is set when a call gets a connection to a node. The state of the
// grpc.ClientConn cannot tell that, because it stays ready for a moment after its connection has broken.
type sentKey struct{}

func noteSent(ctx context.Context) {
	if isSent, isWanted := ctx.Value(sentKey{}).(*atomic.Bool); isWanted {
		isSent.Store(true)
	}
}

// noteSentStream is a grpc.StreamClientInterceptor; see sentKey.
func noteSentStream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	if err == nil {
		noteSent(ctx)
	}
	return stream, err
}

// noteSentUnary is a grpc.UnaryClientInterceptor; see sentKey.
func noteSentUnary(
	ctx context.Context, method string, req, res any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	var node peer.Peer
	err := invoke(ctx, method, req, res, conn, append(slices.Clip(options), grpc.Peer(&node))...)
	if node.Addr != nil {
		noteSent(ctx)
	}
	return err
}

// ended makes errors.Is find the error of ctx if ctx has ended, even if the stream or the node reported the
// cancellation with another code. Other errors are returned unchanged.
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

// suspicion records whether a node has died during a call, which may therefore have caused the crash.
type suspicion struct{ atomic.Bool }

// first records that a node has died during the call, and reports whether it is the first node to die.
func (s *suspicion) first() bool { return !s.Swap(true) }

// mark adds a header (transport.SuspectHeader) to ctx if a node has died during the call, so that the next node
// isolates the retry.
func (s *suspicion) mark(ctx context.Context) context.Context {
	if s.Load() {
		return metadata.AppendToOutgoingContext(ctx, transport.SuspectHeader, "1")
	}
	return ctx
}

// lost reports whether the connection broke during a call.
func lost(err error) bool {
	e := fault.FromError(err)
	return e.Code == fault.Unavailable && e.Unwrap() != nil
}

// gone reports whether err means that the node stopped or the connection broke. A node
// that stops cancels its running calls, or cannot tell their outcome.
func gone(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil || fault.FromError(err).State == wire.Killed {
		return false
	}
	return lost(err) || fault.IsCode(err, fault.Canceled) || fault.IsCode(err, fault.OutcomeUnknown)
}

// unable reports whether the node answered that it cannot serve any call now, for example
// because it sees no leader.
func unable(err error) bool {
	e := fault.FromError(err)
	return err != nil && e.Code == fault.Unavailable && e.Unwrap() == nil
}

// isStarting reports whether a node has rejected a call before it could have any effect.
func isStarting(err error) bool {
	return unable(err) && strings.HasPrefix(fault.FromError(err).Message, wire.Starting)
}

// passes reports whether a call can fail over to another node after the current node was unavailable.
func (c *Client) passes(ctx context.Context, err error) bool {
	return unable(err) && ctx.Err() == nil && len(c.dialer.addrs) > 1
}
