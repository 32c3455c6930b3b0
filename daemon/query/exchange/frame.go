package exchange

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/zeebo/xxh3"
)

// frameKind is the kind of a frame. Nodes send the result of a fragment as frames, each with
// a header and a body. The first frame identifies the request, and the last one ends the
// result. Frames are numbered without gaps.
//
//	byte 0      kind
//	bytes 4-7   number of the frame, from 0
//	bytes 8-11  index of the segment in the fragment
//	bytes 12-15 members: index of the aggregate; else 0
//
// All numbers are little-endian.
type frameKind byte

// Frame kinds. Their values are part of the protocol between nodes and must not change.
const (
	frameBegin   frameKind = 1 // XXH3-64 of the request, version of the table: 8 bytes each
	frameRows    frameKind = 2 // an Arrow IPC stream of one batch, like 4 and 5
	frameBlock   frameKind = 3 // a block in its stored form: see blockFrame
	frameStates  frameKind = 4
	frameMembers frameKind = 5
	frameEnd     frameKind = 6 // number of all rows: 8 bytes
	frameFailed  frameKind = 7 // a fault.Error as JSON
)

const (
	frameHeader = 16

	// MaxFrame is the maximum size of a frame in bytes. Most are smaller than
	// frameBytes, except for a single large row, or a block with its dictionaries.
	MaxFrame   = 256 << 20
	frameBytes = 1 << 20

	maxFailure = 64 << 10 // bytes of an error
)

// newFrame returns the header of a scan result frame, with capacity for size more bytes.
func newFrame(kind frameKind, number uint32, nth, agg int, size int64) []byte {
	b := make([]byte, 4, frameHeader+size)
	b[0] = byte(kind)
	b = binary.LittleEndian.AppendUint32(b, number)
	b = binary.LittleEndian.AppendUint32(b, uint32(nth))
	return binary.LittleEndian.AppendUint32(b, uint32(agg))
}

// frameWriter sends a scan fragment's result to the requesting node, as numbered frames.
type frameWriter struct {
	send   func([]byte) error
	failed error // first error of send
	next   uint32
	rows   int64
}

func (w *frameWriter) frame(kind frameKind, nth, agg int, payload ...[]byte) error {
	size := int64(0)
	for _, p := range payload {
		size += int64(len(p))
	}
	b := newFrame(kind, w.next, nth, agg, size)
	for _, p := range payload {
		b = append(b, p...)
	}
	return w.put(b)
}

func (w *frameWriter) put(frame []byte) error {
	if len(frame) > MaxFrame {
		return fault.Errorf(fault.LimitExceeded,
			"a result row of %s exceeds the limit of %s for transfers between nodes",
			quota.SizeText(int64(len(frame))), quota.SizeText(MaxFrame)).
			WithHint("select fewer columns, or shorten long strings")
	}
	w.next++
	w.failed = w.send(frame)
	return w.failed
}

// batch sends a batch as a separate Arrow IPC stream.
func (w *frameWriter) batch(it *Chunk, batch arrow.RecordBatch) error {
	out := bytes.NewBuffer(newFrame(it.kind, w.next, it.nth, it.agg, schema.BatchBytes(batch)+4<<10))
	stream := ipc.NewWriter(out, ipc.WithSchema(batch.Schema()), ipc.WithAllocator(eval.Mem))
	if err := stream.Write(batch); err != nil {
		return err
	}
	if err := stream.Close(); err != nil {
		return err
	}
	return w.put(out.Bytes())
}

func (w *frameWriter) begin(request []byte, v int64) error {
	b := binary.LittleEndian.AppendUint64(nil, xxh3.Hash(request))
	return w.frame(frameBegin, 0, 0, binary.LittleEndian.AppendUint64(b, uint64(v)))
}

// chunk sends one batch or encoded block of a scan result. A large batch becomes several frames.
func (w *frameWriter) chunk(it Chunk) error {
	w.rows += it.rows()
	if it.Block != nil {
		return w.frame(it.kind, it.nth, 0, blockFrame(it.Block)...)
	}
	for batch := range transport.Slices(it.Batch, frameBytes) {
		if err := w.batch(&it, batch); err != nil {
			return err
		}
	}
	return nil
}

