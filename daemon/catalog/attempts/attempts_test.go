package attempts

import (
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/test/kit"
)

func TestSuspensionEndsByResumeOrDrop(t *testing.T) {
	job := JobID{Kind: JobRefresh, Table: 3}
	exists := func(JobID) bool { return true }
	var all JobAttempts
	for process := range base.Epoch(MaxUnfinishedAttempts + 1) {
		kit.WantEqual(t, "the suspended jobs", len(all.Suspended()), 0)
		all = all.Begin(job, process, 0, exists)
	}

	resumed, hasAny := all.Resume(job.Table)
	if !hasAny || len(resumed) > 0 {
		t.Errorf("after Resume: %+v, %v; want no attempts", resumed, hasAny)
	}
	kit.WantEqual(t, "the jobs after a drop", len(all.ForgetDropped(func(JobID) bool { return false })), 0)
	kit.WantEqual(t, "suspended", all.ForgetDropped(exists).Of(job).IsSuspended, true)
}
