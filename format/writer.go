package format

import (
	"fmt"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/zeebo/xxh3"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Profile sets the trade-off between write speed and file size.
type Profile = codec.Profile

// Encoding profiles, which trade write time against scan time and size; see codec.Profile.
const (
	ProfileDefault = codec.Default
	ProfileFast    = codec.Fast
	ProfileCompact = codec.Compact
)

// Options sets a segment Writer's encoding profile, indexes and parallelism. The zero value is the default.
type Options struct {
	// Profile sets the trade-off between write time, scan time and size.
	Profile Profile
	// Lookup lists the field ids of lookup keys. Each gets a Bloom filter and a
	// locator from value to rows. Its type must be index.Bounded.
	Lookup []int32
	// Text lists the field ids of columns for word searches. Each gets an index
	// from word to rows. Its type must be string.
	Text []int32

	// Streamed is the field id of a binary column that is always framed, and is written as its rows arrive; 0: none.
	Streamed int32

	// IndexRows is the smallest number of rows for any index; default 4096,
	// because scanning one page of fewer rows is as fast.
	IndexRows int

	// Goroutines is the number of columns that are encoded in parallel, unless a
	// block has only a few rows; default 1. It does not change the bytes of the
	// file.
	Goroutines int

	// Choices are encoding choices from a segment with similar rows. Trying them first avoids searching for encodings,
	// and building value directories that would be too large.
	Choices Choices

	// Allowed has the features beyond BaseFeatures that all readers of the file support. Close fails if the file needs
	// any other.
	Allowed Features
}

// Choices records the encodings that a Writer chose for its columns, and the columns whose distinct-value index was too
// large. The zero value is empty. Choices are immutable, so any number of Writers may share them.
type Choices struct {
	columns    []codec.Memory
	subcolumns []*subcolumnChoices // by column; nil for one without subcolumns
	unlisted   []bool
}

// Choices returns a closed Writer's encoding choices, for other Writers with the same schema.
func (w *Writer) Choices() Choices {
	c := Choices{w.memory, make([]*subcolumnChoices, len(w.trees)), w.unlisted}
	for i, tree := range w.trees {
		if tree != nil {
			c.subcolumns[i] = tree.root.choices()
		}
	}
	return c
}

// Encodings returns only the column encodings. It omits the index choices, which depend on the segment size.
func (c Choices) Encodings() Choices { return Choices{columns: c.columns, subcolumns: c.subcolumns} }

// wantsValueIndex reports whether a column's distinct-value index is worth building: false if the earlier Writer found
// it too large.
func (c Choices) wantsValueIndex(column int) bool {
	return column >= len(c.unlisted) || !c.unlisted[column]
}

// clone returns a copy of each column's encoding choices, which a new Writer may change.
func (c Choices) clone(columns int) []codec.Memory {
	out := make([]codec.Memory, columns)
	for i := range min(columns, len(c.columns)) {
		out[i] = c.columns[i].Clone()
	}
	return out
}

// Summary describes a written segment.
type Summary struct {
	Rows    int64
	Bytes   int64           // size of the file
	Columns []ColumnSummary // in the order of the schema
}

// ColumnSummary describes one column of a written segment.
type ColumnSummary struct {
	FieldID int32
	Zone    index.Zone       // zone map of all rows
	Bytes   int64            // size of all its pages, with those of its subcolumns
	Sizes   schema.FileSizes // its sizes in the export formats; zero if a copied segment lacks them
}

// Writer writes one segment sequentially to an io.Writer. The same rows produce
// the same bytes, however they are divided into batches. It is not safe for
// concurrent use. After an error, every call returns that error.
type Writer struct {
	out    segmentOutput
	runs   runBuffer // encoded pages that are not in out yet
	schema *schema.Schema
	info   Info
	opts   Options

	pending      [][]arrow.Array  // each column's rows of the incomplete block
	pendingRows  int              // rows in pending
	pendingBytes int64            // size of the pending rows
	rows         int64            // rows in blocks written
	metas        []columnMeta     // the metadata of each column
	indexes      []*columnIndexes // the indexes of each column
	valuesHeld   int64            // bytes held by value directories
	unlisted     []bool           // marks the columns without a value directory, after Close
	memory       []codec.Memory   // each column's encoding choices in the earlier blocks
	used         codec.Set        // encodings written so far, which the trailer declares
	stream       *frameWriter     // the current page of Options.Streamed; nil between blocks
	err          error

	dictionaries []*codec.SharedBuilder // the dictionary of each column; nil unless it is text
	trees        []*columnTree          // the subcolumns of each column; nil unless it is nested or JSON
	sizes        [][]Sizes              // indexed by column, then by block
}

// segmentOutput wraps a segment's io.Writer. It tracks the file offset and keeps the first write error.
type segmentOutput struct {
	w   io.Writer
	at  int64
	err error
}

func (o *segmentOutput) write(b []byte) {
	if o.err != nil {
		return
	}
	n, err := o.w.Write(b)
	o.at += int64(n)
	o.err = err
}

// align pads the segment file with zeros up to a multiple of n bytes.
func (o *segmentOutput) align(n int64) { o.write(make([]byte, alignUp(o.at, n)-o.at)) }

// put writes b to the segment file at the next multiple of align, and returns its byte range and checksum.
func (o *segmentOutput) put(b []byte, align int64) fileSpan {
	o.align(align)
	s := fileSpan{off: uint64(o.at), len: uint64(len(b)), sum: xxh3.Hash(b)}
	o.write(b)
	return s
}

// NewWriter starts a segment with the columns of s, which must not change while the Writer is in use. It writes the
// file header to w immediately. The Writer never closes w.
func NewWriter(w io.Writer, s *schema.Schema, info Info, opts Options) (*Writer, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if err := opts.check(s); err != nil {
		return nil, err
	}

	columns := len(s.Fields)
	sw := &Writer{
		out:          segmentOutput{w: w},
		schema:       s,
		info:         info,
		opts:         opts,
		pending:      make([][]arrow.Array, columns),
		metas:        make([]columnMeta, columns),
		indexes:      make([]*columnIndexes, columns),
		unlisted:     make([]bool, columns),
		memory:       opts.Choices.clone(columns),
		dictionaries: newDictionaries(s),
		trees:        newTrees(s, opts.Choices),
		sizes:        make([][]Sizes, columns),
	}
	sw.out.write(appendHead(nil))
	return sw, sw.out.err
}

// Write appends a batch of any length. Its columns must have the positions and
// exact types of the schema; a null in a column that is not nullable is an
// error. The Writer retains the arrays until their block is complete, so
// callers must not change them until then.
func (w *Writer) Write(batch arrow.RecordBatch) error {
	if w.err != nil {
		return w.err
	}
	w.err = w.add(batch)
	return w.err
}

func (w *Writer) add(batch arrow.RecordBatch) error {
	if err := w.check(batch); err != nil {
		return err
	}

	rows := int(batch.NumRows())
	bytes := schema.BatchBytes(batch)
	for from := 0; from < rows; {
		to := min(rows, from+BlockRows-w.pendingRows)
		for i, col := range batch.Columns() {
			w.addSlice(i, array.NewSlice(col, int64(from), int64(to)))
		}
		w.pendingRows += to - from
		w.pendingBytes += bytes * int64(to-from) / int64(rows)
		from = to
		if w.pendingRows == BlockRows {
			if err := w.writeBlock(); err != nil {
				return err
			}
		}
	}

	return w.out.err
}

func (w *Writer) addSlice(i int, rows arrow.Array) {
	if w.schema.Fields[i].ID != w.opts.Streamed {
		w.pending[i] = append(w.pending[i], rows)
		return
	}
	if w.stream == nil {
		w.stream = newFrameWriter(&w.out, w.opts.Profile, frameBytes)
	}
	w.stream.add(rows.(*array.Binary))
	rows.Release()
}

// check rejects a batch whose columns differ from the schema.
func (w *Writer) check(batch arrow.RecordBatch) error {
	if int(batch.NumCols()) != len(w.schema.Fields) {
		return fmt.Errorf("the batch has %d columns, but the segment has %d", batch.NumCols(), len(w.schema.Fields))
	}
	if w.rows+int64(w.pendingRows)+batch.NumRows() > MaxBlocks*BlockRows {
		return fmt.Errorf("a segment has at most %d rows", int64(MaxBlocks)*BlockRows)
	}

	for i, f := range w.schema.Fields {
		col := batch.Column(i)
		if !arrow.TypeEqual(col.DataType(), f.Type) {
			return fmt.Errorf("column %q is %s in the batch, expected %s", f.Name, col.DataType(), f.Type)
		}
		if n := col.NullN(); n > 0 && !f.Nullable {
			return fmt.Errorf("column %q is not nullable and has %d nulls in the batch", f.Name, n)
		}
	}

	return nil
}

// goroutines returns how many goroutines are worth starting for a block with the given row count.
func (w *Writer) goroutines(rows int) int {
	if rows < minIndexRows {
		return 1
	}
	return max(1, w.opts.Goroutines)
}

// writeBlock writes the pending rows as one block, with one page for each
// column.
func (w *Writer) writeBlock() error {
	if w.stream != nil {
		if err := w.endFramed(w.schema.ByID(w.opts.Streamed), w.stream); err != nil {
			return err
		}
		w.stream = nil
	}

	err := encodeInOrder(len(w.pending), w.goroutines(w.pendingRows), w.opts.Profile, w.encodeColumn)
	if err != nil {
		return err
	}
	if err := w.writeSubcolumns(); err != nil {
		return err
	}

	w.rows += int64(w.pendingRows)
	w.pendingRows = 0
	w.pendingBytes = 0
	w.runs.trim(&w.out)
	return w.out.err
}

// encodeColumn encodes the pending rows of column i, and returns the function that writes their page. It runs
// concurrently with other columns, so only put may change state that the columns share.
func (w *Writer) encodeColumn(state *encoderState, i int) (put func() error, _ error) {
	f := w.schema.Fields[i]
	if f.ID == w.opts.Streamed { // the page is already written
		return func() error { return nil }, nil
	}
	if schema.Dimensions(f.Type) > 0 {
		return w.encodeVectors(i)
	}
	if w.hasLargeValues(i) {
		return func() error { return w.putFramed(i) }, nil
	}

	if err := w.encodePage(state, i); err != nil {
		return nil, fmt.Errorf("column %q, rows from %d: %w", f.Name, w.rows, err)
	}
	return func() error { return w.putPage(state, i) }, nil
}

// Rows returns the number of rows passed to Write so far.
func (w *Writer) Rows() int64 { return w.rows + int64(w.pendingRows) }

// Size returns the bytes of the blocks that are encoded so far, whether they are written or buffered.
func (w *Writer) Size() int64 { return w.out.at + w.runs.bytes }

// Held returns the Writer's approximate memory use in bytes: pending rows, indexes, and the buffers that Close will
// need. The block's streamed values count, too, because a reader of the block needs that memory. Like all methods, it
// must not be called concurrently.
func (w *Writer) Held() int64 {
	const column = 2 << 10
	const page = 256 // bytes for each page in the meta
	held := w.pendingBytes
	for i, c := range w.indexes {
		held += column + page*int64(len(w.metas[i].pages)) + c.bytesHeld()
		if b := w.dictionaries[i]; b != nil {
			held += b.Held()
		}
		for _, s := range w.trees[i].subcolumns() {
			held += column + page*int64(len(s.meta.pages))
			if s.dictionary != nil {
				held += s.dictionary.Held()
			}
		}
	}
	return held
}

// encodePage encodes column i's page into state's buffer, fills its page index entry except for the offset, and adds
// its values to the indexes.
func (w *Writer) encodePage(state *encoderState, i int) error {
	col, err := concatArrays(w.pending[i])
	if err != nil {
		return err
	}
	if n := schema.Bytes(col); n > MaxBlockBytes {
		return fmt.Errorf("a block of %d rows has %d bytes; the limit is %d: keep values this large outside the table",
			col.Len(), n, MaxBlockBytes)
	}

	var p pageEntry
	own := col
	if tree := w.trees[i]; tree != nil {
		own, p.content, err = tree.splitBlock(col)
		if err != nil {
			return err
		}
	}

	state.encoder.Remember(&w.memory[i])
	if b := w.dictionaries[i]; b != nil {
		state.encoder.Share(b, w.pendingRows == BlockRows)
	}
	if err := putColumn(state.encoder, own); err != nil {
		return err
	}
	w.sizes[i] = append(w.sizes[i], sizesOf(col, state.encoder.Distinct()))

	state.scratch.PageCodes = nil
	if isText(col.DataType()) {
		state.scratch.PageCodes = state.encoder.Codes()
	}

	state.page, p.encodings = state.encoder.Page(state.page[:0])
	p.len = uint64(len(state.page))
	w.metas[i].pages = append(w.metas[i].pages, p)

	// The size limits of the indexes depend on the column's pages, including this one.
	block := len(w.metas[i].pages) - 1
	w.metas[i].pages[block].zone = w.indexBlock(&state.scratch, i, col)

	release(w.pending[i])
	w.pending[i] = w.pending[i][:0]
	return nil
}

// putPage writes or buffers the encoded page of column i.
func (w *Writer) putPage(state *encoderState, i int) error {
	w.limitValuesMemory(w.indexes[i])
	return w.putEncoded(state, &w.metas[i])
}

// putEncoded writes or buffers the page in state, which belongs to the last entry of m.
func (w *Writer) putEncoded(state *encoderState, m *columnMeta) error {
	w.runs.put(&w.out, m, state.page)
	w.used |= m.pages[len(m.pages)-1].encodings
	return w.out.err
}

func concatArrays(parts []arrow.Array) (arrow.Array, error) {
	if len(parts) == 1 {
		return parts[0], nil
	}
	return array.Concatenate(parts, memory.DefaultAllocator)
}

func release(arrays []arrow.Array) {
	for i, a := range arrays {
		a.Release()
		arrays[i] = nil
	}
}

// Close writes the rest of the file: the last block, column metadata, sections, footer and trailer. A file without them
// is not a valid segment. Close neither closes nor syncs the io.Writer.
func (w *Writer) Close() (Summary, error) {
	if w.err == nil {
		w.err = w.finishColumns()
	}
	return w.finishFile()
}

// finishColumns writes all that follows the last full block, up to the column metadata.
func (w *Writer) finishColumns() error {
	if w.pendingRows > 0 {
		if err := w.writeBlock(); err != nil {
			return err
		}
	}

	w.runs.flush(&w.out)
	w.putDictionaries()
	if err := w.putIndexes(); err != nil {
		return err
	}
	w.putSizes()
	if forbidden := Features(w.used) &^ (BaseFeatures | w.opts.Allowed); forbidden != 0 {
		return fmt.Errorf("the segment needs the feature bits %#x, which Options.Allowed lacks", uint64(forbidden))
	}
	return w.out.err
}

// finishFile writes the metadata, unless the Writer has failed.
func (w *Writer) finishFile() (Summary, error) {
	if w.err == nil {
		w.putMetadata()
		w.err = w.out.err
	}
	if w.err != nil {
		return Summary{}, w.err
	}
	w.err = fmt.Errorf("segment writer is closed")
	return w.summary(), nil
}

// putMetadata writes the column metas, the file-level sections, the footer and the trailer.
func (w *Writer) putMetadata() {
	columns := make([]directoryEntry, len(w.metas))
	for i, m := range w.metas {
		written := w.out.put(m.append(nil), partAlign)
		columns[i] = directoryEntry{fieldID: w.schema.Fields[i].ID, position: uint32(i), meta: written}
	}

	slices.SortFunc(columns, func(a, b directoryEntry) int { return int(a.fieldID) - int(b.fieldID) })
	var directory []byte
	for _, c := range columns {
		directory = appendColumn(directory, c)
	}
	subcolumns := w.putSubcolumnMetas(columns)

	sections := []sectionEntry{
		{id: sectionSchema, flags: mustKnow, fileSpan: w.out.put(appendSchema(nil, w.schema), partAlign)},
		{id: sectionColumns, flags: mustKnow, fileSpan: w.out.put(directory, partAlign)},
		{id: sectionInfo, flags: mustKnow, fileSpan: w.out.put(appendInfo(nil, w.info), partAlign)},
	}
	if len(subcolumns) > 0 {
		written := w.out.put(subcolumns, partAlign)
		sections = append(sections, sectionEntry{id: sectionSubcolumns, flags: mustKnow, fileSpan: written})
	}
	foot := fileFooter{rows: uint64(w.rows), columns: uint32(len(columns)), sections: sections}

	end := fileTrailer{required: Features(w.used), minor: Minor}
	end.footer = w.out.put(foot.append(nil), partAlign)
	w.out.align(partAlign)
	end.fileSize = uint64(w.out.at + trailerSize)
	w.out.write(end.append(nil))
}

func (w *Writer) summary() Summary {
	s := summaryOf(w.schema, w.rows, w.out.at, func(i int) []*columnMeta {
		tree := []*columnMeta{&w.metas[i]}
		for _, s := range w.trees[i].subcolumns() {
			tree = append(tree, &s.meta)
		}
		return tree
	})
	for i, f := range w.schema.Fields {
		s.Columns[i].Sizes = sumSizes(f.Type, w.sizes[i])
	}
	return s
}

// summaryOf returns a segment's row count and size, and each column's zone map and size. metasOf returns the meta of
// the column at a position in the schema, and then those of its subcolumns.
func summaryOf(columns *schema.Schema, rows, bytes int64, metasOf func(i int) []*columnMeta) Summary {
	s := Summary{Rows: rows, Bytes: bytes}
	for i, f := range columns.Fields {
		c := ColumnSummary{FieldID: f.ID}
		metas := metasOf(i)
		for _, p := range metas[0].pages {
			c.Zone = c.Zone.Merge(p.zone)
		}
		for _, m := range metas {
			c.Bytes += m.bytes()
		}
		s.Columns = append(s.Columns, c)
	}
	return s
}
