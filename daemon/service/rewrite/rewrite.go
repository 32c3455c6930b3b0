// Package rewrite runs the rewrites of tables (see catalog.Rewrite). A table's owner fills the shadow table in steps:
//
//  1. Copy the next segments, and move the cursor in the same commit.
//  2. Before the last step, delete the rows whose sources are gone.
//  3. Propose catalog.FinishRewrite. If writers have overtaken it, go back to 1, at last under a commit lease.
//
// The catalog has all state, so another node continues after a crash, and a second owner only wastes its work. The
// design is described in docs/internals/writes.md#changing-the-layout.
package rewrite

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine/stream"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/tuning"
)

// Service runs the rewrites of the tables that this node owns. All fields are required.
type Service struct {
	*stream.Lake
	Scans *scan.Pool

	// Copy adds the rows of some segments of t to a load into its shadow table. It runs SQL as the table's owner.
	Copy func(
		ctx context.Context, load *ingest.Load, t *catalog.Snapshot, segments []*catalog.Segment, r *catalog.Rewrite,
	) error
}

// Limits for the sources of one step. Each of its files lists them, and a crash loses its work.
var (
	stepSegments       = 256
	stepBytes    int64 = 256 << 20
)

func init() { tuning.InTests(&stepSegments, 4) }

// Job returns the job that runs the rewrites.
func (s *Service) Job() job.Job {
	follows := func(t *catalog.Snapshot) bool { return s.Engine.Catalog.View().TableStore.RewriteOf(t.ID).IsRunning() }
	return (&stream.Follower{Lake: s.Lake, Follows: follows, Due: s.due}).Job("rewrites")
}

func (s *Service) due(view *catalog.State, t *catalog.Snapshot) []stream.Task {
	r := view.TableStore.RewriteOf(t.ID)
	if !r.IsRunning() || !s.Owns(view, t.ID) || view.IsPurging(t.ID) {
		return nil
	}
	w := &worker{Service: s, table: t.ID, rewrite: r}
	return []stream.Task{{Name: fmt.Sprint("rewrite of table ", t.ID), Run: w.run}}
}

// worker fills one shadow table.
type worker struct {
	*Service
	table   catalog.TableID
	rewrite *catalog.Rewrite

	// cleanAt is a version of the table that had all copied segments, and whose deletions the shadow has; 0: none.
	cleanAt catalog.Version
	cursor  catalog.SegmentID // before the last step
}

var errRestarted = fault.Errorf(fault.Canceled, "the rewrite was canceled, restarted or moved to another node")

func (w *worker) run(ctx context.Context) error {
	defer progress.Background()()
	var err error
	if w.rewrite.Shadow == 0 {
		err = w.Engine.Must(ctx, catalog.Command{Change: &catalog.BeginRewrite{Table: w.table, Rewrite: *w.rewrite}})
	} else {
		err = w.fill(ctx)
	}

	view := w.Engine.Catalog.View()
	isOvertaken := view.TableStore.RewriteOf(w.table) != w.rewrite || view.TableStore.CopiedUpTo(w.table).ID != w.cursor
	end := &catalog.FailRewrite{Table: w.table, ID: w.rewrite.ID}
	switch {
	case err == nil || err == error(errRestarted):
		return nil
	case w.isFenced(view):
	case isOvertaken || !isPermanent(err):
		return err
	default:
		end.Failure = new(*fault.FromError(err))
		end.Failure.Message = strings.ReplaceAll(end.Failure.Message, naming.ShadowSuffix+`"`, `"`)
	}
	return w.Engine.Must(ctx, catalog.Command{Change: end})
}

