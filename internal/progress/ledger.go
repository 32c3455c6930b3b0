package progress

import (
	"sync"
	"sync/atomic"
	"time"
)

// settleInterval is the age of the last settlement from which any event causes a new one. CPU time between two
// statements that follow each other more closely, such as for their messages, goes to the second.
const settleInterval = 50 * time.Millisecond

// Ledger divides the CPU time of a process among accounts, by their busy time. If the process has used 90 ms since the
// last settlement, in which one account was busy for 100 ms and another for 200 ms, they are charged 30 ms and 60 ms.
//
// A ledger has no timer, and reads only its two clocks. All exported fields are required. It is safe for concurrent
// use.
type Ledger struct {
	Now  func() time.Duration // a monotonic clock
	Used func() time.Duration // the CPU time of the process; a value below an earlier one is ignored

	// MaxRate limits the charge for each unit of busy time. The rest is taken for work that has no account.
	MaxRate float64

	settled atomic.Int64 // Now at the last settlement

	mu       sync.Mutex
	used     time.Duration              // Used at the last settlement
	accounts map[*Account]time.Duration // each with its busy time in the last settlement
}

// Account is the part of one statement or job in a Ledger. It is safe for concurrent use.
type Account struct {
	ledger  *Ledger
	charged atomic.Int64

	mu      sync.Mutex
	workers int           // that are busy
	since   time.Duration // the time up to which busy is counted
	busy    time.Duration // since the last settlement
}

// Open returns an idle account. The caller must close it.
func (l *Ledger) Open() *Account {
	l.settleIfDue(l.Now())

	a := &Account{ledger: l}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accounts == nil {
		l.accounts = map[*Account]time.Duration{}
	}
	l.accounts[a] = 0
	return a
}

// Close settles an account, and returns its total charge. Later calls of its methods charge nothing.
func (a *Account) Close() time.Duration {
	l := a.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settle(l.Now())
	delete(l.accounts, a)
	return a.Charged()
}

// Charged returns the CPU time that the account was charged up to the last settlement.
func (a *Account) Charged() time.Duration { return time.Duration(a.charged.Load()) }

// Add changes the number of busy workers, and adds busy time that no worker has measured.
func (a *Account) Add(workers int, busy time.Duration) {
	now := a.ledger.Now()
	a.ledger.settleIfDue(now)

	a.mu.Lock()
	defer a.mu.Unlock()
	a.advance(now)
	a.workers += workers
	a.busy += busy
}

// advance counts the busy time up to now. The caller holds a.mu.
func (a *Account) advance(now time.Duration) {
	if a.workers > 0 && now > a.since {
		a.busy += time.Duration(a.workers) * (now - a.since)
	}
	a.since = max(a.since, now)
}

// takeBusy returns the busy time since the last settlement, and resets it.
func (a *Account) takeBusy(now time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.advance(now)
	busy := a.busy
	a.busy = 0
	return busy
}

func (l *Ledger) settleIfDue(now time.Duration) {
	if now-time.Duration(l.settled.Load()) >= settleInterval && l.mu.TryLock() { // no worker waits for a settlement
		defer l.mu.Unlock()
		l.settle(now)
	}
}

// settle charges the CPU time since the last settlement. The caller holds l.mu.
func (l *Ledger) settle(now time.Duration) {
	l.settled.Store(int64(now))
	spent := max(0, l.Used()-l.used)
	l.used += spent

	var total time.Duration
	for a := range l.accounts {
		busy := a.takeBusy(now)
		l.accounts[a] = busy
		total += busy
	}
	if total <= 0 {
		return
	}

	rate := min(float64(spent)/float64(total), l.MaxRate)
	for a, busy := range l.accounts {
		a.charged.Add(int64(rate * float64(busy)))
	}
}
