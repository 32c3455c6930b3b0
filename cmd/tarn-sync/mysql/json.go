package mysql

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
)

// The types of values in MySQL's binary JSON.
const (
	jsonSmallObject = iota
	jsonLargeObject
	jsonSmallArray
	jsonLargeArray
	jsonLiteral
	jsonInt16
	jsonUint16
	jsonInt32
	jsonUint32
	jsonInt64
	jsonUint64
	jsonDouble
	jsonString
	jsonOpaque = 15
)

// jsonPrinter prints binary JSON exactly as the server does.
type jsonPrinter struct {
	text      []byte
	budget    int // of values and string bytes; it stops a malformed document whose values overlap
	isInvalid bool
}

func appendJSON(to, document []byte) (_ []byte, ok bool) {
	if len(document) == 0 { // the implicit default of a NOT NULL column
		return append(to, "null"...), true
	}
	p := jsonPrinter{text: to, budget: len(document)}
	p.value(document[0], document[1:])
	return p.text, !p.isInvalid
}

func (p *jsonPrinter) spend(n int) bool {
	p.budget -= n
	p.isInvalid = p.isInvalid || p.budget < 0
	return !p.isInvalid
}

func (p *jsonPrinter) value(typ byte, data []byte) {
	if !p.spend(1) {
		return
	}
	c := &cursor{data: data}
	switch typ {
	case jsonSmallObject, jsonSmallArray:
		p.container(c, 2, typ == jsonSmallObject)
	case jsonLargeObject, jsonLargeArray:
		p.container(c, 4, typ == jsonLargeObject)
	case jsonLiteral:
		p.text = append(p.text, [...]string{"null", "true", "false"}[c.little(1)%3]...)
	case jsonInt16, jsonInt32, jsonInt64:
		p.text = strconv.AppendInt(p.text, c.signed(2<<((typ-jsonInt16)/2)), 10)
	case jsonUint16, jsonUint32, jsonUint64:
		p.text = strconv.AppendUint(p.text, c.little(2<<((typ-jsonUint16)/2)), 10)
	case jsonDouble:
		start := len(p.text)
		p.text = appendFloat(p.text, math.Float64frombits(c.little(8)), 64)
		if !bytes.ContainsAny(p.text[start:], ".e") {
			p.text = append(p.text, ".0"...)
		}
	case jsonString:
		p.quote(p.sized(c))
	case jsonOpaque:
		p.opaque(byte(c.little(1)), &cursor{data: p.sized(c)})
	default:
		p.isInvalid = true
	}
	p.isInvalid = p.isInvalid || c.isInvalid
}

// sized reads bytes that follow their length.
func (p *jsonPrinter) sized(c *cursor) []byte {
	length, n := binary.Uvarint(c.data)
	c.take(uint64(n))
	p.isInvalid = p.isInvalid || n <= 0
	return c.take(length)
}

// container reads a count, a size, the offsets of the keys, and the types and offsets of the values. Offsets have width
// bytes.
func (p *jsonPrinter) container(c *cursor, width int, isObject bool) {
	whole := c.data
	from := func(offset uint64) []byte { return whole[min(offset, uint64(len(whole))):] }
	count := c.little(width)
	c.little(width)
	brackets := "[]"
	keys := &cursor{}
	if isObject {
		brackets = "{}"
		keys.data = c.take(count * uint64(width+2))
	}

	p.text = append(p.text, brackets[0])
	for i := uint64(0); i < count && !p.isInvalid && !c.isInvalid; i++ {
		if i > 0 {
			p.text = append(p.text, ", "...)
		}
		if isObject {
			key := cursor{data: from(keys.little(width))}
			p.quote(key.take(keys.little(2)))
			p.text = append(p.text, ": "...)
			p.isInvalid = p.isInvalid || key.isInvalid
		}
		if typ := byte(c.little(1)); typ >= jsonLiteral && (typ <= jsonUint16 || (width == 4 && typ <= jsonUint32)) {
			p.value(typ, c.take(uint64(width)))
		} else {
			p.value(typ, from(c.little(width)))
		}
	}
	p.text = append(p.text, brackets[1])
}

func (p *jsonPrinter) quote(text []byte) {
	p.spend(len(text))
	p.text = append(p.text, '"')
	for _, b := range text {
		if b >= ' ' && b != '"' && b != '\\' {
			p.text = append(p.text, b)
		} else if i := bytes.IndexByte([]byte("\"\\\b\f\n\r\t"), b); i >= 0 {
			p.text = append(p.text, '\\', `"\bfnrt`[i])
		} else {
			p.text = fmt.Appendf(p.text, `\u%04x`, b)
		}
	}
	p.text = append(p.text, '"')
}

// opaque prints a value of an SQL type.
func (p *jsonPrinter) opaque(typ byte, c *cursor) {
	p.spend(len(c.data))
	var text []byte
	switch typ {
	case protocol.MYSQL_TYPE_NEWDECIMAL:
		p.text = appendDecimal(p.text, c, int(c.little(1)), int(c.little(1)))
		p.isInvalid = p.isInvalid || c.isInvalid
		return
	case protocol.MYSQL_TYPE_TIME:
		text = appendTime(nil, c.signed(8), 3, 6)
	case protocol.MYSQL_TYPE_DATE, protocol.MYSQL_TYPE_DATETIME, protocol.MYSQL_TYPE_TIMESTAMP:
		v := c.little(8)
		text = appendDatetime(nil, v>>24, v&(1<<24-1), 6)
		if typ == protocol.MYSQL_TYPE_DATE {
			text = text[:len("2006-01-02")]
		}
	default:
		const lineLength = 76
		lines := slices.Collect(slices.Chunk(base64.StdEncoding.AppendEncode(nil, c.data), lineLength))
		text = fmt.Appendf(nil, "base64:type%d:%s", typ, bytes.Join(lines, []byte(`\n`)))
	}
	p.text = append(append(append(p.text, '"'), text...), '"')
	p.isInvalid = p.isInvalid || c.isInvalid
}
