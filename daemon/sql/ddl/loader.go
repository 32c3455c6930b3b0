package ddl

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// Loader implements load.Tables for COPY, which makes several changes in one statement.
type Loader struct {
	tables *Tables
	sess   session.Session
}

// Table implements load.Tables.
func (l Loader) Table(ctx context.Context, name string, at expr.At) (wire.TableInfo, error) {
	return l.tables.planner.GetTable(ctx, l.sess, wire.GetTable{Name: name, At: at})
}

// CreateTable implements load.Tables.
func (l Loader) CreateTable(ctx context.Context, req wire.CreateTable) (wire.TableInfo, error) {
	return l.tables.Create(ctx, l.sess, req)
}

// AlterTable implements load.Tables.
func (l Loader) AlterTable(ctx context.Context, req wire.AlterTable) (wire.TableInfo, error) {
	return l.tables.Alter(ctx, l.sess, req)
}

// DropTableIf implements load.Tables.
func (l Loader) DropTableIf(ctx context.Context, req wire.DropTable) error {
	_, err := l.tables.Drop(ctx, l.sess, req)
	return err
}

// NextValues implements load.Tables.
func (l Loader) NextValues(ctx context.Context, req wire.NextValues) ([]int64, error) {
	return l.tables.takeValues(ctx, req)
}

// Loader returns the tables as COPY uses them.
func (s *Tables) Loader(sess session.Session) Loader { return Loader{s, sess.WithoutStatementID()} }
