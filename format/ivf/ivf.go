// Package ivf is the approximate nearest neighbour index of a vector column: an inverted file with 1-bit RaBitQ codes
// (Gao and Long, SIGMOD 2024). Each block has its own index.
//
//	vector → norm and direction → random rotation → nearest centroid → signs of the residual
//
// The codes describe directions, and the norms are stored exactly, so one index serves all three metrics. A search
// estimates a lower bound for each distance, and computes exact distances until no bound can beat the k-th result.
// See docs/internals/indexes.md.
//
// docs/internals/segment-format.md describes the bytes. They depend only on the vectors, not on the CPU. An expression
// such as float32(x*y) keeps the compiler from fusing a multiplication with an addition.
package ivf

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
)

// MinDimensions is the smallest vector length with an index. Shorter vectors are hardly larger than their codes.
const MinDimensions = 64

// Block is the index of one block. It is immutable and safe for concurrent use.
type Block struct {
	width     int       // dimensions, padded to a multiple of 64
	centroids []float32 // the rotated centroid of each list, with width elements
	lists     []invertedList

	// Each list starts at a multiple of 8 entries.
	codes   []kern.CodeGroup // width/64 for each 8 entries; a bit is set if the residual is positive
	factors []codeFactors
	rows    []uint16
}

// invertedList is the range of the entries that are nearest to one centroid.
type invertedList struct {
	start, end       uint32
	minNorm, maxNorm float32
}

// codeFactors are the numbers that a search needs besides a vector's code, to estimate its distance.
type codeFactors struct {
	residual float32 // length of the residual
	scale    float32 // residual² / sum of its absolute values
	norm     float32 // length of the vector
}

func widthOf(dimensions int) int { return (dimensions + 63) &^ 63 }

func (b *Block) centroid(i int) []float32 { return b.centroids[i*b.width:][:b.width] }

// Lists returns the number of inverted lists.
func (b *Block) Lists() int { return len(b.lists) }

// Append appends the stored form of the index, whose length is a multiple of 8.
func (b *Block) Append(out []byte) []byte {
	out = binary.LittleEndian.AppendUint32(out, uint32(len(b.lists)))
	out = binary.LittleEndian.AppendUint32(out, uint32(len(b.rows)))
	out = append(out, bytesOf(b.centroids)...)
	out = append(out, bytesOf(b.lists)...)
	out = append(out, bytesOf(b.codes)...)
	out = append(out, bytesOf(b.factors)...)
	return append(out, bytesOf(b.rows)...)
}

func bytesOf[T any](s []T) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(s))), len(s)*int(unsafe.Sizeof(*new(T))))
}

var errTruncated = errors.New("the index is truncated")

// take reinterprets the first n values of data, and advances it. It sets data to nil if it is too short.
func take[T any](data *[]byte, n int) []T {
	size := n * int(unsafe.Sizeof(*new(T)))
	if size > len(*data) {
		*data = nil
	}
	if *data == nil || n == 0 {
		return nil
	}
	values := unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(*data))), n)
	*data = (*data)[size:]
	return values
}

// Parse returns the index of each block of a column with the given number of rows. They share data, which must be
// aligned to 8 bytes.
func Parse(data []byte, dimensions int, rows int64) (blocks []*Block, _ error) {
	for ; rows > 0; rows -= index.BlockRows {
		head := take[uint32](&data, 2)
		if head == nil {
			return nil, errTruncated
		}
		lists, entries := head[0], head[1]
		if lists > math.MaxUint16 || entries%8 != 0 {
			return nil, errTruncated
		}

		b := &Block{width: widthOf(dimensions)}
		b.centroids = take[float32](&data, int(lists)*b.width)
		b.lists = take[invertedList](&data, int(lists))
		b.codes = take[kern.CodeGroup](&data, int(entries/8)*(b.width/64))
		b.factors = take[codeFactors](&data, int(entries))
		b.rows = take[uint16](&data, int(entries))
		if data == nil {
			return nil, errTruncated
		}
		if err := b.check(rows); err != nil {
			return nil, fmt.Errorf("block %d: %w", len(blocks), err)
		}
		blocks = append(blocks, b)
	}
	if len(data) > 0 {
		return nil, fmt.Errorf("%d bytes follow the last block", len(data))
	}
	return blocks, nil
}

// check verifies that each entry is in at most one list, and that each row exists and has at most one entry.
func (b *Block) check(rows int64) error {
	var seen index.Mask
	for i, l := range b.lists {
		if l.start%8 != 0 || l.start > l.end || int(l.end) > len(b.rows) {
			return fmt.Errorf("list %d has the invalid range %d to %d", i, l.start, l.end)
		}
		for _, row := range b.rows[l.start:l.end] {
			if int64(row) >= rows || seen.Has(int(row)) {
				return fmt.Errorf("row %d does not exist or is listed twice", row)
			}
			seen.Add(int(row))
		}
	}
	return nil
}
