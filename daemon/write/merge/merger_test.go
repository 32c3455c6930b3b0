package merge

import (
	"slices"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestUpNodes expects no partitions for a node that merges nothing.
func TestUpNodes(t *testing.T) {
	view := catalog.NewState()
	for i, c := range []catalog.RegisterNode{
		{Node: "a", Name: "a"}, {Node: "b", Name: "b", NoMerge: true}, {Node: "c", Name: "c"},
	} {
		next, r := view.Apply(catalog.Command{Change: &c}, uint64(i+1))
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		view = next
	}
	if got := upNodes(view); !slices.Equal(got, []string{"a", "c"}) {
		t.Errorf("got %q; want those that merge", got)
	}
}
