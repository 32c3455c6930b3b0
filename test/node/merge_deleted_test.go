package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestChangeTheSameRows: statements that change the same rows run one after the other, also while rows are
// appended and merged.
func TestChangeTheSameRows(t *testing.T) {
	t.Parallel()
	r := testnode.StartMerging(t, 1, 16<<10)
	makeTable(t, r.Client)
	appendRows(r, 0, 100)
	const each = 10
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range each {
				result, err := r.Client.SQL(t.Context(), "UPDATE t SET x = x + 1000 WHERE x % 10 = 3")
				if err != nil {
					t.Error(err)
					return
				}
				for _, err := range result.Batches() {
					if err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	appendRows(r, 100, 140)
	wg.Wait()
	if got := firstRow(r, "SELECT count(*), count(DISTINCT x % 1000), min(x % 10) FROM t"); got != "[140 140 0]" {
		t.Errorf("got %s; want 140 different rows", got)
	}
	if got := firstRow(r, "SELECT min(x), max(x) FROM t WHERE x % 10 = 3 AND x % 1000 < 100"); got != "[40003 40093]" {
		t.Errorf("got %s; want rows that were changed 40 times", got)
	}
}

// TestRebuildWithoutDeletedRows loads the rows on a disk without checkpoints. Rows that were deleted stay deleted,
// whether a merge has left them out or not.
func TestRebuildWithoutDeletedRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 1, 16<<10)
		makeTable(t, r.Client)
		appendRows(r, 0, 400)
		untilMerged(r, 1)
		firstRow(r, "DELETE FROM t WHERE x % 10 = 3")
		firstRow(r, "DELETE FROM t WHERE x % 10 = 4")
		appendRows(r, 400, 800)
		firstRow(r, "DELETE FROM t WHERE x % 10 = 5")
		r.Stop()
		evictCatalogOf(r)
		r.RecoverFromDisks()
		testnode.LoadLaterRows(t, r.Client)
		got := firstRow(r, "SELECT count(*), count(DISTINCT x), sum(CASE WHEN x % 10 = 5 THEN 1 ELSE 0 END) FROM t")
		if got != "[640 640 0]" {
			t.Errorf("got %s; want 640 rows, each once", got)
		}
	})
}

// TestMergeCarriesDeletionsOver deletes rows while a merge runs: some rows, and all of one input. Others are deleted
// all the time. The merge is committed, and no deleted row comes back.
func TestMergeCarriesDeletionsOver(t *testing.T) {
	t.Parallel()
	for _, sorted := range [][]string{nil, {"x"}} {
		r := testnode.StartWithDisks(t, 1)
		_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
			Name:   "t",
			Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
			SortBy: sorted,
		})
		if err != nil {
			t.Fatal(err)
		}
		for first := range 10 { // x of one segment are between those of others
			var values []string
			for x := first; x < 200; x += 10 {
				values = append(values, fmt.Sprintf("(%d)", x))
			}
			firstRow(r, "INSERT INTO t VALUES "+strings.Join(values, ", "))
		}
		table := r.Table()
		job := &merge.Job{Table: table, Parts: []merge.Part{{Inputs: table.Segments()}}}

		cfg := r.Engine.MergeConfig(r.Engine.Ingester())
		open := cfg.Open
		var once sync.Once
		stop := make(chan struct{})
		var changes sync.WaitGroup
		cfg.Open = func(ctx context.Context, s *catalog.Segment) (*format.Reader, error) {
			once.Do(func() {
				firstRow(r, "DELETE FROM t WHERE x % 10 = 3 OR x < 10")
				changes.Go(func() {
					for n := 20; n < 100; n++ {
						select {
						case <-stop:
							return
						default:
							firstRow(r, fmt.Sprintf("DELETE FROM t WHERE x %% 100 = %d", n))
						}
					}
				})
			})
			return open(ctx, s)
		}
		done, err := merge.New(cfg).Run(t.Context(), job)
		close(stop)
		changes.Wait()
		if err != nil || done.Version == 0 {
			t.Fatalf("%v: the merge ended with %+v, %v; want a version", sorted, done, err)
		}

		firstRow(r, "DELETE FROM t WHERE x % 100 >= 20")
		if got := firstRow(r, "SELECT count(*), count(DISTINCT x), min(x), max(x) FROM t"); got != "[27 27 10 119]" {
			t.Errorf("%v: got %s; want the 27 rows that nobody has deleted", sorted, got)
		}
		if got := firstRow(r, "SELECT count(*) FROM t AS OF VERSION "+fmt.Sprint(table.Version)); got != "[200]" {
			t.Errorf("%v: the old version has %s rows; want 200", sorted, got)
		}
	}
}

