package node_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// mustSQL runs a statement and returns its rows as text.
func mustSQL(t *testing.T, c *rpc.Client, statement string) string {
	t.Helper()
	text, err := trySQL(t, c, statement)
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	return text
}

func trySQL(t *testing.T, c *rpc.Client, statement string) (string, error) {
	text, err := testnode.TrySQL(t.Context(), c, statement)
	return strings.NewReplacer("|", " ", ";", "\n").Replace(text), err
}

// TestConcurrentAppendsOfOneKey lets many clients add the same keys at once. One of them succeeds with each key.
func TestConcurrentAppendsOfOneKey(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id BIGINT PRIMARY KEY, node BIGINT)")
	mustSQL(t, c, "CREATE TABLE one AS SELECT count(*) AS n FROM t")
	const clients = 8
	const keys = 20
	var wg sync.WaitGroup
	won := make([]int, clients)
	for n := range clients {
		wg.Go(func() {
			for k := range keys {
				statement := fmt.Sprintf("INSERT INTO t VALUES (%d, %d)", k, n)
				if k%3 == 0 {
					statement = fmt.Sprintf("INSERT INTO t SELECT %d, %d FROM one", k, n)
				}
				_, err := trySQL(t, c, statement)
				if err == nil {
					won[n]++
				} else if !fault.IsCode(err, fault.KeyExists) {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	total := 0
	for _, n := range won {
		total += n
	}
	got := mustSQL(t, c, "SELECT count(*), count(DISTINCT id) FROM t")
	if total != keys || got != fmt.Sprintf("%d %[1]d", keys) {
		t.Errorf("%d successful statements, and the table has (rows, keys) %s; want %d", total, got, keys)
	}
}

// TestAlterPrimaryKey gives a key to a table with rows, and takes it away.
func TestAlterPrimaryKey(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	alter := func(key ...string) error {
		info, err := c.Table(t.Context(), "t", expr.At{})
		if err != nil {
			t.Fatal(err)
		}
		info.Options.PrimaryKey = append([]string{}, key...)
		_, err = c.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &info.Options})
		return err
	}

	mustSQL(t, c, "CREATE TABLE t (id INTEGER, name VARCHAR)")
	mustSQL(t, c, "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (2, 'c'), (3, NULL)")
	for _, key := range []string{"id", "name"} {
		if err := alter(key); !fault.IsCode(err, fault.KeyExists) {
			t.Errorf("key %s: %v; want KEY_EXISTS", key, err)
		}
	}
	mustSQL(t, c, "DELETE FROM t WHERE name = 'c'")
	if err := alter("id"); err != nil {
		t.Fatal(err)
	}
	if _, err := trySQL(t, c, "INSERT INTO t VALUES (2, 'd')"); !fault.IsCode(err, fault.KeyExists) {
		t.Errorf("an append of an existing key: %v", err)
	}
	if _, err := c.RollbackTable(t.Context(), "t", expr.At{Version: 2}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("rollback to a version with a double key: %v", err)
	}
	if _, err := c.CloneTable(t.Context(), "t", "before", expr.At{Version: 2}); err != nil {
		t.Fatal(err)
	}
	mustSQL(t, c, "INSERT INTO before VALUES (2, 'd')") // it had no key then
	if _, err := c.CloneTable(t.Context(), "t", "after", expr.At{}); err != nil {
		t.Fatal(err)
	}
	if _, err := trySQL(t, c, "INSERT INTO after VALUES (2, 'd')"); !fault.IsCode(err, fault.KeyExists) {
		t.Errorf("an append of an existing key to a clone: %v", err)
	}
	if _, err := trySQL(t, c, "ALTER TABLE t DROP COLUMN id"); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("dropping a key column: %v", err)
	}
	mustSQL(t, c, "ALTER TABLE t RENAME COLUMN id TO number")
	mustSQL(t, c, "ALTER TABLE t ALTER COLUMN number TYPE VARCHAR")
	if _, err := trySQL(t, c, "INSERT INTO t VALUES ('2', 'd')"); !fault.IsCode(err, fault.KeyExists) {
		t.Errorf("an append of an existing key with another type: %v", err)
	}
	if err := alter(); err != nil {
		t.Fatal(err)
	}
	mustSQL(t, c, "INSERT INTO t VALUES ('2', 'd')")
}
