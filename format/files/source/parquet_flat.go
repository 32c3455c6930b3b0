package source

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// flatColumn decodes the plain and dictionary pages of a Parquet column that is not nested, straight into Arrow
// buffers. arrow-go reads and decompresses the pages. Its own decoders are slower, because they allocate for each run
// and append each string to an array builder.
type flatColumn struct {
	file     *file.Reader
	leaf     int
	t        arrow.DataType
	optional bool
	values   flatValues

	pages  file.PageReader // nil between row groups
	groups []int           // that are not opened yet

	rowsLeft int // rows of the current page
	levels   rleDecoder
	codes    rleDecoder
	isPlain  bool
	plain    []byte // the remaining values of a plain page

	*flatBuffers
}

// flatBuffers is the scratch space of flatColumn.read. The columns of a file share it, because they take turns.
type flatBuffers struct{ levelBuffer, codeBuffer [flatRows]uint32 }

// flatRows is the number of rows that a flatColumn decodes at a time.
const flatRows = 1024

var (
	errFewValues = errors.New("the column has fewer values than the Parquet footer predicts")
	errBadPage   = errors.New("a Parquet page is damaged")
	errEncoding  = errors.New("the page encoding needs arrow-go's decoder")
)

// openFlat sets r.flat, and returns all columns, with the types that the flat ones have.
func (r *parquetReader) openFlat(manifest *pqarrow.SchemaManifest) []arrow.Field {
	fields := make([]arrow.Field, len(manifest.Fields))
	r.flat = make([]*flatColumn, len(fields))
	r.flatTypes = make([]arrow.DataType, len(fields))
	buffers := &flatBuffers{}
	for i, f := range manifest.Fields {
		fields[i] = *f.Field
		if !f.IsLeaf() {
			continue
		}
		leaf := f.ColIndex
		column := r.file.MetaData().Schema.Column(leaf)
		values, t := newFlatValues(column.PhysicalType(), f.Field.Type, r.mem)
		if values != nil && column.MaxRepetitionLevel() == 0 {
			r.flat[i] = &flatColumn{
				file:     r.file,
				groups:   r.groups,
				leaf:     leaf,
				t:        t,
				optional: column.MaxDefinitionLevel() > 0,
				values:   values,

				flatBuffers: buffers,
			}
			r.flatTypes[i] = t
			fields[i].Type = t
		}
	}
	return fields
}

// read returns the next rows, and validates them. After errEncoding the column is unusable.
func (c *flatColumn) read(rows int) (arrow.Array, error) {
	valid := slices.Repeat([]byte{0xff}, int(bitutil.BytesForBits(int64(rows))))
	nulls := 0
	c.values.begin(rows)
	for at := 0; at < rows; {
		for c.rowsLeft == 0 {
			if err := c.nextPage(); err != nil {
				return nil, err
			}
		}
		levels := c.levelBuffer[:min(c.rowsLeft, rows-at, flatRows)]
		present, ok := c.readLevels(levels)
		if !ok || !c.readValues(present) {
			return nil, errBadPage
		}
		if present < len(levels) {
			c.values.spread(levels, present)
			for i, level := range levels {
				valid[(at+i)/8] &^= byte(1-level) << ((at + i) % 8)
			}
		}
		nulls += len(levels) - present
		c.rowsLeft -= len(levels)
		at += len(levels)
	}

	buffers := append([]*memory.Buffer{memory.NewBufferBytes(valid)}, c.values.finish()...)
	a := array.MakeFromData(array.NewData(c.t, rows, buffers, nil, nulls, 0))
	return a, schema.Validate(a)
}

// readLevels returns the number of rows that are not null. If some are, levels has 0 for each null, and 1 for each
// value.
func (c *flatColumn) readLevels(levels []uint32) (present int, ok bool) {
	if !c.optional || c.levels.skipRun(1, len(levels)) {
		return len(levels), true
	}
	if !c.levels.read(levels) {
		return 0, false
	}
	for _, level := range levels {
		present += int(level)
	}
	return present, true
}

func (c *flatColumn) readValues(n int) (ok bool) {
	if c.isPlain {
		c.plain, ok = c.values.appendPlain(c.plain, n)
		return ok
	}
	return c.codes.read(c.codeBuffer[:n]) && c.values.appendCodes(c.codeBuffer[:n])
}

// nextPage advances by one page, or to the next row group.
func (c *flatColumn) nextPage() (err error) {
	switch {
	case c.pages == nil && len(c.groups) == 0:
		return errFewValues
	case c.pages == nil:
		c.pages, err = c.file.RowGroup(c.groups[0]).GetColumnPageReader(c.leaf)
		c.groups = c.groups[1:]
		c.values.setDictionary(nil, 0)
		return err
	case !c.pages.Next():
		readErr := c.pages.Err()
		closeErr := c.pages.Close()
		c.pages = nil
		return cmp.Or(readErr, closeErr)
	}
	return c.openPage(c.pages.Page())
}

func (c *flatColumn) openPage(page file.Page) error {
	encoding := parquet.Encoding(page.Encoding())
	usesDictionary := encoding == parquet.Encodings.PlainDict || encoding == parquet.Encodings.RLEDict
	if encoding != parquet.Encodings.Plain && !usesDictionary {
		return errEncoding
	}
	if page.Type() == file.PageTypeDictionaryPage {
		if !c.values.setDictionary(page.Data(), int(page.NumValues())) {
			return errBadPage
		}
		return nil
	}

	levels, values, err := c.splitPage(page)
	if err != nil {
		return err
	}
	c.rowsLeft = int(page.NumValues())
	c.levels = rleDecoder{data: levels, width: 1}
	c.isPlain = encoding == parquet.Encodings.Plain
	c.plain = values
	c.codes = rleDecoder{}
	if len(values) > 0 { // a page of nulls may lack the bit width
		c.codes = rleDecoder{data: values[1:], width: uint(values[0])}
	}
	return nil
}

// splitPage returns the definition levels and the values of a data page.
func (c *flatColumn) splitPage(page file.Page) (levels, values []byte, err error) {
	data := page.Data()
	var from, size int64
	switch p := page.(type) {
	case *file.DataPageV2:
		from = int64(p.RepetitionLevelByteLen())
		size = int64(p.DefinitionLevelByteLen())
	case *file.DataPageV1:
		if !c.optional {
			break
		}
		if p.DefinitionLevelEncoding() != parquet.Encodings.RLE || len(data) < 4 {
			return nil, nil, errEncoding
		}
		from = 4
		size = int64(binary.LittleEndian.Uint32(data))
	}
	if from+size > int64(len(data)) {
		return nil, nil, errBadPage
	}
	return data[from : from+size], data[from+size:], nil
}
