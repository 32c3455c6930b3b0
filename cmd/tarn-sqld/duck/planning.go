package duck

import (
	"sync"
	"sync/atomic"
	"time"

	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// planning is a lock around DuckDB's disabled_optimizers setting, which applies to all connections. Optimizers are
// disabled to get a plan, because DuckDB cannot serialize many join plans after it has pruned unused columns, and to
// keep joins in the order written.
//
// No caller waits longer than patience, because planning folds constants: list_sum(range(1000000000)) is slow and
// cannot be interrupted. A caller that proceeds early only misses an optimization.
type planning struct {
	mu       sync.RWMutex
	waiting  atomic.Int32 // for mu
	settings duckdb.Connection
}

const patience = 100 * time.Millisecond

// prepare waits until no statement has optimizers disabled. The caller must call done.
func (p *planning) prepare() (done func() (inTime bool)) {
	p.wait(p.mu.RLock)
	return p.afterPatience(p.mu.RUnlock)
}

// without disables the named DuckDB optimizers until the caller calls done. done reports false if a timeout has
// re-enabled them earlier.
func (p *planning) without(optimizers string) (done func() (inTime bool)) {
	p.wait(p.mu.Lock)
	_ = run(p.settings, "SET GLOBAL disabled_optimizers = '"+optimizers+"'")
	return p.afterPatience(func() {
		_ = run(p.settings, "SET GLOBAL disabled_optimizers = ''")
		p.mu.Unlock()
	})
}

func (p *planning) wait(lock func()) {
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	lock()
}

// afterPatience returns a function that releases the lock on DuckDB's optimizer setting. Every 100 ms (patience), the
// lock is released anyway if another caller waits. So a busy machine alone does not change a plan.
func (p *planning) afterPatience(release func()) (done func() (inTime bool)) {
	var isReleased atomic.Bool
	done = func() bool {
		inTime := isReleased.CompareAndSwap(false, true)
		if inTime {
			release()
		}
		return inTime
	}
	var check func()
	check = func() {
		if p.waiting.Load() > 0 {
			done()
		} else if !isReleased.Load() {
			time.AfterFunc(patience, check)
		}
	}
	time.AfterFunc(patience, check)
	return done
}
