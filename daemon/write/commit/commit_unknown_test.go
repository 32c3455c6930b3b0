package commit

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// TestUnknownOutcomeKeepsFiles fails the first attempts of a commit in different ways.
// The files of every commit that the catalog has must be on their disk at any time.
func TestUnknownOutcomeKeepsFiles(t *testing.T) {
	unknown := errNoAnswer
	refused := fault.Errorf(fault.DiskFull, "no room for the entry")
	rejected := fault.Errorf(fault.Conflict, "durable on 1 disk")
	for name, tries := range map[string][]struct {
		made bool // the catalog gets it
		err  error
	}{
		"the answer gets lost":             {{true, unknown}, {true, nil}},
		"the command gets lost":            {{false, unknown}, {true, nil}},
		"lost answer, then refused":        {{true, unknown}, {false, refused}, {true, nil}},
		"lost command, then refused twice": {{false, unknown}, {false, refused}, {false, refused}, {true, nil}},
		"late command, rejected before":    {{false, unknown}, {false, rejected}},
	} {
		t.Run(name, func(t *testing.T) {
			g, node := newCommitter(t)
			w, d := writeOneRow(g, node)
			n := 0
			g.propose = func(ctx context.Context, cmd catalog.Command) (r catalog.Result, err error) {
				try := tries[n]
				n++
				if try.made {
					r, err = g.Catalog.Propose(ctx, cmd)
				}
				switch {
				case try.err == rejected:
					return catalog.Result{Err: rejected}, nil
				case try.err != nil:
					return catalog.Result{}, try.err
				}
				return r, err
			}
			r, err := w.Propose(g.ctx, d.Command())
			w.End()
			late := tries[n-1].err == rejected // a rejection says nothing about the unanswered try before it
			if fault.IsCode(err, fault.OutcomeUnknown) != late || (!late && (err != nil || r.Err != nil)) ||
				n != len(tries) {
				t.Errorf("got %v, %v after %d tries; want it done after %d, with an unknown outcome: %v",
					err, r.Err, n, len(tries), late)
			}
			if late {
				_, _ = g.Catalog.Propose(t.Context(), d.Command()) // a try on its way comes late
			}
			g.checkCommitted(t, d.Segments[0].ID)
		})
	}
}

// checkCommitted expects a segment in the catalog, and its file on the disk with the same
// content.
func (g *Committer) checkCommitted(t *testing.T, id catalog.SegmentID) {
	t.Helper()
	at, ok := g.Catalog.View().Topology.Locate(id)
	if !ok {
		t.Fatal("the catalog does not know the segment")
	}
	for _, m := range at.DataCopies() {
		got, err := g.Segments.Shards.HashLocal(t.Context(), m.Disk, topology.SegmentFile(id), nil)
		if err != nil || got.Hash != at.Data[0].Hash {
			t.Errorf("the catalog counts on a file that is not there: got hash %q, %v; want %s",
				got.Hash, err, at.Data[0].Hash)
		}
	}
}
