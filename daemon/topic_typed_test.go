package daemon

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/topic"
	"github.com/tarnlake/tarn/daemon/topic/code"
	"github.com/tarnlake/tarn/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func values(all ...string) (records []kmsg.Record) {
	for _, value := range all {
		records = append(records, kmsg.Record{Value: []byte(value)})
	}
	return records
}

func (r *testNode) wantReplayed(want wire.Replayed) {
	r.t.Helper()
	wantEqual(r.t, "replay", orPanic(client.Call(r.t.Context(), r.c, wire.ActionReplay, wire.Replay{Topic: "t"})), want)
}

func (r *testNode) untilBackfilled() {
	r.until("the backfill has ended", func(view *catalog.State) bool {
		t := orPanic(topic.Resolve(r.t.Context(), view, "t", topic.Produce))
		return t.Unapplied(0)+t.Unapplied(t.Partitions-1) == 0
	})
}

func TestRecordsBecomeRows(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id SMALLINT NOT NULL, total DECIMAL(9,2) CHECK (total > 0), state TEXT DEFAULT 'new') WITH (topic = 'json')")
	first := values(`{"id": 1, "total": 1.50}`, `{"id": 70000}`, `not json`, `{"id": 2, "total": -1}`, `{"id": 3, "state": null, "note": "x"}`)
	wantEqual(t, "offset", k.produce("t", sender{7, 0, 0}, first), "0")
	wantEqual(t, "a retry", k.produce("t", sender{7, 0, 0}, first), "0")
	r.want("SELECT * FROM t ORDER BY id", "1|1.5|new|(null) 3|(null)|(null)|x")
	r.want(`SELECT "offset", reason LIKE '%check constraint%' FROM t$rejects ORDER BY 1`, "1|false 2|false 3|true")
	r.want("SELECT format, end_offset, rejected_records FROM system.topics", "json|5|3")
	wantEqual(t, "log", k.log("t", 3), `3:={"id": 2, "total": -1} 4:={"id": 3, "state": null, "note": "x"} end 5`)
	wantEqual(t, "one commit", orPanic(r.node.engine.Catalog.View().Table("t$log")).Commit.Index, r.table().Commit.Index)

	r.runAll("ALTER TABLE t ALTER COLUMN id TYPE BIGINT; ALTER TABLE t DROP CONSTRAINT t_total_check")
	r.wantReplayed(wire.Replayed{Applied: 2, Rejected: 1})
	r.wantReplayed(wire.Replayed{Rejected: 1})
	r.runAll("DELETE FROM t$rejects; ALTER TABLE t SET (topic_new_fields = 'ignore')")
	k.produce("t", anonymous, values(`{"id": 4, "other": 1}`))
	r.query("ALTER TABLE t SET (topic_new_fields = 'reject')")
	k.produce("t", anonymous, values(`{"id": 5, "other": 1}`))
	r.want("SELECT id FROM t ORDER BY id", "1 2 3 4 70000")
	r.want(`SELECT "offset" FROM t$rejects`, "6")
	wantRefusal(t, r.c, "RESTORE TABLE t TO VERSION AS OF 1", "has received records")
	wantRefusal(t, r.c, "INSERT INTO t$rejects SELECT * FROM t$rejects", "is maintained by")
}

func TestKeyedTopic(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n TINYINT) WITH (topic = 'json', changes = '1 day')")
	k.produce("t", anonymous, keyed(`1={"n": 1}`, `2={"n": 1}`, `3={"n": 1}`, `1={"n": 2}`, `2`, `3`, `3={"n": 3}`))
	r.want("SELECT * FROM t ORDER BY id", "1|2 3|3")
	r.want("SELECT _change_type, id FROM t$changes ORDER BY id", "insert|1 insert|3")

	k.produce("t", anonymous, keyed(`1={"n": 1000}`, `3={"n": 3000}`, `4={"n": 4000}`, `4={"n": 4001}`, `5={"n": 5000}`))
	k.produce("t", anonymous, keyed(`1={"n": 4}`, `5`))
	r.query("ALTER TABLE t ALTER COLUMN n TYPE BIGINT")
	r.wantReplayed(wire.Replayed{Applied: 3, Superseded: 2})
	r.want("SELECT * FROM t ORDER BY id", "1|4 3|3000 4|4001")

	r.query("ALTER TABLE t SET (sequence_by = 'n')")
	k.produce("t", anonymous, keyed(`1={"n": 3}`, `3`, `4={"n": 4002}`, `6`, `7={"n": 10}`, `7`, `7={"n": 5}`))
	r.want("SELECT * FROM t ORDER BY id", "1|4 4|4002")

	k.produce("t", anonymous, keyed(append(slices.Repeat([]string{`1={}`}, 200), `4={"n": 4003}`)...))
	r.want("SELECT * FROM t ORDER BY id", "1|4 4|4003")
	r.want("SELECT count(*) FROM t$rejects WHERE reason LIKE '%sequence column%'", "200")
}

