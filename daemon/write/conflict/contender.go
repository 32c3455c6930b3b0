package conflict

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// attemptsPerLease is how many attempts share a commit lease. The first of them can still lose to a commit that was in
// flight.
const attemptsPerLease = 4

// Contender tracks the attempts of one write. Each attempt waits for the commit leases on its tables. When other
// writers have overtaken it too often, it takes such leases itself, and the writers on all nodes wait for it. It is not
// safe for concurrent use.
type Contender struct {
	policy Policy
	leases *Leases

	versions   map[catalog.TableID]catalog.Version // of its tables, at the last conflict
	contended  map[catalog.TableID]bool            // tables that have changed during an attempt
	overtaken  int                                 // consecutive attempts during which a table has changed
	began      time.Time                           // start of the current attempt
	longLosses int                                 // consecutive lost attempts of at least hopelessAfter

	held    []*Lease
	expires time.Time // of held
}

// NewContender returns a Contender for a write to some tables. leases may be nil if it never gets a table.
func NewContender(p Policy, leases *Leases, tables ...catalog.TableID) *Contender {
	c := &Contender{
		policy:    p,
		leases:    leases,
		versions:  map[catalog.TableID]catalog.Version{},
		contended: map[catalog.TableID]bool{},
	}
	for _, table := range tables {
		c.AddTable(table)
	}
	return c
}

// AddTable adds a table, for a write that finds it during an attempt.
func (c *Contender) AddTable(table catalog.TableID) {
	if _, isKnown := c.versions[table]; !isKnown {
		c.versions[table] = c.leases.newestVersion(table)
	}
}

// beginAttempt waits for the leases of other writes, and returns the context of the attempt.
func (c *Contender) beginAttempt(ctx context.Context) context.Context {
	switch {
	case c.hasLease():
		ctx = context.WithValue(ctx, leaseKey{}, c.expires)
	case contends(ctx):
		c.release() // or it would wait for its own expired leases
		for table := range c.versions {
			c.leases.awaitCommitLeases(ctx, table, "")
		}
	}
	c.began = time.Now()
	return ctx
}

// contends reports whether a write waits for commit leases, and takes them. A write in a transaction changes only a
// private state. A write under a lease must not wait, because that could be a deadlock.
func contends(ctx context.Context) bool { return replica.TransactionOf(ctx) == nil && !HasLease(ctx) }

func (c *Contender) hasLease() bool { return len(c.held) > 0 && time.Now().Before(c.expires) }

// hopelessAfter is the duration of an attempt that no lease of a restarting policy can protect.
const hopelessAfter = 5 * time.Second

// isHopeless reports after a lost attempt whether it is the second long one in a row. Further attempts would lose to
// the same writer, and fill the trash.
func (c *Contender) isHopeless() bool {
	c.longLosses++
	if !c.policy.restarts || time.Since(c.began) < hopelessAfter {
		c.longLosses = 0
	}
	return c.longLosses == 2
}

// noteConflict takes or releases leases after a lost attempt. A conflict without a new table version is not caused by
// other commits, and its cause may be waiting for the lease.
func (c *Contender) noteConflict(ctx context.Context) {
	duration := time.Since(c.began)
	if !contends(ctx) || !c.noteVersions() {
		c.overtaken = 0
		c.release()
		return
	}

	c.overtaken++
	sinceFirstLease := c.overtaken - c.policy.leaseAfter
	needsNewLease := sinceFirstLease >= 0 && sinceFirstLease%attemptsPerLease == 0
	if !needsNewLease || failpoint.On(failpoint.NeverLease) {
		return
	}
	c.release()
	if duration < c.policy.maxLease { // a shorter lease would block the others in vain
		c.acquire(ctx, min(shortLease+attemptsPerLease*duration, c.policy.maxLease))
	}
}

// noteVersions reports whether any table has changed since the previous call.
func (c *Contender) noteVersions() (changed bool) {
	for table, before := range c.versions {
		if now := c.leases.newestVersion(table); now != before {
			c.versions[table] = now
			c.contended[table] = true
			changed = true
		}
	}
	return changed
}

// acquire queues for the contended tables in id order, so as to have them for the time turn. After an error, the write
// continues without the remaining leases.
func (c *Contender) acquire(ctx context.Context, turn time.Duration) {
	for _, table := range slices.Sorted(maps.Keys(c.contended)) {
		lease, err := c.leases.blockWriters(table, turn)
		if err != nil {
			return
		}
		c.held = append(c.held, lease)
		c.leases.awaitCommitLeases(ctx, table, lease.ID())
		c.expires = time.Now().Add(turn)
	}
}

func (c *Contender) release() {
	for _, lease := range c.held {
		lease.Release(c.leases.ctx)
	}
	c.held = nil
}

// leaseKey is the context key for the time.Time at which the commit leases of an attempt expire.
type leaseKey struct{}

// HasLease reports whether ctx belongs to an attempt under a commit lease. Its writes must not queue behind other
// writers, which may be waiting for that lease.
func HasLease(ctx context.Context) bool {
	expires, ok := ctx.Value(leaseKey{}).(time.Time)
	return ok && time.Now().Before(expires)
}

// InheritLease returns ctx with the commit leases of from, for a commit that outlives the context of its attempt.
func InheritLease(ctx, from context.Context) context.Context {
	return context.WithValue(ctx, leaseKey{}, from.Value(leaseKey{}))
}
