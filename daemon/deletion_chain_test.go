package daemon

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

// createChained creates table t with the ids 36 to 39, in a segment with three deletion files. They are the versions 3 to 5.
func (r *testNode) createChained() {
	r.t.Helper()
	var values []string
	for id := range 40 {
		values = append(values, fmt.Sprintf("(%d, DATE '%s')", id, r.node.clock.Now().UTC().Format(time.DateOnly)))
	}
	r.query("CREATE TABLE t (x BIGINT, at DATE)")
	r.query("INSERT INTO t VALUES " + strings.Join(values, ", "))
	for _, end := range []int{30, 35, 36} {
		r.query(fmt.Sprint("DELETE FROM t WHERE x < ", end))
	}
	if files := r.table().SegmentAt(0).Files(); len(files) != 4 {
		r.t.Fatalf("the segment has the files %v; want three deletion files", files)
	}
}

// wantIDsFrom checks that a table has the ids from first to 39.
func (r *testNode) wantIDsFrom(table string, first int) {
	r.t.Helper()
	want := fmt.Sprint([]int{40 - first, first})
	if got := r.answerWith(wire.ArchivedRestore, "SELECT count(DISTINCT x), min(x) FROM "+table); got != want {
		r.t.Errorf("%s: got %s; want %s", table, got, want)
	}
}

// TestDeletionChainExpires: a base stays as long as a delta in any table needs it, and no longer.
func TestDeletionChainExpires(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.createChained()
	files := r.table().SegmentAt(0).Files()
	expireAfter := func(statement string, want int) {
		t.Helper()
		r.query(statement)
		r.stop()
		r.start()
		if _, err := client.Call(t.Context(), r.c, wire.ActionExpire, wire.Expire{All: true}); err != nil {
			t.Fatal(err)
		}
		if gone := slices.DeleteFunc(slices.Clone(files), r.node.engine.Catalog.View().TableStore.IsReferenced); len(gone) != want {
			t.Errorf("after %s: of the files %v, %v have expired; want %d", statement, files, gone, want)
		}
	}

	r.query("CREATE TABLE c CLONE t")
	expireAfter("RESTORE TABLE t TO VERSION AS OF 4", 0)
	r.wantIDsFrom("t", 35)
	expireAfter("TRUNCATE t", 0)
	r.wantIDsFrom("c", 36)
	expireAfter("DELETE FROM c WHERE x = 36", 2)
	r.wantIDsFrom("c", 37)
}

// TestDeletionChainCountsAsSpace: all reports of a table's size include its deletion files.
func TestDeletionChainCountsAsSpace(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.createChained()
	r.alter(wire.TableOptions{StoragePolicy: "hot; delete after 10 years"})
	table := wire.GetTable{Name: "t"}
	listed := mustCall(t, r.c, wire.ActionSegments, table).Segments[0]
	want := r.table().Bytes()
	if want <= listed.Bytes {
		t.Fatalf("the table has %d bytes, and its segment %d", want, listed.Bytes)
	}

	shares := mustCall(t, r.c, wire.ActionTierReport, wire.None{}).Shares
	for report, got := range map[string]any{
		"segment list":      listed.Bytes + listed.DeletionBytes,
		"system.tables":     execute(t, r.c, "SELECT bytes FROM system.tables WHERE name = 't'"),
		"system.partitions": execute(t, r.c, "SELECT bytes FROM system.partitions WHERE table_name = 't'"),
		"tier list":         mustCall(t, r.c, wire.ActionTiers, table).Places[0].Bytes,
		"tier report":       shares[slices.IndexFunc(shares, func(s wire.TierShare) bool { return s.Table == "t" })].Data,
	} {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: %v bytes; want %d", report, got, want)
		}
	}
}

func TestDeletionChainOnSecondSite(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.primary.createChained()
	s.step()
	s.second.wantIDsFrom("t", 36)
	s.step("DELETE FROM t WHERE x = 36")
	s.second.wantIDsFrom("t", 37)
	s.step("RESTORE TABLE t TO VERSION AS OF 4")
	s.second.wantIDsFrom("t", 35)
}

func TestDeletionChainIsArchived(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(2)
	r.start()
	r.addVault("tape")
	r.createChained()
	r.alter(wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
	f.passed.Store(int64(10 * 365 * 24 * time.Hour))
	r.untilArchived(4)
	r.wantIDsFrom("t", 36)
}

func TestDeletionChainWithoutCatalog(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.createChained()
	r.stop()
	r.evictCatalog()
	r.recoverFromDisks()
	loadLaterRows(t, r.c)
	r.wantIDsFrom("t", 36)
}
