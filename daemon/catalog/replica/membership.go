package replica

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/internal/retry"
)

// Server is a node with a replica of the catalog.
type Server struct {
	Node  string // UUID
	Voter bool   // counts in elections and for commits; other servers only follow
}

// Servers returns the members of the newest Raft configuration that this node knows, in the order in which they were
// added. It is empty on a joining node that was not added yet.
func (c *Catalog) Servers() []Server {
	f := c.raft.GetConfiguration()
	if f.Error() != nil {
		return nil // Raft never returns an error here
	}
	return serversOf(f.Configuration())
}

// AddNode adds a node as a non-voting replica. An existing replica keeps its voting status. Start the node with
// Config.Join.
//
// All membership changes work alike. Only the leader accepts them; other nodes return *NotLeader and change nothing.
// The call returns when the change is committed, and repeating it is harmless. After fault.Unavailable the change may
// or may not have been made.
func (c *Catalog) AddNode(ctx context.Context, node string) error {
	if err := base.CheckText("node id", node, base.MaxIDBytes); err != nil {
		return err
	}
	return c.configure(ctx, func() raft.IndexFuture {
		return c.raft.AddNonvoter(raft.ServerID(node), raft.ServerAddress(node), 0, 0)
	})
}

// Promote makes a non-voting replica a Raft voter. It should have caught up (see Voters), because otherwise commits may
// wait for it.
func (c *Catalog) Promote(ctx context.Context, node string) error {
	if err := c.checkServer(node); err != nil {
		return err
	}
	return c.configure(ctx, func() raft.IndexFuture {
		return c.raft.AddVoter(raft.ServerID(node), raft.ServerAddress(node), 0, 0)
	})
}

// Demote makes a Raft voter a non-voting replica. The last voter cannot be demoted. A leader that demotes itself steps
// down.
func (c *Catalog) Demote(ctx context.Context, node string) error {
	if err := c.checkServer(node); err != nil {
		return err
	}
	return c.configure(ctx, func() raft.IndexFuture { return c.raft.DemoteVoter(raft.ServerID(node), 0, 0) })
}

// Remove removes a node from the Raft configuration. AddNode adds it again. The last voter cannot be removed.
func (c *Catalog) Remove(ctx context.Context, node string) error {
	return c.configure(ctx, func() raft.IndexFuture { return c.raft.RemoveServer(raft.ServerID(node), 0, 0) })
}

// checkServer rejects a node that is not in the Raft configuration.
func (c *Catalog) checkServer(node string) error {
	for _, s := range c.Servers() {
		if s.Node == node {
			return nil
		}
	}
	return fault.Errorf(fault.InvalidArgument, "node %s has no replica of the catalog", node).WithHint("tarn node list")
}

// configure makes one Raft membership change and waits for its commit.
func (c *Catalog) configure(ctx context.Context, change func() raft.IndexFuture) error {
	ctx, cancel := c.whileOpen(ctx)
	defer cancel()
	if !c.Leads() {
		return c.notLeader()
	}

	done := make(chan error, 1) // buffered, because the caller may stop waiting
	go func() { done <- change().Error() }()
	select {
	case err := <-done:
		return c.membershipError(err)
	case <-ctx.Done():
		return unknownOutcome(context.Cause(ctx))
	}
}

func (c *Catalog) membershipError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return c.notLeader()
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return unknownOutcome(err)
	}
	return fault.Errorf(fault.InvalidArgument, "the catalog's Raft membership cannot be changed: %w", err)
}

// TransferLeadership makes another voter the Raft leader, and returns when this node no longer leads. Proposals wait
// meanwhile. to is the new leader's UUID; if it is empty, the most up-to-date voter is chosen.
func (c *Catalog) TransferLeadership(ctx context.Context, to string) error {
	if !c.Leads() {
		return c.notLeader()
	}

	ctx, cancel := c.whileOpen(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() {
		err := c.transfer(to).Error()
		done <- err
		c.lead.signalChange() // Raft has rejected proposals meanwhile: send them again
		if err != nil {
			c.untilTransferEnds()
		}
	}()

	select {
	case err := <-done:
		if err != nil {
			return fault.Errorf(fault.Unavailable, "leadership of the catalog was not transferred: %w", err)
		}
		return nil
	case <-ctx.Done():
		return unknownOutcome(context.Cause(ctx))
	}
}

// untilTransferEnds resends pending proposals a few times after a failed leadership transfer, because Raft may reject
// them for up to ten more seconds. An entry that was accepted anyway takes effect only once.
func (c *Catalog) untilTransferEnds() {
	for _, wait := range []time.Duration{50 * time.Millisecond, time.Second, 10 * time.Second} {
		if retry.Sleep(c.open, wait) != nil {
			return
		}
		c.lead.signalChange()
	}
}

func (c *Catalog) transfer(to string) raft.Future {
	if to == "" {
		return c.raft.LeadershipTransfer()
	}
	return c.raft.LeadershipTransferToServer(raft.ServerID(to), raft.ServerAddress(to))
}
