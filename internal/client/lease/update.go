package lease

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
)

const (
	renewEvery    = wire.LeaseTimeout / 5
	retryEvery    = time.Second
	updateTimeout = 10 * time.Second
	closeTimeout  = 2 * time.Second
)

var errUnconfirmed = fault.Errorf(fault.Unavailable, "the cluster has not confirmed the lease").WithHint("tarn status")

// Run renews the lease, releases unused versions and repeats failed updates, until ctx ends. An empty lease causes no
// requests.
func (l *Lease) Run(ctx context.Context) {
	swept := time.Now()
	synced := time.Now()
	hasWarned := false
	for retry.Sleep(ctx, retryEvery) == nil {
		if time.Since(swept) >= renewEvery {
			l.dropUnused()
			swept = time.Now()
		}

		err := l.sync(ctx)
		if err == nil || ctx.Err() != nil {
			synced = time.Now()
			hasWarned = false
			continue
		}
		if fault.IsCode(err, fault.Unavailable) {
			l.Clock.OmitSince(synced)
		}
		// A restart or a failover does not endanger the lease.
		isEndangered := time.Since(synced) >= renewEvery || fault.IsCode(err, fault.LimitExceeded)
		if isEndangered && !hasWarned {
			l.log.Warn("updating the lease failed, so old table versions may expire", "lease", l.id, "error", err)
			hasWarned = true
		}
	}
}

func (l *Lease) dropUnused() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.Clock.Now()
	for v, use := range l.uses {
		if use.holds == 0 && !now.Before(use.until) {
			l.drop(v, nil)
		}
	}
}

// Renew sends all changes to the cluster. It asks even without changes, so that Has then reflects an earlier end of the
// lease. The versions that the cluster refuses leave the lease. It fails with fault.LimitExceeded if the user has too
// many, and with fault.Unavailable if another attempt may succeed.
func (l *Lease) Renew(ctx context.Context) error {
	l.mu.Lock()
	l.renewFrom = l.sequence + 1
	l.mu.Unlock()
	return l.sync(ctx)
}

// sync sends the updates that are due. Concurrent callers share them.
func (l *Lease) sync(ctx context.Context) (refusal error) {
	select {
	case l.sending <- struct{}{}:
		defer func() { <-l.sending }()
	case <-time.After(updateTimeout):
		return errUnconfirmed
	case <-ctx.Done():
		return ctx.Err()
	}

	for {
		req, isDue := l.nextUpdate()
		if !isDue {
			return refusal
		}
		state, err := l.send(ctx, req)
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		l.record(req, state, err)
		if fault.IsCode(err, fault.LimitExceeded) && len(req.Add) > 0 {
			refusal = err // the other versions must still be renewed and released
		} else if err != nil {
			return err
		}
	}
}

func (l *Lease) nextUpdate() (req wire.UpdateLease, isDue bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	needsRenewal := len(l.uses) > 0 && (l.renewFrom != 0 || time.Since(l.renewed) >= renewEvery)
	if len(l.toAdd)+len(l.toRemove) == 0 && !needsRenewal {
		return req, false
	}
	l.sequence++
	return wire.UpdateLease{
		ID:       l.id,
		Client:   l.client,
		Sequence: l.sequence,
		Add:      l.toAdd.batch(),
		Remove:   l.toRemove.batch(),
	}, true
}

// batch returns as many versions as fit into an update.
func (s versionSet) batch() []wire.TableVersion {
	return slices.Collect(maps.Keys(s))[:min(len(s), wire.MaxLeaseChanges)]
}

func (l *Lease) send(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	state, err := l.update(ctx, req)
	if err != nil && (ctx.Err() != nil || fault.IsCode(err, fault.OutcomeUnknown)) {
		return state, fault.Errorf(fault.Unavailable, "the cluster has not confirmed the lease: %v", err)
	}
	return state, err
}

// record applies the outcome of an update. After an error the changes stay pending, because they can be repeated.
func (l *Lease) record(req wire.UpdateLease, state wire.LeaseState, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if fault.IsCode(err, fault.LimitExceeded) {
		for _, v := range req.Add {
			l.drop(v, err)
		}
		if len(req.Add) == 0 { // the lease itself was refused
			clear(l.toRemove)
		}
	}
	if err != nil {
		return
	}

	l.noteLoss(state)
	for _, v := range req.Add {
		delete(l.toAdd, v)
	}
	for _, v := range req.Remove {
		delete(l.toRemove, v)
	}
	for _, v := range state.Missing {
		l.forget(v, errVersionGone)
	}
	if req.Sequence >= l.renewFrom {
		l.renewFrom = 0
	}
	l.state = state
	l.renewed = time.Now()
}

// noteLoss handles a lease that has lost its confirmed versions since the last update. They are leased again after a
// timeout, but not against an administrator's will. The caller holds l.mu.
func (l *Lease) noteLoss(state wire.LeaseState) {
	switch {
	case state.FirstSequence != l.state.FirstSequence:
		for v := range l.uses {
			l.toAdd[v] = true
		}
	case state.Ends != l.state.Ends:
		l.log.Warn("an administrator has ended the lease, so its table versions may expire", "lease", l.id)
		for v := range l.uses {
			if !l.toAdd[v] {
				l.forget(v, nil)
			}
		}
	}
}

// Close releases all versions, after the last use of the lease. If the cluster does not answer soon, they are released
// after wire.LeaseTimeout.
func (l *Lease) Close() {
	l.mu.Lock()
	sequence := l.sequence
	l.mu.Unlock()
	if sequence == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_, _ = l.update(ctx, wire.UpdateLease{ID: l.id, Client: l.client, Sequence: sequence + 1, Close: true})
}
