package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// Raft commits an entry of a sole voter as soon as one disk has it. So a sole voter acknowledges a command only when a
// learner has it too (learners.go), or else a second device (journal.go). See docs/internals/backup.md#the-second-copy.

// ErrNoSecondDevice means that a node has no device for a second copy of its commits. That is not a failure.
var ErrNoSecondDevice = errors.New("the node has no second device")

// ErrNoSecondCopy is part of the errors of a sole voter whose places for a second copy have all failed.
var ErrNoSecondCopy = errors.New("the only voter cannot store a second copy of the commit")

// UseSecondDevice sets the function that returns when a second device has all commands up to an applied index. It may
// return ErrNoSecondDevice.
func (c *Catalog) UseSecondDevice(save func(index uint64) error) { c.saveOnDevice.Store(&save) }

// IsSoleVoter reports whether this node is the only voter. Other nodes may be learners.
func (c *Catalog) IsSoleVoter() bool {
	_, isSole := c.ownLearners()
	return isSole
}

// ownLearners returns the other servers if this node is the only voter.
func (c *Catalog) ownLearners() (nodes []string, isSoleVoter bool) {
	for _, s := range c.Servers() {
		switch {
		case s.Voter != (s.Node == c.cfg.Node):
			return nil, false
		case s.Voter:
			isSoleVoter = true
		default:
			nodes = append(nodes, s.Node)
		}
	}
	return nodes, isSoleVoter
}

// hasStorageNode reports whether one of the nodes has registered, and was not evicted. A node that is still joining
// does not count, because its first snapshot may take minutes.
func (c *Catalog) hasStorageNode(nodes []string) bool {
	return len(nodes) > 0 && slices.ContainsFunc(c.View().Topology.Disks(), func(d *topology.Disk) bool {
		return d.State != topology.DiskLost && slices.Contains(nodes, d.Node)
	})
}

// LacksSecondNode reports whether this node is the only voter, and none of the cluster's other nodes receives its log.
func (c *Catalog) LacksSecondNode() bool {
	nodes, _ := c.ownLearners()
	_, isLive, _ := c.link.learners.progress(nodes, c.raft.CurrentTerm())
	return !isLive && c.hasStorageNode(nodes)
}

// awaitSecondCopy returns nil when the applied state survives the loss of this node's directory, or if the cluster has
// no place for a second copy.
func (c *Catalog) awaitSecondCopy(ctx context.Context, waitsForReturn bool) error {
	nodes, isSoleVoter := c.ownLearners()
	if !isSoleVoter {
		return nil
	}

	index := c.View().Index()
	var failure error
	if c.hasStorageNode(nodes) {
		if c.link.learners.await(ctx, nodes, logPosition{index, c.raft.CurrentTerm()}, waitsForReturn) {
			return nil
		}
		failure = errors.New("no other node receives its log")
	}

	save := c.saveOnDevice.Load()
	if save == nil {
		return failure
	}
	if err := (*save)(index); !errors.Is(err, ErrNoSecondDevice) {
		return err
	}
	return failure
}

// proposeWithSecondCopy is Propose outside a transaction.
func (c *Catalog) proposeWithSecondCopy(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	needsCopy := !cmd.AllowedWithOneCopy()
	if needsCopy {
		if err := c.awaitSecondCopy(ctx, true /* waitsForReturn */); err != nil {
			waitFor(ctx, c.open, maxPause) // a committer in doubt repeats its proposal at once
			return catalog.Result{}, noSecondCopy(fault.Unavailable, "nothing was changed", err)
		}
	}

	r, err := c.proposeCommand(ctx, cmd)
	if err != nil || r.Err != nil {
		return r, err
	}
	if _, isFence := cmd.Change.(*catalog.Fence); isFence && r.Duplicate {
		needsCopy = true // its result acknowledges the write that it has found
	}
	if err := c.awaitSecondCopy(ctx, needsCopy); err != nil && needsCopy {
		return catalog.Result{}, noSecondCopy(fault.OutcomeUnknown, "the outcome is unknown", err)
	}
	return r, nil
}

// ConfirmDuplicate must succeed before a retry is acknowledged because the catalog has its first attempt. That attempt
// may have been applied without a second copy; the error is then fault.OutcomeUnknown.
func (c *Catalog) ConfirmDuplicate(ctx context.Context) error {
	if err := c.awaitSecondCopy(ctx, true /* waitsForReturn */); err != nil {
		return noSecondCopy(fault.OutcomeUnknown, "the outcome is unknown", err)
	}
	return nil
}

func noSecondCopy(code fault.Code, outcome string, cause error) error {
	return fault.Errorf(code, "%w, so %s: %v", ErrNoSecondCopy, outcome, cause).
		WithHint("tarn status names the node or disk: bring it back, or evict it")
}

// holdBack delays the publication of an entry until a live learner has it, so that readers see no commit that would be
// lost with this node.
func (c *Catalog) holdBack(index uint64) {
	if c.cfg.solo {
		return
	}
	<-c.Manifests.started // c.raft is set
	if nodes, _ := c.ownLearners(); len(nodes) > 0 {
		c.link.learners.await(c.open, nodes, logPosition{index, c.raft.CurrentTerm()}, false /* waitsForReturn */)
	}
}
