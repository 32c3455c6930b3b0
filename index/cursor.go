package index

import "fmt"

// byteCursor reads consecutive little-endian fields of a serialized index. It keeps the first error, so callers check
// once, at the end.
type byteCursor struct {
	b   []byte
	err error
}

func (c *byteCursor) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf(format, args...)
	}
}

func (c *byteCursor) bytes(n uint64) []byte {
	if n > uint64(len(c.b)) {
		c.fail("truncated index: %d bytes expected, but only %d left", n, len(c.b))
	}
	if c.err != nil {
		return nil
	}
	out := c.b[:n:n]
	c.b = c.b[n:]
	return out
}

func (c *byteCursor) u8() uint8 {
	if b := c.bytes(1); b != nil {
		return b[0]
	}
	return 0
}

func (c *byteCursor) u16() uint16 {
	if b := c.bytes(2); b != nil {
		return le.Uint16(b)
	}
	return 0
}

func (c *byteCursor) u32() uint32 {
	if b := c.bytes(4); b != nil {
		return le.Uint32(b)
	}
	return 0
}

func (c *byteCursor) u64() uint64 {
	if b := c.bytes(8); b != nil {
		return le.Uint64(b)
	}
	return 0
}

// width reads a packed array's bit width.
func (c *byteCursor) width() uint {
	w := c.u8()
	if w > maxWidth {
		c.fail("invalid bit width %d", w)
	}
	return uint(w)
}

// packed reads n bit-packed integers.
func (c *byteCursor) packed(n int, width uint) packedUints {
	return packedUints{c.bytes(uint64(packedBytes(n, width))), width}
}

// zero skips n reserved bytes, and records an error unless all are zero.
func (c *byteCursor) zero(n uint64) {
	for _, b := range c.bytes(n) {
		if b != 0 {
			c.fail("reserved bytes are not zero")
		}
	}
}

// done returns the cursor's first parse error, or an error if unread bytes remain.
func (c *byteCursor) done() error {
	if len(c.b) != 0 {
		c.fail("%d unexpected bytes after the last index field", len(c.b))
	}
	return c.err
}
