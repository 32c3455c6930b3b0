package transport

import (
	"encoding/json"
	"io"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"google.golang.org/grpc/mem"
)

// PagesHeader is the header of a DoGet in which a client lists the features of its page
// decoder, as a hexadecimal bit set. The node then sends blocks as stored pages if they need
// no other features. It sends everything else as Arrow.
const PagesHeader = "tarn-pages"

// PagesAccepted formats the page encoding features that a client can decode as a header value; see PagesHeader.
func PagesAccepted(abilities uint64) string { return strconv.FormatUint(abilities, 16) }

// ParsePagesAccepted parses the header in which a client lists the page encoding features that it can decode
// (PagesHeader). It returns 0, no features, unless there is exactly one valid value.
func ParsePagesAccepted(values []string) uint64 {
	if len(values) != 1 {
		return 0
	}
	n, err := strconv.ParseUint(values[0], 16, 64)
	if err != nil {
		return 0
	}
	return n
}

// Block is a range of result rows in their stored encoding. See format.DecodePages.
type Block struct {
	Rows  int         // in the pages
	Pages [][]byte    // one for each column
	Mask  schema.Mask // the rows that belong to the result; nil: all

	// Dictionaries has a dictionary for each column, or an empty slice if the column has none. They apply to this block
	// and the following blocks. nil: the previous dictionaries stay valid.
	Dictionaries [][]byte
}

// blockHeader is the application metadata of a Flight message that carries an encoded block instead of an Arrow batch.
// The message body has the pages, the row selection mask and then the dictionaries, each aligned to blockAlign.
type blockHeader struct {
	Block struct {
		Rows         int   `json:"rows"`
		Bytes        []int `json:"bytes"`                  // of each page
		Mask         int   `json:"mask,omitempty"`         // bytes
		Dictionaries []int `json:"dictionaries,omitempty"` // bytes of each
	} `json:"block"`
}

const blockAlign = 64

var blockPadding [blockAlign]byte

// WriteBlock sends result rows in their stored encoding, preceded by the schema if this is the first message. Use it
// only if the client can decode pages (see PagesHeader). The pages must not change until the stream ends.
func (w *BatchWriter) WriteBlock(b Block) error {
	if err := w.begin(); err != nil {
		return err
	}
	var h blockHeader
	h.Block.Rows = b.Rows
	var body bufferList
	h.Block.Bytes = body.writeAligned(b.Pages)
	if b.Mask != nil {
		h.Block.Mask = body.writeAligned([][]byte{b.Mask})[0]
	}
	h.Block.Dictionaries = body.writeAligned(b.Dictionaries)
	metadata, err := json.Marshal(h)
	if err != nil {
		return err
	}
	head := appendLength(appendField(nil, fieldMetadata, metadata), fieldBody, body.Len())
	return w.out.stream.SendMsg(Encoded{Data: append(mem.BufferSlice{mem.SliceBuffer(head)}, body.buffers...)})
}

// writeAligned appends byte slices to a message body, each padded to a multiple of blockAlign, and returns their sizes.
func (s *bufferList) writeAligned(parts [][]byte) (sizes []int) {
	for _, b := range parts {
		sizes = append(sizes, len(b))
		if len(b) == 0 {
			continue
		}
		s.Write(b)
		if pad := -len(b) & (blockAlign - 1); pad > 0 {
			s.Write(blockPadding[:pad])
		}
	}
	return sizes
}

// begin sends the Arrow schema that starts a Flight stream, unless a message was already sent.
func (w *BatchWriter) begin() error {
	if w.out.begun {
		return nil
	}
	p := ipc.GetSchemaPayload(w.schema, memory.DefaultAllocator)
	defer p.Release()
	err := w.out.WritePayload(p)
	w.out.ahead = true
	return err
}

