// Package share divides the connections, calls and memory of a server among its users, and ends them when a credential
// is revoked. Every port uses it. For
//
//	sessions := share.NewPool(share.Limits{Max: 100})
//	lease := sessions.Open("ann", disconnect)
//	ok := lease.Set(1)
//
// Ann may open 100 sessions. Bob then gets in, because Ann's least recently used session is disconnected, until both
// have 50.
//
//	pool.go     max-min fair shares of one resource
//	wait.go     waiting for a share, in round-robin order
//	port.go     the connections of a port, before and after login
//	watcher.go  revocation
//	caller.go   the user and the connection of a call
//
// docs/internals/security.md#fair-shares has the reasons.
package share

import (
	"cmp"
	"container/list"
	"sync"
)

// Limits configures a Pool. The unit is the caller's: bytes, or a count.
type Limits struct {
	Max      int64 // for all users together, and so for a user alone
	Reserve  int64 // beyond Max, for users who hold no more than remains of it
	EvictOwn bool  // a user's idle leases also give way to the same user's new requests
}

// WithReserve returns limits with a reserve of a quarter, from which other users are served without waiting or
// evictions.
func WithReserve(limit int64) Limits { return Limits{Max: limit, Reserve: (limit + 3) / 4} }

// Pool is a limited resource. When it is full, the user who holds the most gives way to users who hold less. It is safe
// for concurrent use.
type Pool struct {
	limits Limits

	mu       sync.Mutex
	used     int64
	accounts map[string]*account
	turns    []*account // accounts with waiters, in round-robin order
}

// account is one user's part of a pool.
type account struct {
	user    string
	held    int64
	leases  list.List // least recently used first
	waiters []*waiter
}

// Lease is an amount that a user holds until Close or its eviction. It is safe for concurrent use.
type Lease struct {
	pool    *Pool
	account *account
	evict   func()

	// Guarded by the pool's lock.
	place  *list.Element // nil: closed
	amount int64
	busy   int
}

// NewPool returns an empty pool.
func NewPool(limits Limits) *Pool {
	return &Pool{limits: limits, accounts: map[string]*account{}}
}

// Limit returns the most that one user may hold.
func (p *Pool) Limit() int64 { return p.limits.Max }

// Used returns the amount that all users hold.
func (p *Pool) Used() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Open returns an empty lease, which the caller must close. An eviction closes the lease and calls evict, which must
// free the resource soon and must not block. If evict is nil, the lease is never evicted.
func (p *Pool) Open(user string, evict func()) *Lease {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.accounts[user]
	if a == nil {
		a = &account{user: user}
		p.accounts[user] = a
	}
	l := &Lease{pool: p, account: a, evict: evict}
	l.place = a.leases.PushBack(l)
	return l
}

// Set changes the lease's amount, and evicts other leases if necessary. It reports false, and keeps the old amount, if
// there is no room or the lease is closed. It never waits, and never overtakes a waiter.
func (l *Lease) Set(amount int64) bool { return l.resize(func() int64 { return amount }) }

// Add is like Set, for a positive or negative change. The amount never falls below zero.
func (l *Lease) Add(change int64) bool {
	return l.resize(func() int64 { return l.amount + min(change, l.pool.limits.Max+1) })
}

func (l *Lease) resize(amount func() int64) (ok bool) {
	p := l.pool
	var evicted []*Lease
	p.mu.Lock()
	change := max(amount(), 0) - l.amount
	ok = l.place != nil && (change <= 0 || (len(p.turns) == 0 && l.amount+change <= p.limits.Max))
	for ok && change > 0 && !p.fits(l.account, change) {
		victim := p.victim(l, change)
		ok = victim != nil
		if ok {
			victim.close()
			evicted = append(evicted, victim)
		}
	}
	if ok {
		l.add(change)
		p.grant()
	}
	p.mu.Unlock()

	for _, victim := range evicted {
		victim.evict()
	}
	return ok
}

func (p *Pool) fits(a *account, amount int64) bool {
	free := p.limits.Max - p.used
	return amount <= free || a.held+amount <= free+p.limits.Reserve
}

// victim returns the lease to evict so that l can grow, or nil.
func (p *Pool) victim(l *Lease, change int64) *Lease {
	own := l.account
	largest := own
	for _, a := range p.accounts {
		if a.held > largest.held {
			largest = a
		}
	}

	wanted := own.held + change
	isLarger := largest.held > wanted || (largest.held == wanted && p.limits.EvictOwn)
	switch {
	case isLarger:
		return cmp.Or(largest.oldest(l, false), largest.oldest(l, true))
	case p.limits.EvictOwn:
		return own.oldest(l, false)
	}
	return nil
}

// oldest returns the least recently used lease that can be evicted and is busy or idle, as requested; or nil.
func (a *account) oldest(except *Lease, busy bool) *Lease {
	for e := a.leases.Front(); e != nil; e = e.Next() {
		if l := e.Value.(*Lease); l != except && l.evict != nil && l.amount > 0 && l.busy > 0 == busy {
			return l
		}
	}
	return nil
}

func (l *Lease) add(change int64) {
	l.amount += change
	l.account.held += change
	l.pool.used += change
}

// Busy marks the lease as in use until done is called. Idle leases are evicted first, the least recently used before
// the others.
func (l *Lease) Busy() (done func()) {
	l.use(1)
	return func() { l.use(-1) }
}

func (l *Lease) use(change int) {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	l.busy += change
	if l.place != nil {
		l.account.leases.MoveToBack(l.place)
	}
}

// Close releases the lease. It may be called again, and after an eviction.
func (l *Lease) Close() {
	l.pool.mu.Lock()
	defer l.pool.mu.Unlock()
	l.close()
	l.pool.grant()
}

func (l *Lease) close() {
	if l.place == nil {
		return
	}
	l.add(-l.amount)
	l.account.leases.Remove(l.place)
	l.place = nil
	if l.account.leases.Len() == 0 {
		delete(l.pool.accounts, l.account.user)
	}
}
