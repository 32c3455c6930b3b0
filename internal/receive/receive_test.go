package receive

import (
	"context"
	"net"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
)

const maxMessage = 1 << 20

// rig is a server whose stream "put" holds each message until it may go on, and whose call
// "get" answers at once.
type rig struct {
	t        *testing.T
	memory   *Memory
	received chan int // lengths of messages
	proceed  chan struct{}
	conn     *grpc.ClientConn
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{
		t:        t,
		memory:   New(2*maxMessage, maxMessage, "--memory"),
		received: make(chan int, 100),
		proceed:  make(chan struct{}),
	}
	desc := grpc.ServiceDesc{
		ServiceName: "test", HandlerType: (*any)(nil),
		Streams: []grpc.StreamDesc{{StreamName: "put", ClientStreams: true, ServerStreams: true, Handler: r.put}},
		Methods: []grpc.MethodDesc{{MethodName: "get", Handler: r.get}},
	}
	port := share.NewPort(share.PortConfig{Anonymous: 10})
	caller := func(ctx context.Context, _ *tap.Info) (context.Context, error) {
		at, _ := peer.FromContext(ctx)
		return share.WithCaller(ctx, share.Caller{Conn: port.Find(at.LocalAddr.String(), at.Addr.String())}), nil
	}
	s := grpc.NewServer(grpc.ForceServerCodecV2(transport.Codec()), grpc.InitialWindowSize(CallBytes),
		grpc.InTapHandle(caller),
		grpc.ChainStreamInterceptor(r.memory.Interceptor(desc.ServiceName)))
	s.RegisterService(r.memory.Service(desc), r)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(port.Listen(l))
	t.Cleanup(s.Stop)
	r.conn, err = grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithInitialWindowSize(CallBytes),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(transport.Codec())))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.conn.Close() })
	return r
}

func (r *rig) put(_ any, stream grpc.ServerStream) error {
	for {
		m := &flight.FlightData{}
		if err := stream.RecvMsg(m); err != nil {
			return err
		}
		r.received <- len(m.DataBody)
		select {
		case <-r.proceed:
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

func (r *rig) get(_ any, _ context.Context, read func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	m := &flight.FlightData{}
	return m, read(m)
}

// send begins a stream with one message.
func (r *rig) send(ctx context.Context, bytes int) grpc.ClientStream {
	r.t.Helper()
	stream, err := r.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test/put")
	if err != nil {
		r.t.Fatal(err)
	}
	go stream.SendMsg(&flight.FlightData{DataBody: make([]byte, bytes)})
	return stream
}

// isFree reports whether no message holds memory.
func (r *rig) isFree() bool {
	runtime.GC()
	return r.memory.messages.Used() == 0
}

// TestMessagesWait: of several long messages one is received, the others stay at their clients.
// Meanwhile a short call is answered.
func TestMessagesWait(t *testing.T) {
	r := newRig(t)
	const size = maxMessage - 100
	var streams []grpc.ClientStream
	for range 5 {
		streams = append(streams, r.send(t.Context(), size))
	}
	if got := <-r.received; got != size {
		t.Errorf("a message of %d bytes arrived with %d", size, got)
	}
	kit.Await(t, "four messages wait", func() bool { return r.memory.waiting.Load() == 4 })
	if len(r.received) != 0 {
		t.Error("a second message was received without memory for it")
	}
	err := r.conn.Invoke(
		t.Context(), "/test/get", &flight.FlightData{DataBody: make([]byte, 1000)}, &flight.FlightData{},
	)
	if err != nil {
		t.Errorf("a short call: %v", err)
	}

	for range 4 {
		r.proceed <- struct{}{}
		<-r.received
	}
	r.proceed <- struct{}{}
	for _, s := range streams {
		s.CloseSend()
	}
	kit.Await(t, "all memory is free", r.isFree)
}

// TestClientsLeave: a client that leaves while its message waits, arrives or is used gives its
// memory back.
func TestClientsLeave(t *testing.T) {
	r := newRig(t)
	ctx, cancel := context.WithCancel(t.Context())
	r.send(ctx, maxMessage/2)
	<-r.received
	r.send(ctx, maxMessage-100)
	kit.Await(t, "the second message waits", func() bool { return r.memory.waiting.Load() == 1 })
	cancel()
	kit.Await(t, "all memory is free", r.isFree)
}

// TestUsedMessages keep their memory until the garbage collector has run, which a waiting message starts.
func TestUsedMessages(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	r := newRig(t)
	stream := r.send(t.Context(), maxMessage-100)
	<-r.received
	r.proceed <- struct{}{}
	kit.Await(t, "the message is used", func() bool { return r.memory.used.Load() == 1 })
	if r.memory.messages.Used() < maxMessage-100 {
		t.Error("its memory is free before a collection")
	}
	go stream.SendMsg(&flight.FlightData{DataBody: make([]byte, maxMessage-100)})
	<-r.received
}

// TestLongMessages are refused before they are read.
func TestLongMessages(t *testing.T) {
	r := newRig(t)
	err := r.send(t.Context(), maxMessage+1).RecvMsg(&flight.FlightData{})
	if !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("%v; want LIMIT_EXCEEDED", err)
	}
	if !r.isFree() {
		t.Error("it holds memory")
	}
}

// TestManyFields: a message is refused if its many short fields would need much more memory than its size.
func TestManyFields(t *testing.T) {
	r := newRig(t)
	many := &flight.FlightData{FlightDescriptor: &flight.FlightDescriptor{Path: make([]string, CallBytes)}}
	err := r.conn.Invoke(t.Context(), "/test/get", many, &flight.FlightData{})
	if !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("%v; want LIMIT_EXCEEDED", err)
	}
	long := &flight.FlightData{
		FlightDescriptor: &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: make([]byte, CallBytes)},
		DataBody:         []byte{1},
	}
	if err := r.conn.Invoke(t.Context(), "/test/get", long, &flight.FlightData{}); err != nil {
		t.Errorf("a long command: %v", err)
	}
}

