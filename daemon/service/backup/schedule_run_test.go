package backup

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// A vault of 10 TiB is read about once a week, in small parts.
func TestScrubBudget(t *testing.T) {
	const lakeBytes, hourlyBytes, keptHours = 10 << 40, 1 << 30, 30 * 24
	schedule := wire.ScheduleState{Schedule: wire.Schedule{Every: time.Hour, Keep: keptHours * time.Hour}}
	created := wire.CreatedBackup{Backup: wire.Backup{Time: time.Unix(1e9, 0), Bytes: lakeBytes}}
	created.CopiedBytes = hourlyBytes

	passes := 0
	unread := int64(0)
	for range 4 * 7 * 24 {
		created.Time = created.Time.Add(time.Hour)
		budget := scrubBudget(schedule, created)
		if budget > lakeBytes/50 {
			t.Fatalf("one run reads %d bytes", budget)
		}
		if budget == 0 {
			continue
		}
		if schedule.ScrubCursor == "" {
			schedule.ScrubCursor = "a volume"
			unread = lakeBytes + keptHours*hourlyBytes
		}
		unread += hourlyBytes - budget
		if unread <= 0 {
			schedule.ScrubCursor = ""
			schedule.LastVerified = created.Time
			passes++
		}
	}
	if passes != 4 {
		t.Errorf("%d passes in four weeks; want 4", passes)
	}
}

// Runs read whole volumes of 4 GiB, and still keep to a budget of far less for each run.
func TestVerifyBudget(t *testing.T) {
	const limit, volumeBytes = 400 << 30, 4 << 30
	schedule := wire.ScheduleState{Schedule: wire.Schedule{Every: time.Hour, VerifyBytes: limit}, ScrubCursor: "a"}
	created := wire.CreatedBackup{Backup: wire.Backup{Time: time.Unix(1e9, 0), Bytes: 100 << 40}}

	var read [2]int64
	debts := []*int64{&schedule.Scrub.DebtBytes, &schedule.Scrub.ArchiveDebtBytes}
	for range month / time.Hour {
		created.Time = created.Time.Add(time.Hour)
		own, archives := grantBudgets(&schedule, created, 100<<40)
		for i, budget := range []int64{own, archives} {
			if budget > 0 {
				read[i] += volumeBytes
				*debts[i] += volumeBytes
			}
		}
		forfeitBudgets(&schedule)
		schedule.LastRun = created.Time
	}
	for _, bytes := range read {
		if bytes < limit/2 || bytes > limit/2+volumeBytes {
			t.Errorf("a month reads %d bytes; want half of %d", bytes, int64(limit))
		}
	}
}
