package api

import (
	"context"
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/metadata"
)

// maxSend limits a sent message, because many clients accept at most 4 MiB.
const maxSend = 3 << 20

// suspectSendTimeout is the send timeout for calls that may have crashed a node. It is short, because they run one at a time.
const suspectSendTimeout = 10 * time.Second

// sendTimeout returns the time limit for each send of a call.
func sendTimeout(ctx context.Context, configured time.Duration) time.Duration {
	if isSuspect(ctx) {
		return min(configured, suspectSendTimeout)
	}
	return configured
}

// noTimeout disables the send timeout between nodes, because the receiving node times out its own client.
const noTimeout = math.MaxInt64

// sender limits the duration of each send on a stream. A client that starts a scan and
// stops reading holds memory that other queries need. It is not safe for concurrent use.
type sender struct {
	ctx     context.Context
	end     context.CancelCauseFunc
	timeout time.Duration
	sent    int // bytes
}

// sendRows calls run, which sends rows on the stream of a call, and returns its error. end cancels ctx. If the node calls end,
// because a send exceeds timeout or other queries need the memory, a blocked send is abandoned and sendRows returns the reason.
// The caller must then end the gRPC call at once, which unblocks the send.
func sendRows(ctx context.Context, end context.CancelCauseFunc, timeout time.Duration, run func(*sender) error) error {
	err := run(&sender{ctx: ctx, end: end, timeout: timeout})
	if reason := endReason(ctx); err != nil && reason != nil {
		return reason
	}
	return err
}

// maxBuffered is the size in bytes up to which gRPC buffers a response without waiting for the client.
const maxBuffered = 16 << 10

// send calls write, which sends a message of the given size in bytes, and ends the query if that exceeds the send timeout. An
// abandoned write continues in the background, so its message must stay valid.
func (s *sender) send(bytes int, write func() error) error {
	s.sent += bytes
	if s.sent <= maxBuffered {
		return write()
	}

	timer := time.AfterFunc(s.timeout, func() {
		s.end(fault.Errorf(fault.DeadlineExceeded, "the client received nothing for %v; the scan was ended to free its memory", s.timeout).
			WithHint("read results without pauses, or raise --send-timeout of the node"))
	})
	defer timer.Stop()
	done := make(chan error, 1)
	go func() { done <- ordered.Guarded(write) }()

	select {
	case err := <-done:
		return err
	case <-s.ctx.Done():
	}
	if reason := endReason(s.ctx); reason != nil {
		return reason
	}
	return <-done // the client has left, and write returns soon
}

// endReason returns the error with which the node has ended a call, or nil.
func endReason(ctx context.Context) error {
	if reason, ok := errors.AsType[*fault.Error](context.Cause(ctx)); ok {
		return reason
	}
	return nil
}

// timedStream sends messages of type wire.Encoded with the timeout of a sender.
type timedStream struct {
	out    *sender
	stream flight.FlightService_DoGetServer
}

// SendMsg is like the method of grpc.ServerStream.
func (s timedStream) SendMsg(m any) error {
	return s.out.send(m.(wire.Encoded).Data.Len(), func() error { return s.stream.SendMsg(m) })
}

func sendPart(w *wire.BatchWriter, part scan.Part) error {
	if part.Batch == nil {
		return w.WriteBlock(wire.Block{Rows: part.Rows, Pages: part.Pages, Mask: part.Mask, Dictionaries: part.Dictionaries})
	}
	return sendBatch(w, part.Batch)
}

func sendBatch(w *wire.BatchWriter, batch arrow.RecordBatch) error {
	for part := range wire.Slices(batch, maxSend) {
		if err := w.Write(part, nil); err != nil {
			return err
		}
	}
	return nil
}

// sendVersion tells the client which table version it reads; 0 if the result cannot be read again at one version.
func sendVersion(stream flight.FlightService_DoGetServer, version int64) error {
	return stream.SetHeader(metadata.Pairs(wire.VersionHeader, strconv.FormatInt(version, 10)))
}
