package tiering

import "errors"

// cursor decodes integers and strings from a parity shard's trailer. After the first error it returns zeros, and err is
// set.
type cursor struct {
	rest []byte
	err  error
}

var errShort = errors.New("unexpected end of data")

// take returns the next n bytes, without copying.
func (c *cursor) take(n int) []byte {
	if c.err != nil || n > len(c.rest) {
		c.err = errShort
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	return b
}

func (c *cursor) number(n int) uint64 {
	v := uint64(0)
	for i, b := range c.take(n) {
		v |= uint64(b) << (8 * i)
	}
	return v
}

func (c *cursor) u16() uint16 { return uint16(c.number(2)) }
func (c *cursor) u32() uint32 { return uint32(c.number(4)) }
func (c *cursor) u64() uint64 { return c.number(8) }

// text reads a length-prefixed string of at most 255 bytes.
func (c *cursor) text() string {
	n := c.u32()
	if c.err == nil && n > 255 {
		c.err = errors.New("a name in the stripe trailer exceeds 255 bytes")
	}
	return string(c.take(int(n & 255)))
}

// pad consumes zero padding up to a multiple of 8 bytes; total is the input's original length.
func (c *cursor) pad(total int) {
	n := -(total - len(c.rest)) & 7
	if b := c.take(n); c.err == nil && !allZero(b) {
		c.err = errors.New("padding is not zero")
	}
}