// A statement holds a table while a merge holds its inputs, so each blocks the other's commit. The merge gives way at
// once.
func TestMergeGivesWayToStatement(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	makeTable(t, r.Client)
	firstRow(r, "INSERT INTO t VALUES (1), (2)")
	firstRow(r, "INSERT INTO t VALUES (3), (4)")
	table := r.Table()
	engine := r.Engine
	cfg := engine.MergeConfig(engine.Ingester())
	open := cfg.Open
	deleteRow := sync.OnceFunc(func() { firstRow(r, "DELETE FROM t WHERE x = 1") })
	var statement *conflict.Lease
	cfg.Open = func(ctx context.Context, s *catalog.Segment) (*format.Reader, error) {
		deleteRow()
		if isDeletionFile := table.Segment(s.ID) == nil; isDeletionFile && statement == nil {
			// it is read under the merge's hold
			statement = kit.Must(engine.Ingester().Leases.BlockMerges(ctx, table.ID, r.Table().Version))
		}
		return open(ctx, s)
	}
	done, err := merge.New(cfg).Run(t.Context(), &merge.Job{
		Table: table,
		Parts: []merge.Part{{Inputs: table.Segments()}},
	})
	if err != nil || done.Version != 0 || statement == nil {
		t.Fatalf("the merge ended with %+v, %v; want no version", done, err)
	}
	statement.Release(t.Context())
	next := &catalog.TakeTableLease{
		Table:    table.ID,
		ID:       "next",
		Blocks:   catalog.BlocksChanges,
		For:      time.Second,
		Segments: []catalog.SegmentID{table.SegmentAt(0).ID},
	}
	if _, err := engine.Catalog.Change(t.Context(), catalog.Command{Change: next}); err != nil {
		t.Errorf("the merge has kept its hold: %v", err)
	}
}

// TestBlockMerges: while a statement runs, the segments that it reads are not merged. Newer ones are, and its commit
// does not fail.
func TestBlockMerges(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartMerging(t, 1, 16<<10)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		load, _, err := r.Engine.Ingester().NewStatement(auth.AsNode(t.Context()), "t", wire.Sent{}, access.Write)
		if err != nil {
			t.Fatal(err)
		}
		if err := load.BlockMerges(t.Context()); err != nil {
			t.Fatal(err)
		}
		table := load.Table()

		appendRows(r, 50, 400)
		r.Until("newer segments to be merged", func(view *catalog.State) bool {
			return view.TableStore.MergedSince(table.ID, table.Version)
		})
		for _, s := range table.Segments() {
			if now, _ := r.Engine.Catalog.View().TableStore.Current(table.ID, s.ID); now == nil {
				t.Errorf("segment %s was merged, although a statement reads it", s.ID)
			}
		}
		if err := load.Delete([]int64{deletion.RowID(0, 3), deletion.RowID(1, 0)}); err != nil {
			t.Fatal(err)
		}
		if _, err := load.Commit(); err != nil {
			t.Errorf("the commit fails: %v", err)
		}

		untilMerged(r, 1)
		if got := firstRow(r, "SELECT count(*), count(DISTINCT x) FROM t"); got != "[398 398]" {
			t.Errorf("got %s; want 398 rows", got)
		}
		if held := r.Engine.Catalog.View().MergesBlockedUpTo(table.ID, time.Now()); held != 0 {
			t.Errorf("version %d is held after the commit", held)
		}
	})
}

// TestTransactionAfterMerges: merges replace the segments that transactions read, before these delete rows of them. A
// transaction deletes the right rows, and none that somebody else has deleted.
func TestTransactionAfterMerges(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		for _, sorted := range [][]string{nil, {"x"}} {
			r := testnode.StartMerging(t, 1, 16<<10)
			_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
				Name:   "t",
				Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
				SortBy: sorted,
			})
			if err != nil {
				t.Fatal(err)
			}
			appendRows(r, 0, 70)
			var open []*rpc.Transaction
			for range 3 {
				tx, err := r.Client.Begin(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				open = append(open, tx)
			}
			base := r.Table()
			firstRow(r, "DELETE FROM t WHERE x = 50")
			for last := range 3 { // merges of merged segments, too
				appendRows(r, 70+100*last, 170+100*last)
				untilMerged(r, 1)
			}
			if !r.Engine.Catalog.View().TableStore.MergedSince(base.ID, base.Version) {
				t.Fatal("nothing was merged")
			}

			change := func(tx *rpc.Transaction, where string) error {
				_, err := r.Client.SQL(tx.In(t.Context()), "DELETE FROM t WHERE "+where)
				return err
			}
			if err := change(open[0], "x % 10 = 3"); err != nil {
				t.Errorf("%v: rows that were merged: %v", sorted, err)
			}
			if err := change(open[1], "x = 50"); !fault.IsCode(err, fault.Conflict) {
				t.Errorf("%v: a row that was deleted before the merge: %v", sorted, err)
			}
			if err := change(open[2], "x = 24"); err != nil {
				t.Errorf("%v: another row: %v", sorted, err)
			}
			firstRow(r, "DELETE FROM t WHERE x = 24")
			if err := open[0].Commit(t.Context()); err != nil {
				t.Errorf("%v: %v", sorted, err)
			}
			if err := open[2].Commit(t.Context()); !fault.IsCode(err, fault.Conflict) {
				t.Errorf("%v: the commit of a row that was deleted meanwhile: %v", sorted, err)
			}
			got := firstRow(r,
				"SELECT count(*), sum(CASE WHEN x % 10 = 3 AND x < 70 OR x = 50 OR x = 24 THEN 1 ELSE 0 END) FROM t")
			if got != "[361 0]" {
				t.Errorf("%v: got %s; want 361 rows, and none that was deleted", sorted, got)
			}
		}
	})
}
