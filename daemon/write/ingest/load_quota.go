package ingest

import (
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/segment"
)

// checkQuota ends a load as soon as its segments, of which s is the newest, cannot fit the quota of its schema. The
// catalog makes the exact check at the commit. The caller holds l.mu.
func (l *Load) checkQuota(s *segment.Durable) error {
	if s.Tombstones || l.writer.IsCleanup {
		return nil
	}
	l.writtenBytes += s.Bytes

	view := l.g.Catalog.ViewIn(l.ctx)
	if _, isRetry := view.TableStore.CommittedBatch(l.table.ID, l.batch); isRetry {
		return nil
	}
	committed := view
	mayReplace := l.create != nil || l.need.Privileges()&(wire.Update|wire.Delete) != 0
	if t := replica.TransactionOf(l.ctx); t != nil {
		committed = t.Base()
		mayReplace = mayReplace || !t.IsOneStatement
	}
	return view.CheckLoad(committed, l.table, l.writtenBytes, mayReplace)
}
