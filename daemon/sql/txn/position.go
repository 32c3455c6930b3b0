package txn

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// moveOrAbort handles wire.ActionMovePosition. A failure aborts the call's transaction, whose rows must not be
// committed without the position.
func (s *Manager) moveOrAbort(ctx context.Context, sess session.Session, req wire.MovePosition) (wire.None, error) {
	err := s.MovePosition(ctx, sess, req)
	if err != nil {
		s.Abort(ctx, sess, err)
	}
	return wire.None{}, err
}

// MovePosition moves a position of a table, in the session's transaction if it has one.
func (s *Manager) MovePosition(ctx context.Context, sess session.Session, req wire.MovePosition) error {
	need := access.Write.For(tablekind.MovePosition)
	dropsHistory := req.Name == catalog.FilesPosition && req.To == ""
	if dropsHistory {
		need = access.Alter
	}
	t, err := action.Resolve(ctx, s.engine.Catalog, req.Table, expr.At{}, need)
	if err == nil && catalog.IsOwnPosition(req.Name) && !dropsHistory {
		err = fault.Errorf(fault.InvalidArgument,
			"position %q: names that begin with $ are reserved for change feeds, topics and COPY", req.Name)
	}
	if err != nil {
		return err
	}
	if tx := replica.TransactionOf(ctx); tx != nil && req.Retain != 0 {
		// the commit renumbers the transaction's own versions
		if _, err := access.Resolve(ctx, tx.Base(), req.Table, expr.At{Version: req.Retain}, access.Write); err != nil {
			return fault.Errorf(fault.VersionNotFound, "position %q can only retain a committed version: %w",
				req.Name, err)
		}
	}

	move := &catalog.MovePosition{
		Table:  t.ID,
		Name:   req.Name,
		From:   req.From,
		To:     req.To,
		Retain: catalog.Version(req.Retain),
	}
	_, err = action.Propose(ctx, sess, s.engine.Catalog, catalog.Command{Change: move})
	return err
}

func (s *Manager) listPositions(ctx context.Context, req wire.ListPositions) (list wire.PositionList, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	t, err := access.Resolve(ctx, view, req.Table, expr.At{}, access.Read)
	if err == nil {
		list.Positions = view.TableStore.ListedPositions(t.ID)
	}
	return list, err
}
