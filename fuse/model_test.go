package fuse

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestCatalogFollowsChanges compares a catalog that applies changes with one that lists everything, on a real node.
func TestCatalogFollowsChanges(t *testing.T) {
	t.Parallel()
	c := testnode.Start(t, daemon.Config{MergeTarget: 4 << 10}).Client

	random := rand.New(rand.NewPCG(1, 2))
	follower := newCatalogCache(t.Context(), c, 0, time.Now)
	var before []string
	for step := range 120 {
		for range 1 + random.IntN(3) {
			changeRandomly(t, c, random)
		}

		start, _ := c.Watch(t.Context(), wire.Cursor{})
		got := allPaths(t, follower)
		want := allPaths(t, newCatalogCache(t.Context(), c, 0, time.Now))
		if merged, _ := c.Watch(t.Context(), start.Cursor); len(merged.Tables) == 0 && !slices.Equal(got, want) {
			t.Fatalf("step %d: got %q; want %q", step, got, want)
		}
		for _, path := range before {
			if !follower.findCached(strings.Split(path[1:], "/")).ok() {
				t.Fatalf("step %d: %s has no lease", step, path)
			}
		}
		before = got
	}
	if len(follower.removed) < 100 {
		t.Errorf("only %d entries were ever removed", len(follower.removed))
	}
}

// changeRandomly tries a random change of a random table. It may fail, for example because the table does not exist.
func changeRandomly(t *testing.T, c *rpc.Client, random *rand.Rand) {
	name := fmt.Sprint("t", random.IntN(3))
	run := func(text string) {
		digit := func() string { return fmt.Sprint(random.IntN(3)) }
		result, err := c.SQL(t.Context(), strings.NewReplacer("$t", name, "$a", digit(), "$b", digit()).Replace(text))
		if err == nil {
			for range result.Batches() {
			}
		}
	}

	statements := []string{
		"DELETE FROM $t WHERE id = $a", "DELETE FROM $t WHERE p = $a", "UPDATE $t SET id = $a WHERE id = $b",
		"TRUNCATE $t", "ALTER TABLE $t ADD c$a$b INT", "ALTER TABLE $t RENAME TO t$a", "DROP TABLE $t",
		"UNDROP TABLE $t", "CREATE TABLE $t CLONE t$a",
	}
	switch n := random.IntN(20); {
	case n < len(statements):
		run(statements[n])
	case n == 9:
		_, _ = rpc.Call(t.Context(), c, wire.ActionExpire, wire.Expire{Table: name})
	case n < 12:
		info, _ := c.Table(t.Context(), name, expr.At{})
		_, _ = c.RollbackTable(t.Context(), name, expr.At{Version: info.Version - 1 - random.Int64N(3)})
	default:
		run("CREATE TABLE IF NOT EXISTS $t (id INT, p INT, q INT) PARTITION BY (p, q)")
		run("INSERT INTO $t (id, p, q) VALUES (0, $a, $b), (1, $a, $b), (2, $a, $b), (0, $b, 0)")
	}
}

// allPaths returns the sorted paths of all directories and parts.
func allPaths(t *testing.T, c *catalogCache) []string {
	l, err := c.list(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	all := removedEntries{}
	for _, dir := range l.Dirs() {
		tb, err := c.table(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		all.addMissing("/"+dir, treeEntry{folder: tb.root}, treeEntry{})
	}
	return slices.Sorted(maps.Keys(all))
}

func TestCommitSharesOtherPartitions(t *testing.T) {
	l := shopLake()
	c := newCatalogCache(t.Context(), l, 0, time.Now)
	before, _ := c.find(t.Context(), "/orders/country_part=_SE")
	segments := l.tables["orders"].segments
	l.add("orders", 1, segments[len(segments)-1].Partition...)
	if after, err := c.find(t.Context(), "/orders/country_part=_SE"); err != nil || after != before {
		t.Errorf("a commit to another partition rebuilt the directory: %v", err)
	}
}

func TestListingExchangesNames(t *testing.T) {
	l, _ := new(tableListing).apply(
		wire.Changes{Reset: true, Tables: []wire.TableInfo{{ID: "1", Name: "a"}, {ID: "2", Name: "b"}}}, epoch,
	)
	next, _ := l.apply(
		wire.Changes{Tables: []wire.TableInfo{{ID: "1", Name: "b"}, {ID: "2", Name: "a"}}, Removed: []string{"3"}},
		epoch,
	)
	if got := l.Table("a").ID + next.Table("a").ID + next.Table("b").ID; got != "121" {
		t.Errorf("got the ids %s; want 121", got)
	}
}
