package codec

import (
	"fmt"
	"sync"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
)

// Ints is a view of encoded integers that a scan can search without decoding them all: it compares packed words
// directly, and decodes only the requested vectors. Values are returned as int64; the creator chooses whether they are
// signed. The view refers to the bytes of the page. It is safe for concurrent use.
type Ints struct {
	n int
	v intView
}

// intView filters and decodes an integer column in one specific encoding, on behalf of Ints. Rows come in vectors, of
// which the last may be short.
type intView interface {
	// within clears the bits of values outside lo to hi. Bits after the last
	// value are undefined.
	within(masks []kern.Mask, lo, hi int64)
	// in clears the bits of values that are not in set, which must have a bit
	// for each possible value.
	in(masks []kern.Mask, set []uint64)
	// vector sets dst to the values of vector k. The padding of the last vector holds arbitrary values within bounds.
	vector(dst *[kern.Vector]int64, k int)
	// bounds returns a range that includes all values.
	bounds() (lo, hi int64)
}

// codesReader is an integer view with a fast path for decoding to 16-bit codes.
type codesReader interface {
	codes(dst *[kern.Vector]uint16, k int, base int64)
}

// exactBoundsView is an integer view whose bounds are estimates, and that can find the exact ones by decoding.
type exactBoundsView interface {
	decodedBounds(limit uint64) (lo, hi int64, ok bool)
}

// Len returns the number of values.
func (x *Ints) Len() int { return x.n }

// Within clears the bits of rows whose values are outside [lo, hi]. masks has one mask for each vector.
func (x *Ints) Within(masks []kern.Mask, lo, hi int64) {
	from, to := x.v.bounds()
	if lo <= from && to <= hi { // every row matches
		return
	}
	if hi < lo || hi < from || to < lo { // no row matches
		clear(masks)
		return
	}
	x.v.within(masks, lo, hi)
}

// In clears the mask bits of rows whose values are not in set: bit v%64 of set[v/64] is for value v. masks has one mask
// for each vector. All values must be from 0 to 64*len(set)-1, like the codes of a dictionary.
func (x *Ints) In(masks []kern.Mask, set []uint64) { x.v.in(masks, set) }

// Read decodes the vectors that have a selected row in masks into dst, and leaves the rest of dst unchanged. dst must
// have space for whole vectors.
func (x *Ints) Read(dst []int64, masks []kern.Mask) {
	for k := range masks {
		if masks[k].Any() {
			x.v.vector(vectorOf(dst, k), k)
		}
	}
}

// vectorOf returns vector k of values, which must be padded to whole vectors.
func vectorOf[T any](values []T, k int) *[kern.Vector]T {
	return (*[kern.Vector]T)(values[k*kern.Vector:])
}

// ReadVector decodes vector k into dst. Elements after the last value are arbitrary, but within Bounds.
func (x *Ints) ReadVector(dst *[kern.Vector]int64, k int) { x.v.vector(dst, k) }

// SumVector returns the sum of vector k, which must be a full vector. ok is false if the encoding has no faster way
// than decoding the vector with ReadVector.
func (x *Ints) SumVector(k int) (sum int64, ok bool) {
	v, ok := x.v.(*packedView[uint32])
	if !ok {
		return 0, false
	}
	lo, hi := v.vectorRange(k)
	if hi-lo >= 1<<22 { // see SumSmall
		return 0, false
	}
	var offsets [kern.Vector]uint32
	kern.Unpack(&offsets, v.packed[v.starts[k]:], 0, int(v.widths[k]))
	return lo*kern.Vector + int64(kern.SumSmall(&offsets)), true
}

// ReadCodes sets dst to the values of vector k minus base. The caller must know
// from Bounds that all differences fit in 16 bits.
func (x *Ints) ReadCodes(dst *[kern.Vector]uint16, k int, base int64) {
	if c, ok := x.v.(codesReader); ok {
		c.codes(dst, k, base)
		return
	}
	values := takeVector()
	defer vectorPool.Put(values)
	x.v.vector(values, k)
	kern.Codes(dst, (*[kern.Vector]uint64)(unsafe.Pointer(values)), uint64(base))
}

