package fuse

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/retry"
)

// The kernel serves cached pages without asking the mount. So the mount polls the table list, and invalidates the pages
// of the files that its user may no longer read. A dropped table looks like a revoked table, because a node does not
// reveal hidden tables.

// check rejects a part that the mount's user may no longer read.
func (l *tableListing) check(p *tablePart) error {
	return l.checkTable(p.table, p.tableID, p.generation)
}

// checkTable rejects the files of a table or bucket that were listed before a purge, or under a restriction that no
// longer holds.
func (l *tableListing) checkTable(name, id, generation string) error {
	if l.refusal != nil {
		return l.refusal
	}
	if !l.has(id, generation) {
		return fault.Errorf(fault.VersionNotFound,
			"table %q was dropped or purged, or its privileges, policies or masks have changed", name).
			WithHint("list the table again")
	}
	return nil
}

var errCutOff = fault.Errorf(fault.Unavailable, "no node has confirmed the user's privileges for %s", maxOutage).
	WithHint("tarn status")

// cutOff returns errCutOff if the listing is too old to authorize a read.
func (c *catalogCache) cutOff() error {
	if l := c.latest(); l.refusal == nil && c.now().Sub(l.currentAt) >= maxOutage {
		return errCutOff
	}
	return nil
}

// checkOpen is like check, but refreshes the listing before it rejects a part, because the part may be newer than the
// listing.
func (c *catalogCache) checkOpen(ctx context.Context, p *tablePart) error {
	if c.cutOff() == nil && c.latest().check(p) == nil {
		return nil
	}
	c.expire()
	if _, err := c.list(ctx); err != nil {
		return err
	}
	return c.latest().check(p)
}

func (n *partNode) checkIn(l *tableListing) error { return l.check(n.part) }

// OnForget is called when the kernel has dropped the inode and its pages.
func (n *partNode) OnForget() { n.m.opened.nodes.Delete(n) }

// watchRevocations invalidates cached pages within Options.Refresh of a revocation, and all of them after an outage
// of maxOutage, until the mount ends.
func (m *lakeFS) watchRevocations() {
	const shortestPause = 50 * time.Millisecond
	cutOff := time.AfterFunc(maxOutage, m.opened.invalidateAll)
	defer cutOff.Stop()

	handled := 0
	for retry.Sleep(m.life, max(m.opts.Refresh/4, shortestPause)) == nil {
		if l, err := m.newest.catalog.list(m.life); err == nil { // operations report an error
			cutOff.Reset(time.Until(l.currentAt.Add(maxOutage)))
		}
		if l := m.newest.catalog.latest(); l.revocations != handled {
			handled = l.revocations
			m.past.expire()
			m.opened.invalidate(l)
		}
	}
}
