package matview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Job returns the job that refreshes the views that this node owns.
func (s *Service) Job() job.Job {
	follows := func(t *catalog.Snapshot) bool {
		return t.Options.View != nil || s.Engine.Catalog.View().TableStore.PositionsWith(t.ID, readerPrefix) != nil
	}
	return (&stream.Follower{Lake: s.Lake, Follows: follows, Due: s.due}).Job("materialized-views")
}

// due returns the refreshes of a table and of the views that follow it, and the removal of the positions of dropped
// views.
func (s *Service) due(state *catalog.State, t *catalog.Snapshot) (tasks []stream.Task) {
	views, orphans := viewsOn(state, t.ID)
	if orphans != nil && s.Owns(state, t.ID) {
		tasks = append(tasks, stream.Task{
			Name: fmt.Sprintf("table %q", t.Name),
			Run:  func(ctx context.Context) error { return s.Move(ctx, orphans...) },
		})
	}
	for _, view := range append(views, t) {
		if view.Options.View != nil && s.isDue(state, view) {
			tasks = append(tasks, stream.Task{
				Name:     fmt.Sprint("materialized view ", view.ID),
				Run:      func(ctx context.Context) error { return s.runDue(ctx, view) },
				Job:      attempts.JobID{Kind: attempts.JobRefresh, Table: view.ID},
				Progress: progressOf(state, view).Time.UnixMicro(),
			})
		}
	}
	return tasks
}

func (s *Service) isDue(state *catalog.State, view *catalog.Snapshot) bool {
	v := view.Options.View
	next, _ := s.nextRefresh.Load(view.ID)
	if next, waits := next.(time.Time); (waits && time.Now().Before(next)) || (v.Mode == wire.Full && v.Every == 0) ||
		!s.Owns(state, view.ID) {
		return false
	}
	p := progressOf(state, view)
	if p.IsUnpopulated || s.isWithinInterval(v, p) {
		return false
	}

	in, err := inputsOf(state, view)
	if err != nil || !in.areAsIn(p) || p.lacksState(v) ||
		state.TableStore.Position(view.ID, failurePosition).Value != "" {
		return true
	}
	source := in.table(p.Source)
	return source != nil && source.Version != p.Version
}

// isWithinInterval reports whether the last refresh of a view is recent enough for its REFRESH EVERY.
func (s *Service) isWithinInterval(v *wire.Materialized, p progress) bool {
	return s.Engine.Catalog.Now().Sub(p.Time).Abs() < v.Every && !p.lacksState(v)
}

// lacksState reports whether a view needs a state that no refresh has computed yet. The total of a join needs its state
// only after a change, and cannot get one while its tables repeat their keys.
func (p progress) lacksState(v *wire.Materialized) bool {
	return v.IsAdditive() && v.State != nil && p.Source == 0
}

// minPause is the shortest time between two refreshes of a view.
var minPause = time.Second

func init() { tuning.InTests(&minPause, 100*time.Millisecond) }

// pauseAfter returns the time between two refreshes. It limits the share of a core that a busy view takes: to 2 % for a
// refresh of up to 100 ms, and to 20 % for a slow refresh.
func pauseAfter(took time.Duration) time.Duration {
	return max(minPause, min(50*took, 5*minPause), 4*took)
}

// runDue refreshes a view, and sets the time of its next refresh.
func (s *Service) runDue(ctx context.Context, view *catalog.Snapshot) error {
	var workTime time.Duration
	failure := contain.Call("a refresh", func() error {
		return s.refreshAsOwner(ctx, view, refresh{isScheduled: true, workTime: &workTime})
	})
	pause := pauseAfter(workTime)
	defer func() {
		s.nextRefresh.Store(view.ID, time.Now().Add(pause))
		time.AfterFunc(pause, func() { s.forget(view.ID) })
	}()

	failingFor, err := s.recordFailure(ctx, view, failure)
	pause = max(pause, min(failingFor, time.Minute))
	if err != nil {
		return err
	}
	return stream.Recorded(failure)
}

// recordFailure records the error of a refresh, if any, so that all nodes show it. It returns how long the view has had
// that error.
func (s *Service) recordFailure(ctx context.Context, view *catalog.Snapshot, failure error) (time.Duration, error) {
	state := s.Engine.Catalog.View()
	_, dropped := state.TableByID(view.ID)
	if failure == nil || ctx.Err() != nil || dropped != nil || fault.IsCode(failure, fault.Conflict) {
		return 0, nil
	}
	old := state.TableStore.Position(view.ID, failurePosition)
	if text := fault.Redact(failure); text != old.Value {
		return 0, s.Move(ctx, catalog.MovePosition{Table: view.ID, Name: failurePosition, From: old.Value, To: text})
	}
	return s.Engine.Catalog.Now().Sub(old.Moved), nil
}

func (s *Service) forget(view catalog.TableID) {
	if next, _ := s.nextRefresh.Load(view); next != nil && !time.Now().Before(next.(time.Time)) {
		s.nextRefresh.CompareAndDelete(view, next)
	}
}

// List describes the views that the caller sees. It omits the errors of the views that the caller may not alter, and
// the sources of views that the caller may not read entirely.
func List(ctx context.Context, state *catalog.State, now time.Time) (all []wire.MaterializedViewInfo) {
	for _, view := range access.Tables(ctx, state, access.Describe) {
		if view.Options.View == nil {
			continue
		}
		p := progressOf(state, view)
		owner, _ := rights.OwnerOf(view.Rules)
		info := wire.MaterializedViewInfo{
			Name:        view.Name,
			Definition:  sql.CurrentMaterialized(view.Options.View),
			Owner:       owner,
			IsPopulated: !p.IsUnpopulated,
		}
		if p.IsUnpopulated {
			all = append(all, info)
			continue
		}
		info.Refreshed = p.Time
		info.Recomputed = p.Recomputed
		info.Lag = lagOf(state, view, p, now)
		a := access.Of(ctx, state, view)
		failure := state.TableStore.Position(view.ID, failurePosition).Value
		info.Error = cmp.Or(failure, view.Options.View.Sources.Rejection())
		if _, err := inputsOf(state, view); err != nil { // also without an automatic refresh
			info.Error = fault.FromError(err).Message
		}
		if info.Error != "" && !a.Manages() {
			info.Error = "the last refresh has failed"
		}
		if a.ReadsAll() {
			info.Sources = p.Versions
		}
		all = append(all, info)
	}
	return all
}

// lagOf returns the age of the oldest change that a view's stored rows lack.
func lagOf(state *catalog.State, view *catalog.Snapshot, p progress, now time.Time) time.Duration {
	in, err := inputsOf(state, view)
	if err == nil && in.areAsIn(p) {
		return 0
	}
	var changes []time.Time
	for _, t := range in.tables {
		history, _ := state.History(t.Name) // an input exists
		first, _ := slices.BinarySearchFunc(
			history, p.Time, func(c catalog.Commit, t time.Time) int { return c.Time.Compare(t) },
		)
		if i := slices.IndexFunc(history[first:], catalog.Commit.ChangesRows); i >= 0 {
			changes = append(changes, history[first+i].Time)
		}
	}
	if changes == nil || in.volatile != "" {
		return max(0, now.Sub(p.Time))
	}
	return max(0, now.Sub(slices.MinFunc(changes, time.Time.Compare)))
}
