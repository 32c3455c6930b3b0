package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/retry"
)

// maxAhead is how long a read waits for a time that is still to come, because the client's clock may be ahead.
const maxAhead = 2 * maxClockSkew

// ReadAt is Read for a caller that will look up the named table at a version or time. The lookup must use the returned
// expr.At.
//
// A commit gets its time before it is applied, so one that is under way could still change the answer for a recent
// time. ReadAt therefore makes the time final first: all tables then have one state at that time, whenever they are
// read.
func (c *Catalog) ReadAt(ctx context.Context, name string, at expr.At) (*catalog.State, expr.At, error) {
	view, err := c.Read(ctx)
	if err != nil || at.Time.IsZero() {
		return view, at, err
	}

	t := TransactionOf(ctx)
	switch {
	case t == nil:
		view, err = c.advancePast(ctx, view, at.Time)
	case !at.Time.Before(t.Base().Time()):
		at, err = t.versionAt(ctx, name, at)
	}
	return view, at, err
}

// advancePast returns a state whose cluster time is after at, unless that is in the future. It commits a command if
// view is too old.
func (c *Catalog) advancePast(ctx context.Context, view *catalog.State, at time.Time) (*catalog.State, error) {
	ahead := at.Sub(c.cfg.Now())
	if at.Before(view.Time()) || ahead > maxAhead {
		return view, nil
	}
	if err := retry.Sleep(ctx, ahead+time.Microsecond); err != nil {
		return nil, err
	}
	if _, err := c.Change(ctx, catalog.Command{Change: &catalog.AdvanceClock{}}); err != nil {
		return nil, err
	}
	return c.View(), nil
}

// versionAt finds the committed version of a table at a time after the last command that the transaction sees.
func (t *Transaction) versionAt(ctx context.Context, name string, at expr.At) (expr.At, error) {
	own, err := t.State().Snapshot(name, expr.At{Table: at.Table})
	if err != nil {
		return at, err
	}
	seen, err := t.Base().TableByID(own.ID)
	if err != nil {
		return at, fault.Errorf(fault.VersionNotFound,
			"table %q has no committed version, because this transaction created it", name)
	}

	at.Table = fmt.Sprint(own.ID)
	view, _, err := t.catalog.ReadAt(OutsideTransaction(ctx), name, at)
	if err != nil {
		return at, err
	}
	then, err := view.Snapshot(name, at)
	if err != nil {
		return at, err
	}
	if then.Version > seen.Version {
		return at, fault.Errorf(fault.VersionNotFound,
			"table %q had version %d at that time, which is newer than this transaction's snapshot",
			name, then.Version).
			WithHint("read it after COMMIT, or as of %s", seen.Commit.Time.Format(time.RFC3339Nano))
	}
	return expr.At{Table: at.Table, Version: int64(then.Version)}, nil
}
