package sidecar

import (
	"context"
	"slices"
	"sync"
)

// A user's process has a share of the memory while it runs statements. A share never shrinks under a running statement,
// and all shares together exceed the total only by the smallest shares of views' owners. With 1 GiB:
//
//	ana starts a join      896 MiB   all but the reserve, because she is alone
//	ben starts a query      64 MiB   from the reserve, and so does cleo
//	dan starts a query      waits    until one of them finishes
//	ben's query runs out of memory; it waits for ana's join, and runs again with 896 MiB

// minShare is the smallest share, in bytes, unless it is more than a quarter of the total.
const minShare = 64 << 20

// demand is the share size that a statement asks for.
type demand int

const (
	smallShare demand = iota // for planning, and for queries of the system catalogs
	fairShare                // as much as the number of active users allows
	fullShare                // after a smaller share was not enough
)

// scheduler admits statements in order of arrival, and assigns memory shares to their users. It is safe for concurrent
// use.
type scheduler struct {
	total, full, small int64 // bytes

	mu     sync.Mutex
	active map[string]account // by user
	queue  []*ticket
}

// account is the state of a user with running statements.
type account struct {
	share   int64 // bytes
	running int
	stalled int // running statements that are waiting for their consumer
}

// ticket is a statement's request for admission.
type ticket struct {
	user      string
	demand    demand
	nested    bool  // a running statement of the user waits for this one
	isView    bool  // a running statement of another user waits for this query of a view
	overdraws bool  // see transport.Forwarded.OverdraftBytes
	share     int64 // bytes; set on admission
	admitted  chan struct{}
}

// newScheduler returns a scheduler for total bytes. Only a node with several users needs a reserve.
func newScheduler(total int64, multiUser bool) *scheduler {
	s := &scheduler{total: total, full: total, small: total, active: map[string]account{}}
	if multiUser {
		s.small = min(minShare, total/4)
		s.full = total - max(s.small, total/8)
	}
	return s
}

// admit waits for a statement's turn. After success, the caller must call release.
func (s *scheduler) admit(ctx context.Context, t *ticket) error {
	s.enqueue(t)
	select {
	case <-t.admitted:
		return nil
	case <-ctx.Done():
		s.release(t)
		return ctx.Err()
	}
}

func (s *scheduler) enqueue(t *ticket) {
	t.admitted = make(chan struct{})
	s.update(t.user, func(*account) { s.queue = append(s.queue, t) })
}

// release ends a statement, whether it is running or still waiting.
func (s *scheduler) release(t *ticket) {
	s.update(t.user, func(a *account) {
		s.queue = slices.DeleteFunc(s.queue, func(other *ticket) bool { return other == t })
		if t.share > 0 {
			a.running--
		}
	})
}

// stall marks a statement as waiting for its consumer, until resume is called. The consumer may need another statement
// first, as INSERT … SELECT … RETURNING and clients with cursors do.
func (s *scheduler) stall(t *ticket) (resume func()) {
	s.update(t.user, func(a *account) { a.stalled++ })
	return func() { s.update(t.user, func(a *account) { a.stalled-- }) }
}

// update changes a user's account, and admits the statements that can then run.
func (s *scheduler) update(user string, change func(*account)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.active[user]
	change(&a)
	s.active[user] = a
	if a.running == 0 {
		delete(s.active, user)
	}

	var waiting []*ticket
	for _, t := range s.queue {
		t.share = s.offer(t, waiting)
		if t.share == 0 {
			waiting = append(waiting, t)
			continue
		}
		a := s.active[t.user]
		s.active[t.user] = account{t.share, a.running + 1, a.stalled}
		close(t.admitted)
	}
	s.queue = waiting
}

// offer returns the share with which a statement can run now, or 0 if it must wait. ahead are the earlier statements
// that wait.
func (s *scheduler) offer(t *ticket, ahead []*ticket) int64 {
	own := s.active[t.user]
	free, inSmallShares := s.usage(t.user)
	fitsReserve := inSmallShares+s.small <= s.total-s.full && free >= s.small

	switch {
	case len(ahead) == 0 && t.demand == fullShare && free >= s.full:
		return s.full
	case len(ahead) == 0 && t.demand == smallShare && free >= s.small:
		return max(own.share, s.small)
	case len(ahead) == 0 && t.demand == fairShare && free >= s.small:
		return max(own.share, s.fair(t.user, free))
	case own.stalled > 0 || (t.nested && own.running > 0): // waiting could deadlock
		return own.share
	case t.isView: // its readers may have all the memory
		return max(own.share, s.small)
	case s.mayUseReserve(t) && fitsReserve && !slices.ContainsFunc(ahead, s.mayUseReserve):
		return s.small // delays nobody, because a full share leaves the reserve
	}
	return 0
}

// mayUseReserve reports whether a statement can run with the smallest share. Other waiting statements do not keep it
// from the reserve.
func (s *scheduler) mayUseReserve(t *ticket) bool {
	return t.demand != fullShare && s.active[t.user].share <= s.small
}

// usage returns the bytes that other users leave free, and the bytes that they have in small shares.
func (s *scheduler) usage(user string) (free, inSmallShares int64) {
	free = s.total
	for other, a := range s.active {
		if other != user {
			free -= a.share
		}
		if other != user && a.share == s.small {
			inSmallShares += a.share
		}
	}
	return free, inSmallShares
}

// fair returns an equal share among the users with running or waiting statements, which leaves room for further users.
func (s *scheduler) fair(user string, free int64) int64 {
	users := map[string]bool{user: true}
	for other := range s.active {
		users[other] = true
	}
	for _, t := range s.queue {
		users[t.user] = true
	}
	return max(s.small, min(s.full/int64(len(users)), free-(s.total-s.full)))
}
