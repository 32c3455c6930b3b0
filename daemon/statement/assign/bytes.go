package assign

import (
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/schema"
)

func isBytes(t arrow.DataType) bool {
	return t.ID() == arrow.BINARY || t.ID() == arrow.FIXED_SIZE_BINARY || schema.IsUUID(t)
}

// bytesConverter returns the converter to a BLOB or UUID, or nil.
func bytesConverter(a arrow.Array, to arrow.DataType) converter {
	parse := func(bytes string) (string, bool) { return bytes, true }
	switch isText := a.DataType().ID() == arrow.STRING; {
	case isText && schema.IsUUID(to):
		parse = parseUUID
	case isText:
		parse = parseBlob
	case !isBytes(a.DataType()):
		return nil
	}

	x := eval.VecOf(a)
	fixed, isFixed := to.(arrow.FixedWidthDataType)
	return func(out *eval.Vec, i int) error {
		bytes, ok := parse(x.Strs[i])
		if !ok || isFixed && len(bytes) != fixed.Bytes() {
			return errSyntax
		}
		out.Strs[i] = bytes
		return nil
	}
}

// parseUUID parses 32 hexadecimal digits, with any hyphens and optional braces.
func parseUUID(text string) (string, bool) {
	if strings.HasPrefix(text, "{") && strings.HasSuffix(text, "}") {
		text = text[1 : len(text)-1]
	}
	id, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	return string(id), err == nil
}

// parseBlob parses ASCII text with escapes such as \x0A.
func parseBlob(text string) (string, bool) {
	var out []byte
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' && text[i] < utf8.RuneSelf {
			out = append(out, text[i])
			continue
		}
		if !strings.HasPrefix(text[i:], `\x`) || i+4 > len(text) {
			return "", false
		}
		b, err := hex.DecodeString(text[i+2 : i+4])
		if err != nil {
			return "", false
		}
		out = append(out, b...)
		i += 3
	}
	return string(out), true
}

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
