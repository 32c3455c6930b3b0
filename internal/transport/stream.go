package transport

import (
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/internal/cleanup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// the codec of everything but rows

// Fields of a FlightData message, all length-delimited. This package encodes and decodes
// messages with rows itself, because the protobuf library would copy them twice on each side.
const (
	fieldDescriptor = 1
	fieldHeader     = 2
	fieldMetadata   = 3
	fieldBody       = 1000
)

// gRPC connection settings.
const (
	// ReadAhead is the flow-control window of a result. It holds more than one message, so that
	// the node can prepare the next one while the client reads.
	ReadAhead = 4 << 20
	// PutAhead is the flow-control window for all puts on a connection. It is outside the node's memory budget.
	PutAhead = 1 << 20
	// SocketBytes is the size of the buffer for one system call.
	SocketBytes = 128 << 10
)

// BatchWriter writes batches to a Flight stream. The connection must use Codec. It is not safe
// for concurrent use.
type BatchWriter struct {
	schema *arrow.Schema
	rows   *ipc.Writer
	out    *payloads
}

// NewBatchWriter returns a writer for batches of schema s.
//
// With keep, batches are usually sent without a copy. Their memory may be read until the stream
// ends, so it must be garbage-collected and never change. Without keep, a batch can be reused when
// Write returns.
func NewBatchWriter(stream interface{ SendMsg(any) error }, s *arrow.Schema, keep bool) *BatchWriter {
	out := &payloads{stream: stream, keep: keep}
	return &BatchWriter{s, ipc.NewWriterWithPayloadWriter(out, ipc.WithSchema(s)), out}
}

// Describe sets the Flight descriptor command that is sent with the stream's first message, such as a write's target
// table.
func (w *BatchWriter) Describe(cmd []byte) {
	// type and cmd of a FlightDescriptor
	w.out.descriptor = appendField([]byte{1 << 3, byte(flight.DescriptorCMD)}, 2, cmd)
}

// Write sends a batch with its application metadata, which may be nil. Before the first batch
// it sends the schema.
func (w *BatchWriter) Write(batch arrow.RecordBatch, metadata []byte) error {
	w.out.metadata = metadata
	w.out.backing = 0
	for _, column := range batch.Columns() {
		w.out.backing += int(column.Data().SizeInBytes())
	}
	return w.rows.Write(batch)
}

// Close sends the schema if no batch was sent. It does not end the stream.
func (w *BatchWriter) Close() error { return w.rows.Close() }

// payloads sends Arrow IPC payloads as Flight messages.
type payloads struct {
	stream     interface{ SendMsg(any) error }
	keep       bool
	descriptor []byte
	metadata   []byte
	backing    int  // bytes of the batch's buffers, which exceed its rows if it is a slice
	begun      bool // the schema was sent
	ahead      bool // WriteBlock has sent it, so the Arrow library must not send it again
}

func (p *payloads) Start() error { return nil }

func (p *payloads) Close() error { return nil }

// WritePayload sends one Arrow IPC payload as a Flight message. It skips the schema if WriteBlock has already sent it.
func (p *payloads) WritePayload(payload ipc.Payload) error {
	if p.ahead {
		p.ahead = false
		return nil
	}
	p.begun = true
	var body bufferList
	if err := payload.SerializeBody(&body); err != nil {
		return err
	}
	meta := payload.Meta()
	defer meta.Release()
	var head []byte
	if p.descriptor != nil {
		head = appendField(head, fieldDescriptor, p.descriptor)
		p.descriptor = nil
	}
	head = appendField(head, fieldHeader, meta.Bytes())
	if len(p.metadata) > 0 {
		head = appendField(head, fieldMetadata, p.metadata)
	}
	size := body.Len()
	if size > 0 {
		head = appendLength(head, fieldBody, size)
	}
	m := Encoded{Data: mem.BufferSlice{mem.SliceBuffer(head)}}
	switch {
	case size == 0:
	case p.keep && p.backing-size <= maxPinned:
		m.Data = append(m.Data, body.buffers...)
		m.Pinned = max(p.backing-size, 0)
	default:
		m.Data = append(m.Data, body.copied())
	}
	return p.stream.SendMsg(m)
}

// maxPinned limits Encoded.Pinned. A slice of a larger batch is copied.
const maxPinned = 16 << 20

func appendLength(b []byte, field uint64, size int) []byte {
	const lengthDelimited = 2
	return binary.AppendUvarint(binary.AppendUvarint(b, field<<3|lengthDelimited), uint64(size))
}

func appendField(b []byte, field uint64, value []byte) []byte {
	return append(appendLength(b, field, len(value)), value...)
}

// bufferList collects the written bytes without copying them.
type bufferList struct{ buffers mem.BufferSlice }

func (s *bufferList) Write(p []byte) (int, error) {
	s.buffers = append(s.buffers, mem.SliceBuffer(p))
	return len(p), nil
}

// Len returns the total size of the collected buffers, in bytes.
func (s *bufferList) Len() int { return s.buffers.Len() }

// copied concatenates the collected buffers into one buffer from the pool.
func (s *bufferList) copied() mem.Buffer {
	pool := Buffers()
	room := pool.Get(s.Len())
	s.buffers.CopyTo(*room)
	return mem.NewBuffer(room, pool)
}

// Encoded is a message that is already serialized, so that Codec sends it without a copy.
type Encoded struct {
	Data   mem.BufferSlice
	Pinned int // bytes besides Data that stay in memory until it is sent, because it refers to a slice of a batch
}

// WhenWritten returns the same message, which calls f once when gRPC has written or dropped it. SendMsg returns
// earlier, when the message is queued.
func (e Encoded) WhenWritten(f func()) Encoded {
	written := onFree(sync.OnceFunc(f))
	marker := markerMemory[:0]
	cleanup.Add(&marker, written) // gRPC drops some buffers of canceled calls without freeing them
	e.Data = append(slices.Clip(e.Data), mem.NewBuffer(&marker, written))
	return e
}

// markerMemory backs the empty buffers that end messages. gRPC returns only buffers with such a capacity to their pool.
var markerMemory [4 << 10]byte

// onFree is a mem.BufferPool that only reports when its buffer is freed.
type onFree func()

func (onFree) Get(int) *[]byte { return nil }
func (f onFree) Put(*[]byte)   { f() }

// maxQueued is the size in bytes up to which Send returns when a message is queued.
const maxQueued = 8 << 20

// Send sends a message on a stream. If it is large, Send waits until it is written, so that the caller still accounts
// for its memory, and does not compute the next one.
func Send(stream grpc.ServerStream, m Encoded) error {
	if m.Data.Len() <= maxQueued {
		return stream.SendMsg(m)
	}

	written := make(chan struct{})
	if err := stream.SendMsg(m.WhenWritten(func() { close(written) })); err != nil {
		return err
	}
	select {
	case <-written:
		return nil
	case <-stream.Context().Done():
		return stream.Context().Err()
	}
}

// Encode serializes a message, unless it is an Encoded already.
func Encode(m any) (Encoded, error) {
	if encoded, ok := m.(Encoded); ok {
		return encoded, nil
	}
	data, err := Codec().Marshal(m)
	return Encoded{Data: data}, err
}

// Codec returns the gRPC codec for connections with rows. It is compatible with the protobuf
// codec, but copies less.
func Codec() encoding.CodecV2 { return codec{encoding.GetCodecV2("proto")} }

type codec struct{ encoding.CodecV2 }

func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if m, ok := v.(Encoded); ok {
		return m.Data, nil
	}
	return c.CodecV2.Marshal(v)
}

