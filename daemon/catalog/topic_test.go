package catalog

import (
	"testing"

	"github.com/tarnlake/tarn/client/wire"
)

func TestTopicsAreIndexed(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"c", "b", "_a"} {
		w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{Name: name, Options: wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw}}}}})
	}
	w.must(Command{Change: &DropTable{Name: "b"}})
	for _, s := range []*State{w.s, reencoded(t, w.s)} {
		if all := s.TableStore.Topics(); len(all) != 2 || all[0].Name != "_a" || all[1].Name != "c" {
			t.Errorf("got %d topics, want _a and c", len(all))
		}
	}
}
