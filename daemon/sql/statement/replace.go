package statement

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// ReplaceWhere makes a load replace the rows that match a condition. Every new row must also match the condition.
func (n *Node) ReplaceWhere(ctx context.Context, sess session.Session, l *ingest.Load, where string) error {
	e, err := sql.ParseExpr(l.Table().Name, where)
	if err != nil {
		return err
	}
	m, err := sql.DeleteWhere(l.Table().Name, where)
	if err != nil {
		return err
	}
	return l.Replace(ctx, e, func(at catalog.Version, found func(ids []int64) error) error {
		return n.rowIDs(ctx, sess, m, at, found)
	})
}

// rowIDs calls found with the ids of the rows that a DELETE matches in the given table version.
func (n *Node) rowIDs(
	ctx context.Context, sess session.Session, m *sql.Modify, at catalog.Version, found func(ids []int64) error,
) error {
	n.target = &transport.Target{Table: m.Table, Version: int64(at)}
	_, err := n.each(ctx, sess, n.request(syntax.Format(m.Query(nil))), func(batch arrow.RecordBatch) error {
		return found(batch.Column(0).(*array.Int64).Int64Values())
	})
	return err
}
