package lint

import "testing"

// TestLineWidth also finds the long comments and strings that the formatter does not wrap.
func TestLineWidth(t *testing.T) {
	for _, file := range filesEndingIn(t, ".go") {
		source := readText(t, file)
		if IsGenerated(source) {
			continue
		}
		for _, line := range LongLines(source) {
			t.Errorf("%s:%d: more than %d columns; run make fmt, or wrap the line by hand", file, line, maxColumns)
		}
	}
}
