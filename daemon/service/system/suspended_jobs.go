package system

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/engine/attempt"
)

// suspendedJobs returns a row of system.jobs for each suspended job of a table that the caller may alter.
func suspendedJobs(ctx context.Context, state *catalog.State) (all []wire.Job) {
	for _, job := range state.JobAttempts.Suspended() {
		t, err := access.Resolve(ctx, state, "", expr.At{Table: fmt.Sprint(job.Table)}, access.Describe)
		if err != nil || !access.Of(ctx, state, t).Manages() {
			continue
		}
		all = append(all, wire.Job{
			Name:     fmt.Sprintf("%s of %s", job.Label(), t.Name),
			Failures: attempts.MaxUnfinishedAttempts,
			Error: fmt.Sprintf("%s; drop it, or run: tarn table resume %s",
				attempt.ErrSuspended.Error(), fault.ShellWord(t.Name)),
		})
	}
	return all
}

func (s *activities) resumeJobs(ctx context.Context, req wire.ResumeJobs) (wire.None, error) {
	state, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return wire.None{}, err
	}
	t, err := access.Resolve(ctx, state, req.Table, expr.At{}, access.Describe)
	if err != nil {
		return wire.None{}, err
	}
	if !access.Of(ctx, state, t).Manages() {
		return wire.None{}, rights.Denied("permission denied: only the owner of table %q may resume its jobs", t.Name)
	}
	_, err = s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ResumeJobs{Table: t.ID}})
	return wire.None{}, err
}
