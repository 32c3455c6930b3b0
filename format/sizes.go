package format

import (
	"context"
	"fmt"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/schema"
)

// Sizes gives one column block's size in each export format (CSV, JSON, Parquet, Arrow), so that export sizes are known
// in advance.
type Sizes struct {
	Text   schema.TextSize
	Leaves []LeafSize // nil unless schema.HasLeaves
}

// LeafSize gives the uncompressed size of a leaf column, a primitive column after Parquet-style flattening (see
// schema.Leaves).
type LeafSize struct {
	Entries int
	Values  int // entries that are not null
	Bytes   int // total size of the values, if they are text; of their text, if they are intervals

	// Distinct is the size of the page's dictionary. It is zero for nested columns and pages without a dictionary.
	Distinct codec.Distinct
}

// headerRoom is an upper bound on the headers and padding of one nesting level of a column in one block, in any export
// format.
const headerRoom = 192

// bounds returns a leaf column's maximum size in Parquet and Arrow exports, over the given number of blocks. A Parquet
// page has a dictionary if the segment's page has one.
func (l LeafSize) bounds(t arrow.DataType, depth, blocks int) schema.FileBounds {
	levelBits := 1
	if depth > 1 {
		levelBits = 16
	}
	inParquet := blocks*headerRoom + l.Entries*levelBits/8
	inArrow := depth * (blocks*headerRoom + 4*l.Entries + l.Entries/8) // offsets and validity

	switch {
	case schema.IsInterval(t):
		return schema.FileBounds{
			Parquet: int64(inParquet + 4*l.Values + l.Bytes),
			Arrow:   int64(inArrow + l.Entries*schema.BitWidth(t)/8),
		}
	case !schema.HasLeaves(t):
		width := (schema.BitWidth(t) + 7) / 8
		inParquet += l.Values * max(4, width)
		inArrow += l.Entries * width
	case l.Distinct.Values > 0:
		dictionaryBytes := 4*l.Distinct.Values + l.Distinct.Bytes
		codeBits := bits.Len(uint(l.Distinct.Values))
		inParquet += dictionaryBytes + l.Values*codeBits/8
	default:
		inParquet += 4*l.Values + l.Bytes
	}
	return schema.FileBounds{Parquet: int64(inParquet), Arrow: int64(inArrow + l.Bytes)}
}

// BoundsOf returns a text or nested column's maximum size in Parquet and Arrow exports, if each leaf column has the
// total size l across all blocks.
func BoundsOf(t arrow.DataType, l LeafSize, blocks int) (sum schema.FileBounds) {
	schema.EachLeaf(t, func(leaf arrow.DataType, depth int) {
		sum = sum.Plus(l.bounds(leaf, depth, blocks))
	})
	return sum
}

// sumSizes returns a column's export sizes over all blocks.
func sumSizes(t arrow.DataType, blocks []Sizes) (sum schema.FileSizes) {
	for _, b := range blocks {
		sum.Text = sum.Text.Plus(b.Text)
		leaves := b.Leaves
		if leaves == nil {
			continue
		}
		schema.EachLeaf(t, func(leaf arrow.DataType, depth int) {
			sum.Bounds = sum.Bounds.Plus(leaves[0].bounds(leaf, depth, 1))
			leaves = leaves[1:]
		})
	}
	return sum
}

// sizesOf returns one column block's export sizes; distinct is the size of its page's dictionary.
func sizesOf(a arrow.Array, distinct codec.Distinct) Sizes {
	s := Sizes{Text: schema.TextSizeOf(a), Leaves: LeafSizesOf(a)}
	if isText(a.DataType()) && s.Leaves[0].Values > 0 {
		s.Leaves[0].Distinct = distinct
	}
	return s
}

// LeafSizesOf returns the sizes of an array's leaf columns, assuming no dictionary. It returns nil unless the type is
// text or nested (schema.HasLeaves).
func LeafSizesOf(a arrow.Array) []LeafSize {
	switch {
	case !schema.HasLeaves(a.DataType()):
		return nil
	case isText(a.DataType()):
		return []LeafSize{{Entries: a.Len(), Values: a.Len() - a.NullN(), Bytes: textBytes(a, nil)}}
	}

	if list, ok := a.(*array.List); ok && list.ListValues().Len() == 0 { // each row is one entry without a value
		return slices.Repeat([]LeafSize{{Entries: a.Len()}}, schema.CountLeaves(a.DataType()))
	}

	leaves := schema.Leaves(a, true)
	out := make([]LeafSize, len(leaves))
	for i, l := range leaves {
		out[i] = LeafSize{Entries: l.Entries, Values: l.Count()}
		switch {
		case schema.IsInterval(l.Type):
			out[i].Bytes = formattedBytes(l)
		case schema.HasLeaves(l.Type):
			out[i].Bytes = textBytes(l.Values, l.Rows)
		}
	}
	return out
}

// formattedBytes returns the total length of a leaf column's values as text.
func formattedBytes(l schema.Leaf) (n int) {
	var text []byte
	appendText := schema.TextOf(l.Values)
	for i := range l.Count() {
		text = appendText(text[:0], l.Row(i))
		n += len(text)
	}
	return n
}

// textBytes returns the total byte length of the given rows of a string or binary array, or of all non-null rows if
// rows is nil.
func textBytes(a arrow.Array, rows []int32) (n int) {
	text := a.(interface{ ValueOffsets() []int32 }).ValueOffsets()
	if rows == nil && a.NullN() == 0 && a.Len() > 0 {
		return int(text[a.Len()] - text[0])
	}
	if rows != nil {
		for _, i := range rows {
			n += int(text[i+1] - text[i])
		}
		return n
	}
	for i := range a.Len() {
		if a.IsValid(i) {
			n += int(text[i+1] - text[i])
		}
	}
	return n
}

