package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	mysqlsource "github.com/tarnlake/tarn/cmd/tarn-sync/mysql"
	postgressource "github.com/tarnlake/tarn/cmd/tarn-sync/postgres"
	"github.com/tarnlake/tarn/test/kit"
)

// stallRows of 100 kB are more than the buffers of a connection and of a cdc.Log can hold.
const stallRows = 400

// testLongCommit does not read the log of a table during stall, just as tarn-sync does not during a commit to the lake.
// The same log must then have all rows that stall has inserted.
func testLongCommit(
	t *testing.T, connect func(context.Context, cdc.Options) (cdc.Source, error), url, table string, stall func(),
) {
	ctx := t.Context()
	source := kit.Must(connect(ctx, cdc.Options{URL: url, Name: "tarn_test"}))
	defer source.Close()
	position := kit.Must(source.Reset(ctx, true))
	kit.Must(0, source.Publish(ctx, []string{table}))
	snapshot := kit.Must(source.Snapshot(ctx, []string{table}, 1))
	snapshot.Close()
	log := kit.Must(source.Follow(ctx, position, []cdc.Followed{{Table: snapshot.Tables[0], After: snapshot.Position}}))
	defer log.Close()

	stall()
	for rows := 0; rows < stallRows; {
		e, err := log.Next(ctx)
		if err != nil {
			t.Fatalf("after %d rows: %v", rows, err)
		}
		if e.Kind == cdc.Change {
			rows++
		}
	}
}

// A walsender ends after wal_sender_timeout without a reply. So the replies must continue while it cannot send.
func TestPostgresLongCommit(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	kit.Must(0, db.try("CREATE TABLE t (id int PRIMARY KEY, note text)"))
	testLongCommit(t, postgressource.Connect, db.url(), "public.t", func() {
		kit.Must(
			0,
			db.try(fmt.Sprintf("INSERT INTO t SELECT i, repeat('x', 100000) FROM generate_series(1, %d) i", stallRows)),
		)
		const blocked = "EXISTS (SELECT FROM pg_stat_replication JOIN pg_stat_activity USING (pid) WHERE " +
			"lower(wait_event) = 'walsenderwritedata' AND reply_time > '%s')"
		for range 3 {
			db.await(fmt.Sprintf(blocked, db.value("SELECT now()")))
		}
	})
}

// The server ends a connection that blocks for net_write_timeout.
func TestMySQLLongCommit(t *testing.T) {
	t.Parallel()
	db := startMySQL(t, "--net-write-timeout=1")
	kit.Must(0, db.try("CREATE TABLE t (id int PRIMARY KEY, note mediumtext)"))
	testLongCommit(t, mysqlsource.Connect, db.url(), "shop.t", func() {
		kit.Must(0, db.try("INSERT INTO t SELECT i, REPEAT('x', 100000) FROM "+series(stallRows)+"; DO SLEEP(4)"))
	})
}