func TestHeldTopicDoesNotBlock(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n INT) WITH (topic = 'json', topic_retention = '1 hour')")
	now := time.Now().UnixMilli()
	produce := func(pairs ...string) {
		records := keyed(pairs...)
		for i := range records {
			records[i].TimestampDelta64 = now
		}
		k.produce("t", anonymous, records)
	}
	produce(`1={"n": 1}`)
	r.must(&catalog.SetHold{Name: "case", Table: "t"})
	produce(`2={"n": 2}`, `1={"n": 9}`, `3={"n": 3}`, `1`, `4={"n": 4}`)
	r.want("SELECT * FROM t ORDER BY id", "1|1 2|2 3|3 4|4")
	r.want(`SELECT "offset" FROM t$rejects ORDER BY 1`, "2 4")

	r.cleanTopics(2 * time.Hour)
	r.want("SELECT count(*) FROM t$log", "6")
	wantRefusal(t, r.c, "DELETE FROM t$rejects", "case")
	wantRefusal(t, r.c, "ALTER TABLE t RESET (topic)", "case")
	r.must(&catalog.ReleaseHold{Name: "case"})
	r.wantReplayed(wire.Replayed{Applied: 2})
	r.want("SELECT id FROM t ORDER BY id", "2 3 4")
}

func TestRawTopicGetsAFormat(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t WITH (topic = 'raw', topic_partitions = 2)")
	wantRefusal(t, r.c, "ALTER TABLE t SET (topic = 'json')", "cannot be inferred")
	k.produce("t", sender{7, 0, 0}, values(`{"id": 1, "page": "/a"}`, `{"id": 1, "page": "/b"}`, "bad"))
	k.do(produceRequest("t", 1, anonymous, values(`{"id": 2}`)))
	wantEqual(t, "commit", k.commit("g", "t", 1), code.None)

	r.query("ALTER TABLE t SET (topic = 'json')")
	wantEqual(t, "offset", k.produce("t", sender{7, 0, 3}, values(`{"id": 3}`)), "3")
	r.want("SELECT * FROM t ORDER BY 1, 2", "1|/a 1|/b 2|(null) 3|(null)")
	wantEqual(t, "committed", k.committed("g", "t"), 1)

	wantRefusal(t, r.c, "CREATE OR REPLACE TABLE t WITH (topic = 'json') AS SELECT * FROM t", "filled from the topic's log")
	r.query("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, page TEXT) WITH (topic = 'json')")
	r.untilBackfilled()
	r.want("SELECT * FROM t ORDER BY 1", "1|/b 2|(null) 3|(null)")
	r.want("SELECT count(*) FROM t$rejects", "1")

	vault := t.TempDir()
	r.backUpTo(vault)
	r.query("DROP TABLE t")
	orPanic(r.restore(wire.RestoreBackup{Vault: vault, Table: "t"}))
	wantEqual(t, "offset after a restore", k.produce("t", sender{7, 0, 4}, values(`{"id": 4}`)), "4")
	r.want("SELECT count(*) FROM t", "4")
	r.want("SELECT count(*) FROM t$rejects", "1")
}

func TestAvroTopicFollowsItsSubject(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id INT, country TEXT) WITH (topic = 'avro')")
	version := func(fields string) string { return avroBody(`{"type":"record","name":"R","fields":[` + fields + `]}`) }
	first := version(`{"name":"id","type":"int"}`)
	const renamed = `{"name":"key","type":"int","aliases":["id"]},{"name":"country","type":"string","default":%q}`
	schemas := registryClient{t: t, node: r.node}
	schemas.want("POST /subjects/t-value/versions", first, "id 1", "POST /subjects/other-value/versions", first, "id 1",
		"POST /subjects/other-value/versions", version(fmt.Sprintf(renamed, "XX")), "id 2")
	k.produce("t", anonymous, values("\x00\x00\x00\x00\x01\x02"))

	schemas.want("POST /subjects/t-value/versions", version(fmt.Sprintf(renamed, "DE")), "id 3")
	k.produce("t", anonymous, values("\x00\x00\x00\x00\x01\x04", "\x00\x00\x00\x00\x03\x06\x04FR"))
	r.want("SELECT * FROM t ORDER BY id", "1|(null) 2|DE 3|FR")
}

