package span

import "testing"

func TestTextIsShort(t *testing.T) {
	for _, text := range []string{"20ms", "1m30s", "90m", "6h", "7d"} {
		if d, err := Parse(text); err != nil || Text(d) != text {
			t.Errorf("Text(Parse(%q)) = %q, %v", text, Text(d), err)
		}
	}
}
