package codec

import (
	"fmt"
	"math/bits"
	"slices"
	"sync"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
)

// runsView is a view of run-length encoded integers. It stores each vector's first run, and finds later runs by
// scanning from there.
type runsView struct {
	n       int
	values  *Ints
	lengths *Ints
	starts  []runStart // position at the start of each vector
}

// runStart locates a row in run-length encoded data: the index of its run, and its offset within that run.
type runStart struct{ run, past int32 }

func viewRuns[T kern.Uint](d *Decoder, n pageNode, signed bool, depth int) (intView, error) {
	if n.param == 0 || n.param > uint64(n.count) {
		return nil, fmt.Errorf("invalid run count: %d values in %d runs", n.count, n.param)
	}

	v := &runsView{n: n.count}
	var err error
	v.values, err = viewInts[T](d, int(n.param), signed, depth+1)
	if err != nil {
		return nil, err
	}

	v.lengths, err = viewInts[uint32](d, int(n.param), false, depth+1)
	if err != nil {
		return nil, err
	}
	if err := d.Spend(int64(vectors(v.n)) * 8); err != nil {
		return nil, err
	}

	return v, v.findStarts()
}

// findStarts verifies the run lengths and records the run at which each vector starts.
func (v *runsView) findStarts() error {
	v.starts = make([]runStart, 0, vectors(v.n))
	lengths := takeVector()
	defer vectorPool.Put(lengths)
	end := int64(0)
	for run := range v.lengths.n {
		if run%kern.Vector == 0 {
			v.lengths.v.vector(lengths, run/kern.Vector)
		}
		length := lengths[run%kern.Vector]
		if length == 0 {
			return fmt.Errorf("run-length encoding has an empty run")
		}
		start := end
		end += length
		if end > int64(v.n) {
			return fmt.Errorf("run lengths total more than %d values", v.n)
		}
		for next := int64(len(v.starts)) * kern.Vector; next < end; next += kern.Vector {
			v.starts = append(v.starts, runStart{int32(run), int32(next - start)})
		}
	}
	if end != int64(v.n) {
		return fmt.Errorf("run lengths total %d values, expected %d", end, v.n)
	}

	return nil
}

func (v *runsView) bounds() (lo, hi int64) { return v.values.Bounds() }

func (v *runsView) within(masks []kern.Mask, lo, hi int64) { decodedWithin(v, masks, lo, hi) }

func (v *runsView) in(masks []kern.Mask, set []uint64) { decodedIn(v, masks, set) }

func (v *runsView) vector(dst *[kern.Vector]int64, k int) {
	values := takeVector()
	lengths := takeVector()
	defer vectorPool.Put(values)
	defer vectorPool.Put(lengths)
	run := int(v.starts[k].run)
	past := int64(v.starts[k].past)
	end := min(kern.Vector, v.n-k*kern.Vector)
	read := -1
	for at := 0; at < end; run++ {
		if read != run/kern.Vector {
			read = run / kern.Vector
			v.values.v.vector(values, read)
			v.lengths.v.vector(lengths, read)
		}
		i := run % kern.Vector
		to := min(end, at+int(lengths[i]-past))
		past = 0
		// Later runs overwrite the excess, so a short run needs no branch on its length.
		for x := values[i]; at < to; at += 8 {
			if at > kern.Vector-8 {
				for ; at < to; at++ {
					dst[at] = x
				}
				break
			}
			eight := (*[8]int64)(dst[at:]) // an array literal would be copied through the stack
			eight[0], eight[1], eight[2], eight[3] = x, x, x, x
			eight[4], eight[5], eight[6], eight[7] = x, x, x, x
		}
		at = to
	}

	for i := end; i < kern.Vector; i++ {
		dst[i] = dst[end-1]
	}
}

// RunValues returns the value of each run, or nil if the values are not run-length encoded.
func (x *Ints) RunValues() *Ints {
	if v, ok := x.v.(*runsView); ok {
		return v.values
	}
	return nil
}

// sparseView is a view of integers in the Sparse encoding: one common value, plus the other rows' values in row order.
type sparseView struct {
	top int64
	sparseMarks
	rest *Ints
}

func viewSparse[T kern.Uint](d *Decoder, n pageNode, signed bool, depth int) (intView, error) {
	if uint64(T(n.param)) != n.param {
		return nil, fmt.Errorf("sparse value %#x does not fit value shape %s", n.param, n.shape)
	}
	marks, others, err := getSparseMarks(d, n.count, depth)
	if err != nil {
		return nil, err
	}
	rest, err := viewInts[T](d, others, signed, depth+1)
	return &sparseView{widened(T(n.param), signed), marks, rest}, err
}