func TestDebeziumTopic(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n INT, body TEXT) WITH (topic = 'debezium')")
	const unchanged = "__debezium_unavailable_value"
	event := func(op string, id, n int, body string) string {
		return fmt.Sprintf(`{"id": %d}={"op": %q, "before": null, "after": {"id": %[1]d, "n": %[3]d, "body": %q}}`, id, op, n, body)
	}
	k.produce("t", anonymous, keyed(event("r", 1, 0, "one"), event("c", 2, 0, "two"), event("u", 2, 1, unchanged), event("u", 2, 2, unchanged)))
	moved := keyed(`{"id": 2}={"op": "d", "before": {"id": 2}}`, `{"id": 2}`, event("c", 3, 3, unchanged), event("u", 1, 1, unchanged), event("u", 9, 1, unchanged))
	moved[2].Headers = []kmsg.Header{{Key: "__debezium.oldkey", Value: []byte(`{"id": 2}`)}}
	k.produce("t", anonymous, moved)
	r.want("SELECT * FROM t ORDER BY id", "1|1|one 3|3|two")
	r.want("SELECT reason LIKE '%REPLICA IDENTITY%' FROM t$rejects", "true")

	k.produce("t", anonymous, keyed(event("c", 4, 0, "four"), `={"op": "t"}`, event("c", 5, 0, "five")))
	r.want("SELECT id FROM t", "5")
}

func TestDebeziumDeletesHaveASequenceValue(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n INT NOT NULL, small TINYINT) WITH (topic = 'debezium', sequence_by = 'n')")
	upsert := func(id, n int) string { return fmt.Sprintf(`%d={"op": "u", "after": {"n": %d}}`, id, n) }
	remove := func(id int, n, connector string) string {
		return fmt.Sprintf(`%d={"op": "d", "before": {"n": %s}, "source": {"connector": %q}}`, id, n, connector)
	}
	k.produce("t", anonymous, keyed(upsert(1, 5), upsert(2, 5), upsert(3, 5), upsert(4, 5), upsert(5, 5), upsert(6, 5)))
	k.produce("t", anonymous, keyed(remove(1, "4", "mysql"), "1", remove(2, "0", "mysql"), remove(3, `"x"`, "mysql"),
		remove(3, "5", "mysql"), "3", remove(4, "null", "mysql"), "4", remove(5, "0", "postgresql"), "5", remove(6, "8", "mysql"), remove(7, "8", "mysql")))
	k.produce("t", anonymous, keyed(upsert(6, 7), upsert(7, 7), remove(8, "8", "mysql"), upsert(8, 7), remove(9, "8", "mysql"), upsert(9, 9)))
	r.want("SELECT id, n FROM t ORDER BY id", "1|5 2|5 9|9")
	r.want(`SELECT "offset", reason LIKE '%not deleted%' FROM t$rejects ORDER BY 1`, "6|true 7|true 8|true 9|false")

	r.query("DELETE FROM t$rejects")
	k.produce("t", anonymous, keyed(`1={"op": "u", "after": {"n": 9, "small": 1000}}`, remove(1, "5", "mysql")))
	r.query("ALTER TABLE t ALTER COLUMN small TYPE BIGINT")
	r.wantReplayed(wire.Replayed{Rejected: 1})
}

