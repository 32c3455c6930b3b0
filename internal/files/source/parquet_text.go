package source

import (
	"cmp"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/schema"
)

// parquetText reads a string or binary column that is not nested. arrow-go's reader takes three times as long, because it appends
// each value to an array builder.
type parquetText struct {
	file *file.Reader
	leaf int
	t    arrow.DataType
	mem  memory.Allocator

	chunk  *file.ByteArrayColumnChunkReader // nil before the first row group
	groups int                              // opened so far
	size   int                              // bytes of the values of the previous batch

	values [textRows]parquet.ByteArray // refer to the current page
	levels [textRows]int16             // 0 for null
}

// textRows is the number of rows that parquetText decodes at a time.
const textRows = 512

// openTexts sets r.texts, and returns the schema with the types that they read.
func (r *parquetReader) openTexts(manifest *pqarrow.SchemaManifest, s *arrow.Schema) *arrow.Schema {
	fields := s.Fields()
	r.texts = make([]*parquetText, len(fields))
	for i, f := range fields {
		t, err := schema.Canonical(f.Type)
		if err != nil || t.ID() != arrow.STRING && t.ID() != arrow.BINARY || !manifest.Fields[i].IsLeaf() {
			continue
		}
		if leaf := manifest.Fields[i].ColIndex; r.file.MetaData().Schema.Column(leaf).PhysicalType() == parquet.Types.ByteArray {
			r.texts[i] = &parquetText{file: r.file, leaf: leaf, t: t, mem: r.mem}
			fields[i].Type = t
		}
	}
	return arrow.NewSchema(fields, nil)
}

var errFewValues = errors.New("the column has fewer values than the Parquet footer predicts")

// read returns the next rows, and validates them.
func (c *parquetText) read(rows int) (arrow.Array, error) {
	offsets := make([]int32, 1, rows+1)
	valid := make([]byte, bitutil.BytesForBits(int64(rows)))
	text := c.mem.Allocate(c.size + c.size/8)[:0]
	nulls := 0
	for len(offsets) <= rows {
		levels, values, err := c.decode(min(rows+1-len(offsets), textRows))
		if err != nil {
			return nil, err
		}

		text = c.reserve(text, values)
		bitutil.SetBitsTo(valid, int64(len(offsets)-1), int64(len(levels)), true)
		nulls += len(levels) - len(values)
		for _, level := range levels {
			if level == 0 {
				bitutil.ClearBit(valid, len(offsets)-1)
			} else {
				text = append(text, values[0]...)
				values = values[1:]
			}
			offsets = append(offsets, int32(len(text)))
		}
	}

	c.size = len(text)
	buffers := []*memory.Buffer{memory.NewBufferBytes(valid), memory.NewBufferBytes(arrow.GetBytes(offsets)), memory.NewBufferBytes(text)}
	a := array.MakeFromData(array.NewData(c.t, rows, buffers, nil, nulls, 0))
	return a, schema.Validate(a)
}

// reserve returns text with capacity for the values. The allocator limits the size, which a dictionary can multiply.
func (c *parquetText) reserve(text []byte, values []parquet.ByteArray) []byte {
	need := len(text)
	for _, v := range values {
		need += len(v)
	}
	if need <= cap(text) {
		return text
	}
	return c.mem.Reallocate(max(need, cap(text)+cap(text)/2), text[:cap(text)])[:len(text)]
}

// decode returns a definition level for each of at most n rows, and the values of the rows that are not null. Both are valid until the
// next call.
func (c *parquetText) decode(n int) (levels []int16, values []parquet.ByteArray, err error) {
	for c.chunk == nil || !c.chunk.HasNext() {
		if err := c.nextGroup(); err != nil {
			return nil, nil, err
		}
	}

	for i := range c.levels { // a required column has none
		c.levels[i] = 1
	}
	rows, present, err := c.chunk.ReadBatchInPage(int64(n), c.values[:n], c.levels[:n], nil)
	levels = c.levels[:rows]
	missing := len(levels) - present
	for _, level := range levels {
		if level == 0 {
			missing--
		}
	}
	if err != nil || rows == 0 || missing != 0 {
		return nil, nil, cmp.Or(err, errFewValues)
	}
	return levels, c.values[:present], nil
}

// nextGroup opens the column chunk of the next row group, unless the current chunk has failed.
func (c *parquetText) nextGroup() error {
	if c.chunk != nil {
		if err := cmp.Or(c.chunk.Err(), c.chunk.Close()); err != nil {
			return err
		}
	}
	if c.groups == c.file.NumRowGroups() {
		return errFewValues
	}

	chunk, err := c.file.RowGroup(c.groups).Column(c.leaf)
	if err != nil {
		return err
	}
	c.chunk = chunk.(*file.ByteArrayColumnChunkReader)
	c.groups++
	return nil
}
