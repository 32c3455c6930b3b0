package resultset

import (
	"context"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Runner runs a query that the node has generated, with the rights of the caller of ctx, and writes its result to out.
type Runner func(ctx context.Context, sess session.Session, request transport.Forwarded, out Sink) error

// Rows is the result of a running query. The caller must close it. It is not safe for concurrent use.
type Rows struct {
	pipe    *pipe
	cancel  context.CancelFunc
	version int64
	columns *arrow.Schema
	decoder *transport.RowReader // for the messages of tarn-sqld; nil: the engine runs the query
}

// Start runs a query until its columns are known. The query then computes its next batch while the caller uses one.
func (run Runner) Start(ctx context.Context, sess session.Session, request transport.Forwarded) (*Rows, error) {
	ctx, cancel := context.WithCancel(ctx)
	r := &Rows{pipe: &pipe{items: make(chan item)}, cancel: cancel}
	go r.pipe.fill(func() error { return run(ctx, sess, request, r.pipe) })

	if err := r.readColumns(); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Rows) readColumns() error {
	first, err := r.pipe.next()
	if err != nil {
		return err
	}
	r.version = first.version
	r.columns = first.columns
	if r.columns != nil {
		return nil
	}

	r.decoder, err = transport.NewRowReader(r.pipe, memory.DefaultAllocator)
	if err != nil {
		return err
	}
	r.columns = r.decoder.Schema()
	return nil
}

// Schema returns the columns of the result.
func (r *Rows) Schema() *arrow.Schema { return r.columns }

// IsLocal reports whether the query is known to be planned on this node's catalog replica.
func (r *Rows) IsLocal() bool { return r.version != 0 }

// Each calls f for each remaining batch. f must retain a batch to keep it.
func (r *Rows) Each(f func(arrow.RecordBatch) error) error {
	for {
		batch, err := r.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := f(batch); err != nil {
			return err
		}
	}
}

func (r *Rows) next() (arrow.RecordBatch, error) {
	if r.decoder != nil {
		rows, err := r.decoder.Next()
		return rows.Batch, err
	}
	it, err := r.pipe.next()
	if err == nil && it.batch == nil { // see pipe.Write
		return r.next()
	}
	return it.batch, err
}

// Close cancels the query if it is still running, and waits for its end.
func (r *Rows) Close() {
	if r.decoder != nil {
		r.decoder.Close()
	}
	r.cancel()
	for range r.pipe.items {
	}
}

// pipe is the Sink from which Rows reads.
type pipe struct {
	ctx   context.Context // from Begin
	items chan item
	err   error // of the query, valid once items is closed
}

// item is the start of a result, a batch of the engine, or a message of tarn-sqld.
type item struct {
	version int64
	columns *arrow.Schema
	batch   arrow.RecordBatch
	message *flight.FlightData
}

// fill runs the query that feeds the pipe.
func (p *pipe) fill(run func() error) {
	cpu.GrowStack()
	defer close(p.items)
	defer contain.Recover("the query of a statement", &p.err)
	p.err = run()
}

// Pages implements Sink. The reader converts the rows, so they must not come as stored.
func (p *pipe) Pages() format.Features { return 0 }

// Begin implements Sink.
func (p *pipe) Begin(ctx context.Context, version int64, columns *arrow.Schema) error {
	p.ctx = ctx
	return p.put(item{version: version, columns: columns})
}

// Write implements Sink. After a large row it waits until the reader asks for the next batch, so that the query
// accounts for the row while the reader uses it.
func (p *pipe) Write(part scan.Part) error {
	for batch := range transport.Slices(part.Batch, transport.WideLimit(part.Batch, MaxBatchBytes)) {
		batch.Retain() // the reader uses it after Write has returned
		err := p.put(item{batch: batch})
		if err == nil && batch.NumRows() == 1 && schema.BatchBytes(batch) > MaxBatchBytes {
			err = p.put(item{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Forward implements Sink.
func (p *pipe) Forward(m *flight.FlightData) error { return p.put(item{message: m}) }

// End implements Sink.
func (p *pipe) End() error { return nil }

func (p *pipe) put(it item) error {
	select {
	case p.items <- it:
		return nil
	case <-p.ctx.Done():
		return session.OrEndReason(p.ctx, p.ctx.Err())
	}
}

// next returns the next item, the query's error, or io.EOF.
func (p *pipe) next() (item, error) {
	it, ok := <-p.items
	switch {
	case ok:
		return it, nil
	case p.err != nil:
		return item{}, p.err
	}
	return item{}, io.EOF
}

// Recv implements flight.DataStreamReader, for the decoder.
func (p *pipe) Recv() (*flight.FlightData, error) {
	it, err := p.next()
	return it.message, err
}