func TestPlaceholderAfterRejectedRecord(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n SMALLINT, body TEXT) WITH (topic = 'debezium')")
	const unchanged = "__debezium_unavailable_value"
	update := func(id, n int, body string) string {
		return fmt.Sprintf(`{"id": %d}={"op": "u", "after": {"id": %[1]d, "n": %d, "body": %q}}`, id, n, body)
	}
	k.produce("t", anonymous, keyed(update(1, 0, "old"), update(2, 0, "old"), update(3, 0, "old")))
	k.produce("t", anonymous, keyed(update(1, 1e6, "new"), update(1, 1, unchanged), update(2, 1e6, "new")))
	k.produce("t", anonymous, keyed(update(2, 2, unchanged), update(3, 3, unchanged)))
	r.want("SELECT * FROM t ORDER BY id", "1|0|old 2|0|old 3|3|old")

	r.want("SELECT count(*) FROM t$rejects", "4")
	r.runAll("ALTER TABLE t ALTER COLUMN n TYPE BIGINT")
	r.wantReplayed(wire.Replayed{Applied: 4})
	r.want("SELECT * FROM t ORDER BY id", "1|1|new 2|2|new 3|3|old")
	r.want("SELECT count(*) FROM t$rejects", "0")

	k.produce("t", anonymous, keyed(`{"id": 3}={"op": "u", "after": {"id": 3, "n": "many", "body": "new"}}`))
	moved := keyed(`{"id": 3}={"op": "d", "before": {"id": 3}}`, update(4, 4, unchanged))
	moved[1].Headers = []kmsg.Header{{Key: "__debezium.oldkey", Value: []byte(`{"id":3}`)}}
	k.produce("t", anonymous, moved)
	r.want("SELECT id FROM t ORDER BY id", "1 2")
	r.want("SELECT count(*) FROM t$rejects", "2")

	k.produce("t", anonymous, keyed(`{"id": 2}={"op": "u", "after": {"id": 2, "n": "many", "body": "newest"}}`))
	early := keyed(update(5, 5, unchanged)) // its delete is in another partition, and is committed later
	early[0].Headers = []kmsg.Header{{Key: "__debezium.oldkey", Value: []byte(`{"id":2}`)}}
	k.produce("t", anonymous, early)
	r.want("SELECT id FROM t ORDER BY id", "1 2")

	unrelated := keyed(update(6, 6, unchanged))
	unrelated[0].Headers = []kmsg.Header{{Key: "__debezium.oldkey", Value: []byte(`{"id":1}`)}}
	k.produce("t", anonymous, unrelated)
	r.want("SELECT body FROM t WHERE id = 6", "new")
}

func TestTypedTopicRights(t *testing.T) {
	c, admin := newKafkaCluster(t, 1, `CREATE TABLE t (id BIGINT, email TEXT) WITH (topic = 'json'); CREATE TABLE k (id BIGINT PRIMARY KEY) WITH (topic = 'json');
		CREATE USER app; CREATE USER ana; CREATE USER bob; GRANT INSERT ON t, k TO app; GRANT SELECT ON t TO ana; GRANT SELECT (id) ON t TO bob`)
	app := c.kafkaAs(0, c.tokenFor(admin, "app"))
	ana := c.kafkaAs(0, c.tokenFor(admin, "ana"))
	denied := errorText(code.TopicAuthorizationFailed)
	wantEqual(t, "producer", app.produce("t", anonymous, values(`{"id": 1, "email": "a@x", "new": 1}`, "b@x")), "0")
	wantEqual(t, "an upsert with INSERT only", app.produce("k", anonymous, values(`{"id": 1}`)), denied)
	wantEqual(t, "consumer", ana.log("t", 1), "1:=b@x end 2")
	wantEqual(t, "a privilege on one column", c.kafkaAs(0, c.tokenFor(admin, "bob")).log("t", 0), denied)

	runScript(t, admin, "ALTER TABLE t ALTER email SET TAG pii; CREATE MASK hide ON TAG pii USING 'hidden'")
	wantEqual(t, "masked", ana.log("t", 0), denied)
	for _, user := range []string{"ana", "bob"} {
		as := c.dialAs(0, user, user)
		wantSQL(t, as, "SELECT id FROM t", "1")
		for _, statement := range []string{"SELECT count(*) FROM t$log", "SELECT reason FROM t$rejects", "CREATE TABLE copy CLONE t$log"} {
			if got, err := trySQL(t.Context(), as, statement); err == nil || !strings.Contains(err.Error(), user) {
				t.Errorf("%s as %s: %s, %v", statement, user, got, err)
			}
		}
	}
}

func TestLaterRowsOfTypedTopic(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT) WITH (topic = 'json', changes = '1 day')")
	k.produce("t", anonymous, values(`{"id": 1}`))
	r.checkpoint()
	k.produce("t", anonymous, values(`{"id": 2}`))
	r.want("SELECT count(*) FROM t$changes", "2")
	r.crash()
	r.recoverFromDisks()
	for _, later := range r.node.engine.Catalog.View().LaterRows() {
		_, err := client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: later.ID})
		wantEqual(t, "loading "+later.Table+" has failed", err != nil, later.Table == "t$log")
	}
	dialKafka(t, r.node).produce("t", anonymous, values(`{"id": 3}`))
	r.want("SELECT id FROM t ORDER BY 1", "1 2 3")
	wantEqual(t, "problems", len(r.problems()), 0)
}

