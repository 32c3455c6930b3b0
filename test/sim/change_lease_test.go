package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// overtake commits a write through a follower with a slow link, while another write to other rows overtakes each of
// its proposals. So only a commit lease lets it succeed (I41). Without a follower, the round is a race.
func (w *changeWork) overtake(rng *rand.Rand, table string) []*changeWrite {
	followers := slices.DeleteFunc(w.c.serving(), func(l *process) bool { return l.catalog().Leads() })
	if len(followers) == 0 {
		return w.race(rng, table)
	}
	slow := followers[rng.IntN(len(followers))]
	contender := w.newContender(table)
	writes := []*changeWrite{contender}

	link := newSlowLink()
	slow.slowLink.Store(link)
	own := rand.New(rand.NewPCG(rng.Uint64(), 0))
	var version catalog.Version
	var failure error
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer slow.slowLink.Store(nil)
		ctx, cancel := context.WithTimeout(w.c.ctx, 10*time.Second)
		defer cancel()
		version, failure = w.try(ctx, own, slow, contender)
	}()

	wasLeased := false
	for link.awaitProposal(done) {
		wasLeased = wasLeased || hasCommitLease(slow, table)
		rival := w.newRival(table)
		writes = append(writes, rival)
		if version, err := w.tryOnLeader(rng, rival); err == nil {
			rival.version = version
		} else {
			w.commit(rng, rival)
		}
	}

	if wasLeased {
		w.c.check.note("commit leases")
	}
	if failure != nil || !slow.power.on() {
		w.c.check.note("overtaken writes that failed")
		w.commit(rng, contender)
		return writes
	}
	if wasLeased {
		w.c.check.note("commits under a lease in " + string(contender.path))
	}
	contender.version = version
	return writes
}

// newContender returns a write that the catalog rejects after any other write to its table. Loads and transactions take
// turns for each table.
func (w *changeWork) newContender(table string) *changeWrite {
	step := changeStep{mode: wire.ModeUpsert, rows: []changeRow{{seq: w.nextSeq()}}}
	if table == replacedTable {
		step.mode = wire.ModeReplace
		step.isRange = true
	}
	turn := (w.round+5)/10 + int(w.c.seed/10)
	path := []writePath{inTransaction, inLoad}[turn%2]
	return &changeWrite{id: fmt.Sprint("contender-", w.round), table: table, path: path, steps: []changeStep{step}}
}

// newRival returns a write to a key and a day that no contender has.
func (w *changeWork) newRival(table string) *changeWrite {
	w.serial++
	row := changeRow{id: changedIDs, seq: w.serial, day: changedDays}
	rival := &changeWrite{id: fmt.Sprint("rival-", w.serial), table: table, path: inGroup}
	rival.steps = []changeStep{{mode: wire.ModeAppend, rows: []changeRow{row}}}
	if table == sequencedTable {
		rival.path = inLoad // a batch might be forwarded to the slow node
		rival.steps[0].mode = wire.ModeUpsert
	}
	return rival
}

func (w *changeWork) tryOnLeader(rng *rand.Rand, write *changeWrite) (catalog.Version, error) {
	l := w.c.leader()
	if !l.serves() {
		return 0, errors.New("nobody leads")
	}
	ctx, cancel := context.WithTimeout(w.c.ctx, 10*time.Second)
	defer cancel()
	version, err := w.try(ctx, rng, l, write)
	if !l.power.on() {
		return 0, errCut
	}
	return version, err
}

func hasCommitLease(l *process, table string) bool {
	view := l.catalog().View()
	t, err := view.Table(table)
	return err == nil && len(view.CommitLeases(t.ID)) > 0
}

// slowLink delays the proposals that a follower sends to the leader, and announces them.
type slowLink struct{ proposals chan struct{} }

func newSlowLink() *slowLink { return &slowLink{proposals: make(chan struct{}, 1)} }

// delay holds a proposal up for longer than a flush interval and a commit take.
func (s *slowLink) delay() {
	select {
	case s.proposals <- struct{}{}:
	default:
	}
	time.Sleep(60 * time.Millisecond)
}

// awaitProposal waits for the next proposal. It returns false when done is closed.
func (s *slowLink) awaitProposal(done <-chan struct{}) bool {
	select {
	case <-s.proposals:
		return true
	case <-done:
		return false
	}
}
