package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
)

const tenRows = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 10)"

func (p *postgres) standby(options ...string) *postgres {
	server := kit.Must(p.Standby(options...))
	p.t.Cleanup(server.Stop)
	return &postgres{server, p.t, p.user, p.database}
}

// promote makes a standby the source, and inserts 300 rows in ten transactions.
func (p *pair) promote(standby *postgres) {
	p.db = standby
	p.exec("SELECT pg_promote()")
	for i := range 10 {
		p.exec(fmt.Sprintf("INSERT INTO t SELECT 1000 + 30 * %d + generate_series(1, 30)", i))
	}
}

// changeStatus edits the JSON of the position naming.SyncLog while tarn sync is not running.
func (p *pair) changeStatus(change func(status map[string]any)) {
	move := wire.MovePosition{Table: naming.SyncStateName("shop"), Name: naming.SyncLog}
	kit.Until(p.t, func() error { // the last commit of tarn sync may still be on its way
		for _, position := range kit.Must(p.Positions(p.t.Context(), move.Table)) {
			if position.Name == move.Name {
				move.From = position.Value
			}
		}
		var status map[string]any
		kit.Must(0, json.Unmarshal([]byte(move.From), &status))
		change(status)
		move.To = string(kit.Must(json.Marshal(status)))
		return p.MovePosition(p.t.Context(), move)
	})
}

// forEachState runs a test with the state as it is, and with the state of 1.0.0-rc.1. kill ends tarn sync.
func forEachState(t *testing.T, test func(t *testing.T, kill func(*pair))) {
	kit.Long(t)
	t.Parallel()
	t.Run("with timeline", func(t *testing.T) { test(t, func(p *pair) { p.program.Kill() }) })
	t.Run("without timeline", func(t *testing.T) {
		test(t, func(p *pair) {
			p.program.Kill()
			p.changeStatus(func(status map[string]any) { delete(status, "timeline") })
		})
	})
}

func TestPostgresFailoverBehindLake(t *testing.T) {
	forEachState(t, func(t *testing.T, kill func(*pair)) {
		p, primary := postgresPair(t, tenRows)
		p.follow()
		standby := primary.standby()
		p.awaitFollowed("INSERT INTO t SELECT generate_series(11, 110)", "t")
		kill(p)
		p.promote(standby)
		for range 2 { // the new primary writes past the lake's position
			p.exec("CREATE TABLE other (); DROP TABLE other; SELECT pg_switch_wal()")
		}

		const reason = "the server has left timeline 1"
		for range 2 {
			p.refuse(p.args(""), reason, "--recopy '*'")
			p.refuse([]string{"query", "SELECT count(*) FROM shop.t"}, `replica "shop.t" is stopped`, reason)
		}

		p.db = primary
		p.follow()
		p.awaitFollowed("INSERT INTO t VALUES (111)", "t")
		if log := p.program.Log()[p.program.Begin:]; strings.Contains(log, "copy") {
			t.Errorf("the former primary continues the log, but got a new copy: %s", log)
		}

		p.db = standby
		p.follow("--recopy", "*")
		p.awaitEqual("t")
		p.await("SELECT count(*) FROM shop.t", "310")
	})
}

func TestPostgresFailoverAheadOfLake(t *testing.T) {
	forEachState(t, func(t *testing.T, kill func(*pair)) {
		p, primary := postgresPair(t, tenRows)
		p.follow()
		if primary.version() >= "17" {
			primary.await("bool_and(failover) FROM pg_replication_slots WHERE NOT temporary")
		}
		standby := primary.standby("-c", "primary_conninfo="+primary.ConnString(), "-c", "hot_standby_feedback=on")
		p.awaitFollowed("INSERT INTO t SELECT generate_series(11, 110)", "t")
		kill(p)
		p.exec("INSERT INTO t VALUES (111)")
		standby.await("count(*) = 111 FROM t")
		p.promote(standby)

		p.follow()
		p.awaitEqual("t")
		p.await("SELECT count(*) FROM shop.t", "411")

		standby.await("bool_and(confirmed_flush_lsn >= '" + standby.value("SELECT pg_current_wal_lsn()") + "') " +
			"FROM pg_replication_slots")
		kill(p)
		begin := p.program.Begin
		p.follow()
		p.awaitFollowed("INSERT INTO t VALUES (112)", "t")
		if log := p.program.Log()[begin:]; strings.Contains(log, "copy") {
			t.Errorf("got a new copy: %s", log)
		}

		p.program.Kill()
		p.db = primary
		p.refuse(p.args(""), "--recopy '*'")
	})
}

// While a copy catches up, the log is read from an older position than the following tables have.
func TestMySQLFailoverDuringCopy(t *testing.T) {
	kit.Long(t)
	p, db := mysqlPair(t, "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE copied (id int PRIMARY KEY)")
	p.follow("--tables", "t")
	p.exec("XA START 'a'; INSERT INTO copied VALUES (1); XA END 'a'; XA PREPARE 'a'")
	p.start()
	p.awaitState("copied", objdef.SyncCatchingUp, "")
	p.program.Kill()

	// as if the following table had a transaction of a former primary
	const lost = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1"
	p.changeStatus(func(status map[string]any) {
		status["position"] = db.value("SELECT @@global.gtid_executed") + "," + lost
	})
	p.refuse(p.args(""), "the server lacks the transactions "+lost)
	p.awaitState("t", objdef.SyncStopped, "the server lacks the transactions")
}
