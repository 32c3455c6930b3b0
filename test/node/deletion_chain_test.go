package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// createChained creates table t with the ids 36 to 39, in a segment with three deletion files. They are the versions 3
// to 5.
func createChained(r *testnode.Node) {
	r.T.Helper()
	var values []string
	for id := range 40 {
		values = append(values, fmt.Sprintf("(%d, DATE '%s')", id, r.Clock.Now().UTC().Format(time.DateOnly)))
	}
	r.Query("CREATE TABLE t (x BIGINT, at DATE)")
	r.Query("INSERT INTO t VALUES " + strings.Join(values, ", "))
	for _, end := range []int{30, 35, 36} {
		r.Query(fmt.Sprint("DELETE FROM t WHERE x < ", end))
	}
	if files := r.Table().SegmentAt(0).Files(); len(files) != 4 {
		r.T.Fatalf("the segment has the files %v; want three deletion files", files)
	}
}

// wantIDsFrom checks that a table has the ids from first to 39.
func wantIDsFrom(r *testnode.Node, table string, first int) {
	r.T.Helper()
	want := fmt.Sprint([]int{40 - first, first})
	if got := answerWith(r, wire.ArchivedRestore, "SELECT count(DISTINCT x), min(x) FROM "+table); got != want {
		r.T.Errorf("%s: got %s; want %s", table, got, want)
	}
}

// TestDeletionChainExpires: a base stays as long as a delta in any table needs it, and no longer.
func TestDeletionChainExpires(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	createChained(r)
	files := r.Table().SegmentAt(0).Files()
	expireAfter := func(statement string, want int) {
		t.Helper()
		r.Query(statement)
		r.Stop()
		r.Start()
		if _, err := rpc.Call(t.Context(), r.Client, wire.ActionExpire, wire.Expire{All: true}); err != nil {
			t.Fatal(err)
		}
		gone := slices.DeleteFunc(slices.Clone(files), r.Engine.Catalog.View().TableStore.IsReferenced)
		if len(gone) != want {
			t.Errorf("after %s: of the files %v, %v have expired; want %d", statement, files, gone, want)
		}
	}

	r.Query("CREATE TABLE c CLONE t")
	expireAfter("RESTORE TABLE t TO VERSION AS OF 4", 0)
	wantIDsFrom(r, "t", 35)
	expireAfter("TRUNCATE t", 0)
	wantIDsFrom(r, "c", 36)
	expireAfter("DELETE FROM c WHERE x = 36", 2)
	wantIDsFrom(r, "c", 37)
}

// TestDeletionChainCountsAsSpace: all reports of a table's size include its deletion files.
func TestDeletionChainCountsAsSpace(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	createChained(r)
	alterOptions(r, wire.TableOptions{StoragePolicy: "hot; delete after 10 years"})
	table := wire.GetTable{Name: "t"}
	listed := testnode.Call(t, r.Client, wire.ActionSegments, table).Segments[0]
	want := r.Table().Bytes()
	if want <= listed.Bytes {
		t.Fatalf("the table has %d bytes, and its segment %d", want, listed.Bytes)
	}

	shares := testnode.Call(t, r.Client, wire.ActionTierReport, wire.None{}).Shares
	for report, got := range map[string]any{
		"segment list":  listed.Bytes + listed.DeletionBytes,
		"system.tables": testnode.Execute(t, r.Client, "SELECT bytes FROM system.tables WHERE name = 't'"),
		"system.partitions": testnode.Execute(t, r.Client,
			"SELECT bytes FROM system.partitions WHERE table_name = 't'"),
		"tier list": testnode.Call(t, r.Client, wire.ActionTiers, table).Places[0].Bytes,
		"tier report": shares[slices.IndexFunc(
			shares, func(s wire.TierShare) bool { return s.Table == "t" },
		)].Data,
	} {
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: %v bytes; want %d", report, got, want)
		}
	}
}

func TestDeletionChainOnSecondSite(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	createChained(s.primary)
	s.step()
	wantIDsFrom(s.second, "t", 36)
	s.step("DELETE FROM t WHERE x = 36")
	wantIDsFrom(s.second, "t", 37)
	s.step("RESTORE TABLE t TO VERSION AS OF 4")
	wantIDsFrom(s.second, "t", 35)
}

func TestDeletionChainIsArchived(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
		r.AddDisks(2)
		r.Start()
		r.AddVault("tape")
		createChained(r)
		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 1 year, then vault tape"})
		passTime(r, f, 10*365*24*time.Hour)
		untilArchived(r, 4)
		wantIDsFrom(r, "t", 36)
	})
}

func TestDeletionChainWithoutCatalog(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	createChained(r)
	r.Stop()
	evictCatalogOf(r)
	r.RecoverFromDisks()
	testnode.LoadLaterRows(t, r.Client)
	wantIDsFrom(r, "t", 36)
}
