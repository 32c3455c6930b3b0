package exec

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// PrepareCreate completes and validates a table that an Iceberg engine defines, without creating it.
func (s *Executor) PrepareCreate(ctx context.Context, sess session.Session, req wire.CreateTable) error {
	if err := s.Tables.CheckSpelling(ctx, req.Name, ""); err != nil {
		return err
	}
	if err := s.bindCreate(ctx, sess, req); err != nil {
		return err
	}
	return s.Tables.CheckCreate(ctx, req)
}

// Alter applies a change of an Iceberg engine as ALTER TABLE does. ctx must have a transaction.
func (s *Executor) Alter(ctx context.Context, sess session.Session, req wire.AlterTable) error {
	if err := s.Tables.CheckSpelling(ctx, req.RenameTo, req.Name); err != nil {
		return err
	}
	return s.NewStatement(sess).RunAlter(ctx, sess, req)
}
