package replica

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

// digitSource has the positions "1" to "9".
type digitSource struct{ cdc.Source }

func (digitSource) Includes(a, b string) bool { return a >= b }

// Each new copy before a rename in the log begins a new session, whose first commit looks current.
func TestMissingTableWaitsForTheLog(t *testing.T) {
	s := &session{Replication: &Replication{}, state: &state{}, source: digitSource{}}
	for _, name := range []string{"a", "b"} {
		s.tables = append(s.tables, &table{SyncTable: objdef.SyncTable{Source: name, State: objdef.SyncFollowing}})
	}
	later := time.Now().Add(time.Hour)
	s.status.CurrentAt = later
	awaits := func(position, logEnd string, existing ...string) bool {
		s.status.Position = position
		return s.awaitsRename(survey{existing: existing, began: later, logEnd: logEnd})
	}

	kit.WantEqual(t, "no table is missing", awaits("1", "2", "a", "b"), false)
	kit.WantEqual(t, "the first survey without a", awaits("2", "2", "b"), true)
	kit.WantEqual(t, "the log is behind", awaits("2", "4", "b"), true)
	kit.WantEqual(t, "the log has passed the statement", awaits("4", "6", "b"), false)
	kit.WantEqual(t, "b is missing too", awaits("4", "7"), true)
	kit.WantEqual(t, "the log is behind for b", awaits("6", "7"), true)
	kit.WantEqual(t, "the log has passed both statements", awaits("7", "9"), false)
}
