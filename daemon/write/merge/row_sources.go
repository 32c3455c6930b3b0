package merge

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/klauspost/compress/zstd"
)

// rowSources remembers from which input each row of the outputs came, so that rows can be deleted that were deleted
// from the inputs during the merge. It takes a byte for each row, the number of its input, and compresses them.
//
// Example: the inputs 0 and 1 have the rows a c d and b e. The outputs together are a b c d e, which is 0 1 0 0 1. If
// the second row of input 0 is deleted meanwhile, that is the second 0: row 2 of the outputs.
type rowSources struct {
	limit   int64    // size limit for packed, in bytes
	inputs  []byte   // input number of each recent row
	packed  [][]byte // earlier input numbers, compressed in chunks of sourceRows
	bytes   int64    // size of packed
	tooMany bool     // the limit was reached, and nothing is remembered
	coder   *zstd.Encoder

	// sorted has the final position of each row, if the merge has sorted its rows afterwards. The limit of such a merge
	// is on its inputs.
	sorted []uint32
}

// positionBytes is the size of an element of rowSources.sorted.
const positionBytes = 4

// permute records that the next rows were written in another order, which lists their former positions.
func (s *rowSources) permute(order []int32) {
	first := len(s.sorted)
	s.sorted = append(s.sorted, make([]uint32, len(order))...)
	for to, from := range order {
		s.sorted[first+int(from)] = uint32(first + to)
	}
}

// sourceRows is the chunk size, in rows, for compressing the record of each output row's input segment.
const sourceRows = 1 << 16

func newRowSources(limit int64) (*rowSources, error) {
	coder, err := zstd.NewWriter(
		nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(sourceRows),
	)
	return &rowSources{limit: limit, coder: coder}, err
}

// add records which input each new output row came from. It does nothing if s is nil.
func (s *rowSources) add(inputs []byte) {
	if s == nil {
		return
	}
	for len(inputs) > 0 && !s.tooMany {
		n := min(len(inputs), sourceRows-len(s.inputs))
		s.inputs = append(s.inputs, inputs[:n]...)
		inputs = inputs[n:]
		if len(s.inputs) == sourceRows {
			s.pack()
		}
	}
}

func (s *rowSources) pack() {
	next := bytes.Clone(s.coder.EncodeAll(s.inputs, nil))
	s.inputs = s.inputs[:0]
	s.packed = append(s.packed, next)
	s.bytes += int64(len(next))
	if s.bytes > s.limit {
		s.packed = nil
		s.tooMany = true
	}
}

// find maps row positions in a merge's input segments to row numbers in its concatenated output segments.
func (s *rowSources) find(positions []*roaring.Bitmap) iter.Seq2[int64, error] {
	return func(yield func(int64, error) bool) {
		next := make([]positionIterator, len(positions))
		for i, p := range positions {
			next[i] = positionIterator{rows: p.Iterator()}
			next[i].advance()
		}

		row := int64(0)
		for inputs, err := range s.chunks() {
			if err != nil {
				yield(0, err)
				return
			}
			for _, input := range inputs {
				if int(input) >= len(next) {
					yield(0, fmt.Errorf("merge output row %d refers to input %d, but there are only %d inputs",
						row, input, len(next)))
					return
				}
				in := &next[input]
				if in.at == in.wanted {
					in.advance()
					if !yield(row, nil) {
						return
					}
				}
				in.at++
				row++
			}
		}
	}
}

// positionIterator tracks the search for row positions in one merge input.
type positionIterator struct {
	rows   roaring.IntPeekable
	at     int64 // position of the next row
	wanted int64 // next position to find; -1: none
}

func (p *positionIterator) advance() {
	p.wanted = -1
	if p.rows.HasNext() {
		p.wanted = int64(p.rows.Next())
	}
}

// chunks yields each output row's input number, in chunks and in row order.
func (s *rowSources) chunks() iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(sourceRows))
		if err != nil {
			yield(nil, err)
			return
		}
		defer decoder.Close()
		buffer := make([]byte, 0, sourceRows)
		for _, packed := range s.packed {
			inputs, err := decoder.DecodeAll(packed, buffer)
			if !yield(inputs, err) || err != nil {
				return
			}
		}
		yield(s.inputs, nil)
	}
}
