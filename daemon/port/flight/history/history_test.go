package history

import (
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestSpans expects a new span after a gap and after a schema change.
func TestSpans(t *testing.T) {
	got := spans([]catalog.Commit{
		{Version: 1, SchemaID: 1}, {Version: 2, SchemaID: 1}, {Version: 4, SchemaID: 1}, {Version: 5, SchemaID: 2},
	})
	want := []wire.Span{{First: 1, Last: 2, Schema: 1}, {First: 4, Last: 4, Schema: 1}, {First: 5, Last: 5, Schema: 2}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

// TestShown expects no snapshot before a time that is not retained, because engines would read it for that time.
func TestShown(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	commits := []catalog.Commit{
		{Version: 1, Time: at(1)}, {Version: 4, Time: at(4)}, {Version: 5, Time: at(5)}, {Version: 7, Time: at(7)},
	}
	validity := []wire.Validity{
		{From: at(1), To: at(2)}, {From: at(3), To: at(6)}, {From: at(3), To: at(6)}, {From: at(6)},
	}
	want := []wire.Commit{{Version: 4, Time: at(3)}, {Version: 5, Time: at(5)}, {Version: 7, Time: at(6)}}
	if got := shown(commits, validity); !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
	if got := shown(make([]catalog.Commit, 2000), make([]wire.Validity, 2000)); len(got) != 1000 {
		t.Errorf("got %d snapshots; want 1000", len(got))
	}
}
