package catalog

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

func TestTopicsAreIndexed(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"c", "b", "_a"} {
		w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{
			Name:    name,
			Options: wire.TableOptions{Topic: wire.TopicOptions{Format: wire.TopicRaw}},
		}}})
	}
	w.must(Command{Change: &DropTable{Name: "b"}})
	for _, s := range []*State{w.s, reencoded(t, w.s)} {
		if all := s.TableStore.Topics(); len(all) != 2 || all[0].Name != "_a" || all[1].Name != "c" {
			t.Errorf("got %d topics, want _a and c", len(all))
		}
	}
}

func TestFeedsAreIndexed(t *testing.T) {
	w := newWorld(t)
	fields := []schema.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}
	w.must(Command{Change: &CreateTable{CreateTable: wire.CreateTable{
		Name:    "t",
		Fields:  fields,
		Options: wire.TableOptions{Changes: "7 days"},
	}}})
	for i, s := range []*State{w.s, reencoded(t, w.s)} {
		if all := s.TableStore.Topics(); len(all) != 1 || all[0].Name != "t"+naming.FeedSuffix {
			t.Errorf("state %d: got %d topics, want the feed of t", i, len(all))
		}
	}
}