// blockOf parses a Flight message as an encoded block, without copying. It returns nil for an ordinary Arrow message.
func blockOf(m *flight.FlightData) (_ *Block, err error) {
	if len(m.DataHeader) > 0 || len(m.AppMetadata) == 0 {
		return nil, nil
	}
	var h blockHeader
	if err := json.Unmarshal(m.AppMetadata, &h); err != nil {
		return nil, fault.Errorf(fault.Internal, "invalid header of a block: %w", err)
	}
	b := &Block{Rows: h.Block.Rows}
	body := m.DataBody
	b.Pages, body, err = takeAligned(body, h.Block.Bytes)
	if err != nil {
		return nil, err
	}
	if h.Block.Mask > 0 {
		var mask [][]byte
		mask, body, err = takeAligned(body, []int{h.Block.Mask})
		if err != nil {
			return nil, err
		}
		b.Mask = mask[0]
		if err := b.Mask.Check(b.Rows); err != nil {
			return nil, fault.Errorf(fault.Internal, "invalid block from the node: %w", err)
		}
	}
	b.Dictionaries, body, err = takeAligned(body, h.Block.Dictionaries)
	if err != nil {
		return nil, err
	}
	if len(body) > 0 {
		return nil, fault.Errorf(fault.Internal, "a block has %d bytes after its last page", len(body))
	}
	return b, nil
}

// takeAligned splits a message body into aligned parts with the given sizes.
func takeAligned(body []byte, sizes []int) (parts [][]byte, rest []byte, err error) {
	for _, n := range sizes {
		if n < 0 || n > len(body) {
			return nil, nil, fault.Errorf(fault.Internal, "a page of a block should have %d bytes, but %d are left",
				n, len(body))
		}
		parts = append(parts, body[:n:n])
		body = body[min(len(body), n+(-n&(blockAlign-1))):]
	}
	return parts, body, nil
}

// Rows is the next chunk of a query result: either an Arrow batch or a block that is still encoded.
type Rows struct {
	Batch arrow.RecordBatch // valid until the next call of RowReader.Next
	Block *Block
}

// RowReader reads a query result from a Flight stream. It returns encoded blocks only if the client has requested them
// with PagesHeader. It is not safe for concurrent use.
type RowReader struct {
	in   *messages
	rows *ipc.Reader
}

// NewRowReader reads the schema of a stream. It returns errors of the stream unchanged.
func NewRowReader(stream flight.DataStreamReader, alloc memory.Allocator) (*RowReader, error) {
	first, err := stream.Recv()
	if err != nil {
		return nil, err
	}
	schema.RegisterTypes()
	in := &messages{stream: stream, next: first}
	rows, err := ipc.NewReaderFromMessageReader(in, ipc.WithAllocator(alloc))
	if err != nil {
		return nil, err
	}
	return &RowReader{in, rows}, nil
}

// Schema returns the schema of the rows.
func (r *RowReader) Schema() *arrow.Schema { return r.rows.Schema() }

// Next returns the next batch or block, or io.EOF at the end.
func (r *RowReader) Next() (Rows, error) {
	m, err := r.in.stream.Recv()
	if err != nil {
		return Rows{}, err
	}
	block, err := blockOf(m)
	if block != nil || err != nil {
		return Rows{Block: block}, err
	}
	r.in.next = m
	if r.rows.Next() {
		return Rows{Batch: r.rows.RecordBatch()}, nil
	}
	if err := r.rows.Err(); err != nil {
		return Rows{}, err
	}
	return Rows{}, io.EOF
}

// Close releases the memory of the reader. It does not end the stream.
func (r *RowReader) Close() { r.rows.Release() }

// messages adapts a Flight stream to the Arrow IPC reader (ipc.MessageReader).
type messages struct {
	stream flight.DataStreamReader
	next   *flight.FlightData // already received; nil: none
}

// Message implements ipc.MessageReader.
func (m *messages) Message() (*ipc.Message, error) {
	d := m.next
	m.next = nil
	if d == nil {
		var err error
		d, err = m.stream.Recv()
		if err != nil {
			return nil, err
		}
	}
	return ipc.NewMessage(memory.NewBufferBytes(d.DataHeader), memory.NewBufferBytes(d.DataBody)), nil
}

// Retain and Release implement ipc.MessageReader. The memory is garbage-collected.
func (m *messages) Retain() {}

func (m *messages) Release() {}
