package eval

import (
	"fmt"
	"strconv"
	"strings"
)

// Binary values use DuckDB's BLOB text format: most ASCII characters are literal, and any byte can be escaped as in
// \x0A.

// blobText formats bytes as BLOB text.
func blobText(bytes string) string {
	var text strings.Builder
	for _, b := range []byte(bytes) {
		if b < ' ' || b > '~' || strings.IndexByte(`\'"`, b) >= 0 {
			fmt.Fprintf(&text, `\x%02X`, b)
		} else {
			text.WriteByte(b)
		}
	}
	return text.String()
}

// parseBlob parses BLOB text. ok is false if the text is invalid.
func parseBlob(text string) (bytes string, ok bool) {
	if strings.IndexByte(text, '\\') < 0 && isASCII(text) {
		return text, true
	}
	var out []byte
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			if text[i] > '\x7f' {
				return "", false
			}
			out = append(out, text[i])
			continue
		}
		if i+3 >= len(text) || text[i+1] != 'x' {
			return "", false
		}
		b, err := strconv.ParseUint(text[i+2:i+4], 16, 8)
		if err != nil {
			return "", false
		}
		out = append(out, byte(b))
		i += 3
	}
	return string(out), true
}

func isASCII(text string) bool {
	return strings.IndexFunc(text, func(c rune) bool { return c > '\x7f' }) < 0
}
