package replica

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
)

// leaderTracker signals changes of the Raft leader, and tracks how long there has been none.
type leaderTracker struct {
	mu              sync.Mutex
	leaderCtx       context.Context // canceled by the next change
	cancelLeaderCtx context.CancelFunc
	leaderlessSince time.Time // zero: a leader is known
}

func newLeaderTracker() *leaderTracker {
	l := &leaderTracker{leaderlessSince: time.Now()}
	l.leaderCtx, l.cancelLeaderCtx = context.WithCancel(context.Background())
	return l
}

// current returns a context that the next Raft leader change cancels.
func (l *leaderTracker) current() context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaderCtx
}

func (l *leaderTracker) signalChange() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cancelLeaderCtx()
	l.leaderCtx, l.cancelLeaderCtx = context.WithCancel(context.Background())
}

// observer returns a Raft observer that signals leader changes. It works in the filter function, which Raft calls
// synchronously, so no change is missed.
func (l *leaderTracker) observer() *raft.Observer {
	return raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		switch seen := o.Data.(type) {
		case raft.LeaderObservation:
			l.setLeader(seen.LeaderID != "")
			l.signalChange()
		case raft.RaftState:
			l.signalChange()
		}
		return false
	})
}

func (l *leaderTracker) setLeader(known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if known {
		l.leaderlessSince = time.Time{}
	} else if l.leaderlessSince.IsZero() {
		l.leaderlessSince = time.Now()
	}
}

// timeLeft returns how long a call should still wait for a Raft leader: the timeout (most) minus the time already spent
// without a leader, but at least a second, because an election may end at any moment.
func (l *leaderTracker) timeLeft(most time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.leaderlessSince.IsZero() {
		return most
	}
	return max(most-time.Since(l.leaderlessSince), min(most, time.Second))
}

// Leader returns the Raft leader's node id as this node knows it, or "".
func (c *Catalog) Leader() string {
	_, id := c.raft.LeaderWithID()
	return string(id)
}

// IsCutOff reports whether this node cannot call the Raft leader, or has known none for longer than an election takes.
func (c *Catalog) IsCutOff() bool {
	if leader := c.Leader(); leader != "" {
		return !c.cfg.Reaches(leader)
	}
	return c.lead.timeLeft(leaderlessTimeout+time.Second) <= time.Second
}

// Leads reports whether this node believes that it is the Raft leader; another leader may already have been elected.
// Use it only for work that is safe to do twice.
func (c *Catalog) Leads() bool { return c.raft.State() == raft.Leader && c.closedError() == nil }

// LeaderChanged returns a channel that is closed when the Raft leader changes. To miss no change, get it before
// checking the leader.
func (c *Catalog) LeaderChanged() <-chan struct{} { return c.lead.current().Done() }

// logLeaders logs each new Raft leader, and long periods without a leader, until the catalog is closed.
func (c *Catalog) logLeaders() {
	logged := ""
	for {
		now := c.lead.current()
		leader := c.Leader()
		switch {
		case leader != "" && leader != logged:
			c.cfg.Logger.Info("the catalog has a new leader", "node", leader, "term", c.raft.CurrentTerm())
			logged = leader
		case leader == "" && logged != "" && c.IsCutOff():
			c.cfg.Logger.Warn(
				"the catalog has no leader: writes are blocked until a majority of the voters is connected",
				"last", logged)
			logged = ""
		}
		if !waitFor(c.open, now, leaderlessTimeout) {
			return
		}
	}
}

func (c *Catalog) notLeader() error { return &NotLeader{c.cfg.Node, c.Leader()} }

// Backoff limits between attempts to call the Raft leader.
const (
	minPause = 10 * time.Millisecond
	maxPause = 500 * time.Millisecond
)

// callLeader calls ask with the Raft leader's node id until the call succeeds or is rejected. It retries after a leader
// change, which cancels the running call, and with backoff after a failure. It returns the last error when ctx ends, or
// when there has been no leader that this node can call for the duration leaderless.
func (c *Catalog) callLeader(
	ctx context.Context, leaderless time.Duration, ask func(ctx context.Context, leader string) error,
) error {
	last := c.noLeader()
	hint := ""
	end := time.Now().Add(c.lead.timeLeft(leaderless))
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		now := c.lead.current()
		leader := cmp.Or(hint, c.Leader())
		if leader != "" {
			err := untilLeaderChanges(ctx, now, func(ctx context.Context) error { return ask(ctx, leader) })
			if err == nil || isFinalRejection(err) {
				return err
			}
			last = err
			hint = leaderIn(err)
			if c.cfg.Reaches(leader) {
				end = time.Now().Add(leaderless)
			}
		} else { // during elections the state changes all the time
			pause = time.Until(end)
		}

		if !waitFor(ctx, now, pause) {
			return last
		}
		if (leader == "" || !c.cfg.Reaches(leader)) && !time.Now().Before(end) {
			return last
		}
	}
}

func (c *Catalog) noLeader() error {
	return fault.Errorf(fault.Unavailable,
		"node %s knows no leader of the catalog: it cannot reach a majority of the voters", c.cfg.Node)
}

var errOtherLeader = errors.New("the leader has changed")

// untilLeaderChanges calls f with a context that ends with either ctx or other.
func untilLeaderChanges(ctx, other context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(other, func() { cancel(errOtherLeader) })
	defer stop()
	return f(ctx)
}

// waitFor sleeps for pause, or until the context change or ctx ends. It reports whether ctx is still valid.
func waitFor(ctx, change context.Context, pause time.Duration) bool {
	t := time.NewTimer(pause)
	defer t.Stop()
	select {
	case <-change.Done():
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