// Bounds returns a lower and an upper bound on the column's values, which need not be tight.
func (x *Ints) Bounds() (lo, hi int64) { return x.v.bounds() }

// BoundsWithin returns bounds on the column's values, for a caller that needs hi-lo < limit. If the estimate of Bounds
// is too wide, it decodes the values to find their exact range. ok is false if that range is still too wide.
func (x *Ints) BoundsWithin(limit uint64) (lo, hi int64, ok bool) {
	lo, hi = x.v.bounds()
	if uint64(hi)-uint64(lo) < limit {
		return lo, hi, true
	}
	if v, ok := x.v.(exactBoundsView); ok {
		return v.decodedBounds(limit)
	}
	return lo, hi, false
}

// Codes returns the values of a dictionary in ascending order, and the code of each row. ok is false if the values are
// not dictionary-encoded. A single value for all rows counts as a dictionary.
func (x *Ints) Codes() (values []int64, codes *Ints, ok bool) {
	switch v := x.v.(type) {
	case *codedView:
		return v.values, v.codes, true
	case constantView:
		return []int64{int64(v)}, &Ints{x.n, constantView(0)}, true
	}
	return nil, nil, false
}

// ViewInts returns a view of the page's next n integers of type T, which can be filtered without decoding them all.
func ViewInts[T kern.Uint](d *Decoder, n int, signed bool) (*Ints, error) {
	return viewInts[T](d, n, signed, 1)
}

func viewInts[T kern.Uint](d *Decoder, n int, signed bool, depth int) (*Ints, error) {
	if n == 0 {
		return &Ints{0, constantView(0)}, getInts(d, []T{}, depth)
	}

	next, err := d.peek()
	if err != nil {
		return nil, err
	}

	switch next.enc {
	case Constant, Packed, Patched, Dictionary, Raw, Runs, Scaled, Delta, Sparse:
		next, err = d.node(shapeOf[T](), n, depth)
		if err != nil {
			return nil, err
		}
	}

	var v intView
	switch next.enc {
	case Constant:
		v, err = viewConstant[T](next, signed)
	case Packed:
		v, err = viewPacked[T](d, next, signed)
	case Patched:
		v, err = viewPatched[T](d, next, signed)
	case Dictionary:
		v, err = viewCoded[T](d, next, signed, depth)
	case Raw:
		v, err = viewRaw[T](d, next, signed)
	case Runs:
		v, err = viewRuns[T](d, next, signed, depth)
	case Scaled:
		v, err = viewScaled[T](d, next, signed, depth)
	case Delta:
		v, err = viewDelta[T](d, next, signed, depth)
	case Sparse:
		v, err = viewSparse[T](d, next, signed, depth)
	default:
		v, err = viewWords[T](d, n, signed, depth)
	}

	return &Ints{n, v}, err
}

// widened converts a stored integer to int64, with sign extension if signed is set.
func widened[T kern.Uint](v T, signed bool) int64 {
	if shift := 64 - kern.Bits[T](); signed {
		return int64(uint64(v)<<shift) >> shift
	}
	return int64(v)
}

// extent returns the minimum and maximum value of T.
func extent[T kern.Uint](signed bool) (lo, hi int64) {
	top := ^T(0)
	if !signed {
		return 0, widened(top, false)
	}
	return widened(top>>1+1, true), widened(top>>1, true)
}

// constantView is a view of an integer column with the same value in every row.
type constantView int64

func viewConstant[T kern.Uint](n pageNode, signed bool) (intView, error) {
	var one [1]T
	err := getConstantInt(n, one[:])
	return constantView(widened(one[0], signed)), err
}

func (c constantView) bounds() (lo, hi int64)           { return int64(c), int64(c) }
func (c constantView) within(m []kern.Mask, _, _ int64) {} // the caller has compared the bounds

func (c constantView) in(masks []kern.Mask, set []uint64) {
	if set[c>>6]>>(c&63)&1 == 0 {
		clear(masks)
	}
}

