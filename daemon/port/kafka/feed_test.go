package kafka_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/topic/code"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// follower is a copy of a table that only its change feed maintains.
type follower struct {
	position string
	rows     map[string]int
}

func (f *follower) catchUp(t *testing.T, c *rpc.Client, table string) error {
	if f.rows == nil {
		f.rows = map[string]int{}
	}
	for batch, err := range c.Changes(t.Context(), table, rpc.ChangesOptions{Since: f.position}) {
		if err != nil {
			return err
		}
		if batch.Rows == nil {
			f.position = batch.Position
			continue
		}
		for i := range int(batch.Rows.NumRows()) {
			var cells []string
			for _, column := range batch.Rows.Columns()[len(naming.FeedFields()):] {
				cells = append(cells, column.ValueStr(i))
			}
			f.apply(t, batch.Rows.Column(0).ValueStr(i), strings.Join(cells, "|"))
		}
	}
	return nil
}

// apply ignores trailing nulls, so that a new column changes no row.
func (f *follower) apply(t *testing.T, kind, row string) {
	row = withoutTrailingNulls(row)
	f.rows[row]++
	if kind == wire.ChangeDelete || kind == wire.ChangePreimage {
		f.rows[row] -= 2
	}
	if f.rows[row] < 0 {
		t.Fatalf("%s of the missing row %s", kind, row)
	}
	if f.rows[row] == 0 {
		delete(f.rows, row)
	}
}

var trailingNulls = regexp.MustCompile(`(\|\(null\))+$`)

func withoutTrailingNulls(row string) string { return trailingNulls.ReplaceAllString(row, "") }

func (f *follower) wantEqual(t *testing.T, c *rpc.Client, table string, rows []string) {
	t.Helper()
	if err := f.catchUp(t, c, table); err != nil {
		t.Fatal(err)
	}
	want := map[string]int{}
	for _, row := range rows {
		want[withoutTrailingNulls(row)]++
	}
	if !maps.Equal(f.rows, want) {
		t.Fatalf("the follower has %v; the table has %v", f.rows, want)
	}
}

// feedWorkload runs random statements on a table with a change feed.
type feedWorkload struct {
	*testnode.Node
	rng           *rand.Rand
	name, column  string
	isKeyed       bool
	nextID, added int
	versions      []int64
}

func (w *feedWorkload) step() {
	low := w.rng.IntN(w.nextID + 1)
	where := fmt.Sprintf("id BETWEEN %d AND %d", low, low+w.rng.IntN(10))
	switch n := w.rng.IntN(20); {
	case n < 5:
		w.insert()
	case n < 9:
		w.Query(fmt.Sprintf("UPDATE %s SET %s = %d WHERE %s", w.name, w.column, w.rng.IntN(3), where))
	case n < 11:
		w.Query("DELETE FROM " + w.name + " WHERE " + where)
	case n < 13:
		w.transaction(where)
	case n < 15:
		table := kit.Must(w.Engine.Catalog.View().Table(w.name))
		if table.SegmentCount() > 1 {
			// it may lose to the node's merger
			_, _ = w.Merger().Run(w.T.Context(), &merge.Job{
				Table: table,
				Parts: []merge.Part{{Inputs: table.Segments()}},
			})
		}
	case n < 17:
		// it may have expired
		_, _ = testnode.TrySQL(
			w.T.Context(),
			w.Client,
			fmt.Sprintf("RESTORE TABLE %s TO VERSION AS OF %d", w.name, w.versions[w.rng.IntN(len(w.versions))]),
		)
	default:
		w.alter(n - 17)
	}
	w.versions = append(w.versions, w.VersionOf(w.name))
}

func (w *feedWorkload) insert() {
	var rows []string
	for range 1 + w.rng.IntN(8) {
		id := w.nextID
		if !w.isKeyed {
			id = w.rng.IntN(w.nextID + 1)
		}
		w.nextID++
		rows = append(rows, fmt.Sprintf("(%d, %d, 'n%[2]d')", id, w.rng.IntN(3)))
	}
	w.Query(fmt.Sprintf("INSERT INTO %s (id, %s, note) VALUES %s", w.name, w.column, strings.Join(rows, ", ")))
}

