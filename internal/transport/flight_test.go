package transport

import (
	"testing"
	"time"
)

// TestWaited: headers have only printable ASCII characters, and the node must read the time.
func TestWaited(t *testing.T) {
	for _, d := range []time.Duration{
		0, 500 * time.Nanosecond, 700 * time.Microsecond, 1500 * time.Millisecond, 3 * time.Hour,
	} {
		text := Waited(d)
		for _, c := range text {
			if c < ' ' || c > '~' {
				t.Errorf("%v is %q in the header", d, text)
			}
		}
		if got, err := time.ParseDuration(text); err != nil || got != d.Truncate(time.Millisecond) {
			t.Errorf("%v is read as %v, %v", d, got, err)
		}
	}
}
