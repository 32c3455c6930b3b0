package ordered

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/internal/contain"
)

// openPool returns a query without a limit of its own.
func openPool(p *quota.Pool) *quota.Query {
	return p.Open(context.Background(), quota.Config{Limit: math.MaxInt64})
}

// These tests use package synctest: a leftover goroutine fails the test, and time only passes
// while all goroutines wait.

type weight int

func (w weight) Size() int64 { return int64(w) }

func counting(n int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
		}
	}
}

// slowFirst finishes early tasks after late ones.
func slowFirst(ctx context.Context, task int) (weight, error) {
	select {
	case <-time.After(time.Duration(100-task) * time.Second):
		return weight(task), nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func TestWorkersKeepOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Workers[int, weight]{
			HeldBytes: 1 << 20,
			Budget:    openPool(quota.NewPool(math.MaxInt64, 4)),
			Work:      slowFirst,
		}
		var got []int
		for r, err := range p.Run(t.Context(), counting(50)) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, int(r))
		}
		if len(got) != 50 || !slices.IsSorted(got) {
			t.Errorf("got %v; want 0 to 49 in order", got)
		}
	})
}

// TestWorkersLimitMemory checks that no task starts while the results for a slow consumer
// exceed the limit.
func TestWorkersLimitMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := 0
		p := &Workers[int, weight]{HeldBytes: 99, Budget: openPool(quota.NewPool(math.MaxInt64, 1))}
		p.Work = func(context.Context, int) (weight, error) { begun++; return 100, nil }
		taken := 0
		for _, err := range p.Run(t.Context(), counting(20)) {
			if err != nil {
				t.Fatal(err)
			}
			taken++
			synctest.Wait()
			if begun > taken+2 { // one held here, one that was let in before it finished
				t.Fatalf("%d tasks begun when %d results were taken", begun, taken)
			}
		}
		if taken != 20 {
			t.Errorf("got %d results; want 20", taken)
		}
	})
}

// TestWorkersFewTasks checks one task, which needs no goroutine, and no task.
func TestWorkersFewTasks(t *testing.T) {
	broken := errors.New("broken")
	tests := map[string]struct {
		tasks iter.Seq2[int, error]
		work  func(context.Context, int) (weight, error)
		end   time.Duration // of the context
		want  int
		says  string
	}{
		"none":           {tasks: counting(0), work: slowFirst, end: time.Hour},
		"one":            {tasks: counting(1), work: slowFirst, end: time.Hour, want: 1},
		"two":            {tasks: counting(2), work: slowFirst, end: time.Hour, want: 2},
		"none, too late": {tasks: counting(0), work: slowFirst, says: "deadline"},
		"one, too late":  {tasks: counting(1), work: slowFirst, end: time.Second, says: "deadline"},
		"work fails": {
			tasks: counting(1),
			work:  func(context.Context, int) (weight, error) { return 0, broken },
			end:   time.Hour,
			says:  "broken",
		},
		"work panics": {
			tasks: counting(1),
			work:  func(context.Context, int) (weight, error) { panic(contain.Injected("odd")) },
			end:   time.Hour,
			says:  "in a scan: odd",
		},
		"tasks fail": {
			tasks: func(yield func(int, error) bool) { yield(0, broken) },
			work:  slowFirst,
			end:   time.Hour,
			says:  "broken",
		},
		"tasks panic": {
			tasks: func(func(int, error) bool) { panic(contain.Injected("odd")) },
			work:  slowFirst,
			end:   time.Hour,
			says:  "in a scan: odd",
		},
		"second fails": {
			tasks: func(yield func(int, error) bool) { _ = yield(0, nil) && yield(0, broken) },
			work:  slowFirst,
			end:   time.Hour,
			want:  1,
			says:  "broken",
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), test.end)
				defer cancel()
				pool := quota.NewPool(math.MaxInt64, 1)
				query := openPool(pool)
				p := &Workers[int, weight]{HeldBytes: 1 << 20, Budget: query, Work: test.work}
				n := 0
				says := ""
				for _, err := range p.Run(ctx, test.tasks) {
					if err != nil {
						says = err.Error()
						break
					}
					n++
				}
				if n != test.want || !strings.Contains(says, test.says) || (says == "") != (test.says == "") {
					t.Errorf("got %d results, %q; want %d, %q", n, says, test.want, test.says)
				}
				if pool.Held() != 0 || !query.TryEnter() {
					t.Errorf("%d bytes are held, or the worker is; want all given back", pool.Held())
				}
			})
		})
	}
}

