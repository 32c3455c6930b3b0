package health

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

const listFailedJobs = `tarn query "SELECT name, node, error FROM system.jobs WHERE failures > 0"`

// SuspendedJobs returns Facts.SuspendedJobs for a catalog state.
func SuspendedJobs(s *catalog.State) (kinds []catalog.JobKind) {
	for _, job := range s.JobAttempts.Suspended() {
		kinds = append(kinds, job.Kind)
	}
	for _, t := range s.Tasks {
		if t.HasCrashed() {
			kinds = append(kinds, catalog.JobTask)
		}
	}
	return kinds
}

// jobs returns the problems for suspended jobs, panics and safe mode. They name no object, because readers see them.
func (f Facts) jobs() (all []wire.Problem) {
	for _, kind := range f.SuspendedJobs {
		all = append(all, wire.Problem{
			Code:  JobSuspended,
			Level: wire.LevelWarning,
			Text:  fmt.Sprintf("a %s is suspended, because its attempts ended with their nodes", kind),
			Next:  listFailedJobs,
		})
	}

	for _, n := range f.Nodes {
		report := f.Reports[n.ID]
		if len(report.Panics) > 0 {
			all = append(all, wire.Problem{
				Code:  NodePanicked,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text: fmt.Sprintf("work on node %s has failed with a panic in the last hour: %s",
					n.Name, strings.Join(report.Panics, ", ")),
				Next: listFailedJobs,
			})
		}
		if report.IsSafeMode {
			all = append(all, wire.Problem{
				Code:  SafeMode,
				Level: wire.LevelWarning,
				Node:  n.Name,
				Text:  fmt.Sprintf("node %s is in safe mode, so its share of the users' jobs does not run", n.Name),
				Next:  "restart the node without --safe-mode",
			})
		}
	}
	return all
}
