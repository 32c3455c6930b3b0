package ingest

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
)

// Hold blocks merges of the segments in one table version, so that merges cannot starve a long statement. Newer
// segments are still merged. A hold lasts until Release, or until a commit with its ID in CommitSegments.Hold. If the
// node dies, it expires within catalog.MaxHold.
type Hold struct {
	ID string // "": the cluster uses a protocol without holds, and there is none

	g       *Ingester
	request catalog.HoldSegments
	cancel  context.CancelFunc
	ended   chan struct{} // closed when nothing renews it any more
}

// HoldMerges blocks merges of a table version's segments. The error is fault.Conflict if a merge has already replaced
// any of them.
func (g *Ingester) HoldMerges(ctx context.Context, table catalog.TableID, version catalog.Version) (*Hold, error) {
	h := &Hold{g: g, ended: make(chan struct{})}
	h.request = catalog.HoldSegments{
		Table:   table,
		ID:      "statement " + g.newTxn(),
		For:     catalog.MaxHold,
		Version: version,
	}
	if err := h.propose(ctx, catalog.MaxHold); err != nil {
		return nil, err
	}

	h.ID = h.request.ID
	renewing, cancel := context.WithCancel(g.ctx)
	h.cancel = cancel
	go contain.Do("the renewal of a merge hold", func() { h.renew(renewing) })
	return h, nil
}

func (h *Hold) propose(ctx context.Context, d time.Duration) error {
	request := h.request
	request.For = d
	_, err := h.g.Catalog.Change(ctx, catalog.Command{Change: &request})
	return err
}

// renew extends the merge hold before it expires, until ctx ends or the hold is lost.
func (h *Hold) renew(ctx context.Context) {
	defer close(h.ended)
	for retry.Sleep(ctx, catalog.MaxHold/3) == nil {
		err := h.propose(ctx, catalog.MaxHold)
		if fault.IsCode(err, fault.TableNotFound) || fault.IsCode(err, fault.Conflict) {
			return // the statement's commit reports the drop or the merge
		}
		if err != nil && ctx.Err() == nil {
			h.g.Logger.Warn("cannot renew a merge hold; the statement may be retried", "table", h.request.Table,
				"error", err)
		}
	}
}

// Release unblocks the table's merges. committed means that the statement's commit has already done so in the catalog.
func (h *Hold) Release(committed bool) {
	if h == nil {
		return
	}
	h.cancel()
	<-h.ended
	if !committed {
		_ = h.propose(h.g.ctx, 0) // otherwise it expires
	}
}