func (v *sparseView) bounds() (lo, hi int64) {
	if v.rest.n == 0 {
		return v.top, v.top
	}
	lo, hi = v.rest.Bounds()
	return min(lo, v.top), max(hi, v.top)
}

func (v *sparseView) within(masks []kern.Mask, lo, hi int64) { decodedWithin(v, masks, lo, hi) }

// in tests only the exceptions.
func (v *sparseView) in(masks []kern.Mask, set []uint64) {
	passed := slices.Repeat([]kern.Mask{everyValue}, vectors(v.rest.Len()))
	v.rest.In(passed, set)
	top := set[v.top>>6]>>(v.top&63)&1 == 1
	for k := range masks {
		if masks[k].Any() {
			m := v.deposit(passed, k, top)
			masks[k].And(&m)
		}
	}
}

func (v *sparseView) vector(dst *[kern.Vector]int64, k int) { v.spread(dst, k, v.top, v.rest.v.vector) }

// sparseMarks locates the exceptions: the rows that differ from a sparse column's common value.
type sparseMarks struct {
	marks  []kern.Mask // one bit for each row, set for exceptions
	before []int32     // number of exceptions before each vector
}

// getSparseMarks reads the bitmap of the rows that differ from a sparse column's common value, and counts these rows.
func getSparseMarks(d *Decoder, n, depth int) (s sparseMarks, others int, err error) {
	if err := d.Spend(int64(vectors(n)) * (kern.VectorBytes + 4)); err != nil {
		return s, 0, err
	}
	s = sparseMarks{marks: make([]kern.Mask, vectors(n)), before: make([]int32, vectors(n))}
	bitmap := bytesOf(kern.MaskWordsOf(s.marks))[:(n+7)/8]
	if err := getBits(d, bitmap, n, depth+1); err != nil {
		return s, 0, err
	}
	for k := range s.marks {
		s.before[k] = int32(others)
		others += s.marks[k].Count()
	}
	return s, others, nil
}

// spread decodes vector k of a sparse column: the common value top, except at marked rows, which take the next
// exceptions from read.
func (s *sparseMarks) spread(dst *[kern.Vector]int64, k int, top int64, read func(*[kern.Vector]int64, int)) {
	var rest []uint64
	if n := s.marks[k].Count(); n > 0 {
		room := pairPool.Get().(*[2 * kern.Vector]int64) // the exceptions may start in the middle of a vector
		defer pairPool.Put(room)
		from := int(s.before[k])
		read((*[kern.Vector]int64)(room[:]), from/kern.Vector)
		if last := (from + n - 1) / kern.Vector; last > from/kern.Vector {
			read((*[kern.Vector]int64)(room[kern.Vector:]), last)
		}
		rest = unsafe.Slice((*uint64)(unsafe.Pointer(room)), len(room))[from%kern.Vector:]
	}
	kern.Expand((*[kern.Vector]uint64)(unsafe.Pointer(dst)), rest, &s.marks[k], uint64(top))
}

var pairPool = sync.Pool{New: func() any { return new([2 * kern.Vector]int64) }}

// deposit returns the mask of the rows in a sparse column's vector k that pass a filter. top is the filter's result for
// the common value; passed has its results for the exceptions.
func (s *sparseMarks) deposit(passed []kern.Mask, k int, top bool) (m kern.Mask) {
	next := int(s.before[k])
	for w, marks := range s.marks[k] {
		if top {
			m[w] = ^marks
		}
		n := bits.OnesCount64(marks)
		switch some := bitsAt(kern.MaskWordsOf(passed), next, n); some {
		case 0: // no exception passes
		case 1<<n - 1: // all exceptions pass
			m[w] |= marks
		default:
			for ; some != 0; some, marks = some>>1, marks&(marks-1) {
				m[w] |= (some & 1) << bits.TrailingZeros64(marks)
			}
		}
		next += n
	}

	return m
}

// bitsAt extracts n bits from a bitmap, starting at bit i.
func bitsAt(words []uint64, i, n int) uint64 {
	if n == 0 {
		return 0
	}
	v := words[i/64] >> (i % 64)
	shift := i % 64
	if shift+n > 64 {
		v |= words[i/64+1] << (64 - shift)
	}
	return v & (^uint64(0) >> (64 - n))
}

var everyValue = func() (m kern.Mask) {
	m.Fill(true)
	return m
}()
