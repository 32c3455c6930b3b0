package duck

import (
	"sync"
	"time"

	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// planning is a lock around DuckDB's disabled_optimizers setting, which applies to all connections. Optimizers are disabled to
// get a plan, because DuckDB cannot serialize many join plans after it has pruned unused columns, and to keep joins in the
// order written.
//
// No caller waits longer than patience, because planning folds constants: list_sum(range(1000000000)) is slow and cannot be
// interrupted. A caller that proceeds early only misses an optimization.
type planning struct {
	mu       sync.RWMutex
	settings duckdb.Connection
}

const patience = 100 * time.Millisecond

// prepare waits until no statement has optimizers disabled. The caller must call done.
func (p *planning) prepare() (done func() (inTime bool)) {
	p.mu.RLock()
	return afterPatience(p.mu.RUnlock)
}

// without disables the named DuckDB optimizers until the caller calls done. done reports false if a timeout has re-enabled them
// earlier.
func (p *planning) without(optimizers string) (done func() (inTime bool)) {
	p.mu.Lock()
	_ = run(p.settings, "SET GLOBAL disabled_optimizers = '"+optimizers+"'")
	return afterPatience(func() {
		_ = run(p.settings, "SET GLOBAL disabled_optimizers = ''")
		p.mu.Unlock()
	})
}

// afterPatience returns a function that releases the lock on DuckDB's optimizer setting. After 100 ms (patience), the lock is
// released anyway.
func afterPatience(release func()) (done func() (inTime bool)) {
	timer := time.AfterFunc(patience, release)
	return func() bool {
		inTime := timer.Stop()
		if inTime {
			release()
		}
		return inTime
	}
}
