package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// Append adds the rows of batch to a table. When it returns, they are durable and visible
// to every scan. Columns are matched by name.
//
// Concurrent calls share commits, so use many goroutines for a high throughput. A call takes
// as long as a few fsyncs, and under load up to the table's flush interval more.
//
// If the connection breaks or the node cannot accept rows, the call is repeated at the next
// address until ctx ends. That never adds rows twice. If ctx ends first and no node can tell whether
// the rows were added, the error is fault.OutcomeUnknown.
func (c *Client) Append(ctx context.Context, table string, batch arrow.RecordBatch) (wire.Receipt, error) {
	return c.change(ctx, transport.Put{Table: table, Mode: wire.ModeAppend}, batch)
}

// Upsert is Append for a table with a primary key: new rows replace existing rows with the same key. If several clients
// write a key, the last commit wins.
func (c *Client) Upsert(ctx context.Context, table string, batch arrow.RecordBatch) (wire.Receipt, error) {
	return c.change(ctx, transport.Put{Table: table, Mode: wire.ModeUpsert, Each: true}, batch)
}

// Delete deletes the rows with the primary keys in batch, which may have other columns, too. It is as fast and as safe
// as Append.
func (c *Client) Delete(ctx context.Context, table string, batch arrow.RecordBatch) (wire.Receipt, error) {
	return c.change(ctx, transport.Put{Table: table, Mode: wire.ModeDelete, Each: true}, batch)
}

var errNoBatch = fault.Errorf(fault.InvalidArgument, "the record batch is nil")

// change sends a batch as one commit, and retries until a node responds.
func (c *Client) change(ctx context.Context, put transport.Put, batch arrow.RecordBatch) (wire.Receipt, error) {
	if err := ctx.Err(); err != nil { // otherwise the batch could be committed before its stream is canceled
		return wire.Receipt{}, fault.FromError(err)
	}
	if batch == nil {
		return wire.Receipt{}, errNoBatch
	}
	l, err := c.takeStream(put, transactionIn(ctx))
	if err != nil {
		return wire.Receipt{}, err
	}
	w := l.nextWrite()
	waited := time.Duration(0)
	for attempt := 1; ; attempt++ {
		at := c.dialer.address()
		r, err := l.send(ctx, w, batch, waited)
		if err == nil {
			c.returnStream(l)
			return r, nil
		}
		l.hangUp()
		if unable(err) {
			c.dialer.skip(at)
		}
		if !isTransient(ctx, err, attempt) || retry.Sleep(ctx, appendRetries.Backoff(attempt)) != nil {
			// which may fence the producer, so it is never used again
			outcome, err := c.resolve(ctx, w, fault.FromError(err))
			return wire.Receipt{Version: outcome.Version, Seq: w.id.Seq, Duplicate: outcome.Committed}, err
		}
		waited = time.Since(w.began)
	}
}

// isTransient reports whether an append should be sent again after err.
func isTransient(ctx context.Context, err error, attempt int) bool {
	switch e := fault.FromError(err); {
	case ctx.Err() != nil:
		return false
	case e.Code == fault.OutcomeUnknown: // the node stops, or the catalog has forgotten the producer
		return attempt < 5
	case e.Code == fault.Conflict: // a transaction cannot recover from it
		return transactionIn(ctx) == ""
	default:
		return e.Retryable() || e.Code == fault.Canceled // the node stops
	}
}

var appendRetries = retry.Policy{Delay: 20 * time.Millisecond, MaxDelay: time.Second, Jitter: true}

// producerStream is a DoPut stream for idempotent appends, with a producer id and the sequence number of its last
// batch. It sends one batch at a time, so that the node sees the numbers in order and can treat a known number as a
// committed batch.
type producerStream struct {
	c       *Client
	put     transport.Put
	within  string // id of its transaction; "": none
	last    wire.BatchID
	renewed time.Time     // when the producer got its id
	schema  *arrow.Schema // of the open stream
	stream  flight.FlightService_DoPutClient
	writer  *transport.BatchWriter
	cancel  context.CancelFunc
}

