package system

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/service/task"
	"github.com/tarnlake/tarn/daemon/sql/planner"
)

func (s *Service) tasks(ctx context.Context) ([]*tasks.Task, error) {
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return planner.OwnTasks(ctx, state), nil
}

func (s *Service) taskHistory(ctx context.Context) (all []systable.TaskRun, _ error) {
	tasks, err := s.tasks(ctx)
	for _, t := range tasks {
		for _, r := range t.Runs {
			all = append(all, systable.TaskRun{TaskRun: r, Task: t.Name})
		}
	}
	return all, err
}

// taskJobs returns a row of system.jobs for each task that the caller owns.
func taskJobs(ctx context.Context, state *catalog.State) (all []wire.Job) {
	for _, t := range planner.OwnTasks(ctx, state) {
		j := wire.Job{
			Name:       "task " + t.Name,
			LeaderOnly: true,
			Running:    t.IsRunning(),
			NextRun:    task.NextRun(t),
			Failures:   t.Failures(),
		}
		if runs := t.FinishedRuns(); len(runs) > 0 {
			j.LastRun = runs[len(runs)-1].Started
			j.Error = runs[len(runs)-1].Error
		}
		all = append(all, j)
	}
	return all
}