// appendSizes writes the section with a column's sizes in the export formats:
//
//	u32 leaves, u32 zero
//	for each block: u64 bytes in CSV, u64 bytes in JSON, and five u32 for each leaf
func appendSizes(b []byte, blocks []Sizes) []byte {
	b = le.AppendUint32(b, uint32(len(blocks[0].Leaves)))
	b = le.AppendUint32(b, 0)
	for _, s := range blocks {
		b = le.AppendUint64(b, uint64(s.Text.CSV))
		b = le.AppendUint64(b, uint64(s.Text.JSON))
		for _, l := range s.Leaves {
			for _, n := range []int{l.Entries, l.Values, l.Bytes, l.Distinct.Values, l.Distinct.Bytes} {
				b = le.AppendUint32(b, uint32(n))
			}
		}
	}
	return b
}

// storedLeaves returns the number of leaf columns whose export sizes a segment stores for a column of type t.
func storedLeaves(t arrow.DataType) int {
	if !schema.HasLeaves(t) {
		return 0
	}
	return schema.CountLeaves(t)
}

func parseSizes(b []byte, blocks, leaves int) ([]Sizes, error) {
	c := byteCursor{b: b}
	stored := int(c.u32())
	c.zero(4)
	bytesPerBlock := 2*8 + leaves*5*4 // see appendSizes
	if c.err == nil && (stored != leaves || len(c.b) != blocks*bytesPerBlock) {
		return nil, fmt.Errorf(
			"the size section has %d bytes for %d leaf columns; expected %d leaf columns and %d blocks",
			len(c.b), stored, leaves, blocks)
	}

	out := make([]Sizes, blocks)
	for i := range out {
		out[i].Text = schema.TextSize{CSV: int64(c.u64()), JSON: int64(c.u64())}
		for range leaves {
			l := LeafSize{Entries: int(c.u32()), Values: int(c.u32()), Bytes: int(c.u32())}
			l.Distinct = codec.Distinct{Values: int(c.u32()), Bytes: int(c.u32())}
			out[i].Leaves = append(out[i].Leaves, l)
		}
	}
	return out, c.done()
}

// putSizes writes each column's section with its sizes in the export formats (CSV, JSON, Parquet, Arrow).
func (w *Writer) putSizes() {
	for i, blocks := range w.sizes {
		if len(blocks) > 0 {
			w.metas[i].sections = append(w.metas[i].sections, sectionEntry{
				id:       sectionSizes,
				fileSpan: w.out.put(appendSizes(nil, blocks), partAlign),
			})
		}
	}
}

// Sizes returns a column's size in each export format, block by block, or nil if the segment lacks this optional
// section. The caller must not modify the result.
func (r *Reader) Sizes(ctx context.Context, fieldID int32) ([]Sizes, error) {
	places, err := r.places([]int32{fieldID})
	if err != nil {
		return nil, err
	}
	return r.sizes(ctx, places[0])
}

func (r *Reader) sizes(ctx context.Context, place int) ([]Sizes, error) {
	all, err := loadIndex(ctx, r, place, sectionSizes, func(_ *columnMeta, s indexBytes) (*[]Sizes, int, error) {
		b, err := s.all()
		if err != nil {
			return nil, 0, err
		}
		blocks, err := parseSizes(b, r.Blocks(), storedLeaves(r.field(place).Type))
		return &blocks, 3 * len(b), err
	})
	if all == nil || err != nil {
		return nil, err
	}
	return *all, nil
}

// checkSizes compares a column block's stored export sizes with the sizes computed from its values. The dictionary size
// is checked during export instead.
func checkSizes(a arrow.Array, stored Sizes) error {
	distinct := codec.Distinct{}
	if stored.Leaves != nil {
		distinct = stored.Leaves[0].Distinct
	}
	got := sizesOf(a, distinct)
	if got.Text != stored.Text || !slices.Equal(got.Leaves, stored.Leaves) || distinct.Values > a.Len() {
		return fmt.Errorf("the stored export sizes are %v, but the values need %v", stored, got)
	}
	return nil
}

// ValueSizes describes how much memory the values of a column take in one block.
type ValueSizes struct {
	Encoded int64 // bytes, if equal values are stored once
	Decoded int64 // bytes of an Arrow array

	// Offsets has the start of each row and the end of the last, if the page is framed, so that rows can be read alone.
	// Callers must not change it.
	Offsets []int32
}

// ValueSizes returns the sizes of a text, binary or nested column in a block, which must exist, without reading its
// page. The sizes are zero if they are unknown.
func (r *Reader) ValueSizes(ctx context.Context, fieldID int32, block int) (ValueSizes, error) {
	place, ok := r.columns.find(fieldID)
	if !ok {
		return ValueSizes{}, nil
	}
	blocks, err := r.sizes(ctx, place)
	if blocks == nil || err != nil {
		return ValueSizes{}, err
	}

	t, _ := r.typeOf(place)
	bounds := sumSizes(t, blocks[block:block+1]).Bounds
	sizes := ValueSizes{Encoded: bounds.Parquet, Decoded: bounds.Arrow}
	if page := r.metas[place].Load().pages[block]; page.isFramed() {
		x, err := r.frameIndex(pageRef{place, block, page})
		if err != nil {
			return ValueSizes{}, err
		}
		sizes.Offsets = x.offsets
	}
	return sizes, nil
}