// fill completes the rewrite. It stops within a step if the rewrite is canceled or restarted.
func (w *worker) fill(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go func() {
		for ctx.Err() == nil {
			changed := w.Engine.Catalog.Changed()
			if err := w.checkWanted(w.Engine.Catalog.View()); err != nil {
				stop(err)
			}
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}()

	err := conflict.NewContender(conflict.CatchUp, w.Engine.Ingester().Leases, w.table).Retry(ctx, w.catchUp)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// checkWanted returns an error if the worker must stop.
func (w *worker) checkWanted(view *catalog.State) error {
	if r := view.TableStore.RewriteOf(w.table); r == nil || r.Shadow != w.rewrite.Shadow || !w.Owns(view, w.table) {
		return errRestarted
	}
	if w.isFenced(view) {
		return conflict.Final(catalog.ErrFenced)
	}
	return nil
}

// isFenced reports whether the client that waits for the rewrite has canceled its statement.
func (w *worker) isFenced(view *catalog.State) bool {
	return w.rewrite.IsAwaited && view.IsFenced(w.rewrite.ID)
}

// isPermanent reports whether an error is caused by the rows, the change, a lack of space or a bug. A retry would only
// keep the statement waiting.
func isPermanent(err error) bool {
	return slices.Contains([]fault.Code{
		fault.InvalidArgument, fault.Unsupported, fault.ColumnNotFound, fault.SchemaMismatch, fault.KeyExists,
		fault.NotNullViolation, fault.CheckViolation, fault.BadInput, fault.Held, fault.Archived, fault.DiskFull,
		fault.LimitExceeded, fault.QuotaExceeded, fault.PermissionDenied, fault.Corrupt, fault.Internal,
	}, fault.FromError(err).Code)
}

// catchUp copies all that the shadow table lacks, and then tries to finish the rewrite.
func (w *worker) catchUp(ctx context.Context) error {
	for {
		began := time.Now()
		isLast, err := w.step(ctx)
		if err != nil {
			return err
		}
		if isLast {
			break
		}
		if cpu.Idle() == 0 && !conflict.HasLease(ctx) { // leaves half of the time to queries
			_ = retry.Sleep(ctx, time.Since(began)) // after an error, the next step ends the job
		}
	}

	finish := catalog.Command{Change: &catalog.FinishRewrite{Table: w.table, Shadow: w.rewrite.Shadow}}
	if w.rewrite.IsAwaited {
		finish.Statement = w.rewrite.ID
	}
	return w.Engine.Must(ctx, finish)
}

// step copies the next segments of the table's newest version, and reports whether they were its last.
func (w *worker) step(ctx context.Context) (isLast bool, _ error) {
	view, err := w.Engine.Catalog.Read(ctx)
	if err != nil {
		return false, err
	}
	if err := w.checkWanted(view); err != nil {
		return false, err
	}
	t, _ := view.TableByID(w.table)
	shadow, _ := view.TableByID(w.rewrite.Shadow)
	for _, read := range []*catalog.Snapshot{t, shadow} {
		defer w.Engine.InUse.Begin(catalog.TableVersion{Table: read.ID, Version: read.Version})(false /* again */)
	}

	cursor := view.TableStore.CopiedUpTo(w.table)
	w.cursor = cursor.ID
	next, isLast, pendingRows := nextSegments(t, cursor)

	// A new version of a row would collide with its old one if keys are checked.
	isNew := func(f schema.Field) bool { return t.Schema.ByID(f.ID) < 0 && shadow.IsKeyed([]schema.Field{f}) }
	if isLast || slices.ContainsFunc(shadow.Schema.Fields, isNew) {
		gone := shadow.Commit.TotalRows - (t.Commit.TotalRows - pendingRows)
		if err := w.deleteGone(ctx, t, shadow, gone); err != nil {
			return false, err
		}
	} else {
		w.cleanAt = 0
	}
	if len(next) == 0 {
		return true, nil
	}
	return isLast, w.copy(ctx, view, t, shadow, next)
}

// nextSegments returns the sources of the step after a cursor. pendingRows counts the rows of all later segments.
func nextSegments(
	t *catalog.Snapshot, cursor *catalog.Segment,
) (next []*catalog.Segment, isLast bool, pendingRows int64) {
	isLast = true
	bytes := int64(0)
	for seg := range t.After(cursor) {
		pendingRows += seg.LiveRows()
		switch {
		case seg.LiveRows() == 0:
		case len(next) < stepSegments && bytes < stepBytes:
			next = append(next, seg)
			bytes += seg.Bytes
		default:
			isLast = false
		}
	}
	return next, isLast, pendingRows
}

func (w *worker) copy(
	ctx context.Context, view *catalog.State, t, shadow *catalog.Snapshot, segments []*catalog.Segment,
) error {
	if err := w.CheckSpace(); err != nil {
		return err
	}
	load, err := w.Engine.Ingester().NewShadowLoad(ctx, shadow)
	if err != nil {
		return err
	}
	defer load.Abort()

	last := segments[len(segments)-1]
	load.Positions = []catalog.MovePosition{view.TableStore.MoveCursor(shadow.ID, last)}
	if err := load.MarkCopy(ctx, segments); err != nil {
		return err
	}
	if err := w.Copy(ctx, load, t, segments, w.rewrite); err != nil {
		return err
	}
	if _, err := load.Commit(); err != nil {
		return err
	}
	w.cursor = last.ID
	return nil
}