func (c constantView) vector(dst *[kern.Vector]int64, _ int) {
	dst[0] = int64(c)
	for filled := 1; filled < len(dst); filled *= 2 {
		copy(dst[filled:], dst[:filled])
	}
}

// packedView is a view of bit-packed integers.
type packedView[T kern.Uint] struct {
	signed bool
	widths []uint8
	bases  []T
	packed []T
	starts []int32 // offset of each vector in packed
	lo, hi int64
}

func viewPacked[T kern.Uint](d *Decoder, n pageNode, signed bool) (intView, error) {
	if err := n.checkNoParam(); err != nil {
		return nil, err
	}
	widths, bases, err := getWidthsAndBases[T](d, n.count)
	if err != nil {
		return nil, err
	}
	packed, err := packedVectors[T](d, widths)
	if err != nil {
		return nil, err
	}
	v := packedViewOf(widths, bases, packed, signed)
	return &v, nil
}

func packedViewOf[T kern.Uint](widths []uint8, bases, packed []T, signed bool) packedView[T] {
	v := packedView[T]{
		signed: signed,
		widths: widths,
		bases:  bases,
		packed: packed,
		starts: make([]int32, len(widths)),
	}
	at := 0
	for k, w := range widths {
		v.starts[k] = int32(at)
		at += kern.Words[T](int(w))
		lo, hi := v.vectorRange(k)
		if k == 0 {
			v.lo, v.hi = lo, hi
		}
		v.lo, v.hi = min(v.lo, lo), max(v.hi, hi)
	}
	return v
}

// vectorRange returns bounds on the values of vector k, from its base and bit width.
func (p *packedView[T]) vectorRange(k int) (lo, hi int64) {
	from, to := extent[T](p.signed)
	lo = widened(p.bases[k], p.signed)
	span := uint64(1)<<p.widths[k] - 1 // all ones for 64 bits
	if span > uint64(to)-uint64(lo) {
		return from, to // sums could wrap
	}
	return lo, lo + int64(span)
}

func (p *packedView[T]) bounds() (lo, hi int64) { return p.lo, p.hi }

func (p *packedView[T]) within(masks []kern.Mask, lo, hi int64) {
	for k := range masks {
		if masks[k].Any() {
			p.withinVector(&masks[k], k, lo, hi)
		}
	}
}

func (p *packedView[T]) withinVector(m *kern.Mask, k int, lo, hi int64) {
	least, most := p.vectorRange(k)
	switch {
	case hi < least || most < lo:
		*m = kern.Mask{}
	case lo <= least && most <= hi: // every row matches
	default:
		from, to := extent[T](p.signed)
		lo = max(lo, from)
		hi = min(hi, to)
		kern.WithinAnd(m, p.packed[p.starts[k]:], int(p.widths[k]), T(lo)-p.bases[k], T(hi)-T(lo))
	}
}

func (p *packedView[T]) in(masks []kern.Mask, set []uint64) {
	for k := range masks {
		kern.InAnd(&masks[k], p.packed[p.starts[k]:], int(p.widths[k]), p.bases[k], set)
	}
}

func (p *packedView[T]) vector(dst *[kern.Vector]int64, k int) {
	if kern.Bits[T]() == 64 {
		p.unpack((*[kern.Vector]T)(unsafe.Pointer(dst)), k)
		return
	}
	var words [kern.Vector]T
	p.unpack(&words, k)
	kern.Widen(dst, &words, p.signed)
}

func (p *packedView[T]) unpack(dst *[kern.Vector]T, k int) {
	kern.Unpack(dst, p.packed[p.starts[k]:], p.bases[k], int(p.widths[k]))
}

func (p *packedView[T]) codes(dst *[kern.Vector]uint16, k int, base int64) {
	if dst, ok := any(dst).(*[kern.Vector]T); ok { // same width: only the base differs
		kern.Unpack(dst, p.packed[p.starts[k]:], p.bases[k]-T(base), int(p.widths[k]))
		return
	}
	var words [kern.Vector]T
	p.unpack(&words, k)
	kern.Codes(dst, &words, T(base))
}