// TestUnreadResponses count until they are read, and beyond the limit their connection is closed.
func TestUnreadResponses(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	echo := func() grpc.ClientStream {
		stream, err := r.conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, "/test/get")
		if err != nil || stream.SendMsg(&flight.FlightData{DataBody: make([]byte, maxMessage-100)}) != nil {
			t.Fatal(err)
		}
		return stream
	}

	first := echo()
	kit.Await(t, "the response counts", func() bool { return r.memory.unread.Used() > maxMessage })
	if err := first.RecvMsg(&flight.FlightData{}); err != nil {
		t.Fatal(err)
	}
	kit.Await(t, "the response is free", func() bool { return r.memory.unread.Used() == 0 })

	echo()
	echo()
	kit.Await(t, "the connection is closed", func() bool { return r.conn.GetState() != connectivity.Ready })
}

// TestSlowMessages: a message that does not arrive loses its memory when another one waits.
func TestSlowMessages(t *testing.T) {
	r := newRig(t)
	r.memory.patience = func(int64) time.Duration { return 10 * time.Millisecond }
	read := make(chan error, 1)
	all := r.memory.messages.Open("", nil)
	if !all.Set(2 * maxMessage) {
		t.Fatal("no memory")
	}
	go func() {
		_, err := r.memory.read(silent{t.Context()}, maxMessage, all)
		read <- err
	}()
	r.send(t.Context(), maxMessage-100)
	if err := <-read; !fault.IsCode(err, fault.DeadlineExceeded) {
		t.Errorf("%v; want DEADLINE_EXCEEDED", err)
	}
}

// TestCallsAreLimited, because each of them may hold a short message.
func TestCallsAreLimited(t *testing.T) {
	r := newRig(t)
	r.memory.calls.Open("", nil).Set(r.memory.calls.Limit())
	err := r.conn.Invoke(t.Context(), "/test/get", &flight.FlightData{}, &flight.FlightData{})
	if e := fault.FromError(err); e.Code != fault.Unavailable {
		t.Errorf("%v (%v); want UNAVAILABLE", err, status.Code(err))
	}
	if _, _, err := r.memory.enter(share.WithCaller(t.Context(), share.Caller{User: "bob"})); err != nil {
		t.Errorf("another user's call: %v", err)
	}
}

// silent is a client that sends nothing more.
type silent struct{ ctx context.Context }

func (s silent) ReadMessageHeader([]byte) error { return nil }
func (s silent) Read(int) (mem.BufferSlice, error) {
	<-s.ctx.Done()
	return nil, s.ctx.Err()
}
