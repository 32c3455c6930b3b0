package commit

import (
	"context"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
)

// TestUnknownOutcomeKeepsFiles fails the first attempts of a commit in different ways.
// The files of every commit that the catalog has must be on their disk at any time.
func TestUnknownOutcomeKeepsFiles(t *testing.T) {
	unknown := fault.Errorf(fault.OutcomeUnknown, "no answer")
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
			table := node.Table("t")
			b := array.NewInt64Builder(memory.DefaultAllocator)
			b.Append(7)
			s, err := g.Segments.Write(t.Context(), table, table.Origin(nil, nil), []arrow.RecordBatch{
				array.NewRecordBatch(table.Schema.Arrow(), []arrow.Array{b.NewArray()}, 1),
			}, tiering.ForData)
			if err != nil {
				t.Fatal(err)
			}
			cmd := catalog.CommitSegments{
				Txn: g.NewTxn(), Epoch: g.Segments.Epoch, Table: table.ID, SchemaID: table.Schema.ID,
				Segments: []catalog.Segment{s.Segment}, Stripes: []catalog.NewStripe{s.Stripe},
			}
			n := 0
			r, err := g.proposeUntilAnswered(t.Context(), cmd,
				func(ctx context.Context, cmd catalog.Command) (r catalog.Result, err error) {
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
				})
			late := tries[n-1].err == rejected // a rejection says nothing about the unanswered try before it
			if fault.IsCode(err, fault.OutcomeUnknown) != late || (!late && (err != nil || r.Err != nil)) ||
				n != len(tries) {
				t.Errorf("got %v, %v after %d tries; want it done after %d, with an unknown outcome: %v",
					err, r.Err, n, len(tries), late)
			}
			if late {
				_, _ = g.Catalog.Propose(t.Context(), catalog.Command{Change: &cmd}) // a try on its way comes late
			}
			g.checkCommitted(t, s.ID)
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
		got, err := g.Segments.Shards.HashLocal(t.Context(), m.Disk, catalog.SegmentFile(id), nil)
		if err != nil || got.Hash != at.Data[0].Hash {
			t.Errorf("the catalog counts on a file that is not there: got hash %q, %v; want %s",
				got.Hash, err, at.Data[0].Hash)
		}
	}
}
