// Package receive reads the messages of clients within a memory budget. gRPC limits only the size of one message: a hundred
// clients that send 64 MiB each would make a node hold 6 GiB.
//
//	memory := receive.New(128<<20, 64<<20)
//	server := grpc.NewServer(grpc.ChainStreamInterceptor(memory.Interceptor(desc.ServiceName), …))
//	server.RegisterService(memory.Service(desc), impl)
//
// A message waits at its client until the node has memory for it. The memory is released when the handler has asked for the
// next message, or returned, and the garbage collector has run. Short messages never wait, so that queries are answered while
// many clients send rows.
package receive

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
)

// CallBytes is the memory that each call may use outside the budget, because gRPC receives that much before the handler reads
// it. Longer messages count against the budget.
const CallBytes = 64 << 10

// Memory is the memory budget for the messages of all clients. It is safe for concurrent use.
type Memory struct {
	maxMessage int64
	messages   *semaphore.Weighted
	waiting    atomic.Int64 // messages that wait for memory
	used       atomic.Int64 // messages that only the garbage collector still has to free
	collecting atomic.Bool
	kept       atomic.Int64 // bytes that are free for Keep
	calls      chan struct{}
	patience   func(size int64) time.Duration // time limit for a message to arrive while other messages wait
}

// New returns a budget of limit bytes, at least 2*maxMessage, for incoming messages of at most maxMessage bytes. In addition,
// handlers may reserve limit/4 bytes with Keep, and concurrent calls are capped so that their short messages total at most
// limit/2 bytes.
func New(limit, maxMessage int64) *Memory {
	limit = max(limit, 2*maxMessage)
	m := &Memory{maxMessage: maxMessage, messages: semaphore.NewWeighted(limit), calls: make(chan struct{}, limit/2/CallBytes), patience: patience}
	m.kept.Store(limit / 4)
	return m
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
		leave, err := m.enter()
		if err != nil {
			return nil, err
		}
		defer leave()
		release := nothing
		defer func() { release() }()
		return handle(srv, ctx, func(v any) (err error) { release, err = m.receive(ctx, v, read); return err }, around)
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
		leave, err := m.enter()
		if err != nil {
			return err
		}
		defer leave()
		s := &counted{ServerStream: stream, memory: m, release: nothing}
		defer func() { s.release() }()
		return handle(srv, s)
	}
}

// enter admits a call, or fails if too many calls are in progress.
func (m *Memory) enter() (leave func(), err error) {
	select {
	case m.calls <- struct{}{}:
		return func() { <-m.calls }, nil
	default:
		return nil, fault.Errorf(fault.Unavailable, "this node has %s in progress, the maximum for its memory limit", fault.Count(cap(m.calls), "call")).
			WithHint("try again, close idle connections, or raise --memory-limit of the node")
	}
}

func nothing() {}

// counted is a gRPC stream whose received messages count against the memory budget.
type counted struct {
	grpc.ServerStream
	memory  *Memory
	release func() // releases the last message's memory
}

// RecvMsg receives the next message, which invalidates the previous message.
func (s *counted) RecvMsg(v any) (err error) {
	s.release()
	s.release = nothing
	s.release, err = s.memory.receive(s.Context(), v, s.ServerStream.RecvMsg)
	return err
}

// Keep reserves bytes that a handler holds for longer than one message. It reports false if the budget is exhausted. Otherwise
// the handler must call Unkeep later.
func (m *Memory) Keep(bytes int64) bool {
	if m.kept.Add(-bytes) < 0 {
		m.Unkeep(bytes)
		return false
	}
	return true
}

// Unkeep releases bytes that Keep has reserved.
func (m *Memory) Unkeep(bytes int64) { m.kept.Add(bytes) }

// transport is the gRPC transport stream of a call. gRPC does not export the type, only its read methods.
type transport interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// receive waits for memory and reads one message into v. release frees that memory. A stream without a transport, as in tests,
// is read with the function other.
func (m *Memory) receive(ctx context.Context, v any, other func(any) error) (release func(), err error) {
	release = nothing
	from, ok := grpc.ServerTransportStreamFromContext(ctx).(transport)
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

	if err := m.acquire(ctx, 2*size); err != nil { // twice, because decoding copies it
		return release, err
	}
	data, err := m.read(from, size)
	if err != nil {
		return release, incomplete(err)
	}
	err = decode(data, v, nil)
	m.messages.Release(size)
	return func() { m.retire(size) }, err
}

// length reads the next gRPC message's size from its frame header. The error is io.EOF at the end of the stream.
func (m *Memory) length(from transport) (int64, error) {
	var header [5]byte // a flag for compression, and the length
	if err := from.ReadMessageHeader(header[:]); err != nil {
		return 0, err
	}
	size := int64(binary.BigEndian.Uint32(header[1:]))
	if header[0] != 0 {
		return 0, fault.Errorf(fault.Unsupported, "the message is compressed by gRPC").WithHint("compress the record batches instead, as Arrow defines it")
	}
	if size > m.maxMessage {
		return 0, fault.Errorf(fault.LimitExceeded, "a message has %d bytes; this node accepts %d", size, m.maxMessage).
			WithHint("send smaller batches, or raise --memory-limit of the node")
	}
	return size, nil
}

func decode(data mem.BufferSlice, v any, err error) error {
	if err != nil {
		return incomplete(err)
	}
	defer data.Free()
	return wire.Codec().Unmarshal(data, v)
}

// incomplete returns the error for a message whose body did not arrive after its header.
func incomplete(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (m *Memory) acquire(ctx context.Context, bytes int64) error {
	if m.messages.TryAcquire(bytes) {
		return nil
	}
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	m.collect()
	return m.messages.Acquire(ctx, bytes)
}

// patience returns how long a message of size bytes may take to arrive. After that, the call fails and its memory reservation
// is released if other messages are waiting for memory.
func patience(size int64) time.Duration {
	const minRate = 1 << 20 // bytes per second
	return 10*time.Second + time.Duration(size)*time.Second/minRate
}

// read reads a message body, for which twice its size is reserved. After an error it releases the reservation as soon as gRPC's
// read ends.
func (m *Memory) read(from transport, size int64) (mem.BufferSlice, error) {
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
				m.messages.Release(2 * size)
			}
			return r.data, r.err
		case <-late.C:
			if m.waiting.Load() > 0 {
				go m.abandon(done, size)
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

var errSlow = fault.Errorf(fault.DeadlineExceeded, "a message is arriving too slowly, and blocks memory that other clients need").WithHint("send smaller batches")

// abandon releases a canceled message's memory once gRPC's pending read ends.
func (m *Memory) abandon(done <-chan message, size int64) {
	r := <-done
	r.data.Free()
	m.messages.Release(2 * size)
}
