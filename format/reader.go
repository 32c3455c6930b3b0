package format

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"weak"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Reader reads a segment that a Writer wrote. It reads a column's metadata on first use and keeps it. Pages and indexes
// are kept only by its Cache, if it has one. A Reader is safe for concurrent use if its io.ReaderAt is.
type Reader struct {
	file    io.ReaderAt
	index   io.ReaderAt // the same file, for its footer, zone maps and indexes
	size    int64
	trailer fileTrailer
	footer  fileFooter
	fields  *encodedSchema
	info    Info
	columns columnDirectory
	metas   []atomic.Pointer[columnMeta] // by place; nil until first use
	budget  int64                        // bytes of values that one page may decode to
	cache   cachedSegment

	// The place of a column is its position in the directory. The subcolumns have the places after those.
	subcolumns []subcolumn
	children   map[int][]int // the places of the subcolumns of a place

	// dictionaries has the decoded dictionaries by place. The pointers are weak, so that a dictionary
	// stays in memory only while it is cached or in use.
	dictionaries []atomic.Pointer[weak.Pointer[codec.SharedTexts]]
}

// tailSize is the number of bytes that Open reads at once from the end of a segment file. With few columns, that covers
// the footer and schema.
const tailSize = 64 << 10

// Open reads the end of a segment file of size bytes and verifies trailer,
// footer and sections. Errors wrap ErrCorrupt or ErrUnsupported, or come from
// r.
func Open(r io.ReaderAt, size int64) (*Reader, error) { return openIn(cachedSegment{}, r, size) }

func openIn(cache cachedSegment, r io.ReaderAt, size int64) (*Reader, error) {
	if m, ok := r.(Mirrored); ok {
		return openCopies(cache, m, size)
	}
	return openFrom(cache, r, size)
}

func openFrom(cache cachedSegment, r io.ReaderAt, size int64) (*Reader, error) {
	if size < headSize+trailerSize {
		return nil, corrupt("file", 0, "%d bytes are too few for a segment", size)
	}

	index := indexesOf(r)
	t := fileTail{file: index, size: size, at: max(0, size-tailSize)}
	t.bytes = make([]byte, size-t.at)
	if len(t.bytes) > 0 {
		if err := readFull(index, t.bytes, t.at); err != nil {
			return nil, err
		}
	}

	s := &Reader{file: r, index: index, size: size, budget: codec.MaxPageValues, cache: cache}
	return s, s.open(t)
}

// indexReader is a file with a separate, faster read path for its footer, zone maps and indexes, such as a file behind
// a block cache.
type indexReader interface {
	ReadIndexAt(p []byte, off int64) (int, error)
}

type indexFile struct{ indexReader }

func (f indexFile) ReadAt(p []byte, off int64) (int, error) { return f.ReadIndexAt(p, off) }

// indexesOf returns the reader to use for a file's footer, zone maps and indexes.
func indexesOf(file io.ReaderAt) io.ReaderAt {
	if f, ok := file.(indexReader); ok {
		return indexFile{f}
	}
	return file
}

func readFull(r io.ReaderAt, b []byte, at int64) error {
	n, err := r.ReadAt(b, at)
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF):
		return corrupt("file", at, "the file ends %d bytes too early", len(b)-n)
	}
	return fmt.Errorf("read %d bytes at %d: %w", len(b), at, err)
}

func (r *Reader) open(t fileTail) (err error) {
	r.trailer, err = parseTrailer(t.bytes[len(t.bytes)-trailerSize:], r.size)
	if err != nil {
		return err
	}
	b, err := t.read("footer", r.trailer.footer)
	if err != nil {
		return err
	}
	r.footer, err = parseFooter(b, r.trailer.footer)
	if err != nil {
		return err
	}
	return r.openSections(t)
}

// fileTail holds the last bytes of a segment file, which Open reads at once to get the footer and schema.
type fileTail struct {
	file  io.ReaderAt
	size  int64
	at    int64
	bytes []byte
}

// read returns a byte range of the segment file after verifying its checksum, from the buffered file tail if possible.
func (t fileTail) read(part string, s fileSpan) ([]byte, error) {
	var b []byte
	if int64(s.off) >= t.at {
		b = t.bytes[int64(s.off)-t.at:][:s.len]
	} else {
		b = make([]byte, s.len)
		if err := readFull(t.file, b, int64(s.off)); err != nil {
			return nil, err
		}
	}
	return b, s.check(t.file, part, b)
}

