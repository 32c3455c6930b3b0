package replica

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// follower records the commit indexes that it receives.
type follower struct {
	*raft.InmemTransport
	rejects bool
	commits []uint64
}

func (f *follower) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	f.commits = append(f.commits, req.LeaderCommitIndex)
	*resp = raft.AppendEntriesResponse{Term: req.Term, Success: !f.rejects}
	return nil
}

// TestCommitNotice replicates the entries 6 and 7 in term 3, and then lets the leader apply an entry.
func TestCommitNotice(t *testing.T) {
	for name, c := range map[string]struct {
		rejects bool
		applied logPosition
		want    []uint64
	}{
		"committed":                  {false, logPosition{7, 3}, []uint64{5, 7}},
		"beyond the follower's log":  {false, logPosition{9, 3}, []uint64{5, 7}},
		"not committed":              {false, logPosition{6, 3}, []uint64{5}},
		"overwritten by a successor": {false, logPosition{7, 4}, []uint64{5}},
		"replaced by a snapshot":     {false, logPosition{9, 0}, []uint64{5}},
		"rejected by the follower":   {true, logPosition{7, 3}, []uint64{5}},
	} {
		synctest.Test(t, func(t *testing.T) {
			to := &follower{rejects: c.rejects}
			l := &guardedTransport{
				Transport: to,
				stalled:   func() bool { return false },
				fsm:       newFSM(nil, Config{}.withDefaults(), nil),
				open:      t.Context(),
			}
			req := raft.AppendEntriesRequest{
				Term:              3,
				PrevLogEntry:      5,
				LeaderCommitIndex: 5,
				Entries:           []*raft.Log{{Index: 6, Term: 3}, {Index: 7, Term: 3}},
			}
			if err := l.AppendEntries("b", "b", &req, new(raft.AppendEntriesResponse)); err != nil {
				t.Fatal(err)
			}

			l.fsm.publish(l.fsm.published.Load().state, c.applied)
			synctest.Wait()
			if !slices.Equal(to.commits, c.want) {
				t.Errorf("%s: commit indexes %v, want %v", name, to.commits, c.want)
			}
		})
	}
}
