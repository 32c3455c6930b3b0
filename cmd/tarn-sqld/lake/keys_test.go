package lake

import (
	"fmt"
	"io"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestTargetIsReadByJoinKeys runs the queries of DML statements, and counts the rows that pass the filter of the
// target's scan.
func TestTargetIsReadByJoinKeys(t *testing.T) {
	t.Parallel()
	c := testnode.Start(t, daemon.Config{}).Client
	db, err := duck.Open(duck.Options{MemoryBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	const all = 100
	row := func(i int) string {
		return fmt.Sprintf("(%d, 'k%[1]d', '%08[1]d-0000-4000-8000-000000000000', '%d-01-01')", i, 1900+i)
	}
	rows := "(1000000000000, NULL, 'f0000000-0000-4000-8000-000000000000', NULL)"
	for i := 1; i < all; i++ {
		rows += ", " + row(i)
	}
	for _, text := range []string{
		"CREATE TABLE t (id BIGINT PRIMARY KEY, name VARCHAR, u UUID, d DATE)", "INSERT INTO t VALUES " + rows,
		"CREATE TABLE s (id INTEGER, name VARCHAR, u UUID, d DATE)",
		"INSERT INTO s VALUES (NULL, NULL, NULL, NULL), " + row(7) + ", " + row(9),
		"CREATE TABLE far (id BIGINT, name VARCHAR)", "INSERT INTO far VALUES (1, 'K1'), (1000000000000, NULL)",
	} {
		if _, err := c.SQL(t.Context(), text); err != nil {
			t.Fatal(err)
		}
	}

	const matched = " WHEN MATCHED THEN DELETE"
	for text, want := range map[string][2]int64{ // affected and scanned rows
		"MERGE INTO t USING s ON t.id = s.id" + matched:                                                    {2, 2},
		"MERGE INTO t USING s USING (name)" + matched + " WHEN NOT MATCHED THEN INSERT":                    {3, 2},
		"MERGE INTO t USING s USING (u)" + matched:                                                         {2, 2},
		"MERGE INTO t USING s USING (d)" + matched:                                                         {2, 2},
		"MERGE INTO t USING far USING (id)" + matched:                                                      {2, 2},
		"MERGE INTO t USING (VALUES (3), (NULL), (4)) v(id) USING (id)" + matched:                          {2, 2},
		"MERGE INTO t USING (SELECT 'k3' AS name) v USING (name)" + matched:                                {1, 1},
		"DELETE FROM t USING (VALUES ('f0000000-0000-4000-8000-000000000000'::UUID)) v(u) WHERE t.u = v.u": {1, 1},
		"DELETE FROM t USING s WHERE t.id = s.id":                                                          {2, 2},
		"DELETE FROM t WHERE id IN (SELECT id FROM s)":                                                     {2, 2},
		"DELETE FROM t WHERE EXISTS (FROM s WHERE s.name = t.name)":                                        {2, 2},
		"DELETE FROM t WHERE id IN (SELECT unnest([1, 2, NULL]))":                                          {2, 2},
		"DELETE FROM t USING unnest(['k1', 'k2']) v(k) WHERE name = k":                                     {2, 2},

		"MERGE INTO t USING s USING (id) WHEN NOT MATCHED BY SOURCE THEN DELETE": {all - 2, all},
		"MERGE INTO t USING s ON t.name IS NOT DISTINCT FROM s.name" +
			matched: {3, all},
		"MERGE INTO t USING (VALUES ('k1'), (NULL)) v(k) ON name IS NOT DISTINCT FROM k" +
			matched: {2, all},
		"MERGE INTO t USING (VALUES (1), (2 + floor(random())::INT)) v(id) USING (id)" +
			matched: {2, all},
		"MERGE INTO t USING (SELECT name COLLATE nocase AS k FROM far) v ON name = k" +
			matched: {1, all},
		"DELETE FROM t WHERE name COLLATE nocase IN (SELECT name FROM far)": {1, all},
		"DELETE FROM t USING s, LATERAL (SELECT unnest([1, 2]) x, unnest([20, 30]) y FROM range(s.id)) " +
			"WHERE t.id = x AND t.id < y": {2, 2},

		"DELETE FROM t WHERE id NOT IN (SELECT id FROM far)":                      {all - 2, all},
		"DELETE FROM t USING unnest([7, 8]) WITH ORDINALITY v(k, n) WHERE id = n": {2, all},
	} {
		if got := affectedAndScanned(t, New(db, c), text); got != want {
			t.Errorf("%s: affected and scanned rows %v; want %v", text, got, want)
		}
	}
}

func affectedAndScanned(t *testing.T, e *Engine, text string) (rows [2]int64) {
	check := func(err error) {
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	s, err := sql.ParseGenerated(wire.Statement{SQL: text})
	check(err)
	request := transport.Forwarded{Target: &transport.Target{Table: "t", Version: 2}}
	if m := s.Change.Merge; m != nil {
		request.SQL = syntax.Format(m.Query(make([][]syntax.Expr, len(m.Clauses))))
	} else {
		request.SQL = syntax.Format(s.Change.Modify.Query(nil))
	}

	answer, err := e.Query(t.Context(), request)
	check(err)
	defer answer.Close()
	for batch, err := answer.Next(); err != io.EOF; batch, err = answer.Next() {
		check(err)
		rows[0] += batch.NumRows()
		batch.Release()
	}
	answer.rows.Close()
	answer.statement.Close()
	answer.rows = nil
	answer.statement = nil
	for _, target := range answer.relations.tables {
		if target.changed {
			filters := answer.conn.PlanScans(syntax.Format(answer.tree))
			rows[1], err = e.count(t.Context(), target, target.scanFilter(target.plannedConditions(filters)))
			check(err)
		}
	}
	return rows
}
