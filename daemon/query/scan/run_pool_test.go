package scan

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/tarnlake/tarn/daemon/query/quota"
)

// openPool returns a query without a limit of its own.
func openPool(p *Pool) *quota.Query {
	return p.Open(context.Background(), quota.Config{Limit: math.MaxInt64})
}

// TestPoolBorrows checks that a cache shrinks by the memory of queries until they end.
func TestPoolBorrows(t *testing.T) {
	l := newLake(t, "a int64")
	for i := range 12 {
		l.addJSON(t, fmt.Sprintf(`[{"a": %d}]`, i))
	}
	pool := NewPool(1<<30, 1)
	held := l.cache.Stats().Bytes
	if _, err := rowsOf(mustPlan(t, l, `SELECT sum(a) FROM t WHERE a < 11`, Options{}), l); err != nil {
		t.Fatal(err)
	}
	filled := l.cache.Stats().Bytes
	pool.BorrowFrom(l.cache)
	b := openPool(pool)
	if err := b.Take(1<<20, "groups"); err != nil {
		t.Fatal(err)
	}
	if got := l.cache.Stats().Bytes; filled <= held || got >= filled {
		t.Errorf("the cache held %d bytes, %d after a query, %d when another held all memory; want it to give way",
			held, filled, got)
	}
	b.Close()
}

// TestBufferedRowsCount checks that the rows that wait to fill a batch count as query memory. Otherwise each client
// that stops reading would keep maxWaitingRows outside the pool.
func TestBufferedRowsCount(t *testing.T) {
	const segments, rows = 50, 100
	l := numbers(t, segments, rows)

	roomy := NewPool(1<<30, 1)
	for batch, err := range mustPlan(t, l, `SELECT id FROM t`, Options{Pool: roomy}).Run(t.Context(), l) {
		if err != nil {
			t.Fatal(err)
		}
		if batch.NumRows() != segments*rows || roomy.Held() < 8*segments*rows {
			t.Errorf("%d bytes are held for a batch of %d rows; want one batch, and 8 bytes a row",
				roomy.Held(), batch.NumRows())
		}
	}

	const limit = 8 * 10 * rows
	total := int64(0)
	for batch, err := range mustPlan(t, l, `SELECT id FROM t`, Options{Pool: NewPool(limit, 1)}).Run(t.Context(), l) {
		if err != nil {
			t.Fatal(err)
		}
		if 8*batch.NumRows() > limit {
			t.Errorf("a batch of %d rows exceeds the pool's %d bytes", batch.NumRows(), limit)
		}
		total += batch.NumRows()
	}
	if total != segments*rows {
		t.Errorf("got %d rows; want %d", total, segments*rows)
	}
}
