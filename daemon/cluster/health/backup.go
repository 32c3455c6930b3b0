package health

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

// A schedule is overdue after two intervals, but not before minOverdue, because a run takes time. The alert
// TarnBackupOverdue has the same rule.
const minOverdue = 10 * time.Minute

// schedules returns a problem for each schedule whose last run has failed, or that is overdue. The text omits the
// error, because readers see it.
func (f Facts) schedules() (all []wire.Problem) {
	for _, s := range f.Schedules {
		subject := "the scheduled backup to vault " + s.Vault
		if s.Follow {
			subject = "following vault " + s.Vault
		}

		p := wire.Problem{Level: wire.LevelWarning, Next: "tarn backup schedule list"}
		age := s.Age(f.Now).Round(time.Second)
		switch {
		case s.Error != "":
			p.Code = BackupFailed
			p.Text = fmt.Sprintf("%s has failed; no run has succeeded for %v", subject, age)
		case age > max(2*s.Every, minOverdue):
			p.Code = BackupOverdue
			p.Text = fmt.Sprintf("%s is overdue; no run has finished for %v", subject, age)
		default:
			continue
		}
		all = append(all, p)
	}
	return all
}
