package copy

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/attempts"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/retry"
)

// A copy job repeats its statement on the node that owns the table. Its cursor is the load history, so a second owner
// only wastes its work.

func (l *loader) createJob(url string, options map[string]string) error {
	if _, err := l.createHistory(0); err != nil {
		return err
	}
	j := &catalog.SetCopyJob{
		Table:   l.table,
		URL:     url,
		Options: options,
		Every:   l.opts.watch,
		Name:    rights.Admin,
		Role:    auth.Admin,
	}
	if p, guarded := auth.PrincipalOf(l.ctx); guarded && p.Role != auth.Node {
		j.Name = p.Name
		j.Role = p.Issued()
	}
	_, err := l.s.Engine.Catalog.Change(l.ctx, catalog.Command{Change: j})
	return err
}

// Job returns the node's job that runs the copy jobs.
func (s *Service) Job() job.Job {
	follower := &stream.Follower{
		Lake:    s.Lake,
		Follows: func(t *catalog.Snapshot) bool { return t.Kind == wire.KindLoadHistory },
		Due:     s.due,
	}
	return follower.Job("copy-jobs")
}

// lastRun is a copy job's last run on this node.
type lastRun struct {
	ended  time.Time
	inputs inputs // zero after a failure, and for a remote

	bad     map[string]badObject // by URL
	retryAt time.Time            // of the first of them
}

// inputs has all that decides the outcome of a run on a bucket of this cluster. While they stay the same, the job lists
// nothing.
type inputs struct {
	bucket    catalog.TableVersion
	rules     *wire.Rules
	rights    *rights.State
	history   catalog.TableID
	forgotten int64 // rows that were deleted from the history
	loaded    int64 // rows of the history, only while objects are bad, because a statement may load these
}

func inputsOf(view *catalog.State, j external.CopyJob, history *catalog.Snapshot) inputs {
	name := naming.TableOfURL(j.URL)
	if !view.Namespace.IsTaken(name) {
		return inputs{}
	}
	t, err := view.Table(name)
	if err != nil {
		return inputs{}
	}
	in := inputs{
		bucket:    catalog.TableVersion{Table: t.ID, Version: t.Version},
		rules:     t.Rules,
		rights:    view.Rights,
		history:   history.ID,
		forgotten: history.Commit.TotalDeleted,
	}
	if j.BadObjects != "" {
		in.loaded = history.Commit.TotalRows
	}
	return in
}

// maxBackoff limits the wait after failures, unless the interval of the job is longer.
const maxBackoff = 5 * time.Minute

func (s *Service) due(view *catalog.State, history *catalog.Snapshot) (tasks []stream.Task) {
	t, err := view.TableByID(history.Parent)
	if err != nil {
		return nil
	}
	for _, j := range view.External.Jobs {
		if j.Table != t.ID || j.IsSuspended || !s.Owns(view, t.ID) {
			continue
		}
		if now := inputsOf(view, j, history); s.isDue(j, now) {
			name := fmt.Sprintf("copy job %d of table %q", j.ID, t.Name)
			tasks = append(tasks, stream.Task{
				Name:     name,
				Run:      func(ctx context.Context) error { return s.runJob(ctx, j, t.Name, now) },
				Job:      attempts.JobID{Kind: attempts.JobCopy, Table: t.ID, Number: j.ID},
				Progress: history.Commit.TotalRows,
			})
		}
	}
	return tasks
}

func (s *Service) lastRunOf(j external.CopyJob) lastRun {
	found, _ := s.runs.Load(j.ID)
	last, _ := found.(lastRun)
	return last
}

func (s *Service) isDue(j external.CopyJob, now inputs) bool {
	last := s.lastRunOf(j)
	wait := j.Every
	if j.Failures > 0 { // a short outage must not cost a whole interval
		wait = retry.Policy{Delay: time.Second, MaxDelay: max(j.Every, maxBackoff)}.Backoff(j.Failures)
	}
	needsRetry := j.Error != "" && !time.Now().Before(last.retryAt)
	isIdle := now != inputs{} && now == last.inputs && j.Failures == 0 && !needsRetry
	return !isIdle && time.Since(last.ended) >= wait && s.Engine.Catalog.Now().Sub(j.Updated).Abs() >= wait
}

// runJob loads the new objects. It records each failure, and each change of the bad objects.
func (s *Service) runJob(ctx context.Context, j external.CopyJob, table string, now inputs) error {
	defer s.forgetDropped()
	bad := &badObjects{earlier: s.lastRunOf(j).bad, found: map[string]badObject{}}
	asOwner := auth.AsJob(ctx, "copy job", j.Name, j.Role)
	failure := s.loadAs(asOwner, session.Default(asOwner), j, table, bad)
	run := lastRun{ended: time.Now(), bad: bad.found, retryAt: bad.retryAt}
	s.runs.Store(j.ID, run)
	if ctx.Err() != nil {
		return nil
	}

	note := bad.note(j.ID)
	if failure != nil {
		note = catalog.NoteCopyJob{ID: j.ID, Error: fault.Redact(failure)}
	}
	if failure != nil || note.Error != j.Error {
		if _, err := s.Engine.Catalog.Change(ctx, catalog.Command{Change: &note}); err != nil {
			return err
		}
	}
	if failure != nil {
		return stream.Recorded(failure)
	}

	run.inputs = now // the job may become idle only when its outcome is recorded
	s.runs.Store(j.ID, run)
	return nil
}

func (s *Service) forgetDropped() {
	for id := range s.runs.Range {
		if !s.Engine.Catalog.View().External.HasJob(id.(uint64)) {
			s.runs.Delete(id)
		}
	}
}

func (s *Service) loadAs(
	ctx context.Context, sess session.Session, j external.CopyJob, table string, bad *badObjects,
) (err error) {
	defer contain.Recover("COPY FROM", &err)
	l, err := s.newLoader(ctx, sess, table, j.URL, j.Options)
	if err != nil {
		return err
	}
	defer l.close()
	l.table = j.Table
	l.job = j.ID
	l.bad = bad
	l.opts.WarnsOfMissingColumns = j.Options[allowMissingColumns] == ""
	l.opts.OnNotice = func(text string) {
		if strings.Contains(text, source.LacksColumns) { // other warnings have values, which do not belong in a log
			slog.Warn("copy job has loaded nulls", "job", j.ID, "table", table, "reason", text)
		}
	}
	bad.isOrdered = l.opts.Mode == wire.ModeUpsert
	if err := l.run(); err != errBlocked {
		return l.withProgress(err)
	}
	return nil
}

// JobInfo describes a copy job.
type JobInfo struct {
	external.CopyJob
	TableName, User string
}

// Jobs returns the copy jobs of the tables that the caller may alter.
func (s *Service) Jobs(ctx context.Context) (all []JobInfo, _ error) {
	view, err := s.Engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, j := range view.External.Jobs {
		if t, err := view.TableByID(j.Table); err == nil && access.Of(ctx, view, t).Manages() {
			all = append(all, JobInfo{j, t.Name, view.Rights.Subject(j.Name, j.Role).User})
		}
	}
	return all, nil
}
