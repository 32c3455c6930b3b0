package eval

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestMapCase(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		texts := rapid.SliceOf(rapid.OneOf(rapid.StringMatching(`[ -~]{0,20}`), rapid.String())).Draw(t, "texts")
		for first, want := range map[byte]func(string) string{'A': strings.ToLower, 'a': toUpper} {
			if got := mapCase(texts, first, want); !slices.Equal(got, Convert(texts, want)) {
				t.Errorf("from %c: got %q", first, got)
			}
		}
	})
}
