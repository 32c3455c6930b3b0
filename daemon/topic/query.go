package topic

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/topic/record"
	"github.com/tarnlake/tarn/expr"
)

// The columns of wire.TopicFields.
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
	q := &expr.Query{Table: t.Table.Name, At: expr.At{Version: int64(t.Table.Version), Table: fmt.Sprint(t.Table.ID)}, Where: where}
	for _, e := range columns {
		q.Select = append(q.Select, expr.Item{Expr: e})
	}
	return q
}

// byPartition returns a query for the partitions and their aggregates.
func (t *Topic) byPartition(where *expr.Expr, aggregates ...*expr.Expr) *expr.Query {
	q := t.query(where, append([]*expr.Expr{partitionColumn}, aggregates...)...)
	q.GroupBy = []*expr.Expr{partitionColumn}
	return q
}

func compare[N int16 | int32 | int64](column *expr.Expr, op expr.Op, n N) *expr.Expr {
	return expr.New(op, column, expr.Num(strconv.FormatInt(int64(n), 10)))
}

func compareTime(op expr.Op, t time.Time) *expr.Expr {
	return expr.New(op, timestampColumn, expr.Lit(expr.Timestamp, t.UTC().Format("2006-01-02 15:04:05.000Z07:00")))
}

func and(conditions ...*expr.Expr) *expr.Expr { return expr.AllOf(conditions) }

// between returns the condition for a partition's offsets from first to end-1.
func between(p int32, first, end int64) *expr.Expr {
	return and(compare(partitionColumn, expr.Eq, p), compare(offsetColumn, expr.Ge, first), compare(offsetColumn, expr.Lt, end))
}

// numbers returns the rows of a query with a small result; see numberAt.
func (s *Service) numbers(ctx context.Context, q *expr.Query) (rows [][]int64, _ error) {
	for batch, err := range s.Rows(ctx, q) {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			var row []int64
			for _, column := range batch.Columns() {
				row = append(row, numberAt(column, i))
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// aggregate returns min or max of the offsets that match a condition, or record.None.
func (s *Service) aggregate(ctx context.Context, t *Topic, op expr.Op, where *expr.Expr) (int64, error) {
	rows, err := s.numbers(ctx, t.query(where, expr.New(op, offsetColumn)))
	if err != nil {
		return 0, err
	}
	return rows[0][0], nil
}

// numberAt returns an integer, a timestamp in milliseconds, or record.None for null.
func numberAt(column arrow.Array, row int) int64 {
	if column.IsNull(row) {
		return record.None
	}
	switch column := column.(type) {
	case *array.Int32:
		return int64(column.Value(row))
	case *array.Timestamp:
		return int64(column.Value(row)) / microsPerMilli
	}
	return column.(*array.Int64).Value(row)
}

const microsPerMilli = 1000
