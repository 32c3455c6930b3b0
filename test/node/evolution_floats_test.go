package node_test

import (
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestDecimalsThatBecameDoubleStayReadable has printed floats, which no zone map proves, and a deleted row that is not
// exact in a DOUBLE.
func TestDecimalsThatBecameDoubleStayReadable(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE t (id INT PRIMARY KEY, v DECIMAL(38,20) INFERRED DEFAULT 2.5) WITH (changes = '1 day');
		INSERT INTO t VALUES (1, '0.30000000000000004'), (2, '0.12345678901234567891'), (3, '10.25')`)
	inexact := r.VersionOf("t")
	testnode.WantRefusal(t, r.Client, "ALTER TABLE t ALTER v TYPE DOUBLE", "it would be rounded")
	r.Query("DELETE FROM t WHERE id = 2")

	kit.NoError(t, loadJSON(r, load.Options{Evolve: true}, `{"id":4,"v":1e-300}`, `{"id":5}`))
	r.Query("UPDATE t SET id = 6 WHERE v = 10.25")
	const all = "1|0.30000000000000004 4|1e-300 5|2.5 6|10.25"
	r.Want("SELECT id, v FROM t ORDER BY id", all)
	r.Want("SELECT id FROM t WHERE v > 0.3 AND v < 1", "1")
	r.Want("SELECT count(v) FROM t$changes WHERE id = 2 AND v > 0.12", "2")

	rollback := wire.RollbackTable{Name: "t", To: expr.At{Version: inexact}}
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionRollback, rollback)
	r.WantCode(err, fault.InvalidArgument)

	(&widening{Node: r, name: "t"}).mergeAll()
	r.Want("SELECT id, v FROM t ORDER BY id", all)
}

func TestDecimalKeysBecomeDoubleOnlyIfTheyStayDistinct(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	r.RunAll(`CREATE TABLE long (v DECIMAL(38,17) PRIMARY KEY);
		INSERT INTO long VALUES ('0.1'), ('0.10000000000000001');
		CREATE TABLE parts (v DECIMAL(18,3)) PARTITION BY (v); INSERT INTO parts VALUES (0.1);
		CREATE TABLE t (v DECIMAL(18,3) PRIMARY KEY, n INT); INSERT INTO t VALUES (0.1, 1), (2.55, 1)`)
	testnode.WantRefusal(t, r.Client, "ALTER TABLE long ALTER v TYPE DOUBLE", "primary key")
	r.Query("ALTER TABLE parts ALTER v TYPE DOUBLE") // in a rewrite
	r.Want("SELECT count(*) FROM parts WHERE v < 0.2", "1")

	r.RunAll("ALTER TABLE t ALTER v TYPE DOUBLE; INSERT OR REPLACE INTO t VALUES (2.55, 2)")
	r.Want("SELECT v, n FROM t ORDER BY v", "0.1|1 2.55|2")
}