// end sends the last frame, which has the error of the scan, if any.
func (w *frameWriter) end(err error) error {
	if err == nil {
		return w.frame(frameEnd, 0, 0, binary.LittleEndian.AppendUint64(nil, uint64(w.rows)))
	}
	nth := 0
	if f, ok := err.(*SegmentError); ok {
		nth = f.Segment
		err = f.Err
	}
	e := *fault.FromError(err)
	e.Message = clipped(e.Message)
	e.Hint = clipped(e.Hint)
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return w.frame(frameFailed, nth, 0, text)
}

// clipped truncates an error message or hint, so that the error frame stays far below its size limit, even with JSON
// escapes.
func clipped(s string) string { return s[:min(len(s), maxFailure/16)] }

// blockFrame returns the body of a frame with a stored block: the number of rows, of pages and
// of dictionaries, and the size of each page and dictionary, 4 bytes each; then the pages and
// the dictionaries. Size 0 means that a column has no dictionary. A mask comes after the pages of
// the columns, as one more page.
func blockFrame(b *Block) [][]byte {
	pages := b.Pages
	if b.Mask != nil {
		pages = append(slices.Clone(pages), b.Mask)
	}
	prefix := binary.LittleEndian.AppendUint32(nil, uint32(b.Rows))
	prefix = binary.LittleEndian.AppendUint32(prefix, uint32(len(pages)))
	prefix = binary.LittleEndian.AppendUint32(prefix, uint32(len(b.Dictionaries)))
	parts := slices.Concat(pages, b.Dictionaries)
	for _, p := range parts {
		prefix = binary.LittleEndian.AppendUint32(prefix, uint32(len(p)))
	}
	return append([][]byte{prefix}, parts...)
}

// frameReader decodes the frames of another node's scan result. The sender may run another version, be damaged or be
// hostile, so everything that does not match the request is an error.
type frameReader struct {
	scan    *Scan // with the segments of the fragment
	request []byte
	pages   bool // the request accepts stored blocks
	masks   bool // stored blocks may have a row mask

	shapes map[frameKind]*arrow.Schema // by kind, except for members
	next   uint32
	nth    int
	rows   int64
	last   sortPlace // position of the last sorted row
	ended  bool
}

func newFrameReader(s *Scan, request []byte) *frameReader {
	r := &frameReader{
		scan:    s,
		request: request,
		pages:   s.Request.Pages != 0,
		masks:   s.Request.Pages&format.Masks != 0,
		shapes:  map[frameKind]*arrow.Schema{},
	}
	switch {
	case s.Groups != nil:
		r.shapes[frameStates] = s.Groups.StateSchema()
	case s.isSorted():
		r.shapes[frameRows] = withSortColumns(s.Columns)
	default:
		r.shapes[frameRows] = s.Columns
	}
	return r
}

func badFrame(format string, args ...any) error {
	return fault.Errorf(fault.Internal, "invalid response to a scan fragment: "+format, args...).
		WithHint("run the same version of tarn on all nodes")
}

// chunk decodes and validates the next frame of a scan result. any is false for a control frame, which has no data. The
// data shares the frame's memory.
func (r *frameReader) chunk(frame []byte) (it Chunk, any bool, err error) {
	defer func() {
		if v := recover(); v != nil { // Arrow panics on some damaged input
			err = badFrame("%v", v)
		}
	}()
	return r.read(frame)
}

func (r *frameReader) read(frame []byte) (it Chunk, any bool, err error) {
	if len(frame) < frameHeader || len(frame) > MaxFrame {
		return it, false, badFrame("invalid frame size of %d bytes", len(frame))
	}

	number := binary.LittleEndian.Uint32(frame[4:])
	it = Chunk{
		kind: frameKind(frame[0]),
		nth:  int(binary.LittleEndian.Uint32(frame[8:])),
		agg:  int(binary.LittleEndian.Uint32(frame[12:])),
	}
	switch {
	case r.ended || number != r.next || ((number == 0) != (it.kind == frameBegin) && it.kind != frameFailed):
		return it, false, badFrame("frame %d of kind %d instead of frame %d", number, it.kind, r.next)
	case it.nth >= len(r.scan.Segments):
		return it, false, badFrame("frame %d refers to segment %d of %d", number, it.nth, len(r.scan.Segments))
	}

	r.next++
	body := frame[frameHeader:]
	switch it.kind {
	case frameBegin:
		return it, false, r.begin(body)
	case frameEnd:
		return it, false, r.end(body)
	case frameFailed:
		r.ended = true
		return it, false, failureOf(it.nth, body)
	}

	return it, true, r.content(&it, body)
}

