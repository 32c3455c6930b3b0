package rpc

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
)

// WithCallReuse makes consecutive queries with small results share a call, which makes a lookup by key cheaper. The
// node then learns of a query's deadline only when it has passed. Writes and transactions always have their own calls.
func WithCallReuse() Option { return func(s *settings) { s.reuse = true } }

// exchangeIdleTime is how long an unused DoExchange call stays open, because it counts toward the node's limit on
// calls.
const exchangeIdleTime = time.Second

// exchange is a DoExchange call, which runs one query at a time. Package wire describes the messages.
type exchange struct {
	stream  flight.FlightService_DoExchangeClient // nil: not started
	ctx     context.Context
	cancel  context.CancelFunc
	headers metadata.MD
	at      *string     // dialer.at before the start, which identifies the connection
	expiry  *time.Timer // runs while the call is idle
}

// resultStream has the messages of a result, and its transport.VersionHeader once the first message has arrived.
type resultStream interface {
	flight.DataStreamReader
	Header() (metadata.MD, error)
}

// get sends a ticket, in a reused call if that is possible. The caller must cancel ctx.
func (c *Client) get(ctx context.Context, ticket []byte) (resultStream, error) {
	headers, _ := metadata.FromOutgoingContext(ctx)
	needsOwnCall := slices.ContainsFunc(transport.DoGetHeaders, func(name string) bool { return headers[name] != nil })
	if !c.reuse || ctx.Err() != nil || needsOwnCall {
		return c.flight.DoGet(ctx, &flight.Ticket{Ticket: ticket})
	}

	call := c.takeExchange(headers)
	result := &exchangeResult{c: c, call: call, detach: context.AfterFunc(ctx, call.cancel)}
	if call.stream == nil {
		var err error
		call.stream, err = c.flight.DoExchange(call.ctx)
		if err != nil {
			return nil, err
		}
	}
	if err := call.stream.SendMsg(transport.Encoded{}.WithMetadata(ticket)); err != nil && err != io.EOF {
		// after io.EOF, Recv has the error
		return nil, err
	}
	return result, nil
}

// takeExchange returns the idle call if it has the same headers and is on the current connection, or else a call that
// is not started.
func (c *Client) takeExchange(headers metadata.MD) *exchange {
	at := c.dialer.at.Load()
	if idle := c.idle.Swap(nil); idle != nil && idle.expiry.Stop() {
		isConnected := idle.at == at && c.conn.GetState() == connectivity.Ready
		if isConnected && maps.EqualFunc(idle.headers, headers, slices.Equal) {
			return idle
		}
		idle.cancel()
	}
	ctx, cancel := context.WithCancel(metadata.NewOutgoingContext(context.Background(), headers))
	return &exchange{ctx: ctx, cancel: cancel, headers: headers, at: at}
}

// exchangeResult is the resultStream of a query in a DoExchange call.
type exchangeResult struct {
	c      *Client
	call   *exchange   // nil after the end of the result
	detach func() bool // keeps the query's context from canceling the call
	header metadata.MD
}

// Header implements resultStream.
func (r *exchangeResult) Header() (metadata.MD, error) { return r.header, nil }

// Recv implements resultStream. At the end of the result, the call becomes the client's idle call.
func (r *exchangeResult) Recv() (*flight.FlightData, error) {
	if r.call == nil {
		return nil, io.EOF
	}
	m, err := r.call.stream.Recv()
	switch {
	case err != nil:
		return nil, err
	case transport.IsEndOfResult(m):
		if r.detach() {
			r.call.expiry = time.AfterFunc(exchangeIdleTime, r.call.cancel)
			r.c.idle.Store(r.call) // an earlier idle call expires
		}
		r.call = nil
		return nil, io.EOF
	case r.header == nil:
		version, reads, hasReads := strings.Cut(string(m.AppMetadata), " ")
		r.header = metadata.MD{transport.VersionHeader: {version}}
		if hasReads {
			r.header.Set(transport.ReadsHeader, reads)
		}
	}
	return m, nil
}
