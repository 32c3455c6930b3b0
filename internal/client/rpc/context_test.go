package rpc_test

import (
	"context"
	"errors"
	"io"
	"iter"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
)

// endable is a context that ends when the test says so, also by its deadline.
type endable struct {
	context.Context
	done chan struct{}
	once sync.Once
	why  error
}

func newEndable(t *testing.T, why error) *endable {
	return &endable{Context: t.Context(), done: make(chan struct{}), why: why}
}

func (e *endable) end()                  { e.once.Do(func() { close(e.done) }) }
func (e *endable) Done() <-chan struct{} { return e.done }

func (e *endable) Err() error {
	select {
	case <-e.done:
		return e.why
	default:
		return nil
	}
}

// silent is a node that accepts calls and never responds.
type silent struct {
	flight.BaseFlightServer
	called chan struct{}
	rows   *liar // sends the first rows of a result; nil: no rows are sent
}

func (s *silent) wait(ctx context.Context) error {
	select {
	case s.called <- struct{}{}:
	case <-ctx.Done():
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s *silent) DoAction(_ *flight.Action, stream flight.FlightService_DoActionServer) error {
	return s.wait(stream.Context())
}

func (s *silent) GetSchema(ctx context.Context, _ *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	return nil, s.wait(ctx)
}

func (s *silent) Handshake(stream flight.FlightService_HandshakeServer) error {
	return s.wait(stream.Context())
}

func (s *silent) DoExchange(stream flight.FlightService_DoExchangeServer) error {
	return s.wait(stream.Context())
}

func (s *silent) DoPut(stream flight.FlightService_DoPutServer) error {
	return s.wait(stream.Context())
}

func (s *silent) DoGet(ticket *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	if s.rows != nil {
		if err := s.rows.DoGet(ticket, stream); err != nil {
			return err
		}
	}
	return s.wait(stream.Context())
}

func startSilent(t *testing.T, rows *liar) (addr string, called chan struct{}) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	node := &silent{called: make(chan struct{}, 10), rows: rows}
	s := grpc.NewServer(grpc.ForceServerCodecV2(transport.Codec()))
	flight.RegisterFlightServiceServer(s, node)
	go s.Serve(listener)
	t.Cleanup(s.Stop)
	return listener.Addr().String(), node.called
}

var endings = []error{context.Canceled, context.DeadlineExceeded}

// TestCallsEndWithTheirContext calls every method of the client that takes a context. Whether the context
// ends before the call or while the node works on it, the error is that of the context.
func TestCallsEndWithTheirContext(t *testing.T) {
	t.Parallel()
	var running sync.WaitGroup // all at once, because each write first waits in vain for its outcome
	for _, why := range endings {
		for name := range calls(nil) {
			addr, called := startSilent(t, nil)
			call := calls(dial(t, addr))[name]
			running.Go(func() { checkEnds(t, name, call, called, why) })
		}
	}
	running.Wait()
}

// checkEnds ends a call's context once the node is called, and then repeats the call.
func checkEnds(t *testing.T, name string, call func(context.Context) error, called <-chan struct{}, why error) {
	ctx := newEndable(t, why)
	returned := make(chan struct{})
	go func() {
		select {
		case <-called:
		case <-returned: // without a call of the node
		}
		ctx.end()
	}()
	err := call(ctx)
	close(returned)
	if !errors.Is(err, why) {
		t.Errorf("%s, during the call: got %v; want %v", name, err, why)
	}

	ctx.end()
	if err := call(ctx); !errors.Is(err, why) {
		t.Errorf("%s, before the call: got %v; want %v", name, err, why)
	}
}

// calls returns the methods of c that take a context, by name. Their other arguments are the simplest that
// reach a node.
func calls(c *rpc.Client) map[string]func(context.Context) error {
	one := func(yield func(arrow.RecordBatch, error) bool) { yield(ids(0, 1), nil) }
	arguments := map[reflect.Type]reflect.Value{}
	for _, v := range []any{
		&expr.Query{Table: "t"}, wire.NextValues{Count: 1}, iter.Seq2[arrow.RecordBatch, error](one),
		wire.ScanPart{Query: expr.Query{IsPart: true}, Ranges: []wire.ScanRange{{}}},
	} {
		arguments[reflect.TypeOf(v)] = reflect.ValueOf(v)
	}
	arguments[reflect.TypeFor[arrow.RecordBatch]()] = reflect.ValueOf(ids(0, 1))
	arguments[reflect.TypeFor[io.Reader]()] = reflect.ValueOf(strings.NewReader(""))

	all := map[string]func(context.Context) error{}
	methods := reflect.ValueOf(c)
	for i := range methods.NumMethod() {
		name := methods.Type().Method(i).Name
		method := methods.Method(i)
		takes := method.Type()
		if takes.NumIn() == 0 || takes.In(0) != reflect.TypeFor[context.Context]() || name == "Authorities" {
			// which needs TLS
			continue
		}
		all[name] = func(ctx context.Context) error {
			in := []reflect.Value{reflect.ValueOf(ctx)}
			for at := 1; at < takes.NumIn(); at++ {
				v, ok := arguments[takes.In(at)]
				if takes.IsVariadic() && at == takes.NumIn()-1 {
					if takes.In(at).Elem().Kind() == reflect.Struct {
						break
					}
					v = reflect.ValueOf("1.5") // a table name, or a parameter that needs the type of its column
				} else if !ok {
					v = reflect.Zero(takes.In(at))
				}
				in = append(in, v)
			}
			return errorOf(method.Call(in))
		}
	}
	return all
}

// errorOf returns the error among the results of a call, or the first error of the iterator that it returns.
func errorOf(results []reflect.Value) error {
	last := results[len(results)-1]
	if last.Type().CanSeq2() {
		for _, last = range last.Seq2() {
			break
		}
	}
	err, _ := last.Interface().(error)
	return err
}

// TestResultsEndWithTheirContext: the same in the middle of a result.
func TestResultsEndWithTheirContext(t *testing.T) {
	t.Parallel()
	schema, blocks, dictionary := sharedBlocks(t)
	blocks[0].Dictionaries = [][]byte{dictionary}
	for _, why := range endings {
		addr, _ := startSilent(t, &liar{schema: schema, blocks: blocks[:1]})
		c, ctx := dial(t, addr), newEndable(t, why)
		r, err := c.SQL(ctx, "SELECT city FROM t")
		if err != nil {
			t.Fatal(err)
		}
		rows, last := int64(0), error(nil)
		for batch, err := range r.Batches() {
			if err != nil {
				last = err
				break
			}
			rows += batch.NumRows()
			ctx.end()
		}
		if rows == 0 || !errors.Is(last, why) {
			t.Errorf("after %d rows: got %v; want rows and %v", rows, last, why)
		}
	}
}

// TestDialEndsWithItsContext: the same where the other end accepts and is silent.
func TestDialEndsWithItsContext(t *testing.T) {
	t.Parallel()
	for _, why := range endings {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		ctx := newEndable(t, why)
		go func() {
			if conn, err := listener.Accept(); err == nil {
				ctx.end()
				defer conn.Close()
				<-t.Context().Done()
			}
		}()
		if _, err := rpc.Dial(ctx, listener.Addr().String()); !errors.Is(err, why) {
			t.Errorf("got %v; want %v", err, why)
		}
	}
}
