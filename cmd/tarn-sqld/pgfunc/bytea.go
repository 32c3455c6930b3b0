package pgfunc

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
)

func digest(newHash func() hash.Hash) func([]byte) []byte {
	return func(data []byte) []byte {
		h := newHash()
		h.Write(data)
		return h.Sum(nil)
	}
}

func encode(data []byte, encoding string) (string, error) {
	switch strings.ToLower(encoding) {
	case "hex":
		return hex.EncodeToString(data), nil
	case "base64":
		return base64Lines(data), nil
	case "escape":
		return escapeBytes(data), nil
	}
	return "", fmt.Errorf("unrecognized encoding: %q", encoding)
}

func base64Lines(data []byte) string {
	const bytesPerLine = 57
	var text []byte
	for line := range slices.Chunk(data, bytesPerLine) {
		text = base64.StdEncoding.AppendEncode(text, line)
		if len(line) == bytesPerLine {
			text = append(text, '\n')
		}
	}
	return string(text)
}

func escapeBytes(data []byte) string {
	var text []byte
	for _, b := range data {
		switch {
		case b == 0 || b >= utf8.RuneSelf:
			text = fmt.Appendf(text, `\%03o`, b)
		case b == '\\':
			text = append(text, `\\`...)
		default:
			text = append(text, b)
		}
	}
	return string(text)
}

func decode(text, encoding string) ([]byte, error) {
	digits := strings.Join(strings.Fields(text), "")
	switch strings.ToLower(encoding) {
	case "hex":
		return hex.DecodeString(digits)
	case "base64":
		return base64.StdEncoding.DecodeString(digits)
	case "escape":
		return value.ParseBytea([]byte(text))
	}
	return nil, fmt.Errorf("unrecognized encoding: %q", encoding)
}

func convertTo(text, encoding string) ([]byte, error) { return []byte(text), checkEncoding(encoding) }

func convertFrom(data []byte, encoding string) (string, error) {
	if err := checkEncoding(encoding); err != nil {
		return "", err
	}
	if !utf8.Valid(data) || slices.Contains(data, 0) {
		return "", errors.New(`invalid byte sequence for encoding "UTF8"`)
	}
	return string(data), nil
}

func checkEncoding(name string) error {
	if !strings.EqualFold(name, "UTF8") && !strings.EqualFold(name, "UTF-8") {
		return unsupported("the encoding %q is not supported; use UTF8", name)
	}
	return nil
}
