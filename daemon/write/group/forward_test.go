package group

import (
	"context"
	"encoding/json"
	"io"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
)

// TestForward loses a forwarded append or its answer. The row is added once, and an error is definite only if the owner
// has answered.
func TestForward(t *testing.T) {
	for name, c := range map[string]struct {
		id               int64 // 0 exists
		arrives, answers bool
		want             fault.Code
	}{
		"answered":               {9, true, true, ""},
		"rejected":               {0, true, true, fault.KeyExists},
		"lost answer":            {9, true, false, ""},
		"lost request":           {9, false, false, ""},
		"lost request, rejected": {0, false, false, fault.OutcomeUnknown},
	} {
		t.Run(name, func(t *testing.T) {
			gr, table, node := newKeyedTable(t)
			g := gr.g
			calls := 0
			g.committer.Forwarder.Send = func(ctx context.Context, _ string, change []byte) (answer []byte, err error) {
				calls++
				if c.arrives {
					answer, err = g.Receive(ctx, change)
				}
				if !c.answers {
					return nil, io.EOF
				}
				return answer, err
			}

			id := wire.BatchID{Producer: "p", Seq: 1}
			_, _, err := g.Commit(t.Context(), table, &Request{Batch: keyedRows(table, 5, c.id), ID: id})
			if calls != 1 || ((err != nil || c.want != "") && !fault.IsCode(err, c.want)) {
				t.Errorf("%d calls, %v; want one, and %q", calls, err, c.want)
			}
			if now := node.Table(table.Name); now.Commit.TotalRows != 5+min(c.id, 1) {
				t.Errorf("the table has %d rows", now.Commit.TotalRows)
			}
			if avoided := g.committer.Forwarder.RemoteOwner(table.ID) == ""; avoided == c.answers {
				t.Errorf("the owner is avoided: %v", avoided)
			}
		})
	}
}

// TestLateForwardedUpsert delivers an upsert after its sender has committed it, and the catalog has forgotten its
// producer.
func TestLateForwardedUpsert(t *testing.T) {
	gr, table, node := newKeyedTable(t)
	g := gr.g
	var late []byte
	g.committer.Forwarder.Send = func(_ context.Context, _ string, change []byte) ([]byte, error) {
		late = change
		return nil, io.EOF
	}
	_, _, err := g.Commit(t.Context(), table, &Request{
		Mode:  wire.ModeUpsert,
		Batch: keyedRows(table, 5, 9),
		ID:    wire.BatchID{Producer: "late", Seq: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	node.ForgetProducers(table)

	var answer struct{ Error *fault.Error }
	kit.NoError(t, json.Unmarshal(kit.Must(g.Receive(t.Context(), late)), &answer))
	if answer.Error == nil || answer.Error.Code != fault.OutcomeUnknown {
		t.Errorf("got %v; want an unknown outcome, and no second commit", answer.Error)
	}
}

// TestForwardedStatementKeepsItsForm: the owner may run another release.
func TestForwardedStatementKeepsItsForm(t *testing.T) {
	s := Statement{SchemaID: 1, Operation: "update", Affected: 2, Deleted: map[catalog.SegmentID]*roaring.Bitmap{}}
	want := `{"schema":1,"operation":"update","affected":2,"keeps_keys":false}`
	kit.WantEqual(t, "the statement", string(kit.Must(json.Marshal(s))), want)
}
