package fuse

import (
	"context"
	"sync"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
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

// suspendIfStale rejects all parts until the next refresh, if an outage has lasted for maxOutage. The listing keeps its
// tables, because engines would take an empty directory for an empty table.
func (c *catalogCache) suspendIfStale(old *tableListing, cause error) {
	if old.refusal != nil || c.now().Sub(old.currentAt) < maxOutage {
		return
	}
	l, _ := old.apply(wire.Changes{Cursor: old.cursor}, old.currentAt)
	l.refusal = cause
	l.revocations++

	c.mu.Lock()
	defer c.mu.Unlock()
	c.listing = l
}

// checkOpen is like check, but refreshes the listing before it rejects a part, because the part may be newer than the
// listing.
func (c *catalogCache) checkOpen(ctx context.Context, p *tablePart) error {
	if c.latest().check(p) == nil {
		return nil
	}
	c.expire()
	if _, err := c.list(ctx); err != nil {
		return err
	}
	return c.latest().check(p)
}

// openedFiles is the set of data files of which the kernel may have pages. It is safe for concurrent use.
type openedFiles struct{ nodes sync.Map }

// revocableNode is a member of openedFiles.
type revocableNode interface {
	checkIn(*tableListing) error
	NotifyContent(off, size int64) syscall.Errno
}

func (n *partNode) checkIn(l *tableListing) error { return l.check(n.part) }

// OnForget is called when the kernel has dropped the inode and its pages.
func (n *partNode) OnForget() { n.m.opened.nodes.Delete(n) }

// invalidate drops the kernel's pages of the files that a listing rejects, also from memory mappings.
func (o *openedFiles) invalidate(l *tableListing) {
	for key := range o.nodes.Range {
		if n := key.(revocableNode); n.checkIn(l) != nil {
			n.NotifyContent(0, 0) // it fails only if the kernel no longer has the inode
		}
	}
}

// watchRevocations invalidates cached pages within Options.Refresh of a revocation, until the mount ends.
func (m *lakeFS) watchRevocations() {
	const shortestPause = 50 * time.Millisecond
	handled := 0
	for retry.Sleep(m.life, max(m.opts.Refresh/4, shortestPause)) == nil {
		_, _ = m.newest.catalog.list(m.life) // operations report an unavailable cluster
		if l := m.newest.catalog.latest(); l.revocations != handled {
			handled = l.revocations
			m.past.expire()
			m.opened.invalidate(l)
		}
	}
}
