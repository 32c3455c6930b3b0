package api

import (
	"context"
	"errors"
	"math"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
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
// stops reading holds memory that other queries need.
type sender struct {
	timeout time.Duration
	timer   *time.Timer
}

// sendRows calls run, which sends rows on the stream of a call, and returns its error. end cancels ctx. If the node calls end,
// because a send exceeds timeout or other queries need the memory, sendRows returns early. The caller must then end the gRPC
// call at once, which unblocks the send and run.
func sendRows(ctx context.Context, end context.CancelCauseFunc, timeout time.Duration, run func(*sender) error) error {
	s := &sender{timeout: timeout}
	s.timer = time.AfterFunc(timeout, func() {
		end(fault.Errorf(fault.DeadlineExceeded, "the client received nothing for %v; the scan was ended to free its memory", timeout).
			WithHint("read results without pauses, or raise --send-timeout of the node"))
	})
	s.timer.Stop()
	done := make(chan error, 1)
	go func() {
		defer func() {
			if v := recover(); v != nil {
				done <- fault.Errorf(fault.Internal, "internal error in the scan: %v\n%s", v, debug.Stack())
			}
		}()
		done <- run(s)
	}()

	select {
	case err := <-done:
		if reason := endReason(ctx); err != nil && reason != nil {
			return reason
		}
		return err
	case <-ctx.Done():
	}

	if reason := endReason(ctx); reason != nil {
		return reason
	}
	return <-done // the client has left, and run returns soon
}

// endReason returns the error with which the node has ended a call, or nil.
func endReason(ctx context.Context) error {
	if reason, ok := errors.AsType[*fault.Error](context.Cause(ctx)); ok {
		return reason
	}
	return nil
}

// send calls one, which sends a message to the client, and ends the query if that exceeds the send timeout.
func (s *sender) send(one func() error) error {
	s.timer.Reset(s.timeout)
	defer s.timer.Stop()
	return one()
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
