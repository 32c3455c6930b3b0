package exec

import (
	"cmp"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/transport"
)

// CommitWrite commits the changes and positions of a write together. batches has the rows of each change.
func (s *Executor) CommitWrite(
	ctx context.Context, sess session.Session, req *transport.Write, batches []arrow.RecordBatch,
) error {

	tables := changedTables(ctx, s.engine.Catalog.View(), req)
	contender := conflict.NewContender(conflict.Transaction, s.engine.Ingester().Leases, tables...)
	rows := int64(0)
	write := func(ctx context.Context, sess session.Session) (err error) {
		for _, move := range req.Positions { // first, so that a stale writer writes no files
			if err := s.Transactions.MovePosition(ctx, sess, move); err != nil {
				return conflict.Final(err) // a retry would find the same conflict
			}
		}
		rows, err = s.applyChanges(ctx, req.Changes, batches)
		return err
	}
	err := s.Transactions.AtomicallyWith(ctx, sess, contender, write)
	if err == nil {
		s.committed.Add(rows)
		for i, change := range req.Changes {
			s.Planner.LogAppend(ctx, change.Table, batches[i])
		}
	}
	return err
}

func changedTables(ctx context.Context, view *catalog.State, req *transport.Write) (ids []catalog.TableID) {
	for _, change := range req.Changes {
		if t, err := access.Resolve(ctx, view, change.Table, expr.At{}, access.Changing(0).WithPolicies()); err == nil {
			ids = append(ids, t.ID)
		}
	}
	return ids
}

// applyChanges makes the changes in the transaction of ctx, and returns the number of added rows.
func (s *Executor) applyChanges(
	ctx context.Context, changes []transport.TableWrite, batches []arrow.RecordBatch,
) (rows int64, _ error) {
	for i, change := range changes {
		put := transport.Put{Table: change.Table, Mode: cmp.Or(change.Mode, wire.ModeAppend)}
		r, err := s.engine.Ingester().Change(ctx, put, batches[i], wire.Sent{})
		if err != nil {
			return 0, err
		}
		rows += r.Rows
	}
	return rows, nil
}