func TestWorkersStop(t *testing.T) {
	broken := errors.New("broken")
	tests := map[string]struct {
		run  func(t *testing.T, p *Workers[int, weight]) (int, error)
		want int
		err  error
	}{
		"consumer leaves": {func(t *testing.T, p *Workers[int, weight]) (n int, err error) {
			for range p.Run(t.Context(), counting(50)) {
				n++
				if n == 3 {
					break
				}
			}
			return n, nil
		}, 3, nil},
		"context ends": {func(t *testing.T, p *Workers[int, weight]) (n int, err error) {
			ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second) // after the first four, at 100
			defer cancel()
			for _, err := range p.Run(ctx, counting(50)) {
				if err != nil {
					return n, err
				}
				n++
			}
			return n, nil
		}, 4, context.DeadlineExceeded},
		"work fails": {func(t *testing.T, p *Workers[int, weight]) (n int, err error) {
			p.Work = func(ctx context.Context, task int) (weight, error) {
				if task == 5 {
					return 0, broken
				}
				return slowFirst(ctx, task)
			}
			for _, err := range p.Run(t.Context(), counting(50)) {
				if err != nil {
					return n, err
				}
				n++
			}
			return n, nil
		}, 5, broken},
		"tasks fail": {func(t *testing.T, p *Workers[int, weight]) (n int, err error) {
			tasks := func(yield func(int, error) bool) {
				for i := range counting(4) {
					yield(i, nil)
				}
				yield(0, broken)
			}
			for _, err := range p.Run(t.Context(), tasks) {
				if err != nil {
					return n, err
				}
				n++
			}
			return n, nil
		}, 4, broken},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, err := test.run(t, &Workers[int, weight]{
					HeldBytes: 1 << 20,
					Budget:    openPool(quota.NewPool(math.MaxInt64, 4)),
					Work:      slowFirst,
				})
				if n != test.want || !errors.Is(err, test.err) {
					t.Errorf("got %d results, %v; want %d, %v", n, err, test.want, test.err)
				}
			})
		})
	}
}

// TestWorkersBeginInOrder checks that tasks start in their order, and at most two for each
// worker before their results are taken.
func TestWorkersBeginInOrder(t *testing.T) {
	for _, workers := range []int{1, 2, 5} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var begun []int
			p := &Workers[int, weight]{HeldBytes: 1 << 20, Budget: openPool(quota.NewPool(math.MaxInt64, workers))}
			p.Work = func(_ context.Context, task int) (weight, error) {
				mu.Lock()
				begun = append(begun, task)
				mu.Unlock()
				time.Sleep(time.Duration(task%7) * time.Second)
				return weight(task), nil
			}
			got := 0
			for r, err := range p.Run(t.Context(), counting(40)) {
				if err != nil || int(r) != got {
					t.Fatalf("got result %d, %v; want %d", r, err, got)
				}
				got++
				mu.Lock()
				ahead := len(begun) - got
				mu.Unlock()
				if ahead > 2*workers {
					t.Errorf("%d tasks are ahead with %d workers", ahead, workers)
				}
				time.Sleep(time.Duration(got%3) * time.Second)
			}
			if got != 40 {
				t.Errorf("got %d results; want 40", got)
			}
			if workers == 1 && !slices.IsSorted(begun) {
				t.Errorf("tasks began in the order %v", begun)
			}
		})
	}
}

// TestPoolSharesWorkers checks that all queries together run at most one task for each worker,
// and that finished results stay within the limit plus one task for each worker.
func TestPoolSharesWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const workers = 3
		const limit = 500
		const queries = 40
		const size = 100
		pool := quota.NewPool(limit, workers)
		var working atomic.Int32
		work := func(context.Context, int) (weight, error) {
			if n := working.Add(1); n > workers {
				t.Errorf("%d tasks are worked on; want at most %d", n, workers)
			}
			time.Sleep(time.Second)
			working.Add(-1)
			if n := pool.Held(); n > limit+workers*size {
				t.Errorf("%d bytes are held; want at most %d", n, limit+workers*size)
			}
			return size, nil
		}
		var left atomic.Int32
		for range queries {
			go func() {
				p := &Workers[int, weight]{HeldBytes: 1000, Budget: openPool(pool), Work: work}
				for _, err := range p.Run(t.Context(), counting(10)) {
					if err != nil {
						t.Error(err)
						return
					}
					time.Sleep(time.Second) // a consumer that takes its time
				}
				left.Add(1)
			}()
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if left.Load() != queries || pool.Held() != 0 {
			t.Errorf("%d of %d queries ended, %d bytes are held; want all and none", left.Load(), queries, pool.Held())
		}
	})
}

// patience is how long a query waits for memory.
const patience = 10 * time.Second

