package catalog

import (
	"bytes"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
)

func fence(id string, seq int64) Command {
	return Command{Change: &Fence{BatchID: wire.BatchID{Producer: id, Seq: seq}}}
}

func transactionWithID(id string) Command { return Command{Statement: id, Change: &Transaction{}} }

// restart replaces the state with its decoded Raft snapshot.
func (w *world) restart() {
	w.t.Helper()
	s, err := DecodeState(bytes.NewReader(encoded(w.t, w.s)))
	if err != nil {
		w.t.Fatal(err)
	}
	w.s = s
}

// TestFence: of a write and its fence, the earlier log entry wins.
func TestFence(t *testing.T) {
	w, e, table := withTable(t)
	n := uint32(0)
	for name, write := range map[string]func(id string) Command{
		"transaction": transactionWithID,
		"DDL": func(id string) Command {
			return Command{Statement: id, Change: createTable("t" + id).Change}
		},
		"rows": func(id string) Command {
			n++
			cmd := commitOf(e, table, n)
			cmd.Change.(*CommitSegments).Producers = []wire.BatchID{{Producer: id, Seq: 1}}
			return cmd
		},
	} {
		early := transport.NewID(testStart)
		late := transport.NewID(testStart)
		w.must(write(early))
		if !w.must(fence(early, 1)).Duplicate || w.must(fence(late, 1)).Duplicate {
			t.Errorf("%s: the fence reports the wrong outcome", name)
		}
		w.restart()
		if r := w.apply(write(late)); r.Err != ErrFenced {
			t.Errorf("%s after its fence: %v", name, r.Err)
		}
	}
	w.refuse(fence("an id without a time", 1), fault.OutcomeUnknown)
	w.refuse(fence(transport.NewID(testStart.AddDate(1, 0, 0)), 1), fault.OutcomeUnknown)
}

// TestEvictedFenceHolds: the number of fences is bounded, an evicted fence still holds, and a flood spares newer
// writes.
func TestEvictedFenceHolds(t *testing.T) {
	w := newWorld(t)
	fenceAt := func(now time.Time) Command {
		cmd := fence(transport.NewID(now), 0)
		cmd.Time = now
		return cmd
	}
	first := transport.NewID(testStart)
	w.must(fence(first, 0))
	for range maxFences - 1 {
		w.must(fenceAt(testStart.Add(time.Minute)))
	}
	if r := w.apply(fenceAt(testStart.Add(time.Minute))); r.Err == nil || r.Err.Code != fault.OutcomeUnknown {
		t.Errorf("a fence that would evict a recent one: %v", r.Err)
	}

	w.must(fenceAt(testStart.Add(2 * keepFences)))
	w.restart()
	if _, kept := w.s.fences.Get(first); kept || w.s.fences.Len() != maxFences {
		t.Errorf("%d fences, the first among them: %v", w.s.fences.Len(), kept)
	}
	if r := w.apply(transactionWithID(first)); r.Err != ErrFenced {
		t.Errorf("a commit after its fence was evicted: %v", r.Err)
	}
	w.must(transactionWithID(transport.NewID(testStart.Add(time.Second))))
}

// TestForgottenCommitIsUnknown: a commit whose record was evicted is never reported as failed.
func TestForgottenCommitIsUnknown(t *testing.T) {
	w := newWorld(t)
	first := transport.NewID(w.s.Time())
	w.must(transactionWithID(first))
	for range statementWindow {
		w.must(transactionWithID(transport.NewID(w.s.Time())))
	}
	w.restart()
	if r := w.apply(fence(first, 0)); r.Err == nil || r.Err.Code != fault.OutcomeUnknown {
		t.Errorf("got %+v; want an unknown outcome", r)
	}
	w.must(fence(transport.NewID(w.s.Time()), 0))
}
