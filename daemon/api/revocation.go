package api

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
)

// revocationInterval is the interval between the access checks of running scans.
const revocationInterval = 500 * time.Millisecond

// revocations cancels running scans whose caller's access has changed. The scans share one timer, because most end before their first
// check. It is safe for concurrent use.
type revocations struct {
	catalog *replica.Catalog

	mu    sync.Mutex
	scans []authorizedScan // not empty exactly while the timer runs
}

// authorizedScan is a scan of a table that was authorized in a catalog state. It ends with ctx.
type authorizedScan struct {
	ctx    context.Context
	view   *catalog.State
	table  *catalog.Snapshot
	cancel func(error)
}

func (r *revocations) watch(s authorizedScan) {
	if p, guarded := auth.PrincipalOf(s.ctx); !guarded || p.Issued() == auth.Admin {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.scans = append(r.scans, s)
	if len(r.scans) == 1 {
		time.AfterFunc(revocationInterval, r.check)
	}
}

func (r *revocations) check() {
	r.mu.Lock()
	r.scans = slices.DeleteFunc(r.scans, func(s authorizedScan) bool { return s.ctx.Err() != nil })
	running := slices.Clone(r.scans)
	if len(running) > 0 {
		time.AfterFunc(revocationInterval, r.check)
	}
	r.mu.Unlock()

	for _, s := range running {
		if err := access.RecheckRead(s.ctx, r.catalog.View(), s.table, access.Of(s.ctx, s.view, s.table)); err != nil {
			s.cancel(err)
		}
	}
}
