package ingest

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

// A commit that depends on a table's newest version is rebuilt whenever another commit comes first, so steady writers
// could starve it. After several such attempts it takes a commit lease, and the table's writers on all nodes wait for
// it. The lease is advisory: the catalog detects conflicts without it. See docs/internals/writes.md#commit-leases.

const (
	attemptsPerLease = 4 // before the first lease, and under each lease
	minCommitLease   = 2 * time.Second
)

// contender tracks the attempts of one commit. It is not safe for concurrent use. Call release afterwards.
type contender struct {
	g         *Ingester
	tables    []catalog.TableID
	began     time.Time                           // start of the current attempt
	overtaken int                                 // consecutive attempts during which a table has changed
	versions  map[catalog.TableID]catalog.Version // after the previous attempt
	contended map[catalog.TableID]bool
	leaseID   string
	leased    []catalog.TableID
}

func (g *Ingester) newContender(ctx context.Context, tables ...catalog.TableID) *contender {
	if replica.TransactionOf(ctx) != nil { // the commit changes only the transaction's private state
		tables = nil
	}
	return &contender{g: g, tables: tables}
}

// beginAttempt waits for the leases of other commits. A lease holder does not wait, which prevents deadlocks.
func (c *contender) beginAttempt() {
	if !c.hasLease() {
		for _, table := range c.tables {
			c.g.awaitLeases(table, "")
		}
	}
	c.began = time.Now()
}

func (c *contender) hasLease() bool { return len(c.leased) > 0 }

// noteRejection takes or releases leases after a write conflict. A conflict without a new table version is not caused
// by other writers.
func (c *contender) noteRejection() {
	attempt := time.Since(c.began)
	if !c.noteVersions() {
		c.overtaken = 0
		c.release()
		return
	}
	c.overtaken++
	if c.overtaken%attemptsPerLease == 0 && attempt < catalog.MaxHold {
		c.release()
		c.acquire(min(minCommitLease+attemptsPerLease*attempt, catalog.MaxHold))
	}
}

// noteVersions reports whether any table may have changed since the previous call.
func (c *contender) noteVersions() (changed bool) {
	view := c.g.Catalog.View() // a proposal returns after the local replica has applied it
	if c.versions == nil {
		c.versions = map[catalog.TableID]catalog.Version{}
		c.contended = map[catalog.TableID]bool{}
	}
	for _, id := range c.tables {
		t, err := view.TableByID(id)
		if err != nil || t.Version == c.versions[id] {
			continue
		}
		if c.versions[id] != 0 {
			c.contended[id] = true
		}
		c.versions[id] = t.Version
		changed = true
	}
	return changed
}

// acquire queues for the contended tables in id order. After an error, the commit continues without the remaining
// leases.
func (c *contender) acquire(d time.Duration) {
	c.leaseID = "commit " + c.g.newTxn()
	for _, table := range slices.Sorted(maps.Keys(c.contended)) {
		if c.g.proposeLease(table, c.leaseID, d) != nil {
			return
		}
		c.leased = append(c.leased, table)
		c.g.awaitLeases(table, c.leaseID)
	}
}

func (c *contender) release() {
	for _, table := range c.leased {
		_ = c.g.proposeLease(table, c.leaseID, 0) // otherwise it expires
	}
	c.leased = nil
}

func (g *Ingester) proposeLease(table catalog.TableID, id string, d time.Duration) error {
	_, err := g.Catalog.Change(g.ctx, catalog.Command{Change: &catalog.HoldSegments{
		Table:         table,
		ID:            id,
		For:           d,
		IsCommitLease: true,
	}})
	return err
}

// awaitLeases waits for a table's current commit leases that precede the lease own. It ignores later leases, so that
// lease holders cannot starve other writers. It releases an expired lease, because cluster time stands still after a
// clock error.
func (g *Ingester) awaitLeases(table catalog.TableID, own string) {
	began := time.Now()
	for _, lease := range g.Catalog.View().CommitLeases(table) {
		if lease.ID == own {
			return
		}
		if !g.awaitRelease(table, lease.ID, lease.Remaining-time.Since(began)) {
			_ = g.proposeLease(table, lease.ID, 0) // otherwise the next writer releases it
		}
	}
}

func (g *Ingester) awaitRelease(table catalog.TableID, id string, timeout time.Duration) (released bool) {
	ctx, cancel := context.WithTimeout(g.ctx, timeout)
	defer cancel()
	for {
		changed := g.Catalog.Changed()
		if !slices.ContainsFunc(
			g.Catalog.View().CommitLeases(table), func(l catalog.CommitLease) bool { return l.ID == id },
		) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