// content decodes a data frame's body, an Arrow batch or an encoded block, into it.
func (r *frameReader) content(it *Chunk, body []byte) (err error) {
	if it.nth < r.nth {
		return badFrame("segment %d after segment %d", it.nth, r.nth)
	}
	r.nth = it.nth
	it.weight = int64(len(body))
	if it.kind == frameBlock {
		it.Block, err = r.block(body)
	} else {
		it.Batch, err = r.batch(it, body)
	}
	r.rows += it.rows()
	return err
}

func (r *frameReader) begin(body []byte) error {
	if len(body) != 16 || binary.LittleEndian.Uint64(body) != xxh3.Hash(r.request) {
		return badFrame("the response belongs to another request")
	}
	if v := binary.LittleEndian.Uint64(body[8:]); v != uint64(r.scan.Request.Query.At.Version) {
		return badFrame("table version %d instead of %d", v, r.scan.Request.Query.At.Version)
	}
	return nil
}

func (r *frameReader) end(body []byte) error {
	if len(body) != 8 || binary.LittleEndian.Uint64(body) != uint64(r.rows) {
		return badFrame("the final row count does not match the %d rows received", r.rows)
	}
	r.ended = true
	return nil
}

// failureOf decodes an error frame.
func failureOf(nth int, body []byte) error {
	e := &fault.Error{}
	if len(body) > maxFailure || json.Unmarshal(body, e) != nil || e.Code == "" {
		return badFrame("malformed error frame")
	}
	return &SegmentError{nth, e}
}

func (r *frameReader) block(body []byte) (*Block, error) {
	if !r.pages || len(body) < 12 {
		return nil, badFrame("unexpected or truncated stored block of %d bytes", len(body))
	}

	le := binary.LittleEndian
	b := &Block{Rows: int(le.Uint32(body))}
	pages := le.Uint32(body[4:])
	dictionaries := le.Uint32(body[8:])
	width := uint32(r.scan.Columns.NumFields())
	masked := pages == width+1 && r.masks
	if b.Rows == 0 || (pages != width && !masked) || (dictionaries != 0 && dictionaries != width) ||
		len(body) < 12+4*int(pages+dictionaries) {
		return nil, badFrame("a block of %d rows, %d pages and %d dictionaries", b.Rows, pages, dictionaries)
	}

	sizes := body[12:][:4*(pages+dictionaries)]
	rest := body[12+4*(pages+dictionaries):]
	for ; len(sizes) > 0; sizes = sizes[4:] {
		n := int(le.Uint32(sizes))
		if n > len(rest) {
			return nil, badFrame("page size %d exceeds the remaining %d bytes", n, len(rest))
		}
		part := rest[:n:n]
		rest = rest[n:]
		switch {
		case uint32(len(b.Pages)) < pages:
			b.Pages = append(b.Pages, part)
		case n == 0:
			b.Dictionaries = append(b.Dictionaries, nil)
		default:
			b.Dictionaries = append(b.Dictionaries, part)
		}
	}

	if len(rest) > 0 {
		return nil, badFrame("%d trailing bytes after the pages of a block", len(rest))
	}

	if masked {
		b.Mask = b.Pages[width]
		b.Pages = b.Pages[:width]
		if err := b.Mask.Check(b.Rows); err != nil {
			return nil, badFrame("%v", err)
		}
	}

	return b, nil
}

