package ingest

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/retry"
)

// Hold keeps merges away from the segments of one version of a table, so that a long statement does not lose its race
// against them. Newer segments are merged as always. It lasts until Release, or until a commit that has its ID in
// CommitSegments.Hold. If the node dies, it ends within catalog.MaxHold.
type Hold struct {
	ID string // "": the cluster uses a protocol without holds, and there is none

	g       *Ingester
	request catalog.HoldSegments
	cancel  context.CancelFunc
	ended   chan struct{} // closed when nothing renews it any more
}

// HoldMerges begins a hold. The error is fault.Conflict if merges have replaced segments of the version already.
func (g *Ingester) HoldMerges(ctx context.Context, table catalog.TableID, version catalog.Version) (*Hold, error) {
	h := &Hold{g: g, ended: make(chan struct{})}
	h.request = catalog.HoldSegments{Table: table, ID: "statement " + g.newTxn(), For: catalog.MaxHold, Version: version}
	if err := h.propose(ctx, catalog.MaxHold); err != nil {
		return nil, err
	}

	h.ID = h.request.ID
	renewing, cancel := context.WithCancel(g.ctx)
	h.cancel = cancel
	go h.renew(renewing)
	return h, nil
}

func (h *Hold) propose(ctx context.Context, d time.Duration) error {
	request := h.request
	request.For = d
	_, err := h.g.Catalog.Change(ctx, catalog.Command{Change: &request})
	return err
}

// renew proposes the hold again in time, until ctx ends.
func (h *Hold) renew(ctx context.Context) {
	defer close(h.ended)
	for retry.Sleep(ctx, catalog.MaxHold/3) == nil {
		if err := h.propose(ctx, catalog.MaxHold); err != nil && ctx.Err() == nil {
			h.g.Logger.Warn("a statement may begin again, because merges are not held off any more", "table", h.request.Table, "error", err)
		}
	}
}

// Release ends the hold. committed says that a commit has ended it.
func (h *Hold) Release(committed bool) {
	if h == nil {
		return
	}
	h.cancel()
	<-h.ended
	if !committed {
		_ = h.propose(h.g.ctx, 0) // otherwise it ends by itself
	}
}