func (w *feedWorkload) transaction(where string) {
	tx := kit.Must(w.Client.Begin(w.T.Context()))
	w.nextID++
	for _, statement := range []string{
		fmt.Sprintf("UPDATE %s SET %s = %[2]s + 1 WHERE %s", w.name, w.column, where),
		fmt.Sprintf("INSERT INTO %s (id) VALUES (%d)", w.name, w.nextID-1),
		fmt.Sprintf("DELETE FROM %s WHERE id %% 7 = 0 AND %s", w.name, where),
	} {
		kit.Must(testnode.TrySQL(tx.In(w.T.Context()), w.Client, statement))
	}
	if err := tx.Commit(w.T.Context()); err != nil && !fault.IsCode(err, fault.Conflict) {
		w.T.Fatal(err)
	}
}

func (w *feedWorkload) alter(kind int) {
	w.added++
	name := fmt.Sprint("n", w.added)
	switch kind {
	case 0:
		w.Query("ALTER TABLE " + w.name + " RENAME TO " + name)
		w.name = name
	case 1:
		w.Query("ALTER TABLE " + w.name + " RENAME COLUMN " + w.column + " TO " + name)
		w.Query("ALTER TABLE " + w.name + " ALTER COLUMN " + name + " TYPE BIGINT")
		w.column = name
	default:
		w.Query("ALTER TABLE " + w.name + " ADD COLUMN " + name + []string{" TEXT", " TEXT DEFAULT 'x'"}[w.rng.IntN(2)])
	}
}

func TestSnapshotPlusFeedEqualsTable(t *testing.T) {
	t.Parallel()
	seeds := 40
	if testing.Short() {
		seeds = 2
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := &feedWorkload{
				rng:      rand.New(rand.NewPCG(45, uint64(seed))),
				name:     "t",
				column:   "v",
				isKeyed:  seed%2 == 0,
				versions: []int64{1},
			}
			w.Node, _ = kafkatest.StartNode(t,
				"CREATE TABLE t (id BIGINT"+map[bool]string{true: " PRIMARY KEY"}[w.isKeyed]+", v INTEGER, note TEXT)")
			w.insert()
			w.Query("ALTER TABLE t SET (changes = '7 days')")
			var followers []*follower
			for step := range 60 {
				if step%15 == 0 {
					followers = append(followers, &follower{})
					followers[len(followers)-1].wantEqual(t, w.Client, w.name, w.Query("SELECT * FROM "+w.name))
				}
				w.step()
				if step == 50 {
					w.Query("TRUNCATE " + w.name)
				}
				if step%10 == 0 { // the feed has not yet processed the step
					w.Commit(&catalog.ExpireEarly{Before: time.Now()})
				}
				if step == 40 {
					w.Stop()
					w.Start()
				}
			}
			for _, f := range followers {
				f.wantEqual(t, w.Client, w.name, w.Query("SELECT * FROM "+w.name))
			}
		})
	}
}

const ordersWithFeed = `CREATE TABLE t (id BIGINT PRIMARY KEY, country TEXT, email TEXT) WITH (changes = '1 hour');
	INSERT INTO t VALUES (1, 'DE', 'a@x'); INSERT INTO t VALUES (2, 'FR', 'b@x');
	UPDATE t SET country = 'DE' WHERE id = 2; UPDATE t SET country = country; DELETE FROM t WHERE id = 1`

var timesAndSource = regexp.MustCompile(`,"source":\{[^}]*\}|,"ts_ms":\d+\}`)

// events returns the events of a feed's topic, without their source and time.
func events(k *kafkatest.Client, topic string, offset int64) string {
	return strings.ReplaceAll(timesAndSource.ReplaceAllString(k.Log(topic, offset), ""), `"`, "")
}

func TestFeedOfAViewHasItsGroupsAsKey(t *testing.T) {
	t.Parallel()
	for mode, query := range map[string]string{
		"additive": "SELECT k, sum(x) AS n FROM t GROUP BY k",
		"by group": "SELECT k, sum(x) AS n FROM t GROUP BY 1 HAVING count(DISTINCT x) > 0",
		"full":     "SELECT k, sum(x) AS n FROM t GROUP BY ALL ORDER BY n LIMIT 5",
	} {
		r, k := kafkatest.StartNode(t, `CREATE TABLE t (k TEXT, x INT); INSERT INTO t VALUES ('a', 1), (NULL, 2);
			CREATE MATERIALIZED VIEW v (shop) WITH (changes = '1 day') REFRESH EVERY 1 HOUR AS `+query)
		r.Want("SELECT mode = '"+mode+"' FROM system.materialized_views", "true")
		r.RunAll(`INSERT INTO t VALUES (NULL, 4); REFRESH MATERIALIZED VIEW v;
			UPDATE t SET k = 'b' WHERE k = 'a'; REFRESH MATERIALIZED VIEW v; SELECT count(*) FROM v$changes`)
		kit.WantEqual(t, mode, events(k, "v.changes", 0),
			"0:{shop:null}={before:{shop:null,n:2},after:{shop:null,n:6},op:u "+
				"1:{shop:a}={before:{shop:a,n:1},after:null,op:d "+
				"2:{shop:b}={before:null,after:{shop:b,n:1},op:c end 3")
	}
}