// TestPoolFull checks that a query waits for memory of others, but not forever. It continues
// if memory is released in time.
func TestPoolFull(t *testing.T) {
	for name, test := range map[string]struct {
		after time.Duration
		ok    bool
	}{"in time": {patience / 2, true}, "too late": {2 * patience, false}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pool := quota.NewPool(10, 4)
				other := openPool(pool)
				other.Hold(1000)
				time.AfterFunc(test.after, other.Close)
				p := &Workers[int, weight]{
					HeldBytes: 1 << 20,
					Budget:    openPool(pool),
					Work:      func(context.Context, int) (weight, error) { return 7, nil },
				}
				got, err := drain(p.Run(t.Context(), counting(100)))
				time.Sleep(2 * patience)
				switch {
				case test.ok && (got != 100 || err != nil):
					t.Errorf("%d results, %v; want 100", got, err)
				case !test.ok && (got != 0 || !fault.IsCode(err, fault.LimitExceeded)):
					t.Errorf("%d results, %v; want none and LIMIT_EXCEEDED", got, err)
				case pool.Held() != 0:
					t.Errorf("%d bytes are still counted; want 0", pool.Held())
				}
			})
		})
	}
}

// TestPoolSlowConsumer checks that a query whose own results fill the pool does not fail while
// its client pauses.
func TestPoolSlowConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Workers[int, weight]{
			HeldBytes: 1 << 20,
			Budget:    openPool(quota.NewPool(10, 2)),
			Work:      func(context.Context, int) (weight, error) { return 7, nil },
		}
		got := 0
		for _, err := range p.Run(t.Context(), counting(20)) {
			if err != nil {
				t.Fatal(err)
			}
			got++
			time.Sleep(time.Hour)
		}
		if got != 20 {
			t.Errorf("%d results; want 20", got)
		}
	})
}

func drain[R any](results iter.Seq2[R, error]) (n int, err error) {
	for _, err := range results {
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// TestPanicFailsOneQuery checks that a panic becomes an error of its query.
func TestPanicFailsOneQuery(t *testing.T) {
	bad := func(func(int, error) bool) { panic(contain.Injected("BUG: planted")) }
	for name, test := range map[string]struct {
		tasks iter.Seq2[int, error]
		work  func(context.Context, int) (weight, error)
	}{
		"in a task": {counting(3), func(context.Context, int) (weight, error) {
			panic(contain.Injected("BUG: planted"))
		}},
		"before a task": {bad, func(context.Context, int) (weight, error) { return 1, nil }},
	} {
		t.Run(name, func(t *testing.T) {
			p := &Workers[int, weight]{
				HeldBytes: 1 << 20,
				Budget:    openPool(quota.NewPool(math.MaxInt64, 2)),
				Work:      test.work,
			}
			if n, err := drain(p.Run(t.Context(), test.tasks)); n != 0 || !fault.IsCode(err, fault.Internal) {
				t.Errorf("got %d results, %v; want INTERNAL", n, err)
			}
		})
	}
}

// TestWorkersDrain checks that tasks which free a query's memory run although that memory has filled the pool.
func TestWorkersDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		budget := openPool(quota.NewPool(1<<20, 4))
		budget.Hold(2 << 20)
		p := &Workers[int, weight]{HeldBytes: 1 << 20, Budget: budget, Work: slowFirst, Drains: true}
		want := weight(0)
		for got, err := range p.Run(t.Context(), counting(5)) {
			if got != want || err != nil {
				t.Fatalf("result %d, %v; want %d", got, err, want)
			}
			want++
		}
		if want != 5 {
			t.Errorf("%d results; want 5", want)
		}
	})
}

// TestLargeTasksWaitForMemory runs ten queries whose tasks need much of the pool, or more than all of it.
func TestLargeTasksWaitForMemory(t *testing.T) {
	const limit = 1000
	for _, bytes := range []int64{100, 400, 900, 3000} {
		synctest.Test(t, func(t *testing.T) {
			pool := quota.NewPool(limit, 4)
			work := func(context.Context, int) (weight, error) {
				time.Sleep(time.Millisecond)
				if held := pool.Held(); held < bytes || held > limit+2*bytes { // a result may overlap with its task
					t.Errorf("tasks of %d bytes: the pool holds %d", bytes, held)
				}
				return weight(bytes / 3), nil
			}

			var queries sync.WaitGroup
			for range 10 {
				queries.Go(func() {
					p := &Workers[int, weight]{HeldBytes: limit, Budget: openPool(pool), Work: work}
					p.Reserves = func(int) int64 { return bytes }
					results := 0
					for _, err := range p.Run(t.Context(), counting(8)) {
						if err == nil {
							results++
						}
						time.Sleep(3 * time.Millisecond)
					}
					if results != 8 {
						t.Errorf("tasks of %d bytes: a query got %d results; want 8", bytes, results)
					}
				})
			}
			queries.Wait()
			if pool.Held() != 0 {
				t.Errorf("tasks of %d bytes: %d bytes were not released", bytes, pool.Held())
			}
		})
	}
}
