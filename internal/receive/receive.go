// Package receive reads the messages of clients within a memory budget. gRPC limits only the size of one message: a
// hundred clients that send 64 MiB each would make a server hold 6 GiB.
//
//	memory := receive.New(128<<20, 64<<20, "--memory-limit of the node")
//	server := grpc.NewServer(grpc.ForceServerCodecV2(transport.Codec()),
//		grpc.ChainStreamInterceptor(memory.Interceptor(desc.ServiceName), …))
//	server.RegisterService(memory.Service(desc), impl)
//
// A message waits at its client until the server has memory for it. The memory is released when the handler has asked
// for the next message, or returned, and the garbage collector has run. Short messages never wait, so that queries are
// answered while many clients send rows. Calls and memory are shared among the users that share.CallerOf names.
package receive

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// CallBytes is the memory that each call may use outside the budget, because gRPC receives that much before the handler
// reads it. Longer messages count against the budget.
const CallBytes = 64 << 10

// Memory is the memory budget for the messages of all clients. It is safe for concurrent use.
type Memory struct {
	maxMessage int64
	flag       string
	calls      *share.Pool
	messages   *share.Pool
	decoded    *share.Pool  // decompressed batches
	kept       *share.Pool  // see Keep
	unread     *share.Pool  // responses of calls that have ended
	waiting    atomic.Int64 // messages that wait for memory
	used       atomic.Int64 // messages that only the garbage collector still has to free
	collecting atomic.Bool
	patience   func(size int64) time.Duration // time limit for a message to arrive while other messages wait
}

// New returns a budget of limit bytes, at least 2*maxMessage, for incoming messages of at most maxMessage bytes. In
// addition, decompressed batches may take limit bytes and unread responses limit/2, handlers may reserve limit/4 bytes
// with Keep, and concurrent calls are capped so that their short messages total at most limit/2 bytes. There are
// reserves for other users; see share.WithReserve. Errors name flag as the setting that raises the limits.
func New(limit, maxMessage int64, flag string) *Memory {
	limit = max(limit, 2*maxMessage)
	pool := func(limit int64) *share.Pool { return share.NewPool(share.WithReserve(limit)) }
	return &Memory{
		maxMessage: maxMessage, flag: flag, patience: patience,
		calls: pool(limit / 2 / CallBytes), messages: pool(limit), decoded: pool(limit), kept: pool(limit / 4),
		unread: share.NewPool(share.Limits{Max: limit/2 + CallBytes, EvictOwn: true}),
	}
}

// Service wraps a gRPC service so that its unary calls read their messages within the budget.
func (m *Memory) Service(desc grpc.ServiceDesc) *grpc.ServiceDesc {
	methods := make([]grpc.MethodDesc, len(desc.Methods))
	for i, method := range desc.Methods {
		methods[i] = grpc.MethodDesc{MethodName: method.MethodName, Handler: m.unary(method.Handler)}
	}
	desc.Methods = methods
	return &desc
}

