package quota

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// evictable is a query that releases its memory when it is evicted.
func evictable(t *testing.T, p *Pool, user string, limit int64) (q *Query, evicted *atomic.Pointer[error]) {
	evicted = &atomic.Pointer[error]{}
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	q = p.Open(ctx, Config{User: user, Limit: limit, Evict: func(err error) {
		evicted.Store(&err)
		time.AfterFunc(time.Millisecond, q.Close)
	}})
	return q, evicted
}

func TestTakeWithinLimits(t *testing.T) {
	pool := NewPool(1000, 1)
	a := pool.Open(t.Context(), Config{Limit: 800})
	b := pool.Open(t.Context(), Config{Limit: 800})
	err := a.Take(801, "groups")
	if !fault.IsCode(err, fault.LimitExceeded) || !strings.Contains(err.Error(), "its memory limit of 800 bytes") {
		t.Errorf("more than its own limit: %v; want LIMIT_EXCEEDED", err)
	}
	if err := a.Take(700, "groups"); err != nil {
		t.Fatal(err)
	}
	err = b.Take(400, "groups")
	if !fault.IsCode(err, fault.LimitExceeded) || !strings.Contains(err.Error(), "the running queries") {
		t.Errorf("more than the pool has left: %v; want LIMIT_EXCEEDED", err)
	}
	if pool.Held() != 700 {
		t.Errorf("%d bytes are counted; want only those that were granted", pool.Held())
	}
	a.Close()
	b.Close()
	if pool.Held() != 0 || len(pool.users) != 0 {
		t.Errorf("%d bytes and %d users are left; want none", pool.Held(), len(pool.users))
	}
}

// TestSmallQueriesHaveMemory checks that a small query starts and gets memory while others have
// all of it.
func TestSmallQueriesHaveMemory(t *testing.T) {
	pool := NewPool(1600, 1)
	large := pool.Open(t.Context(), Config{Limit: 1600})
	large.Hold(2000) // finished results may exceed the limit
	small := pool.Open(t.Context(), Config{Limit: 1600, Small: true})
	if large.TryEnter() || !small.TryEnter() {
		t.Error("want the small query to start, and the large one to wait")
	}
	if err := small.Take(100, "groups"); err != nil {
		t.Errorf("a little memory: %v", err)
	}
	if err := small.Take(100, "groups"); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("more than the reserve: %v; want LIMIT_EXCEEDED", err)
	}
}

// TestReservesAreShared: one user's small queries take neither all workers nor all memory from another user's small
// query.
func TestReservesAreShared(t *testing.T) {
	pool := NewPool(1600, 1)
	ann := pool.Open(t.Context(), Config{User: "ann", Limit: 1600, Small: true})
	for ann.TryEnter() {
	}
	ann.Hold(2000)

	bob := pool.Open(t.Context(), Config{User: "bob", Limit: 1600, Small: true})
	if !bob.TryEnter() || bob.TryEnter() {
		t.Error("want exactly one worker for the other user")
	}
	if err := bob.Take(50, "groups"); err != nil {
		t.Errorf("the user's share of the reserve: %v", err)
	}
	if err := bob.Take(1, "groups"); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("more than that share: %v; want LIMIT_EXCEEDED", err)
	}
}

// TestPausedQueriesGiveWay checks that queries whose clients do not read are evicted when another
// one needs memory, the largest first, and no others.
func TestPausedQueriesGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1000, 4)
		busy, busyEvicted := evictable(t, pool, "", 1000)
		busy.Hold(300)
		var paused [2]*atomic.Pointer[error]
		resume := make(chan struct{})
		for i, bytes := range []int64{200, 500} {
			var q *Query
			q, paused[i] = evictable(t, pool, "", 1000)
			q.Hold(bytes)
			go q.Send(func() bool { <-resume; return true })
		}
		synctest.Wait()

		q, _ := evictable(t, pool, "", 1000)
		if err := q.Take(10, "groups"); !fault.IsCode(err, fault.LimitExceeded) {
			t.Errorf("before any client counts as paused: %v; want LIMIT_EXCEEDED", err)
		}
		time.Sleep(2 * pauseTime)
		if err := q.Take(400, "groups"); err != nil {
			t.Errorf("with paused clients: %v", err)
		}
		if paused[0].Load() != nil || paused[1].Load() == nil || busyEvicted.Load() != nil {
			t.Error("want the larger of the paused queries to end, and no other")
		} else if err := *paused[1].Load(); !strings.Contains(err.Error(), "did not read") {
			t.Errorf("the evicted query gets %v; want the reason", err)
		}
		close(resume)
	})
}

// TestUsersHaveShares checks that a user gets a share of the memory although another one has all
// of it, but not more than that.
func TestUsersHaveShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1000, 4)
		var evicted []*atomic.Pointer[error]
		for range 5 {
			q, e := evictable(t, pool, "ann", 1000)
			if err := q.Take(200, "groups"); err != nil {
				t.Fatal(err)
			}
			evicted = append(evicted, e)
		}
		bob, _ := evictable(t, pool, "bob", 1000)
		if err := bob.Take(300, "groups"); err != nil {
			t.Errorf("within his share: %v", err)
		}
		if err := bob.Take(300, "groups"); !fault.IsCode(err, fault.LimitExceeded) {
			t.Errorf("beyond his share: %v; want LIMIT_EXCEEDED", err)
		}
		ended := 0
		for _, e := range evicted {
			if e.Load() != nil {
				ended++
			}
		}
		if ended != 2 {
			t.Errorf("%d queries of the other user ended; want 2", ended)
		}
	})
}

// TestFullPoolEvictsToStart checks that a query that cannot even start makes paused ones give way.
func TestFullPoolEvictsToStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1000, 1)
		paused, evicted := evictable(t, pool, "", 1000)
		paused.Hold(5000)
		resume := make(chan struct{})
		go paused.Send(func() bool { <-resume; return true })
		q, _ := evictable(t, pool, "", 1000)
		if err := q.Enter(t.Context(), func() bool { return true }); err != nil || evicted.Load() == nil {
			t.Errorf("%v; want a worker, and the paused query to end", err)
		}
		close(resume)
	})
}

// TestPausedQueriesStartNothing checks that a query whose client does not read starts no tasks while
// memory is short, and goes on when the client does.
func TestPausedQueriesStartNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1000, 4)
		q := pool.Open(t.Context(), Config{})
		q.Hold(600)
		resume := make(chan struct{})
		go q.Send(func() bool { <-resume; return true })
		time.Sleep(2 * pauseTime)
		if q.TryEnter() {
			t.Error("a task started while the client did not read")
		}
		close(resume)
		synctest.Wait()
		if !q.TryEnter() {
			t.Error("no task started when the client read again")
		}
	})
}

// TestSuspectsTakeTurns checks that one suspect waits for another, and leaves with its client.
func TestSuspectsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := NewPool(1000, 4)
		leave, err := pool.Alone(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), maxTurn/2)
		defer cancel()
		if _, err := pool.Alone(ctx); err == nil {
			t.Error("two suspects run at the same time")
		}
		leave()
		for range 3 { // none of them ends
			if _, err := pool.Alone(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}
