package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// define runs statements in the lake.
func (l *lake) define(statements ...string) {
	l.t.Helper()
	for _, statement := range statements {
		if _, err := l.query(statement); err != nil {
			l.t.Fatalf("%s: %v", statement, err)
		}
	}
}

func TestPostgresMigrationKeepsDependents(t *testing.T) {
	const id = "00000000-0000-0000-0000-00000000000"
	p, _ := postgresPair(t, `CREATE TABLE t (id text PRIMARY KEY, zip varchar, qty int, tenant int);
		INSERT INTO t VALUES ('`+id+`1', '01067', 0, 1), ('`+id+`2', '10115', 0, 1)`)
	p.follow()
	p.define("ALTER TABLE shop.t SET (changes = '1 day', lookup = 'zip')", "CREATE USER bob",
		"GRANT SELECT (id, zip) ON shop.t TO bob", "ALTER TABLE shop.t ALTER zip SET TAG pii",
		"CREATE POLICY own ON shop.t USING (tenant = 1)")
	name := wire.WebhookName{Table: "shop.t", Name: "w"}
	receiver := webhooktest.NewReceiver(t, p.Client, wire.CreateWebhook{WebhookName: name, Where: "qty > 0"})
	since := fmt.Sprint(kit.Must(p.Table(t.Context(), "shop.t", noVersion)).Version)
	p.awaitFollowed("DELETE FROM t WHERE zip = '01067'", "t")

	p.awaitRecopied("ALTER TABLE t ALTER id TYPE uuid USING id::uuid, ALTER zip TYPE int USING zip::int, "+
		"ALTER qty TYPE bigint, ALTER tenant TYPE bigint", "t", "the type of column")
	changes, _ := p.try("changes", "shop.t", "--since", since)
	for _, want := range []string{
		`"_change_offset":0,"id":"` + id + `1","zip":"01067"`,
		`"_change_offset":1,"id":"` + id + `2","zip":"10115"`,
		`"_change_offset":2,"id":"` + id + `2","zip":10115`,
	} {
		if !strings.Contains(changes, want) {
			t.Errorf("the feed lacks %s:\n%s", want, changes)
		}
	}
	p.await("SELECT column_name FROM system.grants WHERE grantee = 'bob' AND object_name = 'shop.t' ORDER BY 1",
		"id zip")
	p.await("SELECT column_name FROM system.tags WHERE table_name = 'shop.t'", "zip")
	p.await("SELECT using_condition FROM system.policies WHERE table_name = 'shop.t'", "tenant = 1")
	kit.WantEqual(t, "indexes", len(kit.Must(p.Table(t.Context(), "shop.t", noVersion)).Options.Lookup), 1)
	p.awaitFollowed("UPDATE t SET qty = 5000000000", "t")
	kit.Until(t, func() error {
		if !receiver.Has(1, 1)() {
			return errors.New("the webhook has not delivered the update")
		}
		return nil
	})

	p.awaitFollowed("ALTER TABLE t DROP qty, DROP tenant; UPDATE t SET zip = 1", "t")
	p.await("SELECT state FROM system.webhooks", "stopped")
	p.await("SELECT name FROM system.policies WHERE table_name = 'shop.t' AND stopped LIKE '%tenant = 1%'", "own")
}

