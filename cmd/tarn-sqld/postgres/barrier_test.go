package postgres

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestBarrierScansAgree scans a barrier view twice in each statement while its table grows. Node 1 has no tarn-sqld.
func TestBarrierScansAgree(t *testing.T) {
	t.Parallel()
	paths := []string{sqldPath, filepath.Join(t.TempDir(), "missing")}
	c := &testnode.Cluster{T: t, Configure: func(i int, cfg *daemon.Config) { cfg.SQLD = paths[i] }}
	c.Form(2)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, `CREATE USER ana; CREATE TABLE t (a TEXT, b TEXT);
		CREATE VIEW v WITH (security_barrier) AS SELECT a, b FROM t; GRANT SELECT ON v TO ana;
		CREATE TABLE drift (n BIGINT, updates INT); INSERT INTO drift VALUES (0, 0); GRANT ALL ON drift TO ana`)

	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	writer.Go(func() {
		for ctx.Err() == nil {
			if _, err := testnode.TrySQL(ctx, admin,
				"INSERT INTO t VALUES ('a', 'b')"); err != nil && ctx.Err() == nil {
				t.Error(err)
				return
			}
		}
	})

	rounds := kit.Size(3, 10)
	const difference = "abs((SELECT count(md5(a)) FROM v) - (SELECT count(md5(b)) FROM v))"
	for node, token := range []string{"local", "relayed"} {
		ana := c.DialAs(node, token, "ana")
		for range rounds {
			testnode.WantSQL(t, ana, "SELECT "+difference, "0")
			testnode.RunScript(t, ana, "UPDATE drift SET updates = updates + 1, n = n + "+difference)
		}
	}
	testnode.WantSQL(t, admin, "SELECT * FROM drift", fmt.Sprint("0|", 2*rounds))
}

// TestConditionRevealsNoHiddenRow: the joins cast a code, which fails for the hidden row with the name x.
func TestConditionRevealsNoHiddenRow(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Configure: func(_ int, cfg *daemon.Config) { cfg.SQLD = sqldPath }}
	c.Form(1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, `CREATE USER ana;
		CREATE TABLE t (id INT); INSERT INTO t VALUES (1), (7), (8), (20);
		CREATE TABLE s (code TEXT, name TEXT);
		INSERT INTO s VALUES ('1', 'a'), ('7', 'b'), ('secret', 'x'), ('20', 'c');
		CREATE TABLE allowed (n TEXT); INSERT INTO allowed VALUES ('a'), ('b'), ('c'), ('y'), ('z')`)
	ana := c.DialAs(0, "ana", "ana")

	for _, on := range []string{"s.code = t.id", "s.code::INT = t.id", "NOT (t.id <> s.code::INT)"} {
		testnode.RunScript(t, admin, `CREATE OR REPLACE VIEW v WITH (security_barrier) AS
			SELECT t.id, s.name FROM t JOIN s ON `+on+` WHERE s.name IN (SELECT n FROM allowed);
			GRANT SELECT ON v TO ana`)
		testnode.WantSQL(t, ana, "SELECT name FROM v WHERE id = 7", "b")
		testnode.WantSQL(t, ana, "SELECT count(*) FROM v WHERE name = 'x'", "0")
		testnode.WantSQL(t, ana, "SELECT count(*) FROM v WHERE id = 7 AND name > 'w'", "0")
	}
}

// TestRelayedErrorKeepsItsCode queries a node that has no tarn-sqld.
func TestRelayedErrorKeepsItsCode(t *testing.T) {
	t.Parallel()
	paths := []string{sqldPath, filepath.Join(t.TempDir(), "missing")}
	c := &testnode.Cluster{T: t, Configure: func(i int, cfg *daemon.Config) { cfg.SQLD = paths[i] }}
	c.Form(2)
	_, err := testnode.TrySQL(t.Context(), c.Dial(1), "SELECT md5(a) FROM nosuch")
	if !fault.IsCode(err, fault.TableNotFound) || strings.Contains(err.Error(), "rpc error") {
		t.Errorf("got %v; want TABLE_NOT_FOUND", err)
	}
}
