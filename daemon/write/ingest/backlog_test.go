package ingest

import (
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/write/segment"
)

func TestBacklogAdmitsDeletes(t *testing.T) {
	g, _ := newLoneIngester(t)
	g.Segments.Backlog = func(catalog.TableID) int { return segment.MaxBacklog }
	for _, privilege := range []wire.Privileges{wire.Insert, wire.Update, wire.Delete, wire.Truncate} {
		load, _, err := g.NewStatement(g.ctx, "t", wire.Sent{}, access.Changing(privilege))
		if isDelete := privilege == wire.Delete || privilege == wire.Truncate; isDelete != (err == nil) {
			t.Errorf("%v: got %v; want that only deletes begin", privilege, err)
		}
		if load != nil {
			load.Abort()
		}
	}
}
