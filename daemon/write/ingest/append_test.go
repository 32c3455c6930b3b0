package ingest

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
)

// TestForgottenProducer expects an error for the retry of a batch whose producer was
// forgotten, because it might be a duplicate.
func TestForgottenProducer(t *testing.T) {
	g, node := newLoneIngester(t)
	table, err := g.find(auth.AsNode(t.Context()), "t")
	if err != nil {
		t.Fatal(err)
	}
	node.ForgetProducers(table)
	b := array.NewInt64Builder(memory.DefaultAllocator)
	b.Append(7)
	batch := array.NewRecordBatch(table.Schema.Arrow(), []arrow.Array{b.NewArray()}, 1)
	for name, try := range map[string]struct {
		producer  string
		waited    time.Duration
		code      fault.Code
		duplicate bool
	}{
		"forgotten":         {"p0", time.Hour, fault.OutcomeUnknown, false},
		"remembered":        {"p10000", time.Hour, "", true},
		"sent a first time": {"new", 0, "", false},
	} {
		r, err := g.AppendRetry(
			auth.AsNode(t.Context()), "t", batch, wire.BatchID{Producer: try.producer, Seq: 1}, try.waited,
		)
		if r.Duplicate != try.duplicate || ((err != nil || try.code != "") && !fault.IsCode(err, try.code)) {
			t.Errorf("%s: got %+v, %v; want duplicate %v, error %q", name, r, err, try.duplicate, try.code)
		}
	}
	if _, err := g.AppendRetry(
		auth.AsNode(t.Context()), "t", batch, wire.BatchID{Producer: "new", Seq: 1}, time.Hour,
	); err != nil {
		t.Errorf("again: %v; want its receipt", err)
	}
	if now, err := g.find(auth.AsNode(t.Context()), "t"); err != nil || len(now.Segments()) != 1 {
		t.Errorf("the table has segments %+v, %v; want one", now, err)
	}
}
