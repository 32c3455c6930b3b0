package node_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestLargeTransactionBesideUpserts commits through each node, of which only one can pause the table's other commits.
func TestLargeTransactionBesideUpserts(t *testing.T) {
	t.Parallel()
	cluster := newQuietCluster(t, 2)
	steady := cluster.Dial(0)
	testnode.CreateAccounts(t, steady, "t", 1)
	var done atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer done.Store(true)
	wg.Go(func() {
		for !done.Load() {
			began := time.Now()
			upsert(t, steady, "t", testnode.Accounts(1, func(int) int { return 0 }))
			time.Sleep(3 * time.Since(began)) // room for a short commit, on any machine
		}
	})

	const rows = 500_000
	for node := range 2 {
		c := cluster.Dial(node)
		tx := kit.Must(c.Begin(t.Context()))
		_, err := c.Append(
			tx.In(t.Context()), "t", testnode.Accounts(rows, func(row int) int { return 1 + node*rows + row }),
		)
		if err := errors.Join(err, tx.Commit(t.Context())); err != nil {
			t.Errorf("through node %d: %v", node, err)
		}
	}
}