func widen[T kern.Uint](dst []int64, src []T, signed bool) {
	dst = dst[:len(src)]
	if !signed {
		for i, v := range src {
			dst[i] = int64(v)
		}
		return
	}
	shift := 64 - kern.Bits[T]()
	for i, v := range src {
		dst[i] = int64(uint64(v)<<shift) >> shift
	}
}

// codedView is a view of dictionary-encoded integers. Codes sort like their values.
type codedView struct {
	values []int64
	codes  *Ints
}

func viewCoded[T kern.Uint](d *Decoder, n pageNode, signed bool, depth int) (intView, error) {
	words, codes, err := dictionaryAt[T](d, n, depth)
	if err != nil {
		return nil, err
	}
	v := &codedView{values: make([]int64, len(words)), codes: codes}
	widen(v.values, words, signed)
	for i := 1; i < len(words); i++ {
		if v.values[i] <= v.values[i-1] {
			return nil, fmt.Errorf("dictionary values are out of order at position %d", i)
		}
	}
	return v, nil
}

// dictionaryAt reads an integer dictionary and each row's code.
func dictionaryAt[T kern.Uint](d *Decoder, n pageNode, depth int) (words []T, codes *Ints, err error) {
	distinct, err := n.distinct()
	if err != nil {
		return nil, nil, err
	}
	codes, err = viewCodes(d, n.count, distinct, depth)
	if err != nil {
		return nil, nil, err
	}
	if err := d.Spend(int64(distinct) * 16); err != nil {
		return nil, nil, err
	}
	words = make([]T, distinct)
	return words, codes, getInts(d, words, depth+1)
}

// viewCodes reads n dictionary codes as a view, and checks that they are below distinct, the dictionary size.
func viewCodes(d *Decoder, n, distinct, depth int) (codes *Ints, err error) {
	switch {
	case distinct <= 1<<8:
		codes, err = viewInts[uint8](d, n, false, depth+1)
	case distinct <= 1<<16:
		codes, err = viewInts[uint16](d, n, false, depth+1)
	default:
		codes, err = viewInts[uint32](d, n, false, depth+1)
	}
	if err != nil {
		return nil, err
	}
	if codes.exceeds(int64(distinct) - 1) {
		return nil, fmt.Errorf("a code is out of range for a dictionary of %d values", distinct)
	}
	return codes, nil
}

// exceeds reports whether any value of the column is above top or below 0.
func (x *Ints) exceeds(top int64) bool {
	if lo, hi := x.Bounds(); lo >= 0 && hi <= top {
		return false
	}
	all := make([]kern.Mask, vectors(x.n))
	for k := range all {
		all[k].Fill(true) // the padding of the last vector is looked up, too
	}
	x.Within(all, 0, top)
	return kern.CountMasks(all) != len(all)*kern.Vector
}

func (c *codedView) bounds() (lo, hi int64) { return c.values[0], c.values[len(c.values)-1] }

func (c *codedView) within(masks []kern.Mask, lo, hi int64) {
	first := lowerBound(c.values, lo)
	last := len(c.values)
	if hi < c.values[last-1] {
		last = lowerBound(c.values, hi+1)
	}
	c.codes.Within(masks, int64(first), int64(last)-1)
}

