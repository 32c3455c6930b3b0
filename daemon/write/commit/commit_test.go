package commit

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testwrite"
	"github.com/tarnlake/tarn/tiering"
)

// TestCommitEndsWithContext ends the caller of a commit without an answer. The error must
// not be retryable, because the rows may be committed.
func TestCommitEndsWithContext(t *testing.T) {
	c, node := newCommitter(t)
	ctx, cancel := context.WithCancel(c.ctx)
	c.propose = func(context.Context, catalog.Command) (catalog.Result, error) {
		cancel()
		return catalog.Result{}, errNoAnswer
	}
	w, d := writeOneRow(c, node)
	if _, err := w.Propose(ctx, d.Command()); !fault.IsCode(err, fault.OutcomeUnknown) {
		t.Errorf("got %v; want %s", err, fault.OutcomeUnknown)
	}
	w.End()
	kit.WantEqual(t, "the file exists", exists(c, d.Stripes[0]), true)
}

var errNoAnswer = fault.Errorf(fault.OutcomeUnknown, "no answer")

// writeOneRow returns a write with one segment for the table t, and a draft that adds it.
func writeOneRow(c *Committer, node *testwrite.Node) (*Write, *Draft) {
	table := node.Table("t")
	w := c.Begin()
	d := c.NewDraft(table, "append")
	d.Add(kit.Must(w.WriteBatch(c.ctx, table, testwrite.Numbers(table.Schema, 1), tiering.ForData)))
	return w, d
}

func exists(c *Committer, st topology.NewStripe) bool {
	_, err := c.Segments.Shards.HashLocal(c.ctx, "d", topology.SegmentFile(st.ID), nil)
	return err == nil
}

// newCommitter returns the Committer of a node with one disk and the table t.
func newCommitter(t *testing.T) (*Committer, *testwrite.Node) {
	n := testwrite.Start(t)
	segments := segment.NewWriter(t.Context(), segment.Config{
		Catalog: n.Catalog,
		Shards:  n.Shards,
		Epoch:   n.Epoch,
		Logger:  n.Logger,
	})
	cfg := Config{Catalog: n.Catalog, Segments: segments, Logger: n.Logger, Open: n.Open}
	return New(auth.AsNode(t.Context()), cfg), n
}
