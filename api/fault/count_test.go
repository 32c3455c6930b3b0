package fault

import "testing"

func TestCount(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "row", "0 rows"}, {1, "row", "1 row"}, {2, "placement group", "2 placement groups"},
		{1, "batch", "1 batch"}, {3, "batch", "3 batches"},
	} {
		if got := Count(c.n, c.noun); got != c.want {
			t.Errorf("got %q; want %q", got, c.want)
		}
	}
}
