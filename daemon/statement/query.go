package statement

import (
	"context"
	"io"
	"runtime/debug"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc/metadata"
)

// query is a statement's running query and its result rows. The caller must close it.
type query struct {
	*wire.RowReader
	rows *stream
}

// run starts a query, with the rights of the statement's caller.
func (n *Node) run(ctx context.Context, text string, refusal error) (*query, error) {
	return start(ctx, func(out *stream) error { return n.Query(n.request(text, refusal, n.given), out) })
}

// request returns the request for a query of the statement. rows is an Arrow IPC stream that the query reads as
// sql.ReturnedRows, or nil.
func (n *Node) request(text string, refusal error, rows []byte) wire.Forwarded {
	r := wire.Forwarded{Statement: n.Source, Target: n.target, Rows: rows}
	r.SQL = text
	if rows != nil {
		refusal = fault.Errorf(fault.Unsupported, "expressions in RETURNING and DO UPDATE SET need tarn-sqld").WithHint("use only plain column names in these clauses")
	}
	if refusal != nil {
		r.Refusal = fault.FromError(refusal)
	}
	return r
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
	err      error // the query's error, valid once messages is closed
}

// fill runs the query that feeds the stream.
func (s *stream) fill(run func() error) {
	defer close(s.messages)
	defer func() {
		if v := recover(); v != nil {
			s.err = fault.Errorf(fault.Internal, "internal error in the query of the statement: %v\n%s", v, debug.Stack())
		}
	}()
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

// SetHeader implements grpc.ServerStream. The header is ignored.
func (s *stream) SetHeader(metadata.MD) error { return nil }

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