func TestReplayNeverUndoesALaterRecord(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n TINYINT) WITH (topic = 'json', topic_cleanup = 'compact')")
	k.produce("t", anonymous, keyed(`1={"n": 1000}`, `1`, `2={"n": 2000}`, `2={"n": "junk"}`, `3={"n": 3000}`, `3={"n": 3}`, `3={"n": "junk"}`, `4={"n": 4000}`))
	r.cleanTopics(0)
	r.runAll(`DELETE FROM t$log WHERE "offset" = 1; DELETE FROM t$rejects WHERE "offset" = 3; ALTER TABLE t ALTER COLUMN n TYPE BIGINT`)
	r.wantReplayed(wire.Replayed{Applied: 1, Superseded: 1, Rejected: 3})
	r.want("SELECT * FROM t ORDER BY id", "3|3 4|4000")
	r.want(`SELECT "offset" FROM t$rejects ORDER BY 1`, "0 2 6")
}

func TestReplayRefusesToUndoADirectWrite(t *testing.T) {
	for _, write := range []string{"UPDATE t SET n = 5", "DELETE FROM t", "INSERT INTO t VALUES (7, 7)"} {
		t.Run(write, func(t *testing.T) {
			r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, n TINYINT) WITH (topic = 'json'); INSERT INTO t VALUES (1, 1)")
			k.produce("t", anonymous, keyed(`1={"n": 1000}`))
			k.produce("t", anonymous, keyed(`2={"n": 2}`))
			r.wantReplayed(wire.Replayed{Rejected: 1})

			r.runAll(write + "; ALTER TABLE t ALTER COLUMN n TYPE BIGINT")
			k.produce("t", anonymous, keyed(`3={"n": 3}`))
			if _, err := client.Call(t.Context(), r.c, wire.ActionReplay, wire.Replay{Topic: "t"}); !fault.IsCode(err, fault.Conflict) {
				t.Fatalf("the replay was not refused: %v", err)
			}
			r.want("SELECT count(*) FROM t WHERE n = 1000", "0")
			orPanic(client.Call(t.Context(), r.c, wire.ActionReplay, wire.Replay{Topic: "t", Overwrite: true}))
			r.want("SELECT id FROM t WHERE n = 1000", "1")
		})
	}
}

func TestFieldsWithReservedAndFormerNames(t *testing.T) {
	r, k := newStreamNode(t, "CREATE TABLE t (id BIGINT PRIMARY KEY, email TEXT, phone TEXT) WITH (topic = 'json', changes = '1 day')")
	r.runAll("ALTER TABLE t RENAME COLUMN id TO key; ALTER TABLE t RENAME COLUMN email TO mail; ALTER TABLE t DROP COLUMN phone")
	k.produce("t", anonymous, values(`{"id": 1, "tarn.rowid": "x"}`, `{"id": 2, "_Change_Type": "x"}`, `{"id": 3, "email": "a@x", "phone": "1", "fine": true}`))
	r.want("SELECT * FROM t", "3|a@x|true")
	r.want("SELECT count(*) FROM t$rejects WHERE reason LIKE '%reserved%'", "2")
	wantRefusal(t, r.c, `ALTER TABLE t ADD COLUMN "tarn.rowid" TEXT`, "reserves that name")

	r.query("ALTER TABLE t ALTER mail SET TAG pii")
	wantRefusal(t, r.c, "CREATE OR REPLACE TABLE t (key BIGINT) WITH (topic = 'json')", "lacks a tagged column")
}

func TestFeedFillsADebeziumTopic(t *testing.T) {
	const columns = "(id BIGINT PRIMARY KEY, doc JSON, data BLOB, total DECIMAL(9,2), day DATE)"
	r, k := newStreamNode(t, "CREATE TABLE s "+columns+" WITH (changes = '1 day'); CREATE TABLE t "+columns+" WITH (topic = 'debezium')")
	r.runAll(`INSERT INTO s VALUES (1, '"123"', 'abc', 1.5, '2026-03-01'), (2, '{"a":1}', NULL, NULL, NULL); DELETE FROM s WHERE id = 2`)
	r.want("SELECT count(*) FROM s$changes", "3")
	events, _, _ := k.consume("s.changes", 0, 1<<20)
	for i, e := range events {
		events[i] = kmsg.Record{Key: e.Key, Value: e.Value}
	}
	wantEqual(t, "offset", k.produce("t", anonymous, events), "0")
	r.want("SELECT reason FROM t$rejects", "")
	r.want("SELECT * FROM t", r.query("SELECT * FROM s")[0])
}
