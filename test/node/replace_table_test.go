package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestReplaceBesideAppender rewrites a table again and again while another client inserts rows. It also does so before
// an upgrade is finalized.
func TestReplaceBesideAppender(t *testing.T) {
	for _, protocols := range []protocols.ProtocolRange{olderBuild, protocols.BuildProtocols()} {
		t.Run(protocols.String(), func(t *testing.T) {
			t.Parallel()
			n := testnode.Start(t, daemon.Config{Protocols: protocols})
			n.RunAll("CREATE TABLE t (id BIGINT)")

			ctx, stop := context.WithCancel(t.Context())
			var appender sync.WaitGroup
			var acknowledged int64
			client := n.Dial()
			appender.Go(func() { acknowledged = insertUntilDone(ctx, t, client) })

			replaced := 0
			runs := kit.Size(10, 50)
			for range runs {
				_, err := testnode.TrySQL(t.Context(), n.Client, "CREATE OR REPLACE TABLE t AS SELECT * FROM t")
				if err == nil {
					replaced++
				} else if !fault.IsCode(err, fault.Conflict) {
					t.Errorf("the replacement: %v; want success or a conflict", err)
				}
			}
			stop()
			appender.Wait()

			t.Logf("%d of %d runs succeeded, beside %d acknowledged rows", replaced, runs, acknowledged)
			n.Want("SELECT count(*) FROM t", fmt.Sprint(acknowledged))
			n.Want("SELECT count(DISTINCT id) FROM t", fmt.Sprint(acknowledged))
		})
	}
}

// insertUntilDone inserts distinct rows into table t, one by one. Only a change of the column may fail one.
func insertUntilDone(ctx context.Context, t *testing.T, c *rpc.Client) (rows int64) {
	for ctx.Err() == nil {
		_, err := testnode.TrySQL(t.Context(), c, fmt.Sprintf("INSERT INTO t VALUES (%d)", rows))
		if fault.IsCode(err, fault.Conflict) && strings.Contains(err.Error(), `column "id"`) {
			continue
		}
		if err != nil {
			t.Errorf("row %d: %v", rows, err)
			break
		}
		rows++
	}
	return rows
}

// migrations replace table t or its column id in one transaction, and keep its rows.
var migrations = map[string][]string{
	"rename and copy": {"ALTER TABLE t RENAME TO old", "CREATE TABLE t AS SELECT * FROM old"},
	"replace":         {"CREATE OR REPLACE TABLE t AS SELECT * FROM t"},
	"copy and swap": {
		"CREATE TABLE u AS SELECT * FROM t", "ALTER TABLE t RENAME TO old", "ALTER TABLE u RENAME TO t",
	},
	"copy a column": {
		"ALTER TABLE t ADD w BIGINT", "UPDATE t SET w = id", "ALTER TABLE t DROP id", "ALTER TABLE t RENAME w TO id",
	},
}

func migrate(ctx context.Context, c *rpc.Client, statements []string) error {
	tx := kit.Must(c.Begin(ctx))
	defer tx.Rollback(ctx)
	for _, statement := range statements {
		if _, err := testnode.TrySQL(tx.In(ctx), c, statement); err != nil {
			return err
		}
	}
	return tx.Commit(ctx)
}

// TestLoadThatMissesAMigration begins a load before a migration, and commits it afterwards.
func TestLoadThatMissesAMigration(t *testing.T) {
	t.Parallel()
	for _, protocols := range []protocols.ProtocolRange{olderBuild, protocols.BuildProtocols()} {
		n := testnode.Start(t, daemon.Config{Protocols: protocols})
		for name, statements := range migrations {
			n.RunAll("DROP TABLE IF EXISTS old; CREATE OR REPLACE TABLE t (id BIGINT); INSERT INTO t VALUES (1)")
			rows := kit.Must(n.Client.SQL(t.Context(), "SELECT id FROM t"))
			load, _, err := n.Engine.Ingester().NewLoad(auth.AsNode(t.Context()), "t", "")
			kit.NoError(t, err)
			for batch := range rows.Batches() {
				kit.NoError(t, load.Write(t.Context(), batch, 0))
			}

			kit.NoError(t, migrate(t.Context(), n.Client, statements))
			_, err = load.Commit()
			kit.WantEqual(t, name, fault.IsCode(err, fault.Conflict), true)
			n.Want("SELECT id FROM t", "1")
		}
	}
}

func TestMigrateBesideAppender(t *testing.T) {
	for name, statements := range migrations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := testnode.Start(t, daemon.Config{})
			n.RunAll("CREATE TABLE t (id BIGINT)")

			ctx, stop := context.WithCancel(t.Context())
			var appender sync.WaitGroup
			var acknowledged int64
			client := n.Dial()
			appender.Go(func() { acknowledged = insertUntilDone(ctx, t, client) })
			for range kit.Size(5, 100) {
				if err := migrate(t.Context(), n.Client, statements); err != nil && !fault.IsCode(err, fault.Conflict) {
					t.Errorf("the migration: %v; want success or a conflict", err)
				}
				n.RunAll("DROP TABLE IF EXISTS old")
			}
			stop()
			appender.Wait()
			n.Want("SELECT count(DISTINCT id) FROM t", fmt.Sprint(acknowledged))
		})
	}
}
