package statement

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"google.golang.org/grpc/metadata"
)

// query is a statement's running query and its result rows. The caller must close it.
type query struct {
	*wire.RowReader
	rows *stream
}

// request returns the request for a query of the statement.
func (n *Node) request(text string) wire.Forwarded {
	r := wire.Forwarded{Statement: n.Source, Target: n.target}
	r.SQL = text
	return r
}

// generated returns the request for a query that was built from a DML statement. It sees the time of the statement.
func (n *Node) generated(query *syntax.Query) wire.Forwarded {
	r := n.request(syntax.Format(sql.FreezeTime(query, n.now)))
	r.Now = n.now
	return r
}

// inDuckDB makes a request skip the node's engine. feature is the reason, for the error if there is no tarn-sqld.
func inDuckDB(r wire.Forwarded, feature, otherwise string) wire.Forwarded {
	r.Refusal = sql.Lacks(feature).WithHint("%s", otherwise)
	return r
}

// run starts a query, with the rights of the statement's caller.
func (n *Node) run(ctx context.Context, r wire.Forwarded) (*query, error) {
	q, err := start(ctx, func(out *stream) error { return n.Query(r, out) })
	n.mayLag = n.mayLag || err != nil || !q.rows.isLocal.Load()
	return q, err
}

// each runs a generated query, and calls f for each result batch. It returns the result schema.
func (n *Node) each(ctx context.Context, r wire.Forwarded, f func(arrow.RecordBatch) error) (*arrow.Schema, error) {
	rows, err := n.run(ctx, r)
	if err != nil {
		return nil, n.withoutGenerated(err)
	}
	defer rows.close()
	return rows.Schema(), n.withoutGenerated(rows.each(n.inSlices(ctx, f)))
}

// each calls f for each remaining batch. f must retain a batch to keep it.
func (q *query) each(f func(arrow.RecordBatch) error) error {
	for {
		next, err := q.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = f(next.Batch)
		}
		if err != nil {
			return err
		}
	}
}

// sentBytes is the size of the row batches that are sent to tarn-sqld with a query.
const sentBytes = 1 << 20

// eachOver is like each, for a query that reads rows as sql.ReturnedRows. It runs once for each slice of the rows.
func (n *Node) eachOver(
	ctx context.Context, r wire.Forwarded, rows arrow.RecordBatch, f func(arrow.RecordBatch) error,
) (result *arrow.Schema, err error) {
	r = inDuckDB(r, "an expression in RETURNING or DO UPDATE", "use only plain column names in these clauses")
	r.Target = nil
	for part := range wire.Slices(rows, sentBytes) {
		r.Rows, err = encode(part)
		if err == nil {
			result, err = n.each(ctx, r, f)
		}
		if err != nil {
			return nil, err
		}
	}
	return result, nil
}

// encode serializes rows as an Arrow IPC stream.
func encode(rows arrow.RecordBatch) ([]byte, error) {
	var content bytes.Buffer
	w := ipc.NewWriter(&content, ipc.WithSchema(rows.Schema()))
	err := errors.Join(w.Write(rows), w.Close())
	return content.Bytes(), err
}

// start runs a query function in a goroutine, and returns a reader for the rows that it streams.
func start(ctx context.Context, run func(*stream) error) (*query, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	md = md.Copy()
	delete(md, wire.PagesHeader) // the rows are converted, so they must not come as stored
	ctx, cancel := context.WithCancel(metadata.NewIncomingContext(ctx, md))

	s := &stream{ctx: ctx, cancel: cancel, messages: make(chan *flight.FlightData)}
	go s.fill(func() error { return run(s) })

	rows, err := wire.NewRowReader(s, memory.DefaultAllocator)
	if err != nil {
		s.end()
		return nil, err
	}
	return &query{rows, s}, nil
}

// close cancels the query if it is still running.
func (q *query) close() {
	q.Close()
	q.rows.end()
}

// stream is an in-process DoGet stream that receives the rows of a query.
type stream struct {
	flight.FlightService_DoGetServer // nil: a query uses only the methods below

	ctx      context.Context
	cancel   context.CancelFunc
	messages chan *flight.FlightData
	err      error       // the query's error, valid once messages is closed
	isLocal  atomic.Bool // the query was planned on this node's catalog replica
}

// fill runs the query that feeds the stream.
func (s *stream) fill(run func() error) {
	cpu.GrowStack()
	defer close(s.messages)
	defer contain.Recover("the query of a statement", &s.err)
	s.err = run()
}

// end cancels the query and waits for its end.
func (s *stream) end() {
	s.cancel()
	for range s.messages {
	}
}

// Context implements grpc.ServerStream.
func (s *stream) Context() context.Context { return s.ctx }

// SetHeader implements grpc.ServerStream. Only the node's engine reports a version.
func (s *stream) SetHeader(header metadata.MD) error {
	for _, version := range header.Get(wire.VersionHeader) {
		s.isLocal.Store(version != "0")
	}
	return nil
}

// Send implements flight.FlightService_DoGetServer.
func (s *stream) Send(m *flight.FlightData) error {
	select {
	case s.messages <- m:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// SendMsg implements grpc.ServerStream, for messages of wire.BatchWriter.
func (s *stream) SendMsg(m any) error {
	data, err := wire.Codec().Marshal(m)
	if err != nil {
		return err
	}
	defer data.Free()

	decoded := &flight.FlightData{}
	if err := wire.Codec().Unmarshal(data, decoded); err != nil {
		return err
	}
	return s.Send(decoded)
}

// Recv implements flight.DataStreamReader.
func (s *stream) Recv() (*flight.FlightData, error) {
	m, ok := <-s.messages
	switch {
	case ok:
		return m, nil
	case s.err != nil:
		return nil, s.err
	}
	return nil, io.EOF
}
