package catalog

import (
	"bytes"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/attempts"
)

func TestSuspension(t *testing.T) {
	for outcomes, isSuspended := range map[string]bool{
		"crash crash":                      false,
		"crash crash crash":                true,
		"crash fail crash fail crash":      true,
		"crash crash succeed crash":        false,
		"crash crash progress crash crash": false,
		"progress crash crash crash":       true,
		"stop stop stop fail fail fail":    false,
	} {
		s := story(t)
		begin := BeginAttempt{Job: attempts.JobID{Kind: attempts.JobRefresh, Table: s.Tables()[0].ID}}
		apply := func(c Change) { s, _ = s.Apply(Command{Change: c}.ByNode(), s.Index()+1) }
		for _, outcome := range strings.Fields(outcomes) {
			apply(&begin)
			switch outcome {
			case "fail", "succeed":
				apply(&EndAttempt{Job: begin.Job, Epoch: begin.Epoch, HasSucceeded: outcome == "succeed"})
			case "stop":
				apply(&EndAttempt{Epoch: begin.Epoch})
			case "progress": // and then a crash
				begin.Progress++
			}
			begin.Epoch++
		}

		s, err := DecodeState(bytes.NewReader(encoded(t, s)))
		if err != nil {
			t.Fatal(err)
		}
		apply(&begin)
		if got := s.JobAttempts.Of(begin.Job); got.IsSuspended != isSuspended {
			t.Errorf("after %q: got %+v; want suspended: %v", outcomes, got, isSuspended)
		}
	}
}