func (r *Reader) openSections(t fileTail) error {
	found := map[sectionID]sectionEntry{}
	for _, s := range r.footer.sections {
		if _, twice := found[s.id]; twice {
			return corrupt("footer", int64(r.trailer.footer.off), "%s occurs twice", s.id)
		}
		found[s.id] = s
		if s.id > sectionSubcolumns && s.flags&mustKnow != 0 {
			return fmt.Errorf("%w: %s is unknown and cannot be skipped", ErrUnsupported, s.id)
		}
	}

	for _, id := range []sectionID{sectionSchema, sectionColumns, sectionInfo, sectionSubcolumns} {
		s, ok := found[id]
		if !ok && id == sectionSubcolumns {
			continue
		}
		if !ok {
			return corrupt("footer", int64(r.trailer.footer.off), "%s is missing", id)
		}
		b, err := t.read(id.String(), s.fileSpan)
		if err != nil {
			return err
		}
		if len(b) <= tailSize { // do not keep the whole tail alive
			b = bytes.Clone(b)
		}
		if err := r.parseSection(id, b); err != nil {
			return corrupt(id.String(), int64(s.off), "%w", err)
		}
	}

	r.metas = make([]atomic.Pointer[columnMeta], r.columns.len()+len(r.subcolumns))
	r.dictionaries = make([]atomic.Pointer[weak.Pointer[codec.SharedTexts]], len(r.metas))
	return nil
}

func (r *Reader) parseSection(id sectionID, b []byte) (err error) {
	switch id {
	case sectionSchema:
		r.fields, err = parseSchema(b)
		if err != nil {
			return err
		}
		if r.fields.len() != int(r.footer.columns) {
			return fmt.Errorf("the schema has %d fields, but the footer records %d", r.fields.len(), r.footer.columns)
		}
	case sectionColumns:
		r.columns, err = parseDirectory(b, r.fields, r.trailer.footer.off)
	case sectionSubcolumns:
		err = r.parseSubcolumns(b)
	case sectionInfo:
		r.info, err = parseInfo(b)
	}
	return err
}

// Info returns the segment's id, table id and properties, such as partition values. Callers must not change the map.
func (r *Reader) Info() Info { return r.info }

// Schema returns the schema with which the segment was written.
func (r *Reader) Schema() *schema.Schema { return r.fields.schema() }

// Rows returns the number of rows.
func (r *Reader) Rows() int64 { return int64(r.footer.rows) }

// Subcolumns returns the number of subcolumns.
func (r *Reader) Subcolumns() int { return len(r.subcolumns) }

// Memory estimates the bytes of the Reader, once it has read the metadata of all columns.
func (r *Reader) Memory() int64 {
	const fixed, column, subcolumn, page = 2 << 10, 256, 128, 144
	return int64(fixed + len(r.fields.b) + len(r.metas)*(column+page*r.Blocks()) + len(r.subcolumns)*subcolumn)
}

// Blocks returns the number of blocks.
func (r *Reader) Blocks() int { return int(blocksOf(r.Rows())) }

// BlockRows returns the row count of block b. Only the last block may have fewer than 65,536 rows.
func (r *Reader) BlockRows(b int) int { return rowsOf(r.Rows(), b) }

// Zone returns the zone map of a column in a block. Callers must not change its
// bounds. It returns an error if the field or the block does not exist.
func (r *Reader) Zone(fieldID int32, block int) (index.Zone, error) {
	if at, ok := r.columns.find(fieldID); ok && block >= 0 && block < r.Blocks() {
		if m := r.metas[at].Load(); m != nil { // the usual case, without allocations
			return m.pages[block].zone, nil
		}
	}

	at, err := r.placesInBlock([]int32{fieldID}, block)
	if err != nil {
		return index.Zone{}, err
	}
	metas, err := r.loadMetas(context.Background(), at)
	if err != nil {
		return index.Zone{}, err
	}
	return metas[0].pages[block].zone, nil
}

// field returns the schema field of the column at a place, or of the column that a subcolumn belongs to.
func (r *Reader) field(place int) schema.Field {
	for s := r.subcolumnAt(place); s != nil; s = r.subcolumnAt(place) {
		place = s.parent
	}
	return r.fields.at(r.columns.at(place).position)
}

// typeOf returns the type and nullability of the column or subcolumn at a place.
func (r *Reader) typeOf(place int) (t arrow.DataType, nullable bool) {
	if s := r.subcolumnAt(place); s != nil {
		return s.typ, true
	}
	return r.fields.typeOf(r.columns.at(place).position)
}

// metaSpan returns where the meta of the column or subcolumn at a place is.
func (r *Reader) metaSpan(place int) fileSpan {
	if s := r.subcolumnAt(place); s != nil {
		return s.meta
	}
	return r.columns.at(place).meta
}

// placesInBlock returns the fields' positions in the column directory. It returns an error if the block does not exist.
func (r *Reader) placesInBlock(fieldIDs []int32, block int) ([]int, error) {
	if block < 0 || block >= r.Blocks() {
		return nil, fmt.Errorf("the segment has no block %d, only %d blocks", block, r.Blocks())
	}
	return r.places(fieldIDs)
}

// places returns the fields' positions in the segment's column directory, which is sorted by field id.
func (r *Reader) places(fieldIDs []int32) ([]int, error) {
	places := make([]int, len(fieldIDs))
	for i, id := range fieldIDs {
		at, ok := r.columns.find(id)
		if !ok {
			return nil, fmt.Errorf("the segment has no field %d", id)
		}
		places[i] = at
	}
	return places, nil
}

