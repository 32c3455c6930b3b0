package mysql

import (
	"encoding/hex"
	"math"
	"strconv"
	"strings"
	"testing"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
)

var values = []struct {
	typ        byte
	meta       int
	data, want string
}{
	{protocol.MYSQL_TYPE_INT24, 0, "000080", "-8388608"},
	{protocol.MYSQL_TYPE_NEWDECIMAL, 14<<8 | 4, "810dfb38d204d2", "1234567890.1234"},
	{protocol.MYSQL_TYPE_NEWDECIMAL, 14<<8 | 4, "7ef204c72dfb2d", "-1234567890.1234"},
	{protocol.MYSQL_TYPE_NEWDECIMAL, 2<<8 | 2, "85", "0.05"},
	{protocol.MYSQL_TYPE_FLOAT, 4, "cdcccc3d", "0.1"},
	{protocol.MYSQL_TYPE_BIT, 1<<8 | 5, "1001", "4097"},
	{protocol.MYSQL_TYPE_YEAR, 0, "00", "0"},
	{protocol.MYSQL_TYPE_DATE, 0, "000000", "0000-00-00"},
	{protocol.MYSQL_TYPE_TIME2, 0, "4b9105", "-838:59:59"},
	{protocol.MYSQL_TYPE_TIME2, 2, "7fffffff", "-00:00:00.01"},
	{protocol.MYSQL_TYPE_TIMESTAMP2, 3, "0000000104ce", "1970-01-01 00:00:01.123"},
	{protocol.MYSQL_TYPE_STRING, 0xfe04, "0161", "0x61000000"},
	{protocol.MYSQL_TYPE_JSON, 1, "090b000000000000f03f", "1.0"},
	{protocol.MYSQL_TYPE_JSON, 1, "0d0001000c000b00010005ffff61", `{"a": -1}`},
}

// decodeValue takes a row of one binary column, without its bitmap of nulls.
func decodeValue(t *testing.T, typ byte, meta int, data []byte) (string, error) {
	f := newField(typ, meta)
	f.Charset = binaryCharset
	d := rowDecoder{&cursor{data: append([]byte{0}, data...)}, nil, []field{f}, []byte{}}
	row, err := d.row(t.Context())
	if err != nil {
		return "", err
	}
	return string(row[0]), nil
}

func TestValues(t *testing.T) {
	for _, v := range values {
		data, _ := hex.DecodeString(v.data)
		if got, err := decodeValue(t, v.typ, v.meta, data); got != v.want {
			t.Errorf("%s: got %q, %v; want %q", v.data, got, err, v.want)
		}
		if got, err := decodeValue(t, v.typ, v.meta, data[:len(data)-1]); err == nil {
			t.Errorf("%s without its last byte: got %q; want an error", v.data, got)
		}
	}
}

// Malformed values cause no panic, and no text of unlimited size.
func FuzzValues(f *testing.F) {
	for i, v := range values {
		data, _ := hex.DecodeString(v.data)
		f.Add(uint8(i), data)
	}
	// an array that contains itself twice
	f.Add(uint8(len(values)-1), []byte{11, jsonSmallArray, 2, 0, 10, 0, jsonSmallArray, 0, 0, jsonSmallArray, 0, 0})
	f.Fuzz(func(t *testing.T, i uint8, data []byte) {
		v := values[int(i)%len(values)]
		if text, _ := decodeValue(t, v.typ, v.meta, data); len(text) > 400*len(data) {
			t.Errorf("%x has a text of %d bytes", data, len(text))
		}
	})
}

func FuzzFloat(f *testing.F) {
	for _, v := range []float64{0, math.Copysign(0, -1), 1e15, 1e-16, 5e-324, math.MaxFloat64, 1234567890123456.5} {
		f.Add(v)
	}
	f.Fuzz(func(t *testing.T, v float64) {
		text := string(appendFloat(nil, v, 64))
		got, err := strconv.ParseFloat(text, 64)
		if !math.IsNaN(v) && !math.IsInf(v, 0) &&
			(err != nil || math.Float64bits(got) != math.Float64bits(v) || strings.Contains(text, "+")) {
			t.Errorf("%g has the text %s", v, text)
		}
	})
}
