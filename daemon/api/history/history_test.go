package history

import (
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestSpans expects a new span after a gap and after a schema change.
func TestSpans(t *testing.T) {
	got := spans([]catalog.Commit{{Version: 1, SchemaID: 1}, {Version: 2, SchemaID: 1}, {Version: 4, SchemaID: 1}, {Version: 5, SchemaID: 2}})
	if want := []wire.Span{{First: 1, Last: 2, Schema: 1}, {First: 4, Last: 4, Schema: 1}, {First: 5, Last: 5, Schema: 2}}; !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

// TestShown has one commit per second. It expects the newest 500, and up to 500 older commits that end a minute.
func TestShown(t *testing.T) {
	for _, c := range []struct{ commits, shown, oldest int64 }{{3, 3, 0}, {500, 500, 0}, {680, 503, 59}, {60_500, 1000, 30_059}} {
		var all []catalog.Commit
		for i := range c.commits {
			all = append(all, catalog.Commit{Version: catalog.Version(i), Time: time.Unix(i, 0)})
		}
		if got := shown(all); int64(len(got)) != c.shown || got[0].Version != c.oldest || got[len(got)-1].Version != c.commits-1 {
			t.Errorf("%+v: got %d commits from version %d", c, len(got), got[0].Version)
		}
	}
}
