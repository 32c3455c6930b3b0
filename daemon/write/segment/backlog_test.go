package segment

import (
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
)

// TestBacklogWithoutRoom expects DISK_FULL if merges have no disk space, because a retry
// would not help.
func TestBacklogWithoutRoom(t *testing.T) {
	g := newWriter(t)
	waiting := MaxBacklog - 1
	g.Backlog = func(catalog.TableID) int { return waiting }
	check := func(want fault.Code) {
		t.Helper()
		if err := g.CheckBacklog(1, "t"); (err == nil && want != "") || (err != nil && !fault.IsCode(err, want)) {
			t.Errorf("with %d segments waiting: got %v; want %q", waiting, err, want)
		}
	}
	check("")
	waiting++
	check(fault.Unavailable)
	disk := g.Shards.LocalDisks()[0]
	disk.SetWatermarks(tiering.Watermarks{1e-9, 1e-9, 100, 100})
	if _, err := disk.Space(); err != nil || disk.Fill() != tiering.FillNoMerges {
		t.Fatalf("the disk is at level %d, %v; want %d", disk.Fill(), err, tiering.FillNoMerges)
	}
	check(fault.DiskFull)
	waiting--
	check("")
}
