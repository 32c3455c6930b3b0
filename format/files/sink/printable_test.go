package sink

import (
	"fmt"
	"strings"
	"testing"
)

// TestPrintableWriter writes the same text in parts of every length.
func TestPrintableWriter(t *testing.T) {
	const text = "a\tb €\n\x1b]0;pwned\x07 \u009b31m\r\xff\n"
	const want = "a\tb €\n\\x1b]0;pwned\\a \\u009b31m\\r\uFFFD\n"
	for size := 1; size <= len(text); size++ {
		var out strings.Builder
		w := NewPrintableWriter(&out)
		for from := 0; from < len(text); from += size {
			part := text[from:min(from+size, len(text))]
			if n, err := fmt.Fprint(w, part); n != len(part) || err != nil {
				t.Fatalf("Write(%q) = %d, %v", part, n, err)
			}
		}
		if out.String() != want {
			t.Errorf("in parts of %d bytes: %q, want %q", size, out.String(), want)
		}
	}
}
