package replica

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// A large command keeps other commands waiting only while its last part is applied:
//
//	parts of x             each is stored
//	an empty part of y     from here on, spills take small steps; see catalog.State.Spill
//	the last part of x     applies the command
//	empty parts of y       each spills a step of the new entries
//	the last part of y     ends that
//
// See docs/internals/writes.md#large-commits.

// maxSpillSteps bounds the wait of a large command's proposer, if others keep adding entries.
const maxSpillSteps = 1000

// proposeParts proposes a catalog command in chunks, because it is too large for one Raft log entry.
func (c *Catalog) proposeParts(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	if err := c.checkGates(ctx, cmd); err != nil {
		return catalog.Result{}, err
	}
	r, err := c.sendParts(ctx, cmd)
	if r.Err == catalog.ErrPartsLost { // each purge drops them once
		return c.sendParts(ctx, cmd)
	}
	return r, err
}

func (c *Catalog) sendParts(ctx context.Context, cmd catalog.Command) (r catalog.Result, err error) {
	id := c.newProposal().ID
	parts, err := cmd.Parts(id, c.View().Protocol())
	if err != nil {
		return r, err
	}

	spill := c.newProposal().ID
	defer c.finishSpill(ctx, spill)
	for _, p := range slices.Insert(parts, len(parts)-1, emptyPart(spill)) {
		r, err = c.proposeWhole(ctx, p)
		if err != nil {
			go c.discardParts(id)
			return r, err
		}
		if r.Err != nil {
			return r, nil
		}
	}
	return r, nil
}

// finishSpill proposes empty parts until the entries of a large command are in manifests. After a failure, the next
// command spills the rest.
func (c *Catalog) finishSpill(ctx context.Context, id string) {
	for range maxSpillSteps {
		if c.View().Unspilled() <= c.fsm.spillAfter/16 { // the trees share entries, so the last one frees them
			break
		}
		if _, err := c.proposeWhole(ctx, emptyPart(id)); err != nil {
			break
		}
	}
	go c.discardParts(id)
}

// spillAfterCommand returns the state to keep after a command.
func (f *catalogFSM) spillAfterCommand(s *catalog.State, cmd catalog.Command) *catalog.State {
	part, isPart := cmd.Change.(*catalog.CommandPart)
	switch {
	case isPart && part.IsPacked: // the others have waited long enough
		return s
	case isPart && len(part.Bytes) == 0:
		return s.Spill(f.manifests.Store, f.spillAfter/16+1)
	}
	return s.Spill(f.manifests.Store, f.spillAfter)
}

func emptyPart(of string) catalog.Command {
	return catalog.Command{Change: &catalog.CommandPart{Of: of}}
}

// discardParts frees the memory of an incomplete command on all nodes, with an empty last part. If that fails, the
// parts expire.
func (c *Catalog) discardParts(of string) {
	_, _ = c.proposeWhole(c.open, catalog.Command{Change: &catalog.CommandPart{Of: of, Last: true}})
}

// entryCopies is how often the entries of a commit are in memory at its end: the writer's, the decoded ones, those that
// they replace, and their encodings.
const entryCopies = 4

// HoldEntries accounts for the memory of segment entries that are not committed yet. A negative number releases it.
func (c *Catalog) HoldEntries(bytes int64) {
	c.uncommittedBytes.Add(bytes)
	if c.cfg.Borrow != nil && bytes != 0 {
		c.cfg.Borrow(entryCopies * bytes)
	}
}

// UncommittedBytes returns the memory of the segment entries that this node's loads and transactions hold.
func (c *Catalog) UncommittedBytes() int64 { return c.uncommittedBytes.Load() }
