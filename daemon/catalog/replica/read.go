package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// Read returns a state with all commands that any node acknowledged before the call (a linearizable read). It gets the
// read index from the leader, which first confirms its leadership with the voters, and waits until this node has
// applied that index. Concurrent calls share one request. Without a leader, or if this node does not catch up, the
// error is fault.Unavailable. In a transaction it returns the transaction's state.
func (c *Catalog) Read(ctx context.Context) (*catalog.State, error) {
	if t := TransactionOf(ctx); t != nil {
		return t.StateIn(ctx), nil
	}
	if err := c.closedError(); err != nil {
		return nil, noAnswer(err)
	}

	if failpoint.On(failpoint.ReadReplica) && c.View().Index() > 0 {
		return c.View(), nil
	}

	if s := c.readAlone(); s != nil {
		return s, nil
	}

	ctx, cancel := c.whileOpen(ctx)
	defer cancel()
	index, err := c.fresh.wait(ctx)
	if err != nil {
		return nil, readError(ctx, err)
	}

	ctx, stop := context.WithTimeoutCause(ctx, callTimeout, errBehind)
	defer stop()
	s, err := c.StateAt(ctx, index)
	if err != nil {
		return nil, readError(ctx, err)
	}

	return s, nil
}

// readAlone is the fast path for linearizable reads: it returns the newest state if this node is the catalog's only
// replica, or nil. Only this node acknowledges commands then, and only after it has applied them. So no other node is
// contacted, and a short query does not wait while a large command is applied.
func (c *Catalog) readAlone() *catalog.State {
	if !c.Leads() || !c.soleVoter() {
		return nil
	}
	now := c.fsm.published.Load()
	// A removed server or an earlier leader may have acknowledged entries that are not applied here yet.
	if now.applied.index < c.store.configurationIndex.Load() || now.applied.term < c.raft.CurrentTerm() {
		return nil
	}
	return now.state
}

var errBehind = errors.New(
	"the local catalog replica is behind the leader and did not catch up within " + callTimeout.String(),
)

// StateAt waits until this node has applied a Raft log index and returns the catalog state. If ctx ends first, it
// returns the newest state and the reason.
func (c *Catalog) StateAt(ctx context.Context, index uint64) (*catalog.State, error) {
	s, err := c.fsm.await(ctx, func(p *publishedState) bool { return p.state.Index() >= index })
	if err != nil {
		return c.View(), err
	}
	return s, nil
}

func readError(ctx context.Context, err error) error {
	switch {
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		return fault.Errorf(fault.DeadlineExceeded, "reading the catalog: %w", err)
	case errors.Is(context.Cause(ctx), context.Canceled):
		return fault.Errorf(fault.Canceled, "reading the catalog: %w", err)
	}
	return noAnswer(err)
}

func noAnswer(err error) error {
	return fault.Errorf(fault.Unavailable, "this node cannot read the newest state of the catalog: %w", err).
		WithHint("tarn status shows which nodes are down: start them")
}

// leaderlessTimeout is how long a catalog read waits if there is no Raft leader. Elections take less time. A node that
// is cut off from the voters then returns an error, so that its client can try another node.
const leaderlessTimeout = 5 * time.Second

// askIndex gets the read index for a linearizable read from the Raft leader.
func (c *Catalog) askIndex() (index uint64, err error) {
	ctx, cancel := context.WithTimeout(c.open, callTimeout)
	defer cancel()
	err = c.callLeader(ctx, leaderlessTimeout, func(ctx context.Context, leader string) (err error) {
		if leader == c.cfg.Node {
			index, err = c.ReadIndex(ctx)
		} else {
			index, err = c.cfg.Peers.ReadIndex(ctx, leader)
		}
		return err
	})
	return index, err
}

// ReadIndex returns a Raft log index that covers all commands acknowledged before the call: a node that has applied it
// may answer the read. Only the leader answers, after a majority of the voters has confirmed its leadership; other
// nodes return *NotLeader. Concurrent calls share one confirmation.
func (c *Catalog) ReadIndex(ctx context.Context) (uint64, error) {
	if !c.Leads() {
		return 0, c.notLeader()
	}
	return c.verified.wait(ctx)
}

// verifyIndex returns the read index for linearizable reads, after a majority of the voters has confirmed that this
// node still leads. The current Raft leader's log has all acknowledged entries.
func (c *Catalog) verifyIndex() (uint64, error) {
	now := c.lead.current()
	if !c.Leads() {
		return 0, c.notLeader()
	}
	var index uint64
	err := untilLeaderChanges(c.open, now, func(ctx context.Context) (err error) {
		index, err = c.confirmLeadership(ctx, c.raft.CurrentTerm())
		return err
	})
	if err != nil && now.Err() != nil {
		return 0, c.notLeader()
	}
	return index, err
}

// confirmLeadership is the ReadIndex algorithm of Raft: it notes the commit index, has a majority confirm the
// leadership after that, and waits until the index is applied.
func (c *Catalog) confirmLeadership(ctx context.Context, term uint64) (uint64, error) {
	if failpoint.On(failpoint.ReadUnverified) {
		return c.View().Index(), nil
	}
	if err := c.applyEarlier(ctx, term); err != nil {
		return 0, err
	}

	committed := c.raft.CommitIndex()
	probe := c.link.acks.newProbe()
	if err := c.awaitMajority(ctx, term, probe); err != nil {
		return 0, err
	}

	s, err := c.fsm.await(ctx, func(p *publishedState) bool { return p.applied.index >= committed })
	if err != nil {
		return 0, err
	}

	return s.Index(), nil
}

// applyEarlier waits until all Raft log entries of earlier terms are applied here. From then on the state machine sees
// every log entry, so its position can be compared with the commit index.
func (c *Catalog) applyEarlier(ctx context.Context, term uint64) error {
	caughtUp := func(p *publishedState) bool { return p.applied.term >= term }
	if !caughtUp(c.fsm.published.Load()) {
		go c.raft.Apply(barrier, 0)
	}
	_, err := c.fsm.await(ctx, caughtUp)
	return err
}

// awaitMajority waits until a majority of the voters has confirmed this node's leadership in this term.
func (c *Catalog) awaitMajority(ctx context.Context, term, probe uint64) error {
	for first := true; ; first = false {
		voters, err := c.voters()
		if err != nil {
			return err
		}
		n, news := c.link.acks.count(c.cfg.Node, voters, leaderAck{term, probe})
		if n > len(voters)/2 {
			return nil
		}
		if first {
			go c.raft.VerifyLeader() // sends heartbeats at once; acks counts the responses
		}
		select {
		case <-news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// voters returns the UUIDs of the voters in the newest Raft configuration.
func (c *Catalog) voters() ([]string, error) {
	f := c.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, err
	}
	var ids []string
	for _, s := range f.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids, nil
}
