package codec

import (
	"fmt"
	"math"
	"slices"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
)

// textRows locates each row of a string column in the column's concatenated bytes. It keeps the lengths in their stored
// form and the start of each vector, and computes offsets only for the vectors that are read. So opening a page for a
// few rows takes almost no memory. All lengths have been verified, so no method can fail. It is safe for concurrent
// use.
type textRows struct {
	n       int
	starts  []int32 // start of each vector, and the end of the last
	lengths *Ints
	offsets []int32 // offsets of all rows, used instead of lengths unless nil
}

// viewRows reads the encoded lengths of n strings, and returns a map from rows to byte offsets.
func viewRows(d *Decoder, n, depth int) (*textRows, error) {
	lengths, err := viewInts[uint32](d, n, false, depth)
	if err != nil {
		return nil, err
	}
	if err := d.Spend(int64(vectors(n)+1) * 4); err != nil {
		return nil, err
	}
	r := &textRows{n: n, starts: make([]int32, 1, vectors(n)+1), lengths: lengths}
	return r, r.findStarts()
}

// findStarts sums the string lengths to find each vector's start offset. The sum could overflow 64 bits only with more
// than 2^31 rows, which no page has.
func (r *textRows) findStarts() error {
	scratch := takeScratch()
	defer scratch.release()
	var real kern.Mask
	total := uint64(0)
	for k := range vectors(r.n) {
		real.First(r.inVector(k))
		lengths := wordsAfter(&scratch.offsets)
		r.lengths.words(lengths, k)
		total += kern.Sum(lengths, &real).Lo
		r.starts = append(r.starts, int32(total))
	}
	if total > math.MaxInt32 {
		return fmt.Errorf("value lengths total %d: %w", total, ErrTooLarge)
	}
	return nil
}

// rowsAt returns a map from rows to byte offsets (textRows) for string offsets that are already decoded and verified.
func rowsAt(offsets []int32) *textRows {
	r := &textRows{n: max(len(offsets)-1, 0), offsets: offsets}
	for at := 0; at < r.n; at += kern.Vector {
		r.starts = append(r.starts, offsets[at])
	}
	if r.n > 0 {
		r.starts = append(r.starts, offsets[r.n])
	}
	return r
}

// total returns the total stored length of all strings in bytes.
func (r *textRows) total() int {
	if r.n == 0 {
		return 0
	}
	return int(r.starts[len(r.starts)-1])
}

// inVector returns the number of rows in vector k.
func (r *textRows) inVector(k int) int { return min(kern.Vector, r.n-k*kern.Vector) }

// vector writes the byte offsets of vector k's strings, plus an end offset, to dst and returns the filled part.
func (r *textRows) vector(dst *[kern.Vector + 1]int32, k int) []int32 {
	out := dst[:r.inVector(k)+1]
	if r.offsets != nil {
		copy(out, r.offsets[k*kern.Vector:])
		return out
	}
	ends := wordsAfter(dst)
	r.lengths.words(ends, k)
	kern.PrefixSum(ends, ends, uint32(r.starts[k]))
	dst[0] = r.starts[k]
	return out
}

// wordsAfter reinterprets a vector's string offsets, except the first, as uint32, so that lengths can be decoded into
// them.
func wordsAfter(offsets *[kern.Vector + 1]int32) *[kern.Vector]uint32 {
	return (*[kern.Vector]uint32)(unsafe.Pointer(&offsets[1]))
}

// words decodes vector k of a uint32 column into dst.
func (x *Ints) words(dst *[kern.Vector]uint32, k int) {
	switch v := x.v.(type) {
	case *packedView[uint32]:
		v.unpack(dst, k)
		return
	case *patchedView[uint32]:
		v.unpack(dst, k)
		places, values := v.patchesOf(k)
		for i, at := range places {
			dst[at] = uint32(values[i])
		}
		return
	}

	values := takeVector()
	defer vectorPool.Put(values)
	x.v.vector(values, k)
	for i, v := range values {
		dst[i] = uint32(v)
	}
}

