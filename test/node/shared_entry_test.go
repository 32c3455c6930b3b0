package node_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// entryCounts counts the commands of a Raft log by their names.
type entryCounts struct {
	last          uint64 // the newest index that is counted
	alone, shared map[string]int
}

// update must be called often, because test nodes compact their logs early.
func (e *entryCounts) update(c *replica.Catalog) {
	newest := c.View().Index()
	for _, entry := range kit.Must(c.Entries(e.last, newest)) {
		cmd := kit.Must(catalog.DecodeCommand(entry.Command))
		shared, isShared := cmd.Change.(*catalog.SharedEntry)
		if !isShared {
			e.alone[cmd.Name()]++
			continue
		}
		for _, nested := range shared.Commands {
			e.shared[nested.Name()]++
		}
	}
	e.last = newest
}

// TestBackgroundWorkSharesEntries writes steadily, in virtual time, to a table with a feed and a view. Their commits
// are transactions, and may come from any node.
func TestBackgroundWorkSharesEntries(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		admin := c.Dial(0)
		testnode.RunScript(t, admin, `CREATE TABLE t (id BIGINT, shop BIGINT) WITH (changes = '1 day');
			CREATE MATERIALIZED VIEW v AS SELECT shop, count(*) AS n FROM t GROUP BY shop;
			INSERT INTO t VALUES (0, 0);
			INSERT INTO t VALUES (0, 0)`)

		node := c.Nodes[0].Engine.Catalog
		counts := entryCounts{last: node.View().Index(), alone: map[string]int{}, shared: map[string]int{}}
		writes := 2
		for counts.alone["forget_shards"]+counts.shared["forget_shards"] == 0 || writes < 50 {
			testnode.Execute(t, admin, "INSERT INTO t VALUES (%d, 0)", writes)
			writes++
			counts.update(node)
			time.Sleep(70 * time.Millisecond)
		}
		t.Logf("%d writes; alone: %v; in shared entries: %v", writes, counts.alone, counts.shared)

		for _, name := range []string{"transaction", "forget_shards"} {
			if counts.alone[name] > 0 || counts.shared[name] == 0 {
				t.Errorf("%s: %d entries of its own, and %d in shared entries; want only the latter",
					name, counts.alone[name], counts.shared[name])
			}
		}
		if ends := counts.alone["end_table_lease"] + counts.shared["end_table_lease"]; ends > 0 {
			t.Errorf("%d commands only end a lease; the view's commit should do that", ends)
		}
		testnode.WantSQL(t, admin, "SELECT count(*) FROM t$changes", fmt.Sprint(writes))
		testnode.WantSQL(t, admin, "SELECT n FROM v", fmt.Sprint(writes))
	})
}
