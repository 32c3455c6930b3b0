package ingest

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// TestFileBudget lets tables commit as often as they may, on a simulated clock.
func TestFileBudget(t *testing.T) {
	const seconds = 40
	for _, c := range []struct{ tables, partitions, want int }{
		{1, 1, 50}, {32, 1, 1600}, {1000, 1, filesPerSecond}, {3, 200, filesPerSecond},
	} {
		var budget fileBudget
		due := make([]time.Time, c.tables)
		files := 0
		for now := time.Unix(0, 0); now.Unix() < seconds; now = now.Add(catalog.DefaultFlushInterval) {
			for i := range due {
				if !now.Before(due[i]) {
					due[i] = budget.charge(now, c.partitions)
					files += c.partitions
				}
			}
		}
		if got := files / seconds; got < c.want || got > c.want*21/20 {
			t.Errorf("%+v: %d files a second", c, got)
		}
	}
}

func TestFileDebtIsLimited(t *testing.T) {
	now := time.Now()
	if wait := new(fileBudget).charge(now, 1_000_000).Sub(now); wait != maxFileDebt {
		t.Errorf("the next commit waits for %v", wait)
	}
}
