package format

import (
	"encoding/binary"
	"fmt"
)

// byteCursor reads consecutive little-endian fields. It keeps the first error, so
// callers check once, at the end.
type byteCursor struct {
	b   []byte
	err error
}

func (c *byteCursor) bytes(n uint64) []byte {
	if c.err == nil && n > uint64(len(c.b)) {
		c.err = fmt.Errorf("truncated data: %d bytes expected, but only %d left", n, len(c.b))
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
		return binary.LittleEndian.Uint16(b)
	}
	return 0
}

func (c *byteCursor) u32() uint32 {
	if b := c.bytes(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

func (c *byteCursor) u64() uint64 {
	if b := c.bytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// text reads a string with a u32 length prefix.
func (c *byteCursor) text() string { return string(c.bytes(uint64(c.u32()))) }

// zero skips n reserved bytes, and records an error unless all are zero.
func (c *byteCursor) zero(n int) {
	for _, b := range c.bytes(uint64(n)) {
		if b != 0 && c.err == nil {
			c.err = fmt.Errorf("reserved bytes are not zero")
		}
	}
}

// done returns the cursor's first parse error, or an error if unread bytes remain.
func (c *byteCursor) done() error {
	if c.err == nil && len(c.b) != 0 {
		c.err = fmt.Errorf("%d unexpected bytes after the last field", len(c.b))
	}
	return c.err
}

func appendText(b []byte, s string) []byte {
	return append(binary.LittleEndian.AppendUint32(b, uint32(len(s))), s...)
}
