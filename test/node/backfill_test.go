package node_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestConcurrentBackfillsHaveNoConflict reloads eight days at once and repeatedly, while an appender adds rows to these
// days and to a ninth one, and while merges mix the days in one segment.
func TestConcurrentBackfillsHaveNoConflict(t *testing.T) {
	t.Parallel()
	const days = 8
	r := testnode.StartMerging(t, 1, 64<<10)
	r.Query("CREATE TABLE t (day BIGINT, is_backfill BOOLEAN)")

	var isStopped atomic.Bool
	var appends atomic.Int64
	var appender sync.WaitGroup
	stop := func() {
		isStopped.Store(true)
		appender.Wait()
	}
	defer stop()
	appender.Go(func() {
		for !isStopped.Load() {
			testnode.Execute(t, r.Client, "INSERT INTO t VALUES (%d, false), (%d, false)", appends.Add(1)%days, days)
		}
	})

	for range kit.Size(2, 20) {
		var backfills sync.WaitGroup
		for day := range days {
			backfills.Go(func() {
				level := []rpc.Isolation{"", rpc.ReadCommitted}[day%2]
				if err := backfill(t.Context(), r.Client, level, day); err != nil {
					t.Errorf("day %d: %v", day, err)
				}
			})
		}
		backfills.Wait()

		// A transaction that deletes holds off merges, so these need a pause.
		reloaded := r.Table().Version
		r.Until("a merge", func(s *catalog.State) bool {
			return slices.ContainsFunc(kit.Must(s.History("t")), func(c catalog.Commit) bool {
				return c.Operation == mvcc.OperationMerge && c.Version > reloaded
			})
		})
	}
	stop()
	r.Want("SELECT count(*) FROM t WHERE is_backfill", fmt.Sprint(2*days))
	r.Want(fmt.Sprint("SELECT count(*) FROM t WHERE day = ", days), fmt.Sprint(appends.Load()))
}

func backfill(ctx context.Context, c *rpc.Client, level rpc.Isolation, day int) error {
	tx, err := c.BeginAt(ctx, level, false /* isReadOnly */)
	if err != nil {
		return err
	}
	defer tx.Rollback(ctx)

	statements := []string{"DELETE FROM t WHERE day = %d", "INSERT INTO t VALUES (%d, true), (%[1]d, true)"}
	for _, statement := range statements {
		if _, err := testnode.TryValue(tx.In(ctx), c, fmt.Sprintf(statement, day)); err != nil {
			return err
		}
	}
	return tx.Commit(ctx)
}
