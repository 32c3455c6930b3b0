package topic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/topic/record"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

// Clean applies the retention and compaction of all topics at a time. A failure in one topic does not stop the other topics.
func (s *Service) Clean(ctx context.Context, now time.Time) (failures error) {
	view := s.Engine.Catalog.View()
	if view.Following() != nil {
		return nil
	}
	for _, t := range All(ctx, view, access.Describe) {
		if err := s.clean(ctx, t.Table.ID, now); err != nil && !fault.IsCode(err, fault.TableNotFound) {
			failures = errors.Join(failures, fmt.Errorf("topic %q: %w", t.Table.Name, err))
		}
	}
	return failures
}

func (s *Service) clean(ctx context.Context, id catalog.TableID, now time.Time) error {
	t, err := s.newest(ctx, id)
	if err == nil {
		t, err = s.adoptRecovered(ctx, t)
	}
	if err != nil {
		return err
	}
	starts, err := s.retainedFrom(ctx, t, now)
	if err == nil {
		err = s.Truncate(ctx, t, starts)
	}
	if err != nil || !t.Compacts {
		return err
	}
	return s.compact(ctx, t, now)
}

// retainedFrom returns the first offsets that retention keeps, by partition. Retention removes only a prefix, because consumers treat a
// gap as lost data: an expired record is retained while any record with a lower offset is retained.
func (s *Service) retainedFrom(ctx context.Context, t *Topic, now time.Time) (map[int32]int64, error) {
	if !t.Deletes {
		return nil, nil
	}
	starts, err := s.retainedBySize(ctx, t)
	if err != nil || t.Retention == 0 {
		return starts, err
	}

	oldest := now.Add(-t.Retention)
	expired, err := s.numbers(ctx, t.byPartition(compareTime(expr.Lt, oldest), expr.New(expr.Max, offsetColumn)))
	for _, row := range expired {
		p := int32(row[0])
		end := row[1] + 1
		kept, err := s.aggregate(ctx, t, expr.Min, and(between(p, t.Start(p), end), compareTime(expr.Ge, oldest)))
		if err != nil {
			return nil, err
		}
		if kept == record.None {
			kept = end
		}
		starts[p] = max(starts[p], kept)
	}
	return starts, err
}

// retainedBySize is retainedFrom for the size limit, with the topic's average record size. A partition with gaps may need several runs.
func (s *Service) retainedBySize(ctx context.Context, t *Topic) (map[int32]int64, error) {
	starts := map[int32]int64{}
	totals := t.Table.Totals()
	if t.RetentionBytes == 0 || totals.Bytes <= t.RetentionBytes {
		return starts, nil
	}
	allowed := int64(float64(t.RetentionBytes)/float64(totals.Bytes)*float64(totals.Rows)) + 1
	rows, err := s.numbers(ctx, t.byPartition(nil, expr.New(expr.Min, offsetColumn), expr.New(expr.Count, offsetColumn)))
	for _, row := range rows {
		if excess := row[2] - allowed; excess > 0 {
			starts[int32(row[0])] = row[1] + excess
		}
	}
	return starts, err
}

// Truncate advances the first offsets of partitions, and deletes all rows before the first offsets. Rows under a legal hold stay in the table,
// but consumers no longer get them. starts must not exceed the ends.
func (s *Service) Truncate(ctx context.Context, t *Topic, starts map[int32]int64) error {
	var moves []catalog.MovePosition
	var before []*expr.Expr
	for p := range t.Partitions {
		start := max(starts[p], t.Start(p))
		if start > t.Start(p) {
			moves = append(moves, t.move(startPrefix, p, start))
		}
		if start > 0 {
			before = append(before, and(compare(partitionColumn, expr.Eq, p), compare(offsetColumn, expr.Lt, start)))
		}
	}
	if err := s.commitMoves(ctx, moves); err != nil || len(before) == 0 {
		return err
	}
	where := expr.AnyOf(before)
	if first, err := s.aggregate(ctx, t, expr.Min, where); err != nil || first == record.None {
		return err
	}
	if err := s.deleteRows(ctx, t, where, nil, nil); !fault.IsCode(err, fault.Held) {
		return err
	}
	return nil
}

// deleteRows deletes the rows that match a condition and, unless it is nil, a function of some columns. It pauses the topic's merges,
// which would otherwise starve it.
func (s *Service) deleteRows(ctx context.Context, t *Topic, where *expr.Expr, columns []*expr.Expr, matches func([]arrow.Array, int) bool) error {
	load, _, err := s.Engine.Ingester().NewStatement(ctx, t.Table.Name, wire.Sent{}, access.Changing(wire.Delete))
	if err != nil {
		return err
	}
	if load.Table().ID != t.Table.ID {
		load.Abort()
		return fault.Errorf(fault.TableNotFound, "topic %q was renamed or dropped concurrently", t.Table.Name)
	}
	deleted, err := s.markDeleted(ctx, load, where, columns, matches)
	if err != nil || deleted == 0 {
		load.Abort()
		return err
	}
	_, err = load.Commit()
	return err
}

func (s *Service) markDeleted(ctx context.Context, load *ingest.Load, where *expr.Expr, columns []*expr.Expr, matches func([]arrow.Array, int) bool) (deleted int, _ error) {
	if err := load.HoldMerges(ctx); err != nil {
		return 0, err
	}
	at := Topic{Table: load.Table()}
	for batch, err := range s.Rows(ctx, at.query(where, append(columns, expr.Col(wire.RowID))...)) {
		if err != nil {
			return 0, err
		}
		var ids []int64
		for row, id := range batch.Column(len(columns)).(*array.Int64).Int64Values() {
			if matches == nil || matches(batch.Columns(), row) {
				ids = append(ids, id)
			}
		}
		deleted += len(ids)
		if err := load.Delete(ids); err != nil {
			return 0, err
		}
	}
	return deleted, nil
}
