package replica

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/tuning"
)

// prepare brings the states of the tables in line with the source's catalog.
func (s *session) prepare(ctx context.Context) (err error) {
	position := s.status.Position
	if position == "" && !s.Config.Once {
		position, err = s.source.Reset(ctx, true)
		if err != nil {
			return err
		}
	}
	found, err := s.survey(ctx)
	if err != nil {
		return err
	}
	if t, source := s.findRename(found); t != nil {
		return s.commitRename(ctx, t, source)
	}
	return s.update(ctx, func(c *commit) error {
		c.status.Position = position
		c.status.CopyPosition = cmp.Or(c.status.CopyPosition, position)
		for _, step := range s.plan(found) {
			step(c)
		}
		for _, t := range c.in(objdef.SyncPending, objdef.SyncStopped, objdef.SyncDetached) {
			if err := c.dropCopy(t); err != nil {
				return err
			}
		}
		return nil
	})
}

// subscribe makes the source's log contain the changes of some tables. It waits for the source's locks while the other
// tables follow.
func (s *session) subscribe(ctx context.Context, tables []*table) error {
	return retries.Do(ctx, func() (bool, error) {
		err := s.source.Publish(ctx, sourceNames(tables))
		again := err != nil && !isFatal(err) && ctx.Err() == nil
		if again {
			s.printf("retrying: %s", errorText(err))
		}
		return again, err
	})
}

// survey is the input of a plan.
type survey struct {
	existing    []string             // the names of all source tables
	names       []string             // of the selected tables
	definitions map[string]cdc.Table // of the selected tables that the log does not observe
	lakeIDs     map[*table]string    // of the published tables; "" without naming.SyncLock

	began  time.Time
	logEnd string // only of a cdc.RenameLog
}

func (s *session) survey(ctx context.Context) (found survey, _ error) {
	found.began = time.Now()
	all, err := s.source.Names(ctx)
	if err != nil {
		return found, err
	}
	if log, ok := s.source.(cdc.RenameLog); ok && !s.Config.Once {
		found.logEnd, err = log.End(ctx)
		if err != nil {
			return found, err
		}
	}
	found.existing = all
	found.names = s.selected(all)

	s.mu.Lock()
	published := slices.DeleteFunc(slices.Clone(s.tables), func(t *table) bool { return !t.IsPublished })
	unobserved := slices.DeleteFunc(slices.Clone(found.names), func(name string) bool {
		t := s.table(name)
		return t != nil && (t.State == objdef.SyncFollowing || t.State == objdef.SyncDetached)
	})
	s.mu.Unlock()

	tables, err := s.source.Describe(ctx, unobserved)
	if err != nil {
		return found, err
	}
	found.definitions = map[string]cdc.Table{}
	for _, t := range tables {
		found.definitions[t.Name] = t
	}
	found.lakeIDs, err = s.replicaIDs(ctx, published)
	return found, err
}

// step is a change of a table's state.
type step func(*commit)

// plan returns the changes of state that a survey calls for. The caller holds s.mu.
func (s *session) plan(found survey) (steps []step) {
	awaitsRename := s.awaitsRename(found)
	for _, name := range found.names {
		if definition, exists := found.definitions[name]; exists && s.table(name) == nil && !awaitsRename {
			inherited := s.inheritedBy(definition, found.existing)
			steps = append(steps, func(c *commit) { s.admit(c, definition, inherited) })
		}
	}
	for _, t := range s.tables {
		if step := s.planTable(t, found); step != nil {
			steps = append(steps, step)
		}
	}
	return steps
}

// planTable returns nil if a table keeps its state.
func (s *session) planTable(t *table, found survey) step {
	definition, isDescribed := found.definitions[t.Source]
	isSelected := slices.Contains(found.names, t.Source)
	id, isPublished := found.lakeIDs[t]
	var problem error
	switch {
	case isPublished && id == "":
		return func(c *commit) { s.detach(c, t) }
	case isPublished && id != t.LakeID:
		return func(c *commit) {
			c.leave(t, objdef.SyncPending, "the table was restored from a backup")
			t.LakeID = id
			t.Published = cdc.Table{}
		}
	case !isSelected && !t.IsPublished && t.Copy == nil:
		return func(c *commit) { c.forget(t) }
	case !s.Config.Selects(t.Source):
		problem = fault.Errorf(fault.InvalidArgument, "the table is no longer selected").
			WithHint("add it to --tables, or: tarn sync detach %s", fault.ShellWord(t.Name))
	case !isSelected && t.State == objdef.SyncFollowing && s.awaitsRename(found):
		return nil
	case !isSelected:
		problem = fault.Errorf(fault.InvalidArgument, "the table was dropped or renamed in the source").
			WithHint("tarn sync detach %s", fault.ShellWord(t.Name))
	case !isDescribed:
		return nil
	default:
		definition, problem = s.choose(withScalesOf(t.Definition, definition), excludedIn(t.Definition))
		problem = cmp.Or(problem, s.checkName(t))
	}

	switch {
	case problem != nil && (t.isActive() || (t.State == objdef.SyncStopped && t.Error != errorText(problem))):
		return func(c *commit) { s.stop(c, t, problem, true) }
	case problem == nil && t.State == objdef.SyncStopped && (t.HasProblem || !hasSameColumns(definition, t.Definition)):
		return func(c *commit) { c.leave(t, objdef.SyncPending, "") }
	case problem == nil && t.State == objdef.SyncPending && !hasSameColumns(definition, t.Definition):
		return func(c *commit) {
			t.Definition = definition
			c.save(t)
		}
	}
	return nil
}

