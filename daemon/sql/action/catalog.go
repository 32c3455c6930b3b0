package action

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// Checkpoint saves the catalog after a change that a recovery from disks must not undo, such as a revocation or a legal
// hold.
func Checkpoint(ctx context.Context, e *engine.Engine, wakesIdleDisks bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, _ = e.Catalog.Read(ctx) // waits until this node has applied the change; some actions also work without a leader
	e.SaveCheckpoint(wakesIdleDisks)
}

// Propose commits a command in the catalog, at most once for each statement id. A rejection is an error.
func Propose(
	ctx context.Context, sess session.Session, c *replica.Catalog, cmd catalog.Command,
) (catalog.Result, error) {
	id, err := sess.ScopedStatementID(ctx)
	if err != nil {
		return catalog.Result{}, err
	}
	cmd.Statement = id
	return c.Change(ctx, cmd)
}

// Resolve looks up a table version in the newest catalog state, and checks that the caller meets need p on it.
func Resolve(
	ctx context.Context, c *replica.Catalog, name string, at expr.At, p access.Need,
) (*catalog.Snapshot, error) {
	view, at, err := c.ReadAt(ctx, name, at)
	if err != nil {
		return nil, err
	}
	return access.Resolve(ctx, view, name, at, p)
}