func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if p, ok := v.(*Piece); ok {
		return p.read(data)
	}
	if m, ok := v.(*flight.FlightData); ok && readData(data, m) {
		return nil
	}
	return c.CodecV2.Unmarshal(data, v)
}

// readData decodes a serialized FlightData message into m, with fewer copies than protobuf. It handles only the header,
// metadata and body fields. Otherwise it returns false and leaves m unchanged, and the protobuf codec takes over.
func readData(data mem.BufferSlice, m *flight.FlightData) bool {
	r := data.Reader()
	defer r.Close()
	var header, metadata, body []byte
	into := map[uint64]*[]byte{fieldHeader<<3 | 2: &header, fieldMetadata<<3 | 2: &metadata, fieldBody<<3 | 2: &body}
	for r.Remaining() > 0 {
		tag, err := binary.ReadUvarint(r)
		field := into[tag]
		if err != nil || field == nil || *field != nil {
			return false
		}
		size, err := binary.ReadUvarint(r)
		if err != nil || size > uint64(r.Remaining()) {
			return false
		}
		*field, err = take(r, int(size))
		if err != nil {
			return false
		}
	}
	m.Reset()
	m.DataHeader = header
	m.AppMetadata = metadata
	m.DataBody = body
	return true
}

// take copies n bytes into new memory. It uses a strings.Builder, because nothing else in the
// standard library allocates without zeroing, which takes as long as the copy. The unsafe cast
// is correct, because nothing else refers to the string.
func take(r *mem.Reader, n int) ([]byte, error) {
	if n == 0 {
		return []byte{}, nil
	}
	pieces, err := r.Peek(n, nil)
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	b.Grow(n)
	for _, p := range pieces {
		b.Write(p)
	}
	_, err = r.Discard(n)
	return unsafe.Slice(unsafe.StringData(b.String()), n), err
}
