package index

import (
	"math/bits"

	"github.com/RoaringBitmap/roaring/v2"
)

// RowNumbers is a set of rows of a segment, counted from 0: a roaring bitmap in the portable
// format. Nil is the empty set.
type RowNumbers []byte

// NewRowNumbers returns the union of two row sets. It does not modify its arguments.
func NewRowNumbers(before RowNumbers, more *roaring.Bitmap) (RowNumbers, error) {
	all, err := before.Bitmap()
	if err != nil {
		return nil, err
	}
	all.Or(more)
	all.RunOptimize()
	return all.ToBytes()
}

// Count verifies the whole serialized row bitmap and returns how many rows it has.
func (s RowNumbers) Count() (int64, error) { return checkRows(s, 1<<32) }

// Since returns the rows that are in s but not in before, as positions among the rows outside before. For example, if
// row 1 was deleted before, and rows 1 and 3 are deleted now, the result is {2}: the position of row 3 among the rows
// 0, 2, 3. ok is false if before is not a subset of s.
func (s RowNumbers) Since(before RowNumbers) (positions *roaring.Bitmap, ok bool, err error) {
	now, err := s.Bitmap()
	if err != nil {
		return nil, false, err
	}
	old, err := before.Bitmap()
	if err != nil {
		return nil, false, err
	}
	if now.AndCardinality(old) != old.GetCardinality() {
		return nil, false, nil
	}

	now.AndNot(old)
	positions = roaring.New()
	gone := old.Iterator()
	left := uint32(0) // rows of old before the next one
	for rows := now.Iterator(); rows.HasNext(); {
		row := rows.Next()
		for gone.HasNext() && gone.PeekNext() < row {
			gone.Next()
			left++
		}
		positions.Add(row - left)
	}
	return positions, true, nil
}

// Without returns the complement of (s minus others) within a segment of the given row count.
func (s RowNumbers) Without(others RowNumbers, rows int64) (RowNumbers, error) {
	left, err := s.Bitmap()
	if err != nil {
		return nil, err
	}
	out, err := others.Bitmap()
	if err != nil {
		return nil, err
	}
	left.AndNot(out)
	left.Flip(0, uint64(rows))
	left.RunOptimize()
	return left.ToBytes()
}

// Bitmap returns the row set as a new roaring bitmap, which the caller may modify.
func (s RowNumbers) Bitmap() (*roaring.Bitmap, error) {
	rows := roaring.New()
	if s == nil {
		return rows, nil
	}
	return rows, rows.UnmarshalBinary(s)
}

// Remove clears the rows of s in the mask of a block, and reports whether s has any row in that block.
func (s RowNumbers) Remove(block int, from *Mask) (some bool, err error) {
	if s == nil {
		return false, nil
	}
	var rows Mask
	n, err := addRows(s, block, &rows)
	if n == 0 || err != nil {
		return false, err
	}
	for i := range from {
		from[i] &^= rows[i]
	}
	return true, nil
}

// Rows returns the rows in the set, in ascending order.
func (m *Mask) Rows() []int32 {
	rows := make([]int32, 0, m.Count())
	for i, w := range m {
		for ; w != 0; w &= w - 1 {
			rows = append(rows, int32(i<<6+bits.TrailingZeros64(w)))
		}
	}
	return rows
}

// First sets the mask to rows [0, rows).
func (m *Mask) First(rows int) {
	clear(m[:])
	m.setRange(0, rows)
}
