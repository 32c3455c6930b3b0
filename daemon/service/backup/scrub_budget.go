package backup

import (
	"cmp"
	"math"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// A schedule reads its vault back in passes. A pass takes about scrubPeriod, and so does the pause after it. A small
// vault is read more often, because each run may read minScrubBytes.
const (
	scrubPeriod   = 7 * 24 * time.Hour / 2
	minScrubBytes = 32 << 20
)

// Archive vaults are read more slowly, because they are large, and are often tapes or billed by the byte.
const (
	month                  = 30 * 24 * time.Hour
	archivePassMonths      = 3
	minMonthlyArchiveBytes = 1 << 30
)

// scrubBudget returns the bytes to read back after a backup, or 0 between two passes. It exceeds the new bytes, so that
// every pass ends.
func scrubBudget(schedule wire.ScheduleState, created wire.CreatedBackup) int64 {
	pause := min(scrubPeriod.Seconds(), schedule.Every.Seconds()*float64(created.Bytes/minScrubBytes))
	if schedule.ScrubCursor == "" && created.Time.Sub(schedule.LastVerified).Abs().Seconds() < pause {
		return 0
	}

	history := cmp.Or(schedule.Keep, created.Time.Sub(schedule.Since).Abs())
	vaultBytes := float64(created.Bytes) + float64(created.CopiedBytes)*float64(history/schedule.Every)
	share := int64(vaultBytes * schedule.Every.Seconds() / scrubPeriod.Seconds())
	return created.CopiedBytes + max(share, minScrubBytes)
}

// grantBudgets returns the bytes that a run may read of its own vault and of the archive vaults. A run reads whole
// volumes, and so may go into debt. With 1 GiB for each run:
//
//	run     1      2   3   4   5
//	reads   4 GiB  -   -   -   4 GiB
//	debt    3 GiB  2   1   0   3
//
// It subtracts the run's share from the schedule's debts. The caller adds what it reads, and calls forfeitBudgets.
func grantBudgets(
	schedule *wire.ScheduleState, created wire.CreatedBackup, archivedBytes int64,
) (own, archives int64) {
	elapsed := min(schedule.Every, created.Time.Sub(schedule.LastRun).Abs()) // a failed run is repeated early
	shareOf := func(monthlyBytes int64) int64 {
		return int64(math.Ceil(float64(monthlyBytes) * elapsed.Seconds() / month.Seconds()))
	}

	var archiveMonthly int64
	if archivedBytes > 0 {
		archiveMonthly = max(archivedBytes/archivePassMonths, minMonthlyArchiveBytes)
	}
	own = scrubBudget(*schedule, created)
	if limit := schedule.VerifyBytes; limit > 0 {
		archiveMonthly = min(archiveMonthly, limit/2)
		schedule.Scrub.DebtBytes -= shareOf(limit - archiveMonthly)
		own = min(own, -schedule.Scrub.DebtBytes)
	}
	schedule.Scrub.ArchiveDebtBytes -= shareOf(archiveMonthly)
	return own, -schedule.Scrub.ArchiveDebtBytes
}

// forfeitBudgets discards what a run has not used, so that no later run reads it all at once.
func forfeitBudgets(schedule *wire.ScheduleState) {
	schedule.Scrub.DebtBytes = max(schedule.Scrub.DebtBytes, 0)
	schedule.Scrub.ArchiveDebtBytes = max(schedule.Scrub.ArchiveDebtBytes, 0)
	if schedule.VerifyBytes == 0 {
		schedule.Scrub.DebtBytes = 0
	}
}
