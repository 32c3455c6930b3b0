package ddl

import (
	"cmp"
	"context"
	"crypto/rand"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/progress"
)

// MayRewrite reports whether the cluster's protocol has rewrites.
func (s *Tables) MayRewrite() bool {
	return s.engine.Catalog.View().Protocol() >= protocols.RewriteProtocol
}

// repartitioned returns the table of a change that only a rewrite can make, because it is a new partition key for
// existing rows. Otherwise it returns nil, and the catalog reports any error.
func (s *Tables) repartitioned(ctx context.Context, req wire.AlterTable) *catalog.Snapshot {
	if req.PartitionBy == nil || replica.TransactionOf(ctx) != nil || !s.MayRewrite() {
		return nil
	}
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil
	}
	t, err := access.Resolve(ctx, view, req.Name, expr.At{}, access.Alter)
	if err != nil {
		return nil
	}
	if view.TableStore.RewriteOf(t.ID).IsRunning() {
		return t
	}
	if _, err := view.Preview(t.Name, req); err == nil {
		return nil
	}
	if t.Commit.TotalRows == 0 && view.CheckRewritable(t.ID) != nil { // the catalog names the simpler way, TRUNCATE
		return nil
	}
	return t
}

// Rewrite begins a rewrite of table t in the background. If it changes values, Rewrite waits until it has taken effect.
func (s *Tables) Rewrite(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, r catalog.Rewrite,
) (wire.TableInfo, error) {
	id, err := sess.ScopedStatementID(ctx)
	if err != nil {
		return wire.TableInfo{}, err
	}
	r.ID = cmp.Or(id, rand.Text())
	r.IsAwaited = r.ChangesValues()
	if running := s.engine.Catalog.View().TableStore.RewriteOf(t.ID); running == nil || running.ID != r.ID {
		if err := s.checkRewrite(ctx, sess, t, r); err != nil {
			return wire.TableInfo{}, err
		}
	}

	begin := catalog.Command{Change: &catalog.BeginRewrite{Table: t.ID, Rewrite: r}}
	if !r.IsAwaited {
		begin.Statement = id
	}
	result, err := s.engine.Catalog.Change(ctx, begin)
	if err != nil {
		return wire.TableInfo{}, err
	}
	if !r.IsAwaited {
		return s.describeResult(ctx, result)
	}

	view, err := s.awaitRewrite(ctx, t, r.ID)
	switch {
	case view == nil:
		return wire.TableInfo{}, fault.Errorf(fault.OutcomeUnknown, "the change of table %q may still take effect: %s",
			t.Name, fault.FromError(err).Message).
			WithHint("tarn table show %s; to stop it: ALTER TABLE %s CANCEL REWRITE",
				fault.ShellWord(t.Name), naming.SQLName(t.Name))
	case err != nil: // the client gets the failure, so the table need not show it
		_, _ = s.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.FailRewrite{Table: t.ID, ID: r.ID}})
	case !view.HasCommitted(r.ID):
		// After fault.Canceled, a client would send the statement again.
		err = fault.Errorf(fault.InvalidArgument, "the change of table %q was canceled, and has had no effect", t.Name).
			WithState(fault.NotInPrerequisiteState)
	}
	return wire.TableInfo{}, err
}

func (s *Tables) checkRewrite(ctx context.Context, sess session.Session, t *catalog.Snapshot, r catalog.Rewrite) error {
	for _, change := range r.Alterations(t.Name) {
		if err := s.checkAlter(ctx, change); err != nil {
			return err
		}
		if err := s.checkDependentsAcceptType(ctx, sess, change); err != nil {
			return err
		}
	}
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	next, err := view.PreviewRewrite(t.ID, &r)
	if err != nil {
		return err
	}
	if err := s.checkRules(ctx, next); err != nil {
		return err
	}
	if r.IsAwaited { // an error may quote any value
		if err := s.services.Auditor.RecordColumns(ctx, view, t, func(int32) bool { return true }); err != nil {
			return err
		}
	}

	needed := int64(float64(t.Bytes()) * repair.StorageClassOf(view, t.Options).Scheme.Overhead())
	if free := s.services.FreeBytes(ctx, view); needed > free {
		return fault.Errorf(fault.DiskFull, "a rewrite of table %q needs %s for a second copy of its rows; %s are free",
			t.Name, bytesize.Format(needed), bytesize.Format(free)).
			WithHint("add a disk, or free space; %s", wire.ExpireHint)
	}
	return s.CheckSpace()
}

// awaitRewrite waits until a rewrite has ended, and shows its progress as that of the statement. It returns the state
// of that moment with the rewrite's failure, or nil with the reason why it has stopped waiting.
func (s *Tables) awaitRewrite(ctx context.Context, t *catalog.Snapshot, id string) (*catalog.State, error) {
	meter := progress.From(ctx)
	meter.Expect(t.Commit.TotalRows)
	metered := int64(0)
	if _, err := s.engine.Catalog.Read(ctx); err != nil {
		return nil, err
	}

	for {
		changed := s.engine.Catalog.Changed()
		view := s.engine.Catalog.View()
		r := view.TableStore.RewriteOf(t.ID)
		if r == nil || r.ID != id {
			return view, nil
		}
		if r.Failure != nil {
			return view, r.Failure
		}

		rows := min(view.TableStore.RewriteProgress(t).Rows, t.Commit.TotalRows)
		meter.Done(rows - metered)
		metered = rows
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Optimize waits for the rewrite of a table, and then merges the partitions that may have rows of a query.
func (s *Tables) Optimize(ctx context.Context, sess session.Session, q *expr.Query) error {
	if replica.TransactionOf(ctx) != nil {
		return fault.Errorf(fault.Unsupported, "OPTIMIZE cannot run in a transaction").
			WithHint("run it after COMMIT")
	}
	t, err := s.resolveNamed(ctx, q.Table, expr.At{}, access.Alter)
	if err != nil {
		return err
	}
	r := s.engine.Catalog.View().TableStore.RewriteOf(t.ID)
	if r != nil && r.Failure != nil {
		return fault.Errorf(fault.InvalidArgument, "the rewrite of table %q has failed: %s", t.Name, r.Detail).
			WithState(fault.NotInPrerequisiteState).
			WithHint("tarn table show %s has the cause; repeat the change, or run ALTER TABLE %s CANCEL REWRITE",
				fault.ShellWord(t.Name), naming.SQLName(t.Name))
	}
	if r != nil {
		if _, err := s.awaitRewrite(ctx, t, r.ID); err != nil {
			return err
		}
		return s.Optimize(ctx, sess, q)
	}

	opts := s.planner.ScanOptions(ctx, sess, nil)
	opts.SkipArchived = true
	plan, err := scan.New(ctx, t, q, opts)
	if err != nil {
		return err
	}
	return s.engine.Optimize(ctx, t, plan.Segments())
}
