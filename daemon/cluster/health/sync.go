package health

import (
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/internal/bytesize"
)

const (
	maxSyncLag  = 5 * time.Minute
	maxSyncHeld = 10 << 30
)

func (f Facts) replications() (all []wire.Problem) {
	for _, r := range f.Replications {
		all = append(all, replicationProblems(r)...)
	}
	return all
}

// replicationProblems omits the text of errors, because readers see the problems.
func replicationProblems(r *syncstate.Replication) (all []wire.Problem) {
	status := "tarn sync status " + fault.ShellWord(r.Schema)
	warn := func(code, next, format string, args ...any) {
		all = append(all, wire.Problem{
			Code:  code,
			Level: wire.LevelWarning,
			Text:  fmt.Sprintf(format, args...),
			Next:  next,
		})
	}
	isBehind := r.HasLag() && r.Lag > maxSyncLag
	lag := r.Lag.Round(time.Second)
	switch {
	case r.Error != "":
		warn(SyncFailed, status, "the replication into schema %s has failed", r.Schema)
	case isBehind && r.IsDown:
		warn(SyncDown, "start tarn sync again; to end the replication: tarn sync drop",
			"tarn sync is not running for schema %s, which is %v behind its source", r.Schema, lag)
	case isBehind:
		warn(SyncBehind, status, "schema %s is %v behind its source", r.Schema, lag)
	}
	if n := r.StaleTables(); n > 0 {
		warn(SyncStale, status, "schema %s has %s", r.Schema, fault.Count(n, "stopped or stale table"))
	}
	if r.HeldBytes > maxSyncHeld {
		format := "the source of schema %s retains %s of log"
		if r.HasOldHeldBytes() {
			format = "the source of schema %s retained %s of log when tarn sync stopped, and may retain more now"
		}
		warn(
			SyncHeldLog,
			status+"; to release the log and end the replication: tarn sync drop",
			format,
			r.Schema,
			bytesize.Format(r.HeldBytes),
		)
	}
	return all
}