func TestViewOfARawTopic(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, `CREATE TABLE plain WITH (topic = 'raw');
		CREATE MATERIALIZED VIEW v INCREMENTAL AS SELECT decode(value) ->> 'p' AS p, count(*) AS records,
			sum(CAST(decode(value)::JSON ->> 'n' AS INT)) AS n FROM plain WHERE decode(key) <> 'skip' GROUP BY 1`)
	r.Want("SELECT mode FROM system.materialized_views", "additive")
	k.Produce("plain", kafkatest.Anonymous, kafkatest.Keyed(`a={"p":"é","n":1}`, "skip=\xff", `b={"n":2}`))
	r.Query("REFRESH MATERIALIZED VIEW v")
	k.Produce("plain", kafkatest.Anonymous, kafkatest.Keyed(`c={"p":"é","n":4}`))
	r.Want("SELECT coalesce(p, 'none'), records, n FROM v ORDER BY p", "é|2|5 none|1|2")
	testnode.WantRefusal(t, r.Client, "SELECT decode(value) FROM plain", "not valid UTF-8")
}

func TestViewOfARawTopicSkipsMalformedRecords(t *testing.T) {
	t.Parallel()
	const counts = "SELECT decode(value) ->> 'p' AS p, count(*) FROM plain "
	r, k := kafkatest.StartNode(t, `CREATE TABLE plain WITH (topic = 'raw');
		CREATE MATERIALIZED VIEW strict AS `+counts+`GROUP BY 1;
		CREATE MATERIALIZED VIEW v INCREMENTAL AS `+counts+`WHERE json_valid(decode(value)) GROUP BY 1`)
	k.Produce("plain", kafkatest.Anonymous, kafkatest.Keyed(`a={"p":"x"}`, `b={"p":`, "tombstone"))
	r.Want("SELECT * FROM v", "x|1")
	testnode.WantRefusal(t, r.Client, "SELECT * FROM strict", "malformed JSON")
	r.Query(`DELETE FROM plain WHERE "offset" > 0`)
	r.Want("SELECT * FROM strict", "x|1")
}

func TestFeedOnEveryPort(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, ordersWithFeed)
	const changes = "SELECT _change_offset, _change_type, id, " +
		"country FROM t$changes SINCE VERSION %s ORDER BY 1, 2 DESC"
	r.Want(fmt.Sprintf(changes, "1"),
		"0|insert|1|DE 1|insert|2|FR 2|update_preimage|2|FR 2|update_postimage|2|DE 3|delete|1|DE")
	r.Want(fmt.Sprintf(changes, r.Query("SELECT max(_commit_version) FROM t$changes WHERE id = 2")[0]), "3|delete|1|DE")
	kit.WantEqual(t, "topic", events(k, "t.changes", 1), "1:{id:2}={before:null,after:{id:2,country:FR,"+
		"email:b@x},op:c "+
		"2:{id:2}={before:{id:2,country:FR,email:b@x},after:{id:2,country:DE,email:b@x},op:u "+
		"3:{id:1}={before:{id:1,country:DE,email:a@x},after:null,op:d end 4")
	small, _, _ := k.Consume("t.changes", 0, 1)
	kit.WantEqual(t, "events with a limit of one byte", len(small), 4)
	kit.WantEqual(t, "commit", k.Commit("g", "t.changes", 1), code.None)
	r.Want("SELECT topic, lag FROM system.consumer_offsets", "t.changes|3")
	r.Want("SELECT table_name, end_offset, table_version - reached_version FROM system.change_feeds", "t|4|0")

	kit.WantEqual(
		t,
		"produce",
		k.Produce("t.changes", kafkatest.Anonymous, kafkatest.Keyed("a=1")),
		kafkatest.ErrorText(code.InvalidTopic),
	)
	testnode.WantRefusal(t, r.Client, "DELETE FROM t$changes", "is maintained by")
	testnode.WantRefusal(t, r.Client, "INSERT INTO t$changes SELECT * FROM t$changes", "is maintained by")
	testnode.WantRefusal(t, r.Client, "TRUNCATE t$changes", "is maintained by")
	testnode.WantRefusal(t, r.Client, "DROP TABLE t$changes", "is maintained by")
	testnode.WantRefusal(t, r.Client, "ALTER TABLE t$changes ADD COLUMN x INT", "is maintained by")
	testnode.WantRefusal(t, r.Client, "ALTER TABLE t ADD COLUMN _change_type INT", "the feed reserves that name")
	testnode.WantRefusal(t, r.Client, "CREATE TABLE u$changes (x INT)", "table name")
	testnode.WantRefusal(t, r.Client, "SELECT * FROM t SINCE VERSION 1", "applies to a change feed")
	testnode.WantRefusal(t, r.Client, "SELECT * FROM t$changes SINCE VERSION 1000", "no version 1000")
}

