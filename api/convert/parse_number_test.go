package convert

import (
	"testing"
)

func TestExceedsScale(t *testing.T) {
	for number, needs := range map[string]int{
		"0.125":     3,
		" -0.1250 ": 3,
		"125e-3":    3,
		"1.25E1":    1,
		"12":        0,
		"+1200":     -2,
		"1_0.5":     1,
		".5":        1,
	} {
		if ExceedsScale(number, needs) || !ExceedsScale(number, needs-1) {
			t.Errorf("%q should need the scale %d", number, needs)
		}
	}
	if ExceedsScale("0.000", -9) {
		t.Error("zero fits every scale")
	}
}
