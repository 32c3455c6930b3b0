package commit

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/bytesize"
)

// The catalog entries of a write stay in memory until its commit, and each has a zone map for each column. The loads
// and transactions of a node share Config.EntryMemory for them.

// smallEntryBytes is the memory for entries that a write gets even while others hold all of Config.EntryMemory.
const smallEntryBytes = 1 << 20

// AdoptSegment adopts a segment's stripe, and accounts for its entry until End. After an error, the write has adopted
// it too, but must not go on.
func (w *Write) AdoptSegment(ctx context.Context, s *segment.Durable) error {
	w.Adopt(s.Stripe)
	bytes := s.MemoryBytes()
	w.entryBytes.Add(bytes)
	w.c.Catalog.HoldEntries(bytes)
	return w.CheckRoom(ctx, 0)
}

// CheckRoom returns an error unless the write, with the transaction of ctx, has room for more bytes of entries.
func (w *Write) CheckRoom(ctx context.Context, more int64) error {
	own := w.entryBytes.Load() + more
	if t := replica.TransactionOf(ctx); t != nil {
		own += t.EntryBytes()
	}
	if own <= smallEntryBytes {
		return nil
	}

	if limit := min(w.c.EntryMemory, catalog.MaxEntryBytes); own > limit {
		hint := "write fewer partitions at a time, partition more coarsely, " +
			"or sort the rows by partition if they are mixed"
		if limit < catalog.MaxEntryBytes {
			hint += "; or raise --memory-limit of the nodes"
		}
		return fault.Errorf(fault.LimitExceeded,
			"the write has too many segments for one commit: their catalog entries need more than %s",
			bytesize.Format(limit)).WithHint("%s", hint)
	}
	if w.c.Catalog.UncommittedBytes()+more > w.c.EntryMemory {
		return fault.Errorf(fault.Unavailable,
			"other loads and transactions hold this node's memory for the catalog entries of new segments").
			WithHint("try again when they have ended, or raise --memory-limit of the node")
	}
	return nil
}

func (w *Write) releaseEntries() { w.c.Catalog.HoldEntries(-w.entryBytes.Swap(0)) }
