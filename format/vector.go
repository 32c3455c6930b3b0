package format

import (
	"context"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/format/ivf"
	"github.com/tarnlake/tarn/internal/schema"
)

// A vector column always has framed pages, with the bytes of each vector as a value. A search reads scattered rows, so
// a frame has a whole number of vectors, is small, and is not compressed.
const vectorFrameBytes = 2 << 10

// frameSizeOf returns the plain size of the frames of a column, in bytes.
func frameSizeOf(t arrow.DataType) int {
	if size := 4 * schema.Dimensions(t); size > 0 {
		return max(1, vectorFrameBytes/size) * size
	}
	return frameBytes
}

// vectorsOf returns the vector of each row of a list of float32, or nil for a null.
func vectorsOf(a arrow.Array) [][]float32 {
	vectors := make([][]float32, a.Len())
	for row := range vectors {
		if a.IsValid(row) {
			vectors[row] = schema.VectorAt(a.(*array.List), row)
		}
	}
	return vectors
}

// encodeVectors indexes the pending rows of vector column i, and returns the function that writes their page.
func (w *Writer) encodeVectors(i int) (put func() error, _ error) {
	f := w.schema.Fields[i]
	dimensions := schema.Dimensions(f.Type)
	var vectors [][]float32
	var sizes Sizes
	for _, part := range w.pending[i] {
		if err := schema.CheckVectors(part, f.Type); err != nil {
			return nil, fmt.Errorf("column %q: %w", f.Name, err)
		}
		vectors = append(vectors, vectorsOf(part)...)
		sizes = sizes.plusVectors(part, dimensions)
	}
	w.sizes[i] = append(w.sizes[i], sizes)

	if w.indexes[i] == nil {
		worthIndexing := w.pendingRows >= w.opts.indexRows() && dimensions >= ivf.MinDimensions
		w.indexes[i] = &columnIndexes{hasVectors: worthIndexing}
	}
	if c := w.indexes[i]; c.hasVectors {
		clustered := w.opts.Profile != ProfileFast
		c.vectors = ivf.Build(vectors, dimensions, clustered).Append(c.vectors)
	}
	return func() error { return w.putVectors(i, vectors) }, nil
}

// plusVectors adds the export sizes of some rows. It equals sizesOf, which would need levels for each element.
func (s Sizes) plusVectors(a arrow.Array, dimensions int) Sizes {
	if s.Leaves == nil {
		s.Leaves = make([]LeafSize, 1)
	}
	values := (a.Len() - a.NullN()) * dimensions
	s.Leaves[0].Values += values
	s.Leaves[0].Entries += values + a.NullN()
	s.Text = s.Text.Plus(schema.TextSizeOf(a))
	return s
}

func (w *Writer) putVectors(i int, vectors [][]float32) error {
	f := newFrameWriter(&w.out, ProfileFast, frameSizeOf(w.schema.Fields[i].Type))
	nulls := 0
	for _, v := range vectors {
		length := uint32(4 * len(v))
		if v == nil {
			length = nullLength
			nulls++
		}
		f.lengths = le.AppendUint32(f.lengths, length)
		f.addBytes(arrow.GetBytes(v))
	}
	release(w.pending[i])
	w.pending[i] = w.pending[i][:0]

	p := f.finish()
	p.zone.Rows = int64(len(vectors))
	p.zone.Nulls = int64(nulls)
	w.metas[i].pages = append(w.metas[i].pages, p)
	w.used |= framedSet
	return w.out.err
}

// vectorData converts the values of a framed page to vectors. offsets are in bytes.
func vectorData(t arrow.DataType, validity *memory.Buffer, nulls int, offsets []int32, values []byte) arrow.Array {
	starts := make([]int32, len(offsets))
	for i, at := range offsets {
		starts[i] = at / 4
	}

	elementBuffers := []*memory.Buffer{nil, memory.NewBufferBytes(values)}
	elements := array.NewData(arrow.PrimitiveTypes.Float32, len(values)/4, elementBuffers, nil, 0, 0)
	buffers := []*memory.Buffer{validity, memory.NewBufferBytes(arrow.GetBytes(starts))}
	return array.NewListData(array.NewData(t, len(offsets)-1, buffers, []arrow.ArrayData{elements}, nulls, 0))
}

// VectorIndex returns the index of each block of a vector column, or nil if the column has no index.
func (r *Reader) VectorIndex(ctx context.Context, fieldID int32) ([]*ivf.Block, error) {
	places, err := r.places([]int32{fieldID})
	if err != nil {
		return nil, err
	}
	return r.vectorIndex(ctx, places[0])
}

func (r *Reader) vectorIndex(ctx context.Context, place int) ([]*ivf.Block, error) {
	parse := func(_ *columnMeta, s indexBytes) (*[]*ivf.Block, int, error) {
		t, _ := r.typeOf(place)
		if schema.Dimensions(t) == 0 {
			return nil, 0, fmt.Errorf("a column of type %s cannot have this index", t)
		}
		b, err := s.all()
		if err != nil {
			return nil, 0, err
		}
		blocks, err := ivf.Parse(b, schema.Dimensions(t), r.Rows())
		return &blocks, len(b), err
	}

	blocks, err := loadIndex(ctx, r, place, sectionVectors, parse)
	if blocks == nil || err != nil {
		return nil, err
	}
	return *blocks, nil
}

// Vectors returns a reader for single rows of a vector column. The reader skips nulls, and is not safe for concurrent
// use.
func (c *Column) Vectors(ctx context.Context) (ivf.Reader, error) {
	if !c.IsFramed() {
		return nil, c.r.corruptPage(c.at, "the page of a vector column is not framed")
	}
	x, err := c.r.frameIndex(c.at)
	if err != nil {
		return nil, err
	}

	buffer := make([]byte, x.frameSize)
	return func(rows []int32, visit func(int32, []float32)) error {
		for _, row := range rows {
			value, err := c.readFrames(buffer, x, int(x.offsets[row]), int(x.offsets[row+1]))
			if err != nil {
				return err
			}
			if value != nil {
				visit(row, arrow.GetData[float32](value))
			}
		}
		return ctx.Err()
	}, nil
}
