package mysql

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"strconv"
	"time"
)

var errMalformed = errors.New("the binary log has a malformed event")

// cursor reads binary data. After its end it returns zeros, and is invalid.
type cursor struct {
	data      []byte
	isInvalid bool
}

func (c *cursor) take(n uint64) []byte {
	if n > uint64(len(c.data)) {
		*c = cursor{isInvalid: true}
		return nil
	}
	taken := c.data[:n]
	c.data = c.data[n:]
	return taken
}

// little reads a little-endian integer of n bytes.
func (c *cursor) little(n int) (v uint64) {
	for i, b := range c.take(uint64(n)) {
		v |= uint64(b) << (8 * i)
	}
	return v
}

// big reads a big-endian integer of n bytes.
func (c *cursor) big(n int) (v uint64) {
	for _, b := range c.take(uint64(n)) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (c *cursor) signed(n int) int64 { return int64(c.little(n)) << (64 - 8*n) >> (64 - 8*n) }

// packed reads a length-encoded integer.
func (c *cursor) packed() uint64 {
	switch first := c.little(1); first {
	case 0xfc:
		return c.little(2)
	case 0xfd:
		return c.little(3)
	case 0xfe:
		return c.little(8)
	default:
		return first
	}
}

// appendHex pads a value with zeros to size bytes.
func appendHex(to, value []byte, size int) []byte {
	to = hex.AppendEncode(append(to, "0x"...), value)
	for range size - len(value) {
		to = append(to, "00"...)
	}
	return to
}

// appendFloat writes the shortest digits that identify a value, with an exponent where MySQL has one.
func appendFloat(to []byte, v float64, bits int) []byte {
	var scratch [32]byte
	mantissa, power, _ := bytes.Cut(strconv.AppendFloat(scratch[:0], v, 'e', -1, bits), []byte("e"))
	exponent, _ := strconv.Atoi(string(power))
	if exponent >= -15 && (exponent < 15 || v != math.Trunc(v)) {
		return strconv.AppendFloat(to, v, 'f', -1, bits)
	}
	return strconv.AppendInt(append(append(to, mantissa...), 'e'), int64(exponent), 10)
}

// appendDigits pads a number with zeros to a width.
func appendDigits(to []byte, v uint64, width int) []byte {
	var scratch [20]byte
	digits := strconv.AppendUint(scratch[:0], v, 10)
	for range width - len(digits) {
		to = append(to, '0')
	}
	return append(to, digits...)
}

// appendDecimal reads groups of nine digits, with a shorter group at each end. The first bit is set for a positive
// number; all bits of a negative number are inverted.
func appendDecimal(to []byte, c *cursor, precision, scale int) []byte {
	if len(c.data) == 0 || precision < max(scale, 1) {
		c.isInvalid = true
		return to
	}
	isNegative := c.data[0]&0x80 == 0
	var scratch [96]byte
	digits := scratch[:0]
	group := func(n int) {
		if n == 0 {
			return
		}
		size := [...]int{0, 1, 1, 2, 2, 3, 3, 4, 4, 4}[n]
		v := c.big(size)
		if len(digits) == 0 {
			v ^= 0x80 << (8 * (size - 1))
		}
		if isNegative {
			v ^= 1<<(8*size) - 1
		}
		digits = appendDigits(digits, v, n)
	}
	whole := precision - scale
	group(whole % 9)
	for range whole/9 + scale/9 {
		group(9)
	}
	group(scale % 9)

	if isNegative {
		to = append(to, '-')
	}
	integer := bytes.TrimLeft(digits[:whole], "0")
	to = append(to, integer...)
	if len(integer) == 0 {
		to = append(to, '0')
	}
	if scale > 0 {
		to = append(append(to, '.'), digits[whole:]...)
	}
	return to
}

func appendDate(to []byte, year, month, day uint64) []byte {
	to = append(appendDigits(to, year, 4), '-')
	return appendDigits(append(appendDigits(to, month, 2), '-'), day, 2)
}

// appendClock takes hours, minutes and seconds in 10, 6 and 6 bits.
func appendClock(to []byte, clock, micros uint64, scale int) []byte {
	to = append(appendDigits(to, clock>>12, 2), ':')
	to = appendDigits(append(appendDigits(to, clock>>6&63, 2), ':'), clock&63, 2)
	if scale == 0 {
		return to
	}
	return appendDigits(append(to, '.'), micros, 6)[:len(to)+1+scale]
}

// fractionUnits has the microseconds of a fraction's unit, by its number of bytes.
var fractionUnits = [...]uint64{0, 10000, 100, 1}

// appendTime takes a clock with a fraction of some bytes.
func appendTime(to []byte, v int64, fractionBytes, scale int) []byte {
	if v < 0 {
		to = append(to, '-')
		v = -v
	}
	bits := 8 * fractionBytes
	return appendClock(to, uint64(v)>>bits, uint64(v)&(1<<bits-1)*fractionUnits[fractionBytes], scale)
}

// appendDatetime takes year*13+month, the day and the clock in 17, 5 and 17 bits.
func appendDatetime(to []byte, v, micros uint64, scale int) []byte {
	to = appendDate(to, v>>22/13, v>>22%13, v>>17&31)
	return appendClock(append(to, ' '), v&(1<<17-1), micros, scale)
}

func appendTimestamp(to []byte, seconds, micros uint64, scale int) []byte {
	if seconds == 0 && micros == 0 {
		return appendDatetime(to, 0, 0, scale)
	}
	at := time.Unix(int64(seconds), 0).UTC()
	hour, minute, second := at.Clock()
	return appendClock(at.AppendFormat(to, "2006-01-02 "), uint64(hour<<12|minute<<6|second), micros, scale)
}

// appendTemporal reads a TIME, DATETIME or TIMESTAMP of a row.
func appendTemporal(to []byte, c *cursor, k kind, scale int) []byte {
	n := (scale + 1) / 2
	switch k {
	case kindTime:
		return appendTime(to, int64(c.big(3+n))-0x800000<<(8*n), n, scale)
	case kindDatetime:
		return appendDatetime(to, c.big(5)&(1<<39-1), c.big(n)*fractionUnits[n], scale)
	}
	return appendTimestamp(to, c.big(4), c.big(n)*fractionUnits[n], scale)
}
