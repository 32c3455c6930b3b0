package tiering

import "errors"

// trailerReader decodes integers and strings from a parity shard's trailer. After the first error it returns zeros, and
// err is set.
type trailerReader struct {
	rest []byte
	err  error
}

var errShort = errors.New("unexpected end of data")

// take returns the next n bytes, without copying.
func (r *trailerReader) take(n int) []byte {
	if r.err != nil || n > len(r.rest) {
		r.err = errShort
		return nil
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *trailerReader) number(n int) uint64 {
	v := uint64(0)
	for i, b := range r.take(n) {
		v |= uint64(b) << (8 * i)
	}
	return v
}

func (r *trailerReader) u16() uint16 { return uint16(r.number(2)) }
func (r *trailerReader) u32() uint32 { return uint32(r.number(4)) }
func (r *trailerReader) u64() uint64 { return r.number(8) }

// text reads a length-prefixed string of at most 255 bytes.
func (r *trailerReader) text() string {
	n := r.u32()
	if r.err == nil && n > 255 {
		r.err = errors.New("a name in the stripe trailer exceeds 255 bytes")
	}
	return string(r.take(int(n & 255)))
}

// pad consumes zero padding up to a multiple of 8 bytes; total is the input's original length.
func (r *trailerReader) pad(total int) {
	n := -(total - len(r.rest)) & 7
	if b := r.take(n); r.err == nil && !allZero(b) {
		r.err = errors.New("padding is not zero")
	}
}
