package activity

import (
	"context"
	"maps"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

const (
	awaitTime       = 30 * time.Second // longest wait of Await
	sessionLinger   = 3 * time.Second  // how long a session is listed without a call
	maxUserSessions = 4096
	maxSessionText  = 128 // bytes of a key, and of each reported text
)

// openSession is a PostgreSQL session whose port uses this node. Registry.mu guards its fields.
type openSession struct {
	user    string
	state   wire.SessionState
	seen    time.Time // of the last call
	changed time.Time // see wire.OpenSession.StateChanged
	waiting int       // open calls of Await
	running int       // statements
	last    *Query    // nil: none yet

	signal wire.Signal   // not delivered yet
	wake   chan struct{} // has an element after a signal
}

func (s *openSession) isGone() bool { return s.waiting == 0 && time.Since(s.seen) > sessionLinger }

// Report registers a user's session, or updates its state.
func (r *Registry) Report(user string, key transport.SessionKey, state wire.SessionState) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, err := r.open(user, key, state)
	if err == nil {
		s.setState(state)
	}
	return err
}

func (s *openSession) setState(state wire.SessionState) {
	for _, text := range []*string{&state.Login, &state.Database, &state.Application, &state.Client, &state.Idle} {
		*text = clip(*text, maxSessionText)
	}
	if state.Idle != s.state.Idle {
		s.changed = time.Now()
	}
	s.state = state
}

// open returns the session with a key, and registers it with state if it is new. The caller holds r.mu.
func (r *Registry) open(user string, key transport.SessionKey, state wire.SessionState) (*openSession, error) {
	s := r.sessions[key]
	switch {
	case key == "" || len(key) > maxSessionText || (s != nil && s.user != user):
		return nil, fault.Errorf(
			fault.InvalidArgument, "the header %s has no valid session key", transport.SessionHeader,
		)
	case s == nil && r.countSessions(user) >= maxUserSessions:
		return nil, fault.Errorf(fault.LimitExceeded, "the user has %d sessions on this node", maxUserSessions).
			WithHint("close other sessions")
	case s == nil:
		s = &openSession{user: user, wake: make(chan struct{}, 1)}
		s.setState(state)
		r.sessions[key] = s
	}
	s.seen = time.Now()
	return s, nil
}

// countSessions returns the number of a user's sessions, and removes all sessions that are gone. The caller holds r.mu.
func (r *Registry) countSessions(user string) (n int) {
	maps.DeleteFunc(r.sessions, func(_ transport.SessionKey, s *openSession) bool { return s.isGone() })
	for _, s := range r.sessions {
		if s.user == user {
			n++
		}
	}
	return n
}

// Await waits for a signal to a session, and registers the session if it is new. After half a minute it returns the
// zero signal. If ctx ends, the session is removed.
func (r *Registry) Await(
	ctx context.Context, user string, key transport.SessionKey, state wire.SessionState,
) (wire.Signal, error) {
	r.mu.Lock()
	s, err := r.open(user, key, state)
	if err == nil {
		s.waiting++
	}
	r.mu.Unlock()
	if err != nil {
		return wire.Signal{}, err
	}

	select {
	case <-s.wake:
	case <-time.After(awaitTime):
	case <-ctx.Done():
	case <-r.closed:
		err = fault.Errorf(fault.Unavailable, "the node is stopping")
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	s.waiting--
	s.seen = time.Now()
	signal := s.signal
	s.signal = wire.Signal{}
	if ctx.Err() != nil || signal.Terminate {
		delete(r.sessions, key)
	}
	return signal, err
}

// Signal sends a signal to the session with an id, and returns nil if v does not see the session.
func (r *Registry) Signal(v Viewer, id int64, signal wire.Signal) (found *Target) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.sessions {
		if s.state.ID != id || !v.sees(s.user) || s.isGone() {
			continue
		}
		found = &Target{User: s.user}
		s.send(signal)
	}
	return found
}

// Interrupt makes the port cancel a running statement of its session, because the statement may be waiting for its
// client.
func (r *Registry) Interrupt(q *Query) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q != nil && q.session != nil && r.running[q.number] == q {
		q.session.send(wire.Signal{Cancel: true})
	}
}

func (s *openSession) send(signal wire.Signal) {
	s.signal.Cancel = s.signal.Cancel || signal.Cancel
	s.signal.Terminate = s.signal.Terminate || signal.Terminate
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Sessions returns the sessions that v sees, in any order and without node names.
func (r *Registry) Sessions(v Viewer) (list []wire.OpenSession) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.sessions {
		if !v.sees(s.user) || s.isGone() {
			continue
		}
		found := wire.OpenSession{SessionState: s.state, User: s.user, State: s.state.Idle, StateChanged: s.changed}
		if s.running > 0 {
			found.State = "active"
		}
		if s.last != nil {
			found.SQL = s.last.Text()
			found.QueryStarted = s.last.started
		}
		if s.running > 0 && found.TransactionStarted.IsZero() {
			found.TransactionStarted = found.QueryStarted
		}
		list = append(list, found)
	}
	return list
}

// Close ends all calls of Await, so that the node can stop. Call it once.
func (r *Registry) Close() { close(r.closed) }