func TestLateReaderOfFeedGetsAnError(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, ordersWithFeed)
	var late, current follower
	late.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))
	r.Query("INSERT INTO t VALUES (3, 'PL', NULL)")
	current.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))

	r.CleanTopics(2 * time.Hour)
	r.Want("SELECT count(*) FROM t$changes", "0")
	r.WantCode(late.catchUp(t, r.Client, "t"), fault.VersionNotFound)
	r.WantCode((&follower{position: "1"}).catchUp(t, r.Client, "t"), fault.VersionNotFound)
	testnode.WantRefusal(t, r.Client, "SELECT * FROM t$changes SINCE VERSION 1", "lacks the changes")
	kit.WantEqual(t, "consumer", k.Log("t.changes", 4), kafkatest.ErrorText(code.OffsetOutOfRange))
	r.Query("DELETE FROM t WHERE id = 2")
	current.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))

	r.RunAll("ALTER TABLE t RESET (changes); ALTER TABLE t SET (changes = '1 day')")
	r.WantCode(current.catchUp(t, r.Client, "t"), fault.VersionNotFound)
	kit.WantEqual(t, "consumer of the earlier feed", k.Log("t.changes", 0), kafkatest.ErrorText(code.OffsetOutOfRange))

	r.RunAll("CREATE OR REPLACE TABLE t WITH (changes = '1 day', primary_key = 'id') AS SELECT id FROM t; " +
		"INSERT INTO t VALUES (7); INSERT INTO t VALUES (8)")
	testnode.WantRefusal(t, r.Client, "SELECT * FROM t$changes SINCE VERSION 3", "lacks the changes")
}

// insertUpTo commits rows to t until it has more than a version.
func insertUpTo(r *testnode.Node, version int64) {
	for id := 100; r.VersionOf("t") <= version; id++ {
		r.Query(fmt.Sprintf("INSERT INTO t (id) VALUES (%d)", id))
	}
}

func TestVersionOfAnotherTableIsAnError(t *testing.T) {
	t.Parallel()
	const create = "CREATE TABLE %s (id BIGINT) WITH (changes = '1 day')"
	for name, c := range map[string]struct{ leave, take, want string }{
		"recreated": {"DROP TABLE t", fmt.Sprintf(create, "t"), "lacks the changes"},
		"later feed": {
			"ALTER TABLE t RESET (changes); DROP TABLE t",
			"CREATE TABLE t (id BIGINT); ALTER TABLE t SET (changes = '1 day')", "lacks the changes",
		},
		"cloned": {
			"ALTER TABLE t RENAME TO old", fmt.Sprintf(create+"; CREATE TABLE t CLONE u", "u"), "lacks the changes",
		},
		"renamed": {
			"ALTER TABLE t RENAME TO old", fmt.Sprintf(create+"; ALTER TABLE u RENAME TO t", "u"), "ambiguous",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := kafkatest.StartNode(t, ordersWithFeed)
			saved := r.VersionOf("t")
			r.RunAll(c.leave)
			r.Checkpoint()
			r.Stop()
			r.Start()
			r.RunAll(c.take)
			insertUpTo(r, saved+1)
			testnode.WantRefusal(t, r.Client, fmt.Sprint("SELECT * FROM t$changes SINCE VERSION ", saved), c.want)
			r.WantCode((&follower{position: fmt.Sprint(saved)}).catchUp(t, r.Client, "t"), fault.VersionNotFound)

			current := r.VersionOf("t")
			r.Query("INSERT INTO t VALUES (7)")
			r.Want(fmt.Sprint("SELECT id FROM t$changes SINCE VERSION ", current), "7")
		})
	}
}