// batch decodes a frame's Arrow batch, and checks that it has the schema that the frame kind requires.
func (r *frameReader) batch(it *Chunk, body []byte) (arrow.RecordBatch, error) {
	want := r.shapes[it.kind]
	if it.kind == frameMembers && r.scan.Groups != nil {
		want = r.scan.Groups.MemberSchema(it.agg)
	}

	if want == nil {
		return nil, badFrame("unexpected frame of kind %d (aggregate %d) in a result of kind %s",
			it.kind, it.agg, r.scan.Request.Yield)
	}

	batch, err := readStream(body, want)
	if err != nil {
		return nil, badFrame("%w", err)
	}

	one := it.kind == frameStates && len(r.scan.Groups.Keys) == 0
	if n := batch.NumRows(); n == 0 || (one && n != 1) {
		return nil, badFrame("invalid batch size of %d rows", n)
	}

	if it.kind == frameRows && r.scan.isSorted() {
		return batch, r.inOrder(batch)
	}

	return batch, nil
}

// Rows verifies that rows received from another node are sorted and have valid segment indexes.
func (r *frameReader) inOrder(batch arrow.RecordBatch) error {
	rows := sortedRowsOf(batch)
	for i := range rows.n {
		at := rows.place(i)
		if at.nth < 0 || int(at.nth) >= len(r.scan.Segments) {
			return badFrame("a row refers to segment %d of %d", at.nth, len(r.scan.Segments))
		}
		if at.before(r.last) {
			return badFrame("the rows are not in order")
		}
		r.last = at
	}
	return nil
}

// readStream reads an Arrow IPC stream of one batch with schema want.
func readStream(stream []byte, want *arrow.Schema) (arrow.RecordBatch, error) {
	schema.RegisterTypes()
	in := &messages{rest: stream}
	r, err := ipc.NewReaderFromMessageReader(in, ipc.WithSchema(want), ipc.WithAllocator(wire.NewBudget(MaxFrame)))
	if err != nil {
		return nil, err
	}

	if !r.Next() {
		return nil, fmt.Errorf("no batch: %w", cmp.Or(r.Err(), io.ErrUnexpectedEOF))
	}

	batch := r.RecordBatch()
	for i, col := range batch.Columns() {
		if err := validate(col); err != nil {
			return nil, fmt.Errorf("column %s: %w", batch.ColumnName(i), err)
		}
	}

	if _, err := in.Message(); err != io.EOF || len(in.rest) > 0 {
		return nil, fmt.Errorf("unexpected data after the batch")
	}

	return batch, nil
}

// validate adds the checks that Arrow's reader omits: buffer lengths and offset bounds. It does not validate UTF-8,
// because ingest has done that.
func validate(a arrow.Array) error {
	if s, ok := a.(*array.String); ok {
		d := s.Data()
		a = array.NewBinaryData(array.NewData(
			arrow.BinaryTypes.Binary, d.Len(), d.Buffers(), nil, d.NullN(), d.Offset(),
		))
	}
	return array.ValidateFull(a)
}

// messages splits an Arrow IPC stream. It implements ipc.MessageReader.
type messages struct{ rest []byte }

const continued = 0xffffffff // start of each message, before the size of its metadata

// Message returns the next message, or io.EOF at the end of the stream.
func (m *messages) Message() (*ipc.Message, error) {
	if len(m.rest) < 8 || binary.LittleEndian.Uint32(m.rest) != continued {
		return nil, io.ErrUnexpectedEOF
	}

	size := int64(binary.LittleEndian.Uint32(m.rest[4:]))
	m.rest = m.rest[8:]
	if size == 0 {
		return nil, io.EOF
	}

	meta, err := m.take(size)
	if err != nil {
		return nil, err
	}

	message, err := wire.VerifyMessage(meta)
	if err != nil {
		return nil, err
	}

	body, err := m.take(message.BodyBytes)
	if err != nil {
		return nil, err
	}

	return ipc.NewMessage(memory.NewBufferBytes(meta), memory.NewBufferBytes(body)), nil
}

func (m *messages) take(n int64) ([]byte, error) {
	if n < 0 || n > int64(len(m.rest)) {
		return nil, io.ErrUnexpectedEOF
	}
	b := m.rest[:n:n]
	m.rest = m.rest[n:]
	return b, nil
}

// Retain implements ipc.MessageReader. It does nothing, because Go frees the memory.
func (m *messages) Retain() {}

// Release implements ipc.MessageReader. It does nothing.
func (m *messages) Release() {}