func lowerBound(v []int64, x int64) int {
	lo := 0
	hi := len(v)
	for lo < hi {
		if mid := (lo + hi) / 2; v[mid] < x {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo
}

func (c *codedView) in(masks []kern.Mask, set []uint64) {
	codes := make([]uint64, (len(c.values)+63)/64)
	for i, v := range c.values {
		inSet := (set[v>>6] >> (v & 63)) & 1
		codes[i>>6] |= inSet << (i & 63)
	}
	c.codes.In(masks, codes)
}

func (c *codedView) vector(dst *[kern.Vector]int64, k int) {
	if len(c.values) > 1<<16 {
		c.codes.v.vector(dst, k)
		for i, code := range dst {
			dst[i] = c.values[code]
		}
		return
	}
	room := takeVector()
	defer vectorPool.Put(room)
	codes := (*[kern.Vector]uint16)(unsafe.Pointer(room))
	c.codes.ReadCodes(codes, k, 0)
	values := unsafe.Slice((*uint64)(unsafe.Pointer(unsafe.SliceData(c.values))), len(c.values))
	kern.Lookup((*[kern.Vector]uint64)(unsafe.Pointer(dst)), codes, values)
}

// wordsView is a view of plain integers, for the Raw encoding and for encodings without a specialized view.
type wordsView[T kern.Uint] struct {
	signed bool
	n      int
	words  []T // whole vectors
	once   sync.Once
	lo, hi int64 // set by once
}

// viewRaw returns a view of unencoded integers. It aliases the page, unless the last vector is short and needs padding.
func viewRaw[T kern.Uint](d *Decoder, n pageNode, signed bool) (intView, error) {
	if err := n.checkNoParam(); err != nil {
		return nil, err
	}

	raw, err := words[T](d, n.count)
	if err != nil {
		return nil, err
	}
	if n.count%kern.Vector != 0 {
		whole := vectors(n.count) * kern.Vector
		if err := d.Spend(int64(whole) * int64(wordBytes[T]())); err != nil {
			return nil, err
		}
		raw = append(make([]T, 0, whole), raw...)[:whole]
	}

	pad(raw, n.count)
	return &wordsView[T]{signed: signed, n: n.count, words: raw}, nil
}

// pad fills the last vector after the first n values, n >= 1, with the first value, so that the padding does not widen
// min/max bounds.
func pad[T kern.Uint](words []T, n int) {
	for i := n; i < len(words); i++ {
		words[i] = words[0]
	}
}

func viewWords[T kern.Uint](d *Decoder, n int, signed bool, depth int) (*wordsView[T], error) {
	whole := vectors(n) * kern.Vector
	if err := d.Spend(int64(whole) * int64(wordBytes[T]())); err != nil {
		return nil, err
	}
	v := &wordsView[T]{signed: signed, n: n, words: make([]T, whole)}
	if err := getInts(d, v.words[:n], depth); err != nil {
		return nil, err
	}
	pad(v.words, n)
	return v, nil
}

func (w *wordsView[T]) bounds() (lo, hi int64) {
	w.once.Do(func() {
		var flip T
		if w.signed {
			flip = 1 << (kern.Bits[T]() - 1)
		}
		lo, hi := kern.MinMax(w.words[:w.n], flip)
		w.lo = widened(lo, w.signed)
		w.hi = widened(hi, w.signed)
	})
	return w.lo, w.hi
}

func (w *wordsView[T]) within(masks []kern.Mask, lo, hi int64) {
	least, most := w.bounds()
	lo = max(lo, least)
	hi = min(hi, most)
	for k := range masks {
		if masks[k].Any() {
			kern.WithinAnd(&masks[k], w.words[k*kern.Vector:][:kern.Vector], kern.Bits[T](), T(lo), T(hi)-T(lo))
		}
	}
}

func (w *wordsView[T]) in(masks []kern.Mask, set []uint64) {
	for k := range masks {
		kern.InAnd(&masks[k], w.words[k*kern.Vector:][:kern.Vector], kern.Bits[T](), 0, set)
	}
}

func (w *wordsView[T]) vector(dst *[kern.Vector]int64, k int) {
	kern.Widen(dst, vectorOf(w.words, k), w.signed)
}

func (w *wordsView[T]) codes(dst *[kern.Vector]uint16, k int, base int64) {
	kern.Codes(dst, vectorOf(w.words, k), T(base))
}

// ViewNarrow reads the page's next n 128-bit integers as a view if all of them fit 64 bits. Otherwise it returns nil,
// and the page must be read with GetWide.
func (d *Decoder) ViewNarrow(n int) (*Ints, error) {
	next, err := d.peek()
	if err != nil || next.enc != Narrow {
		return nil, err
	}
	next, err = d.node(Wide, n, 1)
	if err != nil {
		return nil, err
	}
	if err := next.checkNoParam(); err != nil {
		return nil, err
	}
	return viewInts[uint64](d, n, true, 1)
}