func (m *Memory) unary(handle grpc.MethodHandler) grpc.MethodHandler {
	return func(srv any, ctx context.Context, read func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
		ctx, leave, err := m.enter(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
		release := nothing
		defer func() { release() }()
		response, err := handle(
			srv, ctx, func(v any) (err error) { release, err = m.receive(ctx, v, read); return err }, around,
		)
		if err != nil {
			return nil, err
		}

		out := m.newOutbox(ctx)
		defer out.close()
		return out.track(response)
	}
}

// Interceptor makes the streams of a service read their messages from m. In the chain it must come
// before interceptors that check messages, such as permissions, because it reads from the transport
// directly and would bypass them.
func (m *Memory) Interceptor(service string) grpc.StreamServerInterceptor {
	return func(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		if !strings.HasPrefix(info.FullMethod, "/"+service+"/") {
			return handle(srv, stream)
		}
		ctx, leave, err := m.enter(stream.Context())
		if err != nil {
			return err
		}
		defer leave()
		s := &counted{ServerStream: stream, ctx: ctx, memory: m, out: m.newOutbox(ctx), release: nothing}
		defer s.out.close()
		defer func() { s.release() }()
		return handle(srv, s)
	}
}

// enter admits a call. If too many are in progress, it evicts the oldest call of the user with the most, or fails.
func (m *Memory) enter(ctx context.Context) (_ context.Context, leave func(), err error) {
	ctx, evict, done := share.Evictable(ctx)
	call := m.calls.Open(share.CallerOf(ctx).User, func() { evict(errEvicted) })
	leave = func() {
		call.Close()
		done()
	}
	if !call.Set(1) {
		leave()
		return nil, nil, fault.Errorf(fault.Unavailable,
			"too many calls are in progress: the limit is %d, and this user has reached its fair share",
			m.calls.Limit()).
			WithHint("try again, read or cancel open results, or raise %s", m.flag)
	}
	return ctx, leave, nil
}

// errEvicted has the code of a cancellation, because an evicted write may have been committed.
var errEvicted = fault.Errorf(fault.Canceled,
	"the call was canceled for another user: too many calls are in progress, and this user has the most calls").
	WithHint("run fewer calls at once")

func nothing() {}

// counted is a gRPC stream whose received messages count against the memory budget.
type counted struct {
	grpc.ServerStream
	ctx     context.Context
	memory  *Memory
	out     *outbox
	release func() // releases the last message's memory
}

// Context implements grpc.ServerStream.
func (s *counted) Context() context.Context { return s.ctx }

// SendMsg implements grpc.ServerStream.
func (s *counted) SendMsg(v any) error {
	response, err := s.out.track(v)
	if err != nil {
		return err
	}
	return s.ServerStream.SendMsg(response)
}

// RecvMsg receives the next message, which invalidates the previous message.
func (s *counted) RecvMsg(v any) (err error) {
	s.release()
	s.release = nothing
	s.release, err = s.memory.receive(s.Context(), v, s.ServerStream.RecvMsg)
	return err
}

// Keep returns an empty lease for the bytes that a handler holds for longer than one message. The handler must close
// it.
func (m *Memory) Keep(ctx context.Context) *share.Lease {
	return m.kept.Open(share.CallerOf(ctx).User, nil)
}

// Interrupt ends a call with an error while its handler is running, which unblocks a pending receive.
func Interrupt(ctx context.Context, reason error) {
	if s, ok := grpc.ServerTransportStreamFromContext(ctx).(interface{ WriteStatus(*status.Status) error }); ok {
		_ = s.WriteStatus(status.Convert(reason)) // fails only if the call has ended
	}
}

// transportStream is the gRPC transport stream of a call. gRPC exports only its read methods, not the type.
type transportStream interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// receive waits for memory and reads one message into v. release frees that memory. A stream without a transport, as in
// tests, is read with the function other.
func (m *Memory) receive(ctx context.Context, v any, other func(any) error) (release func(), err error) {
	release = nothing
	from, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
	if !ok {
		return release, other(v)
	}

	size, err := m.length(from)
	if err != nil {
		return release, err
	}
	if size <= CallBytes {
		data, err := from.Read(int(size))
		return release, decode(data, v, err)
	}

	lease, err := m.acquire(ctx, 2*size) // twice, because decoding copies it
	if err != nil {
		return release, err
	}
	data, err := m.read(from, size, lease)
	if err != nil {
		return release, incomplete(err)
	}
	err = decode(data, v, nil)
	lease.Set(size)
	return func() { m.retire(lease) }, err
}

// length reads the next gRPC message's size from its frame header. The error is io.EOF at the end of the stream.
func (m *Memory) length(from transportStream) (int64, error) {
	var header [5]byte // a flag for compression, and the length
	if err := from.ReadMessageHeader(header[:]); err != nil {
		return 0, err
	}
	size := int64(binary.BigEndian.Uint32(header[1:]))
	if header[0] != 0 {
		return 0, fault.Errorf(fault.Unsupported, "the message is compressed by gRPC").
			WithHint("compress the record batches instead, as Arrow defines it")
	}
	if size > m.maxMessage {
		return 0, fault.Errorf(fault.LimitExceeded, "a message has %d bytes; this server accepts %d",
			size, m.maxMessage).
			WithHint("send smaller batches, or raise %s", m.flag)
	}
	return size, nil
}

func decode(data mem.BufferSlice, v any, err error) error {
	if err != nil {
		return incomplete(err)
	}
	defer data.Free()
	if data.Len() > CallBytes {
		if err := checkFields(data, v); err != nil {
			return err
		}
	}
	return transport.Codec().Unmarshal(data, v)
}

// incomplete returns the error for a message whose body did not arrive after its header.
func incomplete(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (m *Memory) acquire(ctx context.Context, bytes int64) (*share.Lease, error) {
	user := share.CallerOf(ctx).User
	lease := m.messages.Open(user, nil)
	if lease.Set(bytes) {
		return lease, nil
	}
	lease.Close()

	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	m.collect()
	return m.messages.Wait(ctx, user, bytes)
}

// patience returns how long a message of size bytes may take to arrive. After that, the call fails and its memory
// reservation is released if other messages are waiting for memory.
func patience(size int64) time.Duration {
	const minRate = 1 << 20 // bytes per second
	return 10*time.Second + time.Duration(size)*time.Second/minRate
}

// read reads a message body, whose memory the lease holds. After an error it closes the lease as soon as gRPC's read
// ends.
func (m *Memory) read(from transportStream, size int64, lease *share.Lease) (mem.BufferSlice, error) {
	done := make(chan message, 1)
	go func() {
		data, err := from.Read(int(size))
		done <- message{data, err}
	}()

	late := time.NewTimer(m.patience(size))
	defer late.Stop()
	for {
		select {
		case r := <-done:
			if r.err != nil {
				lease.Close()
			}
			return r.data, r.err
		case <-late.C:
			if m.waiting.Load() > 0 {
				go abandon(done, lease)
				return nil, errSlow
			}
			late.Reset(m.patience(0) / 10)
		}
	}
}

type message struct {
	data mem.BufferSlice
	err  error
}

var errSlow = fault.Errorf(fault.DeadlineExceeded,
	"a message is arriving too slowly, and blocks memory that other clients need").
	WithHint("send smaller batches")

// abandon releases a canceled message's memory once gRPC's pending read ends.
func abandon(done <-chan message, lease *share.Lease) {
	r := <-done
	r.data.Free()
	lease.Close()
}
