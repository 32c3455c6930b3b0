package daemon

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestLargeTransactionBesideUpserts commits through each node, of which only one can pause the table's other commits.
func TestLargeTransactionBesideUpserts(t *testing.T) {
	t.Parallel()
	cluster := newQuietCluster(t, 2)
	steady := cluster.dial(0)
	createAccounts(t, steady, "t", 1)
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	wg.Go(func() {
		for !done.Load() {
			began := time.Now()
			upsert(t, steady, "t", accounts(1, func(int) int { return 0 }))
			time.Sleep(3 * time.Since(began)) // room for a short commit, on any machine
		}
	})

	const rows = 500_000
	for node := range 2 {
		c := cluster.dial(node)
		tx := orPanic(c.Begin(t.Context()))
		_, err := c.Append(tx.In(t.Context()), "t", accounts(rows, func(row int) int { return 1 + node*rows + row }))
		if err := errors.Join(err, tx.Commit(t.Context())); err != nil {
			t.Errorf("through node %d: %v", node, err)
		}
	}
}
