package value

import (
	"strings"

	"github.com/tarnlake/tarn/fault"
)

// element is an element of an array that a client sends; nil: null.
type element = *string

// arrayLiteral converts a PostgreSQL array, such as {a,"b c",NULL}, to a list literal: ['a', 'b c', NULL].
func arrayLiteral(oid uint32, text string) (string, error) {
	parts, err := parseArray(text)
	if err != nil {
		return "", err
	}

	var literals []string
	for _, part := range parts {
		one := "NULL"
		if part != nil {
			one, err = literal(oid, *part)
		}
		if err != nil {
			return "", err
		}
		literals = append(literals, one)
	}

	return "[" + strings.Join(literals, ", ") + "]", nil
}

func parseArray(text string) ([]element, error) {
	inner, ok := strings.CutPrefix(strings.TrimSpace(text), "{")
	inner, closed := strings.CutSuffix(inner, "}")
	if !ok || !closed {
		return nil, invalid(text, "an array such as {1,2}")
	}

	var parts []element
	for inner != "" {
		part, rest, err := nextElement(inner)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
		inner = rest
	}
	return parts, nil
}

// nextElement parses the first element of a PostgreSQL array in text format, and returns the text after its comma.
func nextElement(text string) (part element, rest string, err error) {
	var b strings.Builder
	quoted := false
	inside := false
	i := 0
	for ; i < len(text) && (inside || text[i] != ','); i++ {
		switch {
		case text[i] == '"':
			inside = !inside
			quoted = true
		case text[i] == '{' && !inside:
			return nil, "", fault.Errorf(fault.Unsupported, "arrays of arrays are not supported as parameters")
		case text[i] == '\\' && i+1 < len(text):
			i++
			b.WriteByte(text[i])
		default:
			b.WriteByte(text[i])
		}
	}

	value := b.String()
	if !quoted {
		value = strings.TrimSpace(value)
	}
	if quoted || !strings.EqualFold(value, "null") {
		part = &value
	}
	return part, text[min(i+1, len(text)):], nil
}

// arrayFromBinary returns the text form of a binary array.
func arrayFromBinary(v []byte) (string, error) {
	broken := fault.Errorf(fault.BadInput, "a binary array parameter has an invalid length")
	if len(v) < 12 {
		return "", broken
	}

	dimensions := order.Uint32(v)
	oid := order.Uint32(v[8:])
	if dimensions == 0 {
		return "{}", nil
	}
	if dimensions != 1 || len(v) < 20 {
		return "", fault.Errorf(fault.Unsupported, "arrays of arrays are not supported as parameters")
	}

	var parts []string
	for v = v[20:]; len(v) >= 4; {
		size := int64(int32(order.Uint32(v)))
		v = v[4:]
		if size < 0 {
			parts = append(parts, "NULL")
			continue
		}
		if size > int64(len(v)) {
			return "", broken
		}
		text, err := binaryText(oid, v[:size])
		if err != nil {
			return "", err
		}
		parts = append(parts, string(quoteElement([]byte(text), 0)))
		v = v[size:]
	}
	return "{" + strings.Join(parts, ",") + "}", nil
}
