package part

import (
	"bytes"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// arrowFiles renders segments in Arrow's IPC file format, one record batch per block. The segment's size statistics
// give exact buffer sizes, except for the inner levels of nested columns, where they give an upper bound; so a message
// body may end with padding. Source: Apache Arrow, "Columnar Format", version 1.5.
type arrowFiles struct {
	columns *arrow.Schema
	schema  []byte // the schema message, without its prefix
	head    []byte
	header  int64 // bytes of a piece before its body
}

const arrowMagic = "ARROW1"

// endOfStream is the Arrow IPC end-of-stream marker, which follows the last record batch.
var endOfStream = messagePrefix(nil, 0)

func newArrowFiles(columns *arrow.Schema) (*arrowFiles, error) {
	var stream bytes.Buffer
	if err := ipc.NewWriter(&stream, ipc.WithSchema(columns)).Close(); err != nil {
		return nil, fault.Errorf(fault.Unsupported, "%w", err)
	}
	a := &arrowFiles{columns: columns, schema: stream.Bytes()[prefixBytes : stream.Len()-len(endOfStream)]}

	a.head = []byte(arrowMagic + "\x00\x00")
	length := aligned(len(a.head)+prefixBytes+len(a.schema)) - len(a.head) - prefixBytes
	a.head = pad(append(messagePrefix(a.head, length), a.schema...))

	var empty arrowBody
	for _, f := range columns.Fields() {
		empty.column(f.Type, nil)
	}
	a.header = int64(len(empty.message(0, 0)))
	return a, nil
}

func (a *arrowFiles) size(s wire.Segment) (int64, bool) {
	if s.Bounds == nil {
		return 0, false
	}
	blocks := int64(s.Blocks)
	tail := int64(len(endOfStream) + len(a.footer(nil)))
	size := int64(len(a.head)) + blocks*(a.header+blockBytes) + s.Bounds.Arrow + tail
	for _, f := range a.columns.Fields() {
		if !schema.HasLeaves(f.Type) {
			size += s.Rows*int64(1+schema.BitWidth(f.Type))/8 + blocks*2*alignment
		}
	}
	return int64(aligned(int(size))) + int64(len(arrowMagic)+4), true // the footer begins at a multiple of 8
}

func (a *arrowFiles) plan(_ wire.Segment, layout wire.Layout) (*filePlan, error) {
	if err := checkLayout(layout, a.columns); err != nil {
		return nil, err
	}

	p := newFilePlan(a.head)
	for block, rows := range layout.Rows {
		if rows == 0 {
			continue
		}
		body := 0
		for i, c := range layout.Columns {
			leaves := []wire.LeafSize{{Entries: rows, Values: rows - c.Nulls[block]}}
			if c.Leaves != nil {
				leaves = c.Leaves[block]
			}
			body += bufferBytes(a.columns.Field(i).Type, leaves)
		}
		p.add(block, allColumns, a.header+int64(body))
	}

	p.footer = a.footer(p.pieces)
	p.encode = func(dst []byte, i int, rows []arrow.RecordBatch, _ int) ([]byte, error) {
		return a.encode(dst, rows, layout.Rows[p.pieces[i].block], int(p.pieces[i].size))
	}
	if len(p.pieces) == 0 {
		p.head = append(bytes.Clone(p.head), endOfStream...)
	} else {
		p.pieces[len(p.pieces)-1].size += int64(len(endOfStream))
	}
	p.end += int64(len(endOfStream))
	return p, nil
}

// bufferBytes returns an upper bound on a column's Arrow buffer size in one block. No nesting level has more values
// than its first leaf column has entries.
func bufferBytes(t arrow.DataType, leaves []wire.LeafSize) (size int) {
	first := leaves[0]
	if first.Values < first.Entries {
		size += aligned((first.Entries + 7) / 8)
	}
	if !schema.HasLeaves(t) || schema.IsInterval(t) {
		return size + aligned((first.Entries*schema.BitWidth(t)+7)/8)
	}
	if t.ID() != arrow.STRUCT {
		size += aligned(4 * (first.Entries + 1))
	}

	nested, ok := schema.StorageType(t).(arrow.NestedType)
	if !ok {
		return size + aligned(first.Bytes)
	}
	for _, f := range nested.Fields() {
		size += bufferBytes(f.Type, leaves)
		leaves = leaves[schema.CountLeaves(f.Type):]
	}
	return size
}

// encode writes a record batch of size bytes. The last batch includes the end-of-stream marker, so its size is not
// aligned.
func (a *arrowFiles) encode(dst []byte, batches []arrow.RecordBatch, rows, size int) ([]byte, error) {
	body := arrowBody{b: dst[:a.header], start: int(a.header)}
	for i, f := range a.columns.Fields() {
		body.column(f.Type, wholeRuns(columnOf(batches, i)))
	}

	end := size - size%alignment
	if len(body.b) > end {
		return nil, fmt.Errorf("Arrow encoding has %d bytes; the layout predicts %d", len(body.b), end)
	}
	dst = append(body.b, make([]byte, end-len(body.b))...)
	copy(dst, body.message(rows, end-body.start))
	return append(dst, endOfStream[:size-end]...), nil
}

// checkLayout verifies that a segment's size statistics (layout) cover every block and every leaf column of the schema.
func checkLayout(layout wire.Layout, columns *arrow.Schema) error {
	if len(layout.Columns) != columns.NumFields() {
		return fmt.Errorf("the layout has %d columns; expected %d", len(layout.Columns), columns.NumFields())
	}

	blocks := len(layout.Rows)
	for i, c := range layout.Columns {
		f := columns.Field(i)
		boundsFit := len(c.Min) == len(c.Max) && (c.Min == nil || len(c.Min) == blocks)
		leavesFit := c.Leaves == nil
		if schema.HasLeaves(f.Type) {
			leavesFit = len(c.Leaves) == blocks
		}
		fits := len(c.Nulls) == blocks && boundsFit && leavesFit
		for _, leaves := range c.Leaves {
			fits = fits && len(leaves) == schema.CountLeaves(f.Type)
		}
		if !fits {
			return fmt.Errorf("the layout of column %q does not fit %d blocks of type %s", f.Name, blocks, f.Type)
		}
	}
	return nil
}
