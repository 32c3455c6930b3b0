package parquetfile

import (
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// A row group is buffered in memory until it reaches one of these limits.
const (
	groupRows  = 2 * format.BlockRows
	groupBytes = 64 << 20
)

// Writer writes a file with zstd and column statistics. It stores no Arrow schema, so that all readers see the same
// types. It is not safe for concurrent use.
type Writer struct {
	// OneRowGroup buffers all rows until Close. They must take less than 1 GiB.
	OneRowGroup bool

	out     io.Writer
	schema  *Schema
	zstd    *zstd.Encoder
	written int64
	groups  []RowGroup

	pending      [][]arrow.Array // by column
	pendingRows  int
	pendingBytes int64

	pages, body, compressed []byte // reused buffers
}

// NewWriter returns a Writer for columns with canonical types. The errors are those of NewSchema.
func NewWriter(out io.Writer, columns *arrow.Schema) (*Writer, error) {
	s, err := NewSchema(columns, nil)
	if err != nil {
		return nil, err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithAllLitEntropyCompression(true), zstd.WithEncoderCRC(false), zstd.WithZeroFrames(true))
	if err != nil {
		return nil, err
	}
	pending := make([][]arrow.Array, columns.NumFields())
	return &Writer{out: out, schema: s, zstd: encoder, pending: pending, compressed: []byte(Magic)}, nil
}

// Write adds rows. It copies them, so the caller may reuse their memory.
func (w *Writer) Write(batch arrow.RecordBatch) error {
	const arrayBytes = 400 // besides the buffers
	for from := int64(0); from < batch.NumRows(); {
		to := batch.NumRows()
		if !w.OneRowGroup {
			to = min(to, from+int64(groupRows-w.pendingRows))
		}
		for i, column := range batch.Columns() {
			a, err := array.Concatenate([]arrow.Array{array.NewSlice(column, from, to)}, memory.DefaultAllocator)
			if err != nil {
				return err
			}
			w.pending[i] = append(w.pending[i], a)
			w.pendingBytes += schema.Bytes(a) + arrayBytes
		}
		w.pendingRows += int(to - from)
		from = to

		isFull := w.pendingRows == groupRows || w.pendingBytes >= groupBytes
		if isFull && !w.OneRowGroup {
			if err := w.writeGroup(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Buffered returns the memory of the rows that are not written yet, in bytes.
func (w *Writer) Buffered() int64 { return w.pendingBytes }

// Close completes the file. It does not close the underlying writer.
func (w *Writer) Close() error {
	if w.pendingRows > 0 {
		if err := w.writeGroup(); err != nil {
			return err
		}
	}
	w.compressed = w.schema.AppendFooter(w.compressed, w.groups)
	return w.flush()
}

func (w *Writer) flush() error {
	n, err := w.out.Write(w.compressed)
	w.written += int64(n)
	w.compressed = w.compressed[:0]
	return err
}

func (w *Writer) writeGroup() error {
	g := RowGroup{Rows: w.pendingRows}
	for column, rows := range w.pending {
		leaves, err := w.schema.split(column, rows)
		if err != nil {
			return err
		}
		for i, parts := range leaves {
			c := measureChunk(&w.schema.leaves[column][i], parts, rows)
			if err := w.writeChunk(&c, parts); err != nil {
				return err
			}
			g.Chunks = append(g.Chunks, c)
		}
		w.pending[column] = nil
	}
	w.groups = append(w.groups, g)
	w.pendingRows = 0
	w.pendingBytes = 0
	return nil
}

// measureChunk returns the chunk for one leaf of the rows of a column.
func measureChunk(leaf *leafColumn, parts []schema.Leaf, rows []arrow.Array) Chunk {
	c := Chunk{leaf: leaf}
	for _, l := range parts {
		c.Entries += l.Entries
		c.Values += l.Count()
		if leaf.physical == typeByteArray && l.Count() > 0 {
			offsets, _ := textsOf(l)
			for i := range l.Count() {
				c.Bytes += int(offsets[l.Row(i)+1] - offsets[l.Row(i)])
			}
		}
	}

	var zone index.Zone
	for _, a := range rows {
		zone = zone.Merge(index.ZoneOf(a))
	}
	if zone.MinExact && zone.MaxExact {
		c.setBounds(rows[0].DataType(), zone.Min, zone.Max)
	}
	c.useRange() // but no deltas, whose bits zstd cannot compress
	return c
}

func (w *Writer) writeChunk(c *Chunk, parts []schema.Leaf) (err error) {
	if c.leaf.physical == typeByteArray {
		w.pages, err = c.appendAnyTexts(w.pages[:0], parts)
	} else {
		w.pages, err = c.append(w.pages[:0], parts)
	}
	if err != nil {
		return err
	}

	c.Offset = w.written + int64(len(w.compressed))
	if c.Distinct > 0 {
		end := c.sizes().dictionary
		c.compressed.dictionary = w.addPage(w.pages[end-c.dictionaryBytes():end], c.dictionaryHeader)
	}
	c.compressed.data = w.addPage(w.pages[len(w.pages)-c.dataBytes():], c.dataHeader)
	return w.flush()
}

// addPage compresses the body of a page, and returns the size with its header.
func (w *Writer) addPage(body []byte, header func(stored int) []byte) int {
	start := len(w.compressed)
	w.body = w.zstd.EncodeAll(body, w.body[:0])
	w.compressed = append(w.compressed, header(len(w.body))...)
	w.compressed = append(w.compressed, w.body...)
	return len(w.compressed) - start
}

// appendAnyTexts encodes a string column chunk, with a dictionary if few of its values differ.
func (c *Chunk) appendAnyTexts(b []byte, parts []schema.Leaf) ([]byte, error) {
	const maxDistinct = 1<<14 - 1
	scratch := format.Recycled.Allocate(4 * c.Values)
	defer format.Recycled.Free(scratch)
	codes := arrow.GetData[uint32](scratch)
	d, fits := encodeTexts(codes, parts, min(maxDistinct, c.Values/2))
	if !fits || c.Values == 0 {
		return c.append(b, parts)
	}
	c.Distinct = len(d.texts)
	c.DistinctBytes = d.bytes
	return c.appendCoded(b, parts, d, codes)
}