func TestOffsetOfAnotherFeedIsAnError(t *testing.T) {
	t.Parallel()
	for name, takeName := range map[string]func(*testnode.Node){
		"renamed": func(r *testnode.Node) { r.RunAll("ALTER TABLE t RENAME TO old; ALTER TABLE u RENAME TO t") },
		"swapped": func(r *testnode.Node) {
			tx := kit.Must(r.Client.Begin(t.Context()))
			for _, rename := range []string{"t RENAME TO x", "u RENAME TO t", "x RENAME TO u"} {
				kit.Must(testnode.TrySQL(tx.In(t.Context()), r.Client, "ALTER TABLE "+rename))
			}
			r.WantCode(tx.Commit(t.Context()), "")
		},
		"undropped": func(r *testnode.Node) {
			r.RunAll("DROP TABLE t; DROP TABLE u")
			kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionUndropTable, wire.UndropTable{Name: "u", As: "t"}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, k := kafkatest.StartNode(t, ordersWithFeed+`; CREATE TABLE u (id BIGINT) WITH (changes = '1 day');
				INSERT INTO u VALUES (1), (2), (3), (4), (5), (6), (7)`)
			r.Want("SELECT count(*) FROM u$changes", "7")
			takeName(r)
			kit.WantEqual(t, "consumer", k.Log("t.changes", 4), kafkatest.ErrorText(code.OffsetOutOfRange))

			var reader follower
			reader.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))
			r.Query("INSERT INTO t VALUES (8)")
			reader.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))
			r.Want("SELECT count(*) FROM t$changes", "8")
		})
	}
}

func TestTableKeepsItsOwnVersions(t *testing.T) {
	t.Parallel()
	r, _ := kafkatest.StartNode(
		t, ordersWithFeed+"; ALTER TABLE t RENAME TO u; ALTER TABLE u RENAME TO t; DROP TABLE t",
	)
	kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionUndropTable, wire.UndropTable{Name: "t"}))
	r.Want("SELECT count(*) FROM t$changes SINCE VERSION 1", "5")
}

func TestFeedRestartsAfterRestoreAndRecovery(t *testing.T) {
	t.Parallel()
	r, _ := kafkatest.StartNode(t, ordersWithFeed)
	var reader follower
	reader.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))
	vault := t.TempDir()
	r.BackUpTo(vault)
	lost := r.VersionOf("t") + 1 // a version that neither the backup nor the checkpoint has
	wantRestart := func(r *testnode.Node) {
		t.Helper()
		r.WantCode(reader.catchUp(t, r.Client, "t"), fault.VersionNotFound)
		kit.WantEqual(
			t, "consumer", kafkatest.Dial(t, r).Log("t.changes", 4), kafkatest.ErrorText(code.OffsetOutOfRange),
		)
		var again follower
		again.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))
		r.Query("INSERT INTO t VALUES (9, 'PL', NULL)")
		again.wantEqual(t, r.Client, "t", r.Query("SELECT * FROM t"))
		r.Want("SELECT count(*) FROM t$changes", "6")
		insertUpTo(r, lost)
		testnode.WantRefusal(
			t, r.Client, fmt.Sprint("SELECT * FROM t$changes SINCE VERSION ", lost), "lacks the changes",
		)
		r.Want(fmt.Sprint("SELECT count(*) FROM t$changes SINCE VERSION ", r.VersionOf("t")), "0")
	}

	second := testnode.NewManual(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	second.Start()
	kit.Must(second.Follow(vault))
	second.Want("SELECT count(*) FROM t$changes", "5")
	second.Commit(&catalog.Promote{Backup: second.Engine.Catalog.View().Following().Backup})
	wantRestart(second)

	other := testnode.NewManual(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	other.Start()
	kit.Must(other.Restore(wire.RestoreBackup{Vault: vault}))
	wantRestart(other)

	r.Checkpoint()
	r.Crash()
	r.RecoverFromDisks()
	wantRestart(r)
	r.Query("DROP TABLE t")
	kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "t"}))
	wantRestart(r)
}