func (c *Client) takeStream(put transport.Put, within string) (*producerStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done {
		return nil, errClosed
	}
	if idle := c.streams[put]; len(idle) > 0 && within == "" {
		c.streams[put] = idle[:len(idle)-1]
		return idle[len(idle)-1], nil
	}
	return &producerStream{c: c, put: put, within: within}, nil
}

// producerAge limits how long a producer id is used, because the catalog may reject ids that are older than an hour.
const producerAge = 10 * time.Minute

// nextWrite numbers the next batch.
func (l *producerStream) nextWrite() *write {
	now := time.Now()
	if now.Sub(l.renewed) > producerAge {
		l.last = wire.BatchID{Producer: transport.NewID(now)}
		l.renewed = now
	}
	l.last.Seq++
	return &write{id: l.last, began: now}
}

func (c *Client) returnStream(l *producerStream) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.done || l.within != "" {
		l.hangUp()
		return
	}
	c.streams[l.put] = append(c.streams[l.put], l)
}

// send writes a batch to the stream, which it opens if necessary, and waits for the
// receipt. waited is the time since the first try.
func (l *producerStream) send(
	ctx context.Context, w *write, batch arrow.RecordBatch, waited time.Duration,
) (wire.Receipt, error) {
	var r wire.Receipt
	batch, err := plainFloats(batch)
	if err != nil {
		return r, err
	}
	if l.stream == nil || !l.schema.Equal(batch.Schema()) {
		l.hangUp()
		if err := l.open(batch.Schema()); err != nil {
			return r, err
		}
	}
	stop := context.AfterFunc(ctx, l.cancel) // the stream is used again, unless ctx ends during the call
	defer stop()
	id, err := json.Marshal(wire.Sent{BatchID: w.id, Waited: waited})
	if err != nil {
		return r, err
	}
	if err := l.writer.Write(batch, id); err != nil {
		return r, w.note(putError(err, l.stream))
	}
	res, err := l.stream.Recv()
	if err != nil {
		return r, w.note(err)
	}
	r, err = readReceipt(res)
	return r, w.note(err)
}

func (l *producerStream) open(s *arrow.Schema) error {
	ctx, cancel := context.WithCancel(context.Background())
	if l.within != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, transport.TransactionHeader, l.within)
	}
	stream, err := l.c.flight.DoPut(ctx)
	if err != nil {
		cancel()
		return err
	}
	w, err := newPutWriter(stream, s, l.put, false)
	if err != nil {
		cancel()
		return err
	}
	l.stream = stream
	l.cancel = cancel
	l.schema = s
	l.writer = w
	return nil
}

func (l *producerStream) hangUp() {
	if l.cancel != nil {
		l.cancel()
	}
	l.stream = nil
	l.cancel = nil
	l.writer = nil
}

func newPutWriter(
	stream flight.FlightService_DoPutClient, s *arrow.Schema, put transport.Put, keep bool,
) (*transport.BatchWriter, error) {
	cmd, err := json.Marshal(transport.Descriptor{Put: &put})
	if err != nil {
		return nil, err
	}
	w := transport.NewBatchWriter(stream, s, keep)
	w.Describe(cmd)
	return w, nil
}

// putError returns the reason for a failed write. gRPC reports only that the stream has
// ended; the reason has to be received.
func putError(err error, stream flight.FlightService_DoPutClient) error {
	if _, isStatus := status.FromError(err); !isStatus && !errors.Is(err, io.EOF) {
		// the batch cannot be encoded, and the node still waits
		return err
	}
	for {
		if _, rerr := stream.Recv(); rerr != nil {
			if e := fault.FromError(rerr); e.Code != fault.Internal {
				return e
			}
			return err
		}
	}
}
