package codec

// Wide: 128-bit integers, low word first as in Arrow. Encodings: Narrow, one
// node of signed Word64 where all values fit; Split, two nodes of Word64, the
// low words and the (signed) high words.

// PutWide encodes 128-bit integers into the current page. v has two words for each: low, high.
func (e *Encoder) PutWide(v []uint64) error {
	n := len(v) / 2
	if n > MaxElements {
		return ErrTooLarge
	}

	lo := temporary[uint64](e, n)
	narrow := true
	for i := range lo {
		lo[i] = v[2*i]
		narrow = narrow && v[2*i+1] == signOf(lo[i])
	}
	if narrow {
		e.node(Narrow, Wide, n, 0)
		planRoot(e, e.recall(), lo, signed).write()
		return nil
	}

	hi := temporary[uint64](e, n)
	for i := range hi {
		hi[i] = v[2*i+1]
	}
	e.node(Split, Wide, n, 0)
	planRoot(e, e.recall(), lo, unsigned).write()
	planRoot(e, e.recall(), hi, signed).write()
	return nil
}

// signOf returns the high 64 bits of lo when it is sign-extended to 128 bits.
func signOf(lo uint64) uint64 { return uint64(int64(lo) >> 63) }

// GetWide decodes the page's next len(dst)/2 128-bit integers into dst.
func (d *Decoder) GetWide(dst []uint64) error {
	n, err := d.node(Wide, len(dst)/2, 1)
	if err != nil {
		return err
	}
	if err := n.checkNoParam(); err != nil {
		return err
	}
	switch n.enc {
	case Narrow:
		return getNarrow(d, dst)
	case Split:
		return getSplit(d, dst)
	}
	return n.invalidEncoding()
}

// getNarrow decodes 128-bit integers that are stored in 64 bits. It decodes into the upper half of dst and then widens
// from the front, so that no value is overwritten before it is read.
func getNarrow(d *Decoder, dst []uint64) error {
	lo := dst[len(dst)/2:]
	if err := getInts(d, lo, 1); err != nil {
		return err
	}
	for i, v := range lo {
		dst[2*i] = v
		dst[2*i+1] = signOf(v)
	}
	return nil
}

func getSplit(d *Decoder, dst []uint64) error {
	if err := d.Spend(int64(len(dst)) * 8); err != nil {
		return err
	}
	half := make([]uint64, len(dst)/2)
	for word := range 2 {
		if err := getInts(d, half, 1); err != nil {
			return err
		}
		for i, v := range half {
			dst[2*i+word] = v
		}
	}
	return nil
}

// NextIsNarrow reports whether the page's next values are 128-bit integers that all fit 64 bits.
func (d *Decoder) NextIsNarrow() bool {
	next, err := d.peek()
	return err == nil && next.enc == Narrow
}

// GetNarrow reads the low 64 bits of the page's next len(dst) 128-bit integers. NextIsNarrow must be true.
func (d *Decoder) GetNarrow(dst []uint64) error {
	n, err := d.node(Wide, len(dst), 1)
	if err != nil {
		return err
	}
	if err := n.checkNoParam(); err != nil {
		return err
	}
	return getInts(d, dst, 1)
}
