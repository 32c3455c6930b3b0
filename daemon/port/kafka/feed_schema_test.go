package kafka_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// eventsUpTo returns the first events of t.changes, which take one fetch for each schema.
func eventsUpTo(k *kafkatest.Client, end int) string {
	var all []string
	for offset := range end {
		first, _, _ := strings.Cut(events(k, "t.changes", int64(offset)), " ")
		all = append(all, first)
	}
	return strings.Join(all, "\n")
}

// The statements are faster than the feed, so most changes are also written after a later ALTER TABLE.
func TestEventsKeepTheirColumns(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE t (id INT PRIMARY KEY, a INT) WITH (changes = '1 day');
		INSERT INTO t VALUES (1, 5);
		ALTER TABLE t RENAME id TO k; INSERT INTO t VALUES (2, 6);
		ALTER TABLE t ALTER a TYPE VARCHAR; DELETE FROM t WHERE k = 1;
		ALTER TABLE t DROP a, ADD a BIGINT; ALTER TABLE t DROP CONSTRAINT t_pkey;
		INSERT INTO t VALUES (3, 9007199254740993); DELETE FROM t WHERE k = 3;
		ALTER TABLE t ALTER a TYPE DOUBLE`)
	const want = `0:{id:1}={before:null,after:{id:1,a:5},op:c
1:{id:2}={before:null,after:{k:2,a:6},op:c
2:{id:1}={before:{k:1,a:5},after:null,op:d
3:{id:2}={before:{k:2,a:null},after:null,op:d
4:={before:null,after:{k:2,a:null},op:c
5:={before:null,after:{k:3,a:9007199254740993},op:c
6:={before:{k:3,a:9007199254740993},after:null,op:d`
	r.Want("SELECT k FROM t$changes ORDER BY _change_offset", "1 2 1 2 2 3 3")
	kit.WantEqual(t, "events", eventsUpTo(k, 7), want)
	testnode.WantRefusal(t, r.Client, "SELECT a FROM t$changes", "9007199254740993")

	feed := kit.Must(r.Engine.Catalog.View().Table("t$changes"))
	job := &merge.Job{Table: feed, Parts: []merge.Part{{Inputs: feed.Segments()}}}
	kit.WantEqual(t, "merged segments", kit.Must(r.Merger().Run(t.Context(), job)).Inputs, 1)
	kit.WantEqual(t, "events after a merge", eventsUpTo(k, 7), want)
}

func TestNewKeyTypeDeletesOldKeys(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE t (id INT PRIMARY KEY, a INT) WITH (changes = '1 day');
		INSERT INTO t VALUES (1, 5), (2, 6); DELETE FROM t WHERE id = 2;
		ALTER TABLE t ALTER id TYPE BIGINT; ALTER TABLE t ALTER a TYPE DECIMAL(12,1);
		ALTER TABLE t ALTER id TYPE DECIMAL(25,1); ALTER TABLE t ALTER id TYPE DECIMAL(30,1)`)
	tx := kit.Must(r.Client.Begin(t.Context()))
	testnode.RunIn(tx.In(t.Context()), t, r.Client, "UPDATE t SET a = 7")
	testnode.RunIn(tx.In(t.Context()), t, r.Client, "ALTER TABLE t ALTER id TYPE DECIMAL(31,2)")
	kit.NoError(t, tx.Commit(t.Context()))

	r.Want("SELECT count(*) FROM t$changes", "7")
	kit.WantEqual(t, "events", eventsUpTo(k, 7), `0:{id:1}={before:null,after:{id:1,a:5},op:c
1:{id:2}={before:null,after:{id:2,a:6},op:c
2:{id:2}={before:{id:2,a:6},after:null,op:d
3:{id:1}={before:{id:1,a:5.0},after:null,op:d
4:{id:1.0}={before:null,after:{id:1.0,a:5.0},op:c
5:{id:1.0}={before:{id:1.0,a:5.0},after:null,op:d
6:{id:1.00}={before:null,after:{id:1.00,a:7.0},op:c`)
}

// Each case changes the key in one transaction, and then deletes the only row.
func TestOtherKeyColumnsDeleteOldKeys(t *testing.T) {
	t.Parallel()
	const drop, keyed = "DROP CONSTRAINT t_pkey", ", PRIMARY KEY (a)"
	for name, c := range map[string]struct {
		key     string
		changes []string
		want    string
	}{
		"added":    {"", []string{"ADD PRIMARY KEY (b)"}, "c d c{b:2} d{b:2}"},
		"dropped":  {keyed, []string{drop}, "c{a:1} d{a:1} c d"},
		"replaced": {keyed, []string{drop, "DROP a", "ADD PRIMARY KEY (b)"}, "c{a:1} d{a:1} c{b:2} d{b:2}"},
		"restored": {keyed, []string{drop, "RENAME a TO x", "ADD PRIMARY KEY (x)"}, "c{a:1} d{a:1}"},
		"swapped names": {
			keyed, []string{"RENAME a TO x", "RENAME b TO a", "RENAME x TO b"}, "c{a:1} d{a:1}",
		},
		"same name": {
			keyed, []string{drop, "DROP a", "RENAME b TO a", "ADD PRIMARY KEY (a)"}, "c{a:1} d{a:1} c{a:2} d{a:2}",
		},
		"reordered": {
			", PRIMARY KEY (a, b)", []string{drop, "ADD PRIMARY KEY (b, a)"},
			"c{a:1,b:2} d{a:1,b:2} c{b:2,a:1} d{b:2,a:1}",
		},
		"renamed and retyped": {
			keyed, []string{"RENAME a TO x", "ALTER x TYPE DECIMAL(12,1)"}, "c{a:1} d{a:1} c{a:1.0} d{a:1.0}",
		},
		"dropped behind the feed": {
			keyed, []string{"RESET (changes)", drop, "SET (changes = '1 day')"}, "c{a:1} d{a:1} c d",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, k := kafkatest.StartNode(t,
				"CREATE TABLE t (a INT, b INT"+c.key+") WITH (changes = '1 day'); INSERT INTO t VALUES (1, 2)")
			tx := kit.Must(r.Client.Begin(t.Context()))
			for _, change := range c.changes {
				testnode.RunIn(tx.In(t.Context()), t, r.Client, "ALTER TABLE t "+change)
			}
			kit.NoError(t, tx.Commit(t.Context()))
			r.Query("DELETE FROM t")

			count := len(strings.Fields(c.want))
			r.Want("SELECT count(*) FROM t$changes", fmt.Sprint(count))
			event := regexp.MustCompile(`\d+:(.*)=.*op:(.)`)
			got := strings.Fields(event.ReplaceAllString(eventsUpTo(k, count), "$2$1"))
			kit.WantEqual(t, "operations and keys", strings.Join(got, " "), c.want)
		})
	}
}

// The rows of a transaction follow its last ALTER TABLE, so the versions before that have the key 1 twice.
func TestNewKeyHasTheRowsOfItsTransaction(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE TABLE t (a INT, b INT) WITH (changes = '1 day'); "+
		"INSERT INTO t VALUES (1, 2), (1, 3)")
	tx := kit.Must(r.Client.Begin(t.Context()))
	for _, statement := range []string{
		"DELETE FROM t WHERE b = 3", "ALTER TABLE t ADD PRIMARY KEY (a)", "COMMENT ON TABLE t IS 'unique'",
	} {
		testnode.RunIn(tx.In(t.Context()), t, r.Client, statement)
	}
	kit.NoError(t, tx.Commit(t.Context()))

	r.Want("SELECT count(*) FROM t$changes", "5")
	_, keyed, _ := strings.Cut(eventsUpTo(k, 5), "\n4:")
	kit.WantEqual(t, "the last event", keyed, "{a:1}={before:null,after:{a:1,b:2},op:c")
}

func TestNewGroupTypeDeletesOldKeys(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE source (page INT); INSERT INTO source VALUES (1);
		CREATE MATERIALIZED VIEW t WITH (changes = '1 day') AS SELECT page, count(*) AS n FROM source GROUP BY 1;
		ALTER TABLE source ALTER page TYPE DECIMAL(12,1); REFRESH MATERIALIZED VIEW t;
		ALTER TABLE source ALTER page TYPE VARCHAR; REFRESH MATERIALIZED VIEW t`)
	r.Want("SELECT count(*) FROM t$changes", "4")
	kit.WantEqual(t, "events", eventsUpTo(k, 4), `0:{page:1}={before:{page:1,n:1},after:null,op:d
1:{page:1.0}={before:null,after:{page:1.0,n:1},op:c
2:{page:1.0}={before:{page:1.0,n:1},after:null,op:d
3:{page:1.0}={before:null,after:{page:1.0,n:1},op:c`)
}

func TestConditionsFollowAnIntegerToText(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t (page INT) WITH (changes = '1 day');
		CREATE USER ana; GRANT SELECT ON t TO ana; CREATE POLICY few ON t USING (page IN (2, '03'));
		INSERT INTO t VALUES (1), (2), (3); ALTER TABLE t ALTER page TYPE VARCHAR`)
	testnode.WantSQL(t, admin, "SELECT count(*) FROM t$changes", "3")
	kit.WantEqual(t, "first visible event", eventsUpTo(kafkaAs(c, 0, tokenFor(c, admin, "ana")), 1),
		"1:={before:null,after:{page:2},op:c")

	testnode.RunScript(t, admin, "CREATE TABLE u (page INT) WITH (changes = '1 day')")
	name := wire.WebhookName{Table: "u", Name: "home"}
	home := webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: name, Where: "page = 2"})
	testnode.RunScript(t, admin, `INSERT INTO u VALUES (1), (2); ALTER TABLE u ALTER page TYPE VARCHAR;
		INSERT INTO u VALUES ('x'), ('02'), ('2')`)
	c.Until("the webhook has delivered", home.Has(2, 0))
	home.Want("cmap[] map[page:2]", "cmap[] map[page:2]")
}

func TestEventsOfRefilledColumn(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t (zip VARCHAR, pin VARCHAR) WITH (changes = '1 day');
		INSERT INTO t VALUES ('10115', '1234'), ('01067', '5678')`)
	if err := admin.MovePosition(
		t.Context(),
		wire.MovePosition{Table: "t", Name: naming.SyncLock, To: "s"},
	); err != nil {
		t.Fatal(err)
	}
	tx := kit.Must(admin.Begin(t.Context()))
	ctx := tx.In(t.Context())
	testnode.RunIn(ctx, t, admin, "TRUNCATE t")
	for _, column := range []string{"zip", "pin"} {
		kit.Must(admin.AlterTable(ctx, wire.AlterTable{
			Name:  "t",
			Widen: &wire.Widen{Column: column, Type: "INT", Refill: true},
		}))
	}
	testnode.RunIn(ctx, t, admin, "INSERT INTO t VALUES (10115, 1234)")
	if err := admin.MovePosition(ctx, wire.MovePosition{Table: "t", Name: naming.SyncLock, From: "s"}); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(t.Context()); err != nil {
		t.Fatal(err)
	}

	since := c.Nodes[0].VersionOf("t")
	testnode.RunScript(t, admin, "INSERT INTO t VALUES (7, 7)")
	testnode.WantRefusal(t, admin, "SELECT count(*) FROM t$changes WHERE zip = 1067", `before column "zip" got`)
	testnode.WantSQL(t, admin, fmt.Sprint("SELECT zip FROM t$changes SINCE VERSION ", since), "7")
	testnode.WantRefusal(t, admin, "RESTORE TABLE t TO VERSION AS OF 2", "had another type")
	wantNoNullsForZip(t, c.Nodes[0], admin)

	// Later rules also protect the values of the earlier type.
	testnode.RunScript(t, admin, `CREATE USER ana; GRANT SELECT (zip, pin) ON t TO ana;
		ALTER TABLE t ALTER pin SET TAG pii; CREATE MASK hide ON TAG pii USING NULL;
		CREATE POLICY berlin ON t USING (zip = '10115')`)
	token := tokenFor(c, admin, "ana")
	ana := c.DialAs(0, "reads", "ana")
	(&follower{position: "1"}).wantEqual(t, ana, "t", []string{"10115"})
	kit.WantEqual(t, "first event", eventsUpTo(kafkaAs(c, 0, token), 1),
		"0:={before:null,after:{zip:10115,pin:null},op:c")

	// As text, both earlier values are less than '8'.
	testnode.RunScript(t, admin, "ALTER POLICY berlin ON t USING (zip < '8')")
	kit.WantEqual(t, "first visible event", eventsUpTo(kafkaAs(c, 0, token), 1),
		"5:={before:null,after:{zip:7,pin:null},op:c")

	testnode.RunScript(t, admin, "DROP TABLE t")
	testnode.WantRefusal(t, admin, "UNDROP TABLE t$changes AS saved", `before column "zip" got`)
}

// wantNoNullsForZip expects a refusal from each way to get the earlier values of t.zip in its present type.
func wantNoNullsForZip(t *testing.T, n *testnode.Node, admin *rpc.Client) {
	const refusal = `before column "zip" got`
	testnode.WantRefusal(t, admin, "CREATE TABLE saved CLONE t$changes", refusal)
	testnode.RunScript(t, admin, "CREATE TABLE earlier CLONE t AS OF VERSION 2; CREATE TABLE later CLONE t")

	vault := filepath.Join(filepath.Dir(n.Config.Dir), "vault")
	kit.NoError(t, os.Mkdir(vault, 0o700))
	n.BackUpTo(vault)
	_, restoreErr := n.Restore(wire.RestoreBackup{Vault: vault, Table: "t$changes", As: "saved"})
	diff, diffErr := admin.Diff(t.Context(), "t", expr.At{Version: 2}, expr.At{})
	if diffErr == nil {
		_, _, diffErr = diff.Count()
	}
	for name, err := range map[string]error{"restore": restoreErr, "diff": diffErr} {
		if err == nil || !strings.Contains(err.Error(), refusal) {
			t.Errorf("%s: got %v; want %q", name, err, refusal)
		}
	}
}

func TestStoppedWebhookResumes(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, "CREATE TABLE t (id INT, n INT) WITH (changes = '1 day')")
	name := wire.WebhookName{Table: "t", Name: "large"}
	stopped := webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: name, Where: "n > 5"})
	other := webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: wire.WebhookName{
		Table: "t",
		Name:  "all",
	}})
	testnode.RunScript(t, admin, "ALTER TABLE t DROP n CASCADE; INSERT INTO t VALUES (1), (9)")
	c.Until("the other webhook has delivered", other.Has(2, 0))

	resumed := webhooktest.NewReceiver(t, admin, wire.CreateWebhook{WebhookName: name, Where: "id > 5"})
	c.Until("the webhook has caught up", resumed.Has(1, 0))
	resumed.Want("cmap[] map[id:9]")
	stopped.Want()
}

func TestEarlierEventsHideDroppedColumns(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, `CREATE USER ana; CREATE USER boss;
		CREATE TABLE t (id INT PRIMARY KEY, ssn TEXT, s STRUCT(a INT, pin INT)) WITH (changes = '1 day');
		INSERT INTO t VALUES (1, 'secret', '{"a":1,"pin":2}'); ALTER TABLE t DROP ssn; ALTER TABLE t DROP s.pin;
		GRANT SELECT ON t TO ana; ALTER TABLE t OWNER TO boss`)
	testnode.WantSQL(t, admin, "SELECT count(*) FROM t$changes", "1")
	for user, row := range map[string]string{"ana": "{id:1}", "boss": "{id:1,ssn:secret,s:{a:1,pin:2}}"} {
		got := eventsUpTo(kafkaAs(c, 0, tokenFor(c, admin, user)), 1)
		kit.WantEqual(t, user, got, "0:{id:1}={before:null,after:"+row+",op:c")
	}

	ana := c.DialAs(0, "analyst", "ana")
	recorded := func(column string) (isNull bool, err error) {
		q := &expr.Query{Table: "t$changes", At: expr.At{Schema: 1}, Select: []expr.Item{{Expr: expr.Col(column)}}}
		for batch, err := range ana.Scan(t.Context(), q) {
			return err == nil && batch.Column(0).IsNull(0), err
		}
		return false, nil
	}
	kit.WantEqual(t, "the dropped column is null", kit.Must(recorded("ssn")), true)
	_, err := recorded("s")
	kit.WantEqual(t, "the column with a dropped field", fault.FromError(err).Code, fault.PermissionDenied)
}