func TestMySQLRenameWithNewType(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE tagged (id int PRIMARY KEY, note text, ssn text);
		CREATE TABLE granted LIKE tagged;
		INSERT INTO tagged VALUES (1, 'a', '123'); INSERT INTO granted TABLE tagged`)
	p.follow()
	p.define("CREATE USER bob", "GRANT SELECT (note) ON shop.granted TO bob",
		"ALTER TABLE shop.tagged ALTER ssn SET TAG pii")
	for table, reason := range map[string]string{"tagged": `tagged column "ssn"`, "granted": `on column "note"`} {
		p.exec("ALTER TABLE " + table + " DROP note, CHANGE ssn note int")
		p.awaitState(table, objdef.SyncStopped, reason)
		p.wantKept("SELECT note FROM shop."+table, "a")
	}

	p.program.Kill()
	p.define("REVOKE SELECT (note) ON shop.granted FROM bob")
	p.start()
	p.awaitEqual("granted")
}

func TestMySQLRenameWithNewTypeUnderConditions(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE guarded (id int PRIMARY KEY, a int, b text);
		CREATE TABLE viewed (id int PRIMARY KEY, a text, b text);
		INSERT INTO guarded VALUES (1, 2, '1'); INSERT INTO viewed TABLE guarded`)
	p.follow()
	p.define("CREATE POLICY own ON shop.guarded USING (a = 1)", "ALTER TABLE shop.viewed SET (changes = '1 day')",
		"CREATE MATERIALIZED VIEW of_a AS SELECT count(a) FROM shop.viewed",
		"CREATE MATERIALIZED VIEW of_id AS SELECT sum(id) FROM shop.viewed")
	name := wire.WebhookName{Table: "shop.viewed", Name: "w"}
	webhooktest.NewReceiver(t, p.Client, wire.CreateWebhook{WebhookName: name, Where: "a = '1'"})

	p.exec("ALTER TABLE guarded DROP a, CHANGE b a int")
	p.awaitState("guarded", objdef.SyncStopped, `policy "own"`)
	p.wantKept("SELECT a FROM shop.guarded", "2")

	p.exec("ALTER TABLE viewed DROP a, CHANGE b a int")
	p.await("SELECT a FROM shop.viewed", "1")
	p.await("SELECT * FROM of_id", "1")
	p.await("SELECT state FROM system.webhooks", "stopped")
	if rows, err := p.query("SELECT * FROM of_a"); err == nil {
		t.Errorf("the view of the dropped column returns %v", rows)
	}

	p.program.Kill()
	p.define("DROP POLICY own ON shop.guarded")
	p.start()
	p.awaitEqual("guarded")
}

// The catalog shows the same names in the same order before and after the change.
func TestMySQLReassignedNames(t *testing.T) {
	p, _ := mysqlPair(t, `CREATE TABLE guarded (id int PRIMARY KEY, a int, b text);
		CREATE TABLE viewed LIKE guarded; CREATE TABLE secret LIKE guarded;
		INSERT INTO guarded VALUES (1, 2, '7'); INSERT INTO viewed TABLE guarded; INSERT INTO secret TABLE guarded`)
	p.follow("--exclude-columns", "secret.b")
	p.define("CREATE POLICY own ON shop.guarded USING (a = 7)", "ALTER TABLE shop.viewed SET (changes = '1 day')",
		"CREATE MATERIALIZED VIEW of_a AS SELECT sum(a) FROM shop.viewed")
	const change = " DROP a, CHANGE b a int, ADD b text"

	p.exec("ALTER TABLE guarded" + change)
	p.awaitState("guarded", objdef.SyncStopped, `policy "own"`)
	p.wantKept("SELECT a FROM shop.guarded", "2")

	p.exec("ALTER TABLE secret" + change)
	p.await("SELECT * FROM shop.secret", "1")

	p.exec("ALTER TABLE viewed" + change)
	p.await("SELECT a FROM shop.viewed", "7")
	if rows, err := p.query("SELECT * FROM of_a"); err == nil {
		t.Errorf("the view of the dropped column returns %v", rows)
	}
}

func TestPostgresRenamedTable(t *testing.T) {
	p, _ := postgresPair(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	testRenamedTable(t, p)
}

func testRenamedTable(t *testing.T, p *pair) {
	p.follow()
	p.define("CREATE MATERIALIZED VIEW total AS SELECT sum(id) FROM shop.t")
	id := kit.Must(p.Table(t.Context(), "shop.t", noVersion)).ID
	p.awaitFollowed("INSERT INTO t VALUES (2); ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (4)", "u")
	p.await("SELECT * FROM total", "7")

	p.program.Kill()
	p.exec("ALTER TABLE u RENAME TO v; ALTER TABLE v RENAME COLUMN id TO n; INSERT INTO v VALUES (8)")
	p.start()
	p.awaitEqual("v")
	p.await("SELECT * FROM total", "15")
	kit.WantEqual(t, "table id", kit.Must(p.Table(t.Context(), "shop.v", noVersion)).ID, id)
	kit.WantEqual(t, "state under the first name", p.state("t").State, "")

	p.define("CREATE TABLE shop.taken (n INT)")
	p.exec("ALTER TABLE v RENAME TO taken; CREATE TABLE other (id int PRIMARY KEY)")
	p.awaitState("v", objdef.SyncStopped, "")
	p.awaitState("taken", objdef.SyncStopped, "already has")
	p.awaitEqual("other")
}
