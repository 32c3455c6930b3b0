package topic

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine/stream"
)

// The columns of naming.TopicFields.
var (
	partitionColumn = expr.Col("partition")
	offsetColumn    = expr.Col("offset")
	timestampColumn = expr.Col("timestamp")
	keyColumn       = expr.Col("key")
	valueColumn     = expr.Col("value")
	headersColumn   = expr.Col("headers")
	producerColumn  = expr.Col("producer_id")
	epochColumn     = expr.Col("producer_epoch")
	sequenceColumn  = expr.Col("sequence")
)

// query returns a query at the topic's version, so that its rows agree with the topic's positions.
func (t *Topic) query(where *expr.Expr, columns ...*expr.Expr) *expr.Query {
	return stream.Query(t.Table, where, columns...)
}

// byPartition returns a query for the partitions in a table of records, and their aggregates.
func byPartition(t *catalog.Snapshot, where *expr.Expr, aggregates ...*expr.Expr) *expr.Query {
	q := stream.Query(t, where, append([]*expr.Expr{partitionColumn}, aggregates...)...)
	q.GroupBy = []*expr.Expr{partitionColumn}
	return q
}

func compareTime(op expr.Op, t time.Time) *expr.Expr {
	return expr.New(op, timestampColumn, expr.Lit(expr.Timestamp, t.UTC().Format("2006-01-02 15:04:05.000Z07:00")))
}

func and(conditions ...*expr.Expr) *expr.Expr { return expr.AllOf(conditions) }

// between returns the condition for a partition's offsets from first to end-1.
func between(p int32, first, end int64) *expr.Expr {
	return and(
		stream.Compare(partitionColumn, expr.Eq, p),
		stream.Compare(offsetColumn, expr.Ge, first),
		stream.Compare(offsetColumn, expr.Lt, end),
	)
}

// aggregate returns min or max of the offsets that match a condition, or record.None.
func (s *Service) aggregate(ctx context.Context, t *Topic, op expr.Op, where *expr.Expr) (int64, error) {
	rows, err := s.Numbers(ctx, t.query(where, expr.New(op, offsetColumn)))
	if err != nil {
		return 0, err
	}
	return rows[0][0], nil
}

const microsPerMilli = 1000
