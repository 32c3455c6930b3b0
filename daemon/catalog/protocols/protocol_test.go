package protocols

import "testing"

func TestProtocolText(t *testing.T) {
	for _, s := range []ProtocolRange{{1, 1}, {1, 2}, {7, 40}} {
		if got, err := ParseProtocolRange(s.String()); err != nil || got != s {
			t.Errorf("%v is read as %v, %v", s, got, err)
		}
	}
	for _, text := range []string{"", "1", "2-1", "0-1", "1-2 ", "01-2", "1-99999999999", "x-y"} {
		if got, err := ParseProtocolRange(text); err == nil {
			t.Errorf("%q is read as %v; want an error", text, got)
		}
	}
}