// checkName rejects a table whose name in the lake belongs to another source table.
func (s *session) checkName(t *table) error {
	if t.IsPublished || t.Copy != nil {
		return nil
	}
	for _, other := range s.tables {
		if other != t && ident.Equal(other.Name, t.Name) &&
			(other.IsPublished || other.Copy != nil || other.Source < t.Source) {
			return nameTaken(t.Source, other.Source)
		}
	}
	return nil
}

// admit adds a new source table to the state.
func (s *session) admit(c *commit, definition cdc.Table, inherited []exclusion) {
	t := &table{SyncTable: objdef.SyncTable{
		Name:   s.lakeName(definition.Name),
		Source: definition.Name,
		State:  objdef.SyncPending,
	}}
	var problem error
	t.Definition, problem = s.choose(definition, inherited...)
	c.add(t)
	c.save(t)
	if problem := cmp.Or(problem, s.checkName(t)); problem != nil {
		s.stop(c, t, problem, true)
	}
}

// leave ends the current phase of a table. Its published rows are stale from then on.
func (c *commit) leave(t *table, to objdef.SyncState, reason string) {
	if t.IsPublished && t.StaleSince.IsZero() {
		t.Published = t.Definition
		t.StaleSince = cmp.Or(c.status.CurrentAt, time.Now()).UTC().Truncate(time.Second)
	}
	t.State = to
	t.Error = reason
	t.HasProblem = false
	t.AwaitsLog = false
	c.save(t)
}

func (r *Replication) stop(c *commit, t *table, reason error, hasProblem bool) {
	if hasProblem { // it is about the definition
		reason = fault.Storable(reason)
	}
	c.leave(t, objdef.SyncStopped, storedText(reason))
	t.HasProblem = hasProblem
	r.printf("%s has stopped: %s", t.Name, errorText(reason))
}

func (r *Replication) detach(c *commit, t *table) {
	c.leave(t, objdef.SyncDetached, "")
	t.IsPublished = false
	t.StaleSince = time.Time{}
	r.printf("%s is detached", t.Name)
}

// fail records the error that has ended a session.
func (r *Replication) fail(c *commit, failed *cdc.TableError) {
	switch t := c.table(failed.Table); {
	case t == nil:
	case failed.IsRecopy:
		c.leave(t, objdef.SyncPending, errorText(failed.Err))
		t.Reassigned = slices.AppendSeq(t.Reassigned, maps.Keys(failed.Reassigned))
		t.Definition = withMovedExclusions(t.Definition, failed.Reassigned)
		r.recopies.add(t)
		r.printf("%s needs a new copy: %s", t.Name, t.Error)
	default:
		r.stop(c, t, failed.Err, false)
	}
}

// skipLog gives up the position in the log, so that the next session begins at its end with new copies.
func (r *Replication) skipLog(c *commit) {
	c.status.Position = ""
	c.status.CopyPosition = ""
	for _, t := range c.tables {
		if t.isActive() {
			r.fail(c, &cdc.TableError{Table: t.Source, Err: cdc.ErrUndecodable, IsRecopy: true})
		}
	}
}

// surveyInterval is the usual time until a new source table is noticed.
var surveyInterval = 3 * time.Second

const maxSurveyInterval = 10 * time.Second

// pauseAfterSurvey spares a source with many tables. It is limited, because a survey is also slow during a stall.
func pauseAfterSurvey(took time.Duration) time.Duration {
	return min(max(surveyInterval, 20*took), maxSurveyInterval)
}

func init() { tuning.InTests(&surveyInterval, 500*time.Millisecond) }

// watchTables returns errReplan when the plan changes. Tables that wait for a copy do not end a session with a running
// copy.
func (s *session) watchTables(ctx context.Context) error {
	for {
		began := time.Now()
		found, err := s.survey(ctx)
		if err != nil {
			return err
		}
		s.mu.Lock()
		isCopying := len(s.in(objdef.SyncCopying, objdef.SyncCatchingUp)) > 0
		hasChanged := (!isCopying && len(s.plan(found)) > 0) ||
			slices.ContainsFunc(s.tables, func(t *table) bool {
				return t.isActive() && t.State != objdef.SyncPending && s.planTable(t, found) != nil
			})
		s.mu.Unlock()
		if hasChanged {
			return errReplan
		}
		retry.Sleep(ctx, pauseAfterSurvey(time.Since(began)))
	}
}
