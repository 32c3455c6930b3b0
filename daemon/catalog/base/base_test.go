package base

import (
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestSegmentIDText(t *testing.T) {
	id := NewSegmentID(10, 47)
	kit.WantEqual(t, "the text", id.String(), "0000000a-0000002f")
	kit.WantEqual(t, "its epoch", kit.Must(ParseSegmentID(id.String())).Epoch(), 10)
	for _, text := range []string{"", "a-2f", "0000000a0000002f", "0000000a-0000002g"} {
		if got, err := ParseSegmentID(text); err == nil {
			t.Errorf("%q is read as %s; want an error", text, got)
		}
	}
}

func TestTableNames(t *testing.T) {
	for name, isValid := range map[string]bool{
		"orders": true, "shop.orders": true, "é x": true,
		"": false, ".hidden": false, "a/b": false, "t$changes": false, "t@1": false, "a\nb": false,
	} {
		kit.WantEqual(t, name, CheckTableName(name) == nil, isValid)
	}
}

func TestOmitLeavesItsArgument(t *testing.T) {
	all := []int{1, 2}
	if left := Omit(all, func(int) bool { return true }); left != nil || all[0] != 1 {
		t.Errorf("got %#v, and the argument is %v; want nil, as after decoding", left, all)
	}
}
