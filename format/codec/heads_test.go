package codec

import (
	"strings"
	"testing"
)

// checkHeads compares the heads of stored text with those of its values.
func checkHeads(t *testing.T, text textView, values Strings) {
	t.Helper()
	heads := make([]int64, values.rows())
	text.heads(heads)
	for i, got := range heads {
		if want := Head(values.value(i)); got != want {
			t.Fatalf("the head of %q is %x; want %x", values.value(i), got, want)
		}
	}
}

// TestHeadOrder: the prefix of a smaller text is not greater, and texts that
// differ in their first eight bytes have different prefixes.
func TestHeadOrder(t *testing.T) {
	ascending := []string{
		"", "\x01", "a", "a\x01", "ab", "abcdefgh", "abcdefgi", "b", "\x7f", "\x80", "ü", "\xff",
		"\xff\xff\xff\xff\xff\xff\xff\xff",
	}
	for i, b := range ascending[1:] {
		if a := ascending[i]; Head(a) >= Head(b) {
			t.Errorf("%q < %q, but their heads are %x and %x", a, b, Head(a), Head(b))
		}
	}
	if long := "abcdefgh" + strings.Repeat("z", 9); Head(long) != Head("abcdefgh") {
		t.Errorf("the head of %q is %x; want that of its first eight bytes", long, Head(long))
	}
}