func TestCompanionsFollowTheirTable(t *testing.T) {
	t.Parallel()
	r, k := kafkatest.StartNode(t, "CREATE SCHEMA s; CREATE TABLE s.a (id BIGINT) WITH (topic = 'json', "+
		"changes = '1 day'); CREATE TABLE s.b (id BIGINT) WITH (changes = '1 day')")
	wantTables := func(want string) {
		t.Helper()
		var names []string
		for _, table := range r.Engine.Catalog.View().Tables() {
			if !naming.IsSystemTable(table.Name) {
				names = append(names, table.Name)
			}
		}
		kit.WantEqual(t, "tables", strings.Join(names, " "), want)
	}
	k.Produce("s.a", kafkatest.Anonymous, values(`{"id": 1}`, "bad"))
	tx := kit.Must(r.Client.Begin(t.Context()))
	for _, statement := range []string{
		"ALTER TABLE s.a RENAME TO c", "ALTER TABLE s.b RENAME TO a", "ALTER TABLE s.c RENAME TO b",
	} {
		kit.Must(testnode.TrySQL(tx.In(t.Context()), r.Client, statement))
	}
	r.WantCode(tx.Commit(t.Context()), "")
	wantTables("s.a s.a$changes s.b s.b$changes s.b$log s.b$rejects")

	r.Query("DROP SCHEMA s CASCADE")
	wantTables("")
	kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionUndropTable, wire.UndropTable{Name: "s.b", As: "t"}))
	wantTables("t t$changes t$log t$rejects")
	kit.WantEqual(t, "offset", k.Produce("t", kafkatest.Anonymous, values(`{"id": 2}`)), "2")
	r.Want("SELECT id FROM t$changes ORDER BY 1", "1 2")
	r.Want("SELECT count(*) FROM t$rejects", "1")

	r.RunAll("CREATE TABLE u CLONE t; ALTER TABLE t RESET (topic)")
	wantTables("t t$changes u u$changes")
	kit.WantEqual(t, "positions", len(kit.Must(r.Client.Positions(t.Context(), "t"))), 1)
}

func TestFeedObeysRights(t *testing.T) {
	t.Parallel()
	c, admin := newKafkaCluster(t, 1, ordersWithFeed+`; CREATE USER ana; CREATE USER bob; CREATE USER eve;
		GRANT SELECT ON t TO ana; GRANT SELECT (id, country) ON t TO bob;
		ALTER TABLE t ALTER email SET TAG pii; CREATE MASK hide ON TAG pii USING 'hidden';
		CREATE POLICY de ON t TO ana USING (country = 'DE'); CREATE POLICY everything ON t TO bob USING (true)`)
	ana := c.DialAs(0, "ana", "ana")
	var f follower
	f.wantEqual(t, ana, "t", []string{"2|DE|hidden"})
	testnode.RunScript(t, admin, "INSERT INTO t VALUES (3, 'DE', 'c@x'), (4, 'PL', 'd@x'); "+
		"UPDATE t SET country = 'PL' WHERE id = 2; ALTER TABLE t RENAME COLUMN country TO land")
	f.wantEqual(t, ana, "t", []string{"3|DE|hidden"})
	testnode.WantSQL(t, ana, "SELECT count(*) FROM t$changes WHERE land <> 'DE' OR email <> 'hidden'", "0")
	(&follower{position: "1"}).wantEqual(t, c.DialAs(0, "bob", "bob"), "t", []string{"2|PL", "3|DE", "4|PL"})

	events := events(kafkaAs(c, 0, tokenFor(c, admin, "ana")), "t.changes", 1)
	if !strings.HasPrefix(events, "2:{id:2}={before:null,after:{id:2,country:DE,email:hidden},op:c") ||
		slices.ContainsFunc([]string{"@", "FR", "PL"}, func(s string) bool { return strings.Contains(events, s) }) {
		t.Errorf("ana consumed %s", events)
	}
	kit.WantEqual(
		t,
		"without a grant",
		kafkaAs(c, 0, tokenFor(c, admin, "eve")).Log("t.changes", 0),
		kafkatest.ErrorText(code.UnknownTopicOrPartition),
	)
	testnode.RunScript(t, admin, "REVOKE SELECT ON t FROM ana")
	kit.WantEqual(t, "revoked", fault.FromError(f.catchUp(t, ana, "t")).Code, fault.TableNotFound)
}
