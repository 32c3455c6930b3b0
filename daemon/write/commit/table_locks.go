package commit

import (
	"context"
	"sync"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/longlock"
)

// tableLocks has a mutex for each table. It exists only while it is held or awaited, so dropped tables leave nothing
// behind. The zero value is ready for concurrent use.
type tableLocks struct {
	mu   sync.Mutex
	byID map[catalog.TableID]*tableLock
}

type tableLock struct {
	longlock.Mutex
	users int // the holder and the waiters; guarded by tableLocks.mu
}

func (all *tableLocks) lock(id catalog.TableID) (unlock func()) {
	all.mu.Lock()
	if all.byID == nil {
		all.byID = map[catalog.TableID]*tableLock{}
	}
	l := all.byID[id]
	if l == nil {
		l = &tableLock{}
		all.byID[id] = l
	}
	l.users++
	all.mu.Unlock()

	l.Lock()
	return func() {
		l.Unlock()
		all.mu.Lock()
		defer all.mu.Unlock()
		l.users--
		if l.users == 0 {
			delete(all.byID, id)
		}
	}
}

// LockTable serializes this node's commits that depend on a table's newest version, because they delete rows or the
// table has keys. It does nothing for other commits, or under a commit lease, for which the lock's holder may
// be waiting. The lock only saves retries: the catalog detects all conflicts.
func (c *Committer) LockTable(ctx context.Context, id catalog.TableID, deletes bool) (unlock func()) {
	t, err := c.Catalog.View().TableByID(id)
	if err != nil {
		return func() {}
	}
	dependsOnVersion := deletes || t.Options.HasKeys()
	if !dependsOnVersion || conflict.HasLease(ctx) || replica.IsTrial(ctx) { // a trial runs under a lock
		return func() {}
	}
	return c.locks.lock(id)
}
