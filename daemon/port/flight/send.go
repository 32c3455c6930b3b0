package flight

import (
	"context"
	"math"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/progress"
)

// suspectSendTimeout is the send timeout for calls that may have crashed a node. It is short, because they run one at a
// time.
const suspectSendTimeout = 10 * time.Second

// sendLimits are a node's limits for the results of clients.
type sendLimits struct {
	timeout time.Duration    // of each send
	catalog *replica.Catalog // for the quorum; nil: results need none
}

// betweenNodes has no limits, because the receiving node applies them to its own client.
var betweenNodes = sendLimits{timeout: math.MaxInt64}

// sender limits the duration of each send on a stream. A client that starts a scan and
// stops reading holds memory that other queries need. It is not safe for concurrent use.
type sender struct {
	sendLimits
	ctx    context.Context
	end    context.CancelCauseFunc
	sent   int // bytes
	quorum session.Quorum
}

// newSender returns the sender for a result that begins now. end cancels ctx.
func (l sendLimits) newSender(ctx context.Context, sess session.Session, end context.CancelCauseFunc) *sender {
	if sess.IsSuspect {
		l.timeout = min(l.timeout, suspectSendTimeout)
	}
	return &sender{sendLimits: l, ctx: ctx, end: end, quorum: sess.NewQuorum(l.catalog)}
}

// sendRows calls run, which sends rows on the stream of a call, and returns its error. end cancels ctx. If the node
// calls end, because a send exceeds its timeout or other queries need the memory, a blocked send is abandoned and
// sendRows returns the reason. The caller must then end the gRPC call at once, which unblocks the send.
func (l sendLimits) sendRows(
	ctx context.Context, sess session.Session, end context.CancelCauseFunc, run func(*sender) error,
) error {
	return session.OrEndReason(ctx, run(l.newSender(ctx, sess, end)))
}

// maxBuffered is the size in bytes up to which gRPC buffers a response without waiting for the client.
const maxBuffered = 16 << 10

// send calls write, which sends a message of the given size in bytes, and ends the query if that exceeds the send
// timeout. An abandoned write continues in the background, so its message must stay valid.
func (s *sender) send(bytes int, write func() error) error {
	s.sent += bytes
	if s.sent <= maxBuffered {
		return write()
	}
	if err := s.quorum.Confirm(s.ctx); err != nil {
		return err
	}

	timer := time.AfterFunc(s.timeout, func() {
		s.end(fault.Errorf(fault.DeadlineExceeded,
			"the client received nothing for %v; the scan was ended to free its memory", s.timeout).
			WithHint("read results without pauses, or raise --send-timeout of the node"))
	})
	defer timer.Stop()
	done := make(chan error, 1)
	go func() { done <- contain.Call("sending a result", write) }()

	select {
	case err := <-done:
		return err
	case <-s.ctx.Done():
	}
	if reason := session.EndReason(s.ctx); reason != nil {
		return reason
	}
	return <-done // the client has left, and write returns soon
}

// ScanFragment implements peer.ServerConfig.Scan.
func (s *Server) ScanFragment(
	ctx context.Context, request []byte, meter *progress.Meter, send func([]byte) error,
) error {
	if !s.gate.ready() {
		return ErrStarting
	}
	sess := sessionOf(ctx)
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	return betweenNodes.sendRows(ctx, sess, end, func(out *sender) error {
		return s.service.executor.Planner.ServeFragment(ctx, sess, request, meter, end, func(frame []byte) error {
			return out.send(len(frame), func() error { return send(frame) })
		})
	})
}

// AnswerStatement implements peer.ServerConfig.Statement.
func (s *Server) AnswerStatement(
	ctx context.Context, request []byte, meter *progress.Meter, send func([]byte) error,
) error {
	return s.service.executor.Planner.AnswerStatement(ctx, sessionOf(ctx), request, meter, send)
}
