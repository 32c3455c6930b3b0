package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// follower confirms everything, or nothing.
type follower struct {
	*raft.InmemTransport
	fails bool
}

func (f *follower) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if f.fails {
		return errStalled
	}
	*resp = raft.AppendEntriesResponse{Term: req.Term, Success: true}
	return nil
}

// TestNoNewsWaits sends requests as Raft does. One without news waits, but not longer than for the
// next write or commit.
func TestNoNewsWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, inner := raft.NewInmemTransport("a")
		to := &follower{InmemTransport: inner}
		states := newFSM(nil, Config{}.withDefaults(), nil)
		q := &quiet{fsm: states, end: make(chan struct{})}
		l := &link{Transport: to, node: "a", stalled: func() bool { return false }, quiet: q}
		wants := func(what string, want time.Duration, req raft.AppendEntriesRequest) {
			t.Helper()
			begin := time.Now()
			err := l.AppendEntries("b", "b", &req, new(raft.AppendEntriesResponse))
			if took := time.Since(begin); took != want || (err != nil) != to.fails {
				t.Errorf("%s: %v, %v; want %v", what, took, err, want)
			}
		}

		known := raft.AppendEntriesRequest{Term: 7, PrevLogEntry: 5, LeaderCommitIndex: 5}
		wants("the first", 0, known)
		wants("the same again", maxQuiet, known)
		wants("a heartbeat", 0, raft.AppendEntriesRequest{Term: 7})
		wants("another term", 0, raft.AppendEntriesRequest{Term: 8, PrevLogEntry: 5, LeaderCommitIndex: 5})
		known.Term = 8

		time.AfterFunc(time.Millisecond, func() { q.writes(6) })
		wants("until a write", time.Millisecond, known)
		wants("while the write is under way", 0, known)
		wants("an entry", 0, raft.AppendEntriesRequest{Term: 8, PrevLogEntry: 5, LeaderCommitIndex: 5, Entries: []*raft.Log{{Index: 6}}})

		known.PrevLogEntry = 6
		wants("after the entry", 0, known)
		time.AfterFunc(time.Millisecond, func() { states.publish(states.now.Load().state, position{6, 8}) })
		wants("until a commit", time.Millisecond, known)
		wants("while the commit is news", 0, known)
		known.LeaderCommitIndex = 6
		wants("the commit", 0, known)

		to.fails = true
		wants("a failure", maxQuiet, known)
		wants("after the failure", 0, known)
	})
}