// loadMetas returns the page indexes of the columns at the given places, and reads them on first use.
func (r *Reader) loadMetas(ctx context.Context, places []int) ([]*columnMeta, error) {
	metas := make([]*columnMeta, len(places))
	var missing []int
	var spans []fileSpan
	for i, at := range places {
		metas[i] = r.metas[at].Load()
		if metas[i] == nil {
			missing = append(missing, i)
			spans = append(spans, r.metaSpan(at))
		}
	}
	if len(missing) == 0 {
		return metas, nil
	}

	defer waiterOf(ctx).before(r, spans...)()
	bufs, err := fetch(ctx, r.index, spans)
	if err != nil {
		return nil, err
	}

	for k, i := range missing {
		metas[i], err = r.parseMeta(places[i], bufs[k])
		if err != nil {
			return nil, err
		}
	}

	return metas, nil
}

func (r *Reader) parseMeta(at int, b []byte) (*columnMeta, error) {
	span := r.metaSpan(at)
	part := fmt.Sprintf("meta of column %q", r.field(at).Name)
	if err := span.check(r.file, part, b); err != nil {
		return nil, err
	}

	b = bytes.Clone(b) // zones point into it; do not keep the whole read alive
	m, err := parseMeta(b, r.Rows(), r.trailer.footer.off, r.trailer.required)
	if err != nil {
		return nil, corrupt(part, int64(span.off), "%w", err)
	}
	if err := r.checkPagesFit(at, m); err != nil {
		return nil, corrupt(part, int64(span.off), "%w", err)
	}

	found := map[sectionID]bool{}
	for _, s := range m.sections {
		if found[s.id] {
			return nil, corrupt(part, int64(span.off), "%s occurs twice", s.id)
		}
		found[s.id] = true
		if s.flags&mustKnow != 0 && s.id != sectionDictionary {
			return nil, fmt.Errorf("%w: %s has the unknown section %d, which cannot be skipped",
				ErrUnsupported, part, s.id)
		}
	}

	r.metas[at].Store(m)
	return m, nil
}

// ReadBlock decodes the given columns of a block, in the order of fieldIDs. Each array has BlockRows(block) values of
// the type in Schema, is allocated from mem, and must be released by the caller. Checksums are always verified, and
// nearby pages are read together. ReadBlock bypasses the cache, because it serves merges, which read each block once.
func (r *Reader) ReadBlock(
	ctx context.Context, mem memory.Allocator, block int, fieldIDs []int32,
) ([]arrow.Array, error) {
	columns := newColumns(len(fieldIDs))
	if err := r.findColumns(ctx, columns, block, fieldIDs); err != nil {
		return nil, err
	}
	if err := r.readUncached(ctx, withSubcolumns(columns)); err != nil {
		return nil, err
	}

	out := make([]arrow.Array, 0, len(columns))
	for _, c := range columns {
		if err := ctx.Err(); err != nil {
			release(out)
			return nil, err
		}
		a, err := c.decode(mem)
		if err != nil {
			release(out)
			return nil, err
		}
		out = append(out, a)
	}

	return out, nil
}

// readUncached reads and verifies the pages of columns, framed ones too, without the cache. It uses what ctx has from
// WithLoaded.
func (r *Reader) readUncached(ctx context.Context, columns []*Column) error {
	var missing []*Column
	for _, c := range columns {
		c.bytes = r.copyLoaded(ctx, c.at.span())
		if c.bytes == nil {
			missing = append(missing, c)
		}
	}
	pages, err := fetch(ctx, r.file, spansOf(missing))
	if err != nil {
		return err
	}
	for i, c := range missing {
		c.bytes = pages[i]
	}

	for _, c := range columns {
		if err := r.checkPage(c.at, c.bytes); err != nil {
			return err
		}
	}
	return r.shareDictionaries(ctx, columns)
}

// pageRef is a page index entry with its column's place and its block number.
type pageRef struct {
	place, block int
	pageEntry
}

// corruptPage returns an ErrCorrupt that names a page.
func (r *Reader) corruptPage(p pageRef, format string, args ...any) error {
	name := fmt.Sprintf("page of column %q, block %d,", r.field(p.place).Name, p.block)
	return corrupt(name, int64(p.off), format, args...)
}

// checkPage verifies the checksum of a page.
func (r *Reader) checkPage(p pageRef, b []byte) error {
	if p.matchesChecksum(b) {
		return nil
	}
	err := r.corruptPage(p, "checksum does not match")
	if reread(r.file, b, int64(p.off), err, p.matchesChecksum) {
		return nil
	}
	return err
}

// checkAgainstMeta compares the rows, nulls and encodings that were found in a page with the column's metadata.
func (r *Reader) checkAgainstMeta(p pageRef, rows, nulls int, used codec.Set) error {
	_, nullable := r.typeOf(p.place)
	hasForbiddenNulls := nulls > 0 && !nullable
	if int64(rows) != p.zone.Rows || int64(nulls) != p.zone.Nulls || hasForbiddenNulls || used != p.encodings {
		return fmt.Errorf("the page has %d rows, %d nulls and encodings %v, but the column meta records %d, %d and %v",
			rows, nulls, used.List(), p.zone.Rows, p.zone.Nulls, p.encodings.List())
	}
	return nil
}