// allOffsets writes the byte offsets of all strings, plus an end offset, to dst.
func (r *textRows) allOffsets(dst []int32) []int32 {
	if r.offsets != nil {
		copy(dst, r.offsets)
		return dst
	}
	dst[0] = 0
	whole := r.n / kern.Vector
	for k := range whole {
		r.vector((*[kern.Vector + 1]int32)(dst[k*kern.Vector:]), k)
	}
	if whole < vectors(r.n) {
		scratch := takeScratch()
		defer scratch.release()
		copy(dst[whole*kern.Vector:], r.vector(&scratch.offsets, whole))
	}
	return dst
}

// allIn returns the byte offsets of all strings, using scratch for memory.
func (r *textRows) allIn(scratch *textScratch) []int32 {
	scratch.all = slices.Grow(scratch.all[:0], r.n+1)
	return r.allOffsets(scratch.all[:r.n+1])
}

// rowSpan is one string's byte range in a column's concatenated bytes.
type rowSpan struct{ from, to int32 }

// spans returns the byte ranges of the given rows' strings, in scratch memory. It is fastest for ascending rows.
func (r *textRows) spans(rows []int32, scratch *textScratch) []rowSpan {
	scratch.spans = slices.Grow(scratch.spans[:0], len(rows))
	if len(rows) > vectors(r.n) && !slices.IsSorted(rows) {
		return r.spansAnywhere(rows, scratch)
	}

	last := -1
	var offsets []int32
	for _, row := range rows {
		if k := int(row) / kern.Vector; k != last {
			last = k
			offsets = r.vector(&scratch.offsets, k)
		}
		i := row % kern.Vector
		scratch.spans = append(scratch.spans, rowSpan{offsets[i], offsets[i+1]})
	}
	return scratch.spans
}

// spansAnywhere returns the byte ranges of the given rows' strings, for unsorted rows. It computes all offsets first.
func (r *textRows) spansAnywhere(rows []int32, scratch *textScratch) []rowSpan {
	offsets := r.allIn(scratch)
	for _, row := range rows {
		scratch.spans = append(scratch.spans, rowSpan{offsets[row], offsets[row+1]})
	}
	return scratch.spans
}

// rowFinder maps ascending byte positions in a column's concatenated strings to the rows that contain them.
type rowFinder struct {
	rows    *textRows
	scratch *textScratch
	k       int     // the current vector, or -1
	offsets []int32 // offsets of the current vector
	row     int     // current row in the vector
}

func (r *textRows) finder(scratch *textScratch) rowFinder {
	return rowFinder{rows: r, scratch: scratch, k: -1}
}

// find returns the row that contains a byte position, and the row's end offset.
func (f *rowFinder) find(at int) (row, end int) {
	if f.k < 0 || int(f.rows.starts[f.k+1]) <= at {
		f.k++
		for int(f.rows.starts[f.k+1]) <= at {
			f.k++
		}
		f.offsets = f.rows.vector(&f.scratch.offsets, f.k)
		f.row = 0
	}
	ends := f.offsets[1:]
	f.row = firstAbove(ends, f.row, at)
	return f.k*kern.Vector + f.row, int(ends[f.row])
}

// start returns the start offset of the string that rowFinder.find located last.
func (f *rowFinder) start() int { return int(f.offsets[f.row]) }

// firstAbove returns the index of the first element of ends that is above at.
// Such an element must exist, at from or later. ends must ascend.
func firstAbove(ends []int32, from, at int) int {
	for range 16 { // it is usually near
		if int(ends[from]) > at {
			return from
		}
		from++
	}
	step := 1
	for from+step < len(ends) && int(ends[from+step-1]) <= at {
		from += step
		step = 2 * step
	}
	found, _ := slices.BinarySearch(ends[from:min(from+step, len(ends))], int32(at)+1)
	return from + found
}
