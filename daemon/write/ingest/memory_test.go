package ingest

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/test/kit/testwrite"
	"golang.org/x/sync/errgroup"
)

// TestLoadsAreLimited, because each of them has open segments. One too many waits, and then gets
// an error.
func TestLoadsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := New(Config{Logger: slog.New(slog.DiscardHandler), Memory: 2 * minLoadMemory})
		defer g.Close()
		var last *share.Lease
		for range 2 {
			var err error
			last, err = g.enterLoad(t.Context())
			if err != nil {
				t.Fatal(err)
			}
		}
		if _, err := g.enterLoad(t.Context()); !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("a third load: %v; want %s", err, fault.Unavailable)
		}
		other, err := g.enterLoad(share.WithCaller(t.Context(), share.Caller{User: "bob"}))
		if err != nil {
			t.Fatalf("another user's load: %v", err)
		}
		other.Close()
		third := make(chan error)
		go func() {
			_, err := g.enterLoad(t.Context())
			third <- err
		}()
		synctest.Wait()
		last.Close()
		if err := <-third; err != nil {
			t.Errorf("a load that waits for another one to end: %v", err)
		}
	})
}

// TestLoadsShareLittleMemory runs several loads whose slices are larger than all memory. Each of
// them ends, because a load that waits for memory holds none that another one needs.
func TestLoadsShareLittleMemory(t *testing.T) {
	g, _ := newLoneIngester(t)
	g.memory = minLoadMemory
	g.slices = conform.NewMemory(minLoadMemory / 4)
	table, err := g.find(auth.AsNode(t.Context()), "t")
	if err != nil {
		t.Fatal(err)
	}
	const loads, batches, rows = 6, 3, 100_000
	batch := testwrite.Numbers(table.Schema, rows)
	var all errgroup.Group
	for range loads {
		all.Go(func() error {
			l, _, err := g.NewLoad(auth.AsNode(t.Context()), "t", "")
			if err != nil {
				return err
			}
			for range batches {
				if err := l.Write(t.Context(), batch, 0); err != nil {
					l.Abort()
					return err
				}
			}
			_, err = l.Commit()
			return err
		})
	}
	if err := all.Wait(); err != nil {
		t.Fatal(err)
	}

	now, err := g.find(auth.AsNode(t.Context()), "t")
	if err != nil {
		t.Fatal(err)
	}
	total := int64(0)
	for _, s := range now.Segments() {
		total += s.Rows
	}
	if total != loads*batches*rows {
		t.Errorf("the table has %d rows; want %d", total, loads*batches*rows)
	}
	if g.slices.Used() > 0 {
		t.Error("not all memory is free in the end")
	}
}
