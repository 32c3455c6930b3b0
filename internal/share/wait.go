package share

import (
	"context"
	"slices"
)

// waiter is a request that waits for room in a pool.
type waiter struct {
	lease   *Lease
	amount  int64
	granted chan struct{}
}

// Wait returns a lease that is never evicted, as soon as there is room for it. An amount above the limit counts as the
// limit. Users take turns, so a request does not queue behind all requests of another user. The only error is ctx.Err.
func (p *Pool) Wait(ctx context.Context, user string, amount int64) (*Lease, error) {
	w := &waiter{p.Open(user, nil), min(amount, p.limits.Max), make(chan struct{})}
	p.enqueue(w)
	select {
	case <-w.granted:
		return w.lease, nil
	case <-ctx.Done():
		p.withdraw(w)
		w.lease.Close()
		return nil, ctx.Err()
	}
}

func (p *Pool) enqueue(w *waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := w.lease.account
	if len(a.waiters) == 0 {
		p.turns = append(p.turns, a)
	}
	a.waiters = append(a.waiters, w)
	p.grant()
}

func (p *Pool) withdraw(w *waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := w.lease.account
	a.waiters = slices.DeleteFunc(a.waiters, func(other *waiter) bool { return other == w })
	p.turns = slices.DeleteFunc(p.turns, func(a *account) bool { return len(a.waiters) == 0 })
}

// grant serves the waiters that fit. It stops at a user who holds nothing, whose large request would otherwise starve.
// The caller holds the lock.
func (p *Pool) grant() {
	fits := func(a *account) bool { return p.fits(a, a.waiters[0].amount) }
	for {
		i := slices.IndexFunc(p.turns, func(a *account) bool { return a.held == 0 || fits(a) })
		if i < 0 || !fits(p.turns[i]) {
			return
		}

		a := p.turns[i]
		w := a.waiters[0]
		w.lease.add(w.amount)
		close(w.granted)

		a.waiters = slices.Delete(a.waiters, 0, 1)
		p.turns = slices.Delete(p.turns, i, i+1)
		if len(a.waiters) > 0 {
			p.turns = append(p.turns, a)
		}
	}
}
