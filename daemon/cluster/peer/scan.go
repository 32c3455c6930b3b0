package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/progress"
	"google.golang.org/grpc"
)

// Size limits for scan requests and results.
const (
	maxFragment = 32 << 20
	maxFrame    = 256 << 20
)

// heartbeatInterval is how often a scanning node sends a heartbeat, which also has its progress.
const heartbeatInterval = 500 * time.Millisecond

// ErrLost is wrapped by the error of a call whose node disconnected or stopped responding during the call.
var ErrLost = errors.New("the connection to the node was lost during the call")

// Scan makes a node execute its share of a distributed scan, and yields the encoded result messages, which the caller
// may keep. The last element may be an error. A node that sends nothing for ClientConfig.Stall has failed. meter, which
// may be nil, counts the rows that the node reads.
func (c *Client) Scan(ctx context.Context, node string, share []byte, meter *progress.Meter) iter.Seq2[[]byte, error] {
	return c.work(ctx, node, scanFragment, share, meter)
}

// Statement makes a node run an SQL statement in its tarn-sqld, and yields the encoded result messages as Scan does.
func (c *Client) Statement(
	ctx context.Context, node string, request []byte, meter *progress.Meter,
) iter.Seq2[[]byte, error] {
	return c.work(ctx, node, runStatement, request, meter)
}

// work makes a long-running streaming call to a node, such as a scan or a statement.
func (c *Client) work(
	ctx context.Context, node, name string, request []byte, meter *progress.Meter,
) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		remote := &remoteProgress{meter: meter}
		asked, cancel := context.WithTimeout(ctx, maxCall/2)
		defer cancel()
		silent := time.AfterFunc(c.cfg.Stall, cancel)
		defer silent.Stop()
		stream, err := c.askWork(asked, node, name, request)
		reached := err == nil
		for err == nil {
			f := new(frame)
			err = stream.RecvMsg(f)
			if err != nil {
				break
			}
			silent.Stop() // a slow consumer is not a stall of the node
			remote.read(f)
			meter.Transfer(int64(len(f.DataBody)))
			if len(f.DataBody) > 0 && !yield(f.DataBody, nil) {
				return
			}
			silent.Reset(c.cfg.Stall)
		}

		if !errors.Is(err, io.EOF) { // another node does the work again
			remote.set(progress.Usage{CPU: remote.last.CPU, BytesRead: remote.last.BytesRead})
		}
		switch {
		case errors.Is(err, io.EOF):
		case ctx.Err() == nil && asked.Err() != nil:
			yield(nil, fmt.Errorf("%w: %w", ErrLost, c.timeoutError(name)))
		case reached && isLost(fault.FromError(err)):
			yield(nil, fmt.Errorf("%w: %w", ErrLost, fault.FromError(err)))
		default:
			yield(nil, fault.FromError(err))
		}
	}
}

// remoteProgress adds the usage that another node reports for a scan or statement to the local meter.
type remoteProgress struct {
	meter *progress.Meter
	last  progress.Usage
}

// read updates the progress meter with the usage in a result message's header.
func (p *remoteProgress) read(f *frame) {
	if p.meter == nil || len(f.DataHeader) == 0 {
		return
	}
	if h, err := decode[progress.Usage](f, maxFrame); err == nil {
		p.set(h)
	}
}

func (p *remoteProgress) set(now progress.Usage) {
	added := now
	added.AddCounts(-1, p.last)
	p.meter.Add(added)
	p.last = now
}

// isLost distinguishes a lost connection from an error that the node returned.
func isLost(e *fault.Error) bool { return e.Code == fault.Unavailable && e.Unwrap() != nil }

func (c *Client) askWork(ctx context.Context, node, name string, request []byte) (grpc.ClientStream, error) {
	conn, err := c.connect(node)
	if err != nil {
		return nil, err
	}
	stream, err := conn.NewStream(
		c.withCaller(ctx, node),
		&grpc.StreamDesc{ServerStreams: true},
		method(name),
		grpc.MaxCallRecvMsgSize(maxFrame+maxHeader),
	)
	if err != nil {
		return nil, err
	}
	in, err := newFrame(empty{}, request)
	if err != nil {
		return nil, err
	}
	if err := sent(stream, stream.SendMsg(in)); err != nil {
		return nil, err
	}
	return stream, stream.CloseSend()
}

// scan executes this node's share of another node's distributed scan.
func (s *Server) scan(stream grpc.ServerStream) error {
	if s.cfg.Scan == nil {
		return fault.Errorf(fault.Unavailable, "node %s does not scan for other nodes", s.cfg.Node)
	}
	return answerWork(stream, s.cfg.Scan)
}

// statement runs an SQL statement for another node.
func (s *Server) statement(stream grpc.ServerStream) error {
	if s.cfg.Statement == nil {
		return fault.Errorf(fault.Unsupported, "node %s does not run SQL statements", s.cfg.Node)
	}
	return answerWork(stream, s.cfg.Statement)
}

// answerWork serves a long-running streaming call: it passes the request to serve, and sends heartbeats until serve
// returns.
func answerWork(
	stream grpc.ServerStream,
	serve func(ctx context.Context, request []byte, meter *progress.Meter, send func([]byte) error) error,
) error {
	if err := bounded(stream.Context()); err != nil {
		return err
	}
	in := new(frame)
	if err := stream.RecvMsg(in); err != nil {
		return err
	}
	if _, err := decode[empty](in, maxFragment); err != nil {
		return err
	}
	out := &heartbeatStream{stream: stream}
	out.meter.Start()
	stop := sync.OnceFunc(out.meter.Stop)
	defer stop()
	defer out.beat(stream.Context())()
	if err := serve(stream.Context(), in.DataBody, &out.meter, out.send); err != nil {
		return err
	}
	stop()
	return out.send(nil) // the final counts
}

// heartbeatStream is a gRPC stream that also sends heartbeats with the call's progress. It is safe for concurrent use.
type heartbeatStream struct {
	sending longlock.Mutex
	stream  grpc.ServerStream
	meter   progress.Meter // the header of each message has its usage
}

func (b *heartbeatStream) send(body []byte) error {
	b.sending.Lock()
	defer b.sending.Unlock()
	b.meter.Transfer(int64(len(body)))
	f, err := newFrame(b.meter.Usage(), body)
	if err != nil {
		return err
	}
	return b.stream.SendMsg(f)
}

// beat sends heartbeats until stop is called.
func (b *heartbeatStream) beat(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(heartbeatInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if b.send(nil) != nil {
					return // the sender of the rows gets the same error
				}
			}
		}
	}()
	return func() {
		cancel()
		if b.sending.TryLock() { // otherwise a send hangs, and ends with the stream
			b.sending.Unlock()
			<-done
		}
	}
}
