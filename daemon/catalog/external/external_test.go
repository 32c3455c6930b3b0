package external

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

func TestChangesOfRemotesLeaveTheirReceiver(t *testing.T) {
	e := kit.Must(External{}.SetRemote(wire.Remote{Name: "b", KeyID: "id", Secret: "s", Readers: []string{"ada"}}))
	kit.WantEqual(t, "the first remote", kit.Must(e.SetRemote(wire.Remote{Name: "a"})).Remotes[0].Name, "a")
	kit.WantEqual(t, "the secret", e.WithoutSecrets().Remotes[0].Secret, "")
	kit.WantEqual(t, "the readers", len(e.Revoke("ada").Remotes[0].Readers), 0)
	kit.WantEqual(t, "the remotes", len(kit.Must(e.RemoveRemote("b")).Remotes), 0)

	if r, _ := e.Remote("b"); r.Secret != "s" || len(r.Readers) != 1 || len(e.Remotes) != 1 {
		t.Errorf("the original has changed: %+v", e)
	}
}

func TestRunWithBadObjectsIsNoFailure(t *testing.T) {
	e := kit.Must(External{}.AddJob(CopyJob{ID: 7}))
	failed := e.NoteRun(7, "timeout", "", time.Time{}).NoteRun(7, "timeout", "", time.Time{})
	kit.WantEqual(t, "the failures", failed.Jobs[0].Failures, 2)
	kit.WantEqual(t, "the failures", failed.NoteRun(7, "damaged", "a.csv", time.Time{}).Jobs[0].Failures, 0)
	kit.WantEqual(t, "the failures of the original", e.Jobs[0].Failures, 0)
}

func TestJobsOfOneCommandHaveDistinctIDs(t *testing.T) {
	var e External
	for _, want := range []uint64{50, 51} {
		id := e.NextJobID(50)
		kit.WantEqual(t, "the id", id, want)
		e = kit.Must(e.AddJob(CopyJob{ID: id}))
	}
}
