package node_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/service/feed/webhook"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// markerFeature passes the person through a feature of the table t. It fails if an earlier feature rules it out.
type markerFeature struct {
	name string
	use  func(*markerLake) error
	open string // a part of the step that it leaves open
	also string // a regular expression for the other steps that it may leave open
}

// erasableFeatures leave the person only where a purge erases it.
var erasableFeatures = []markerFeature{
	{name: "update", use: script(insertPerson + "; UPDATE t SET n = 2 WHERE email = '@'")},
	{name: "delete", use: script(insertPerson + "; DELETE FROM t WHERE id = #")},
	{name: "upsert", use: script(insertPerson + "; INSERT OR REPLACE INTO t (id, email) VALUES (#, 'new')")},
	{name: "query", use: script("SELECT email FROM t WHERE email = '@'; SELECT count(*) FROM system.query_log")},
	{name: "clone", use: script("CREATE TABLE c# CLONE t; INSERT INTO c# (id, email) VALUES (#, '@')")},
	{name: "dropped clone", use: script("CREATE TABLE c# CLONE t; ALTER TABLE c# RENAME email TO e; DROP TABLE c#")},
	{name: "feed", use: script(beginFeed)},
	{name: "dropped feed", use: script(beginFeed + "; ALTER TABLE t RESET (changes)")},
	{name: "view", use: defineView("v#", "SELECT email FROM t")},
	{name: "materialized view", use: script(createTotals)},
	{name: "dropped materialized view", use: script(createTotals + "; DROP MATERIALIZED VIEW m#")},
	{name: "tag", use: script("ALTER TABLE t ALTER email SET TAG pii; SELECT email FROM t WHERE email = '@'")},
	{name: "index", use: script("ALTER TABLE t SET (lookup = 'email');" + insertPerson)},
	{name: "new type", use: script("ALTER TABLE t ADD x# INT;" + insertPerson + "; ALTER TABLE t ALTER x# TYPE TEXT")},
	{name: "renamed column", use: script(`ALTER TABLE t RENAME email TO e#; INSERT INTO t (id, e#) VALUES (#, '@');
		ALTER TABLE t RENAME e# TO email`)},
	{name: "replace", use: script("CREATE OR REPLACE TABLE t " + markerColumns + ";" + insertPerson)},
	{name: "drop", use: script("DROP TABLE t; CREATE TABLE t " + markerColumns + ";" + insertPerson)},
	{name: "swap", use: script("CREATE TABLE tmp# " + markerColumns + `; INSERT INTO tmp# SELECT id, email, n FROM t;
		ALTER TABLE t RENAME TO backup#; ALTER TABLE tmp# RENAME TO t; DROP TABLE backup#`)},
	{name: "record", use: produce("json", `{"id": #, "email": "@"}`)},
	{name: "nested record", use: produce("json", `{"data": {"id": #, "email": "@"}}`)},
	{name: "broken record", use: produce("json", `{"id": #, "email": "z`+marker+`\u0040example.com", `)},
	{name: "change event", use: produce("debezium", `{"op": "c", "after": {"id": #, "email": "@"}}`)},
	{name: "unknown schema", use: produce("avro", avroRecord(99))},
	{name: "former topic", use: (*markerLake).resetAvroTopic},
	{name: "rejected line", use: (*markerLake).copyRejects},
	{name: "failed copy job", use: (*markerLake).failCopyJob},
	{name: "failed task", use: failTask("CREATE TABLE k# (email TEXT PRIMARY KEY)")},
	{name: "failed check", use: failTask("CREATE TABLE k# (email TEXT CHECK (email < 'z'))")},
	{name: "failed cast", use: failTask("CREATE TABLE k# (email BIGINT)")},
	{name: "failed refresh", use: (*markerLake).failRefresh},
	{name: "discarded upload", use: (*markerLake).uploadAndDiscard},
	{name: "aborted transaction", use: (*markerLake).abortTransaction},
	{name: "rollback", use: (*markerLake).rollBack},
	{name: "backup", use: (*markerLake).backUp},
	{name: "restore", use: (*markerLake).restoreCopy},
	{name: "archive", use: (*markerLake).archiveClone},
	{name: "webhook", use: addWebhook("id = 0")},
	{name: "failed webhook", use: (*markerLake).failWebhook},
	{name: "Iceberg commit", use: (*markerLake).commitIceberg},
	{name: "detached replica", use: (*markerLake).detachReplica},
	{name: "unfinished replica", use: script("CREATE TABLE IF NOT EXISTS _tarn_sync_t " + markerColumns + `;
		INSERT INTO _tarn_sync_t VALUES (#, '@', 1)`)},
	{name: "past replication error", use: (*markerLake).resumeReplication},
	{name: "second site", use: (*markerLake).updateSecondSite},
	{name: "merges and expiry", use: (*markerLake).idle},
}

// lastingFeatures leave the person where a purge of t.email cannot erase it. All of them succeed in this order.
var lastingFeatures = []markerFeature{
	{"view text", defineView("v#", "SELECT '@'"), `metadata of view "v`, "metadata of objects"},
	{"dropped view text", (*markerLake).dropViewAfterBackup, "metadata of objects in the backups", ""},
	{"task text", script("CREATE TASK x# " + never + " AS DELETE FROM t WHERE email = '@'"),
		"metadata of task", "metadata of objects"},
	{"comment", script("CREATE TABLE x# (a INT); COMMENT ON TABLE x# IS 'Ask @.'"),
		`metadata of table "x`, "metadata of tables"},
	{"policy", script("CREATE TABLE p# (a TEXT); CREATE POLICY p ON p# USING (a <> '@')"),
		"metadata of policy", `metadata of table(s| "p)`},
	{"webhook condition", addWebhook("email = '@' AND id = 0"),
		"metadata of webhook", `metadata of (tables|.*\$changes)`},
	{"replication error", (*markerLake).failReplication, "metadata of position", "metadata of (tables|.*_tarn_sync)"},
	{"dropped user", script(`CREATE USER "@"; DROP USER "@"; SELECT count(*) FROM system.audit`),
		"system.audit: ", `table \S*(audit|query_log)`},
	{"opaque record", produce("json", fmt.Sprintf("\x01%x", person)), "cannot be decoded", ""},
	{"upload", (*markerLake).upload, "--discard-uploads", ""},
	{"renamed table", script(insertPerson + "; ALTER TABLE t RENAME TO old#; CREATE TABLE t " + markerColumns),
		"it has matching rows", ""},
	{"other column", script(`CREATE TABLE c# CLONE t; ALTER TABLE c# ADD note TEXT;
		INSERT INTO c# (id, note) VALUES (#, 'invited by @'); ALTER TABLE c# DROP note`), "its column note has", ""},
	{"view feed", script(`CREATE MATERIALIZED VIEW m# AS SELECT email AS address, count(*) AS n FROM t GROUP BY email;
		ALTER TABLE m# SET (changes = '7 days');` + insertPerson + `;
		REFRESH MATERIALIZED VIEW m#; SELECT count(*) FROM m#$changes; DROP MATERIALIZED VIEW m#`),
		"derived values", `m\d+\$changes`},
	{"raw topic", (*markerLake).dropRawTopic, "the topic has no format", ""},
	{"other field", produce("json", `{"id": #, "email": "other", "cc": ["@"]}`),
		"contains a value elsewhere", "its column value has"},
	{"replaced column", script(`DROP TABLE t; CREATE TABLE t (id BIGINT, mail TEXT, n INT);
		INSERT INTO t VALUES (#, '@', 1); CREATE OR REPLACE TABLE t AS SELECT id, mail AS email, n FROM t`),
		"it has no column email", ""},
	{"replica", (*markerLake).attachReplica, "source of replica", ""},
}

// In scripts and records, @ stands for the person, and # for a number that no other use of a feature has.
const (
	markerColumns = "(id BIGINT PRIMARY KEY, email TEXT, n INT)"
	insertPerson  = "INSERT INTO t (id, email, n) VALUES (#, '@', 1), (-#, 'other', 1)"
	beginFeed     = "ALTER TABLE t SET (changes = '7 days');" + insertPerson + "; SELECT count(*) FROM t$changes"
	createTotals  = "CREATE MATERIALIZED VIEW m# AS SELECT email, count(*) AS n FROM t GROUP BY email"
	never         = "SCHEDULE '0 0 29 2 *'"
)

// markerLake is a cluster with the table t, a bucket, and two vaults.
type markerLake struct {
	*testnode.Node
	cluster *testnode.Cluster
	kafka   *kafkatest.Client
	bucket  buckettest.Bucket
	vault   string
	tape    string
	second  *testnode.Node // nil: there is no second site

	number          int
	sourceFiles     []string // the keys of the objects that COPY has read
	discardsUploads bool
}

func startMarkerLake(t *testing.T, nodes int, isEncrypted bool) *markerLake {
	vault := t.TempDir()
	c := &testnode.Cluster{T: t, Config: daemon.Config{
		Kafka:           daemon.KafkaConfig{Listen: "127.0.0.1:0"},
		VaultRoots:      []string{filepath.Dir(vault)},
		ResultCache:     1 << 20,
		SystemRetention: testnode.Week,
	}}
	key := crypt.NewMasterKey()
	if isEncrypted {
		c.Config.Keys = keystore.Config{Master: key}
	}
	c.Form(1)
	l := &markerLake{Node: c.Nodes[0], cluster: c, vault: vault, number: 100}
	if isEncrypted {
		confirmKey(t, l.Client, key)
	}
	c.Config.Kafka.Listen = "" // so that the first node leads all topics
	c.Grow(nodes)

	l.tape = l.AddVault("tape")
	l.bucket = buckettest.Create(t, l.Client, wire.BucketOptions{})
	l.kafka = kafkatest.Dial(t, l.Node)
	token := testnode.Call(t, l.Client, wire.ActionCreateToken, wire.CreateToken{Name: "app", Role: "admin"})
	kit.WantEqual(t, "the Kafka login", l.kafka.Login(token.Text), 0)
	l.Commit(&catalog.EditRegistry{Action: "register", Edit: subjects.Edit{
		Schema:  &subjects.Schema{ID: 1, Type: "AVRO", Text: avroSchema, Digest: "1"},
		Subject: &subjects.Subject{Name: "t-value", Versions: []subjects.Version{{Number: 1, ID: 1}}},
	}})
	kit.NoError(t, l.run("CREATE TABLE t "+markerColumns+";"+insertPerson))
	return l
}

func (l *markerLake) use(f markerFeature) error {
	l.number++
	return f.use(l)
}

func (l *markerLake) expand(text string) string {
	return strings.NewReplacer("@", person, "#", fmt.Sprint(l.number)).Replace(text)
}

func (l *markerLake) run(script string) error {
	for statement := range strings.SplitSeq(l.expand(script), ";") {
		if _, err := testnode.TrySQL(l.T.Context(), l.Client, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return nil
}

func script(text string) func(*markerLake) error {
	return func(l *markerLake) error { return l.run(text) }
}

// defineView does not use CREATE VIEW, which needs tarn-sqld.
func defineView(name, query string) func(*markerLake) error {
	return func(l *markerLake) error {
		l.Commit(&catalog.CreateView{CreateView: objdef.CreateView{Name: l.expand(name), Query: l.expand(query)}})
		return nil
	}
}

const avroSchema = `{"type": "record", "name": "R",
	"fields": [{"name": "email", "type": "string"}, {"name": "id", "type": "long"}]}`

// avroRecord returns the person with the id 49, whose encoding is the letter b.
func avroRecord(schemaID byte) string {
	return string(binary.AppendVarint([]byte{0, 0, 0, 0, schemaID}, int64(len(person)))) + "@b"
}

func produce(format, value string) func(*markerLake) error {
	return func(l *markerLake) error {
		if err := l.run("ALTER TABLE t SET (topic = '" + format + "', topic_new_fields = 'reject')"); err != nil {
			return err
		}
		return l.send("t", value)
	}
}

func (l *markerLake) send(topic, value string) error {
	outcome := l.kafka.Produce(l.expand(topic), kafkatest.Anonymous, []kmsg.Record{{Value: []byte(l.expand(value))}})
	if strings.HasPrefix(outcome, "error") {
		return fmt.Errorf("produce: %s", outcome)
	}
	return nil
}

func (l *markerLake) resetAvroTopic() error {
	if err := produce("avro", avroRecord(1))(l); err != nil {
		return err
	}
	return l.run("ALTER TABLE t RESET (topic)")
}

func (l *markerLake) dropRawTopic() error {
	kit.NoError(l.T, l.run("CREATE TABLE raw# WITH (topic = 'raw')"))
	kit.NoError(l.T, l.send("raw#", "@"))
	return l.run("DROP TABLE raw#")
}

func (l *markerLake) putSourceFile() {
	key := l.expand("in#/rows.csv")
	l.sourceFiles = append(l.sourceFiles, key)
	l.bucket.Put(key, l.expand("id,email,n\n#,@,1\n1#,a,1\n2#,b,1\n3#,c,1\n4#,d,@\n5#,@,oops\n"))
}

func (l *markerLake) copyRejects() error {
	l.putSourceFile()
	return l.run("COPY t FROM 's3://photos/in#/*' (MAX_REJECTS 5, HEADER true)")
}

func (l *markerLake) failCopyJob() error {
	if err := l.run("COPY t FROM 's3://photos/in#/*' (WATCH '1s', HEADER true)"); err != nil {
		return err
	}
	l.putSourceFile()
	untilAnswer(l.Node, l.expand("SELECT state FROM system.copy_jobs WHERE url LIKE '%/in#/%'"), "retrying")
	return nil
}

// failTask copies the person twice to a table that refuses that.
func failTask(createTable string) func(*markerLake) error {
	return func(l *markerLake) error {
		err := l.run(createTable + `; INSERT INTO t (id, email) VALUES (#, '@'), (-#, '@');
			CREATE TASK copy# ` + never + ` AS INSERT INTO k# SELECT email FROM t WHERE email > 'z';
			EXECUTE TASK copy#`)
		if err != nil {
			return err
		}
		untilAnswer(l.Node, l.expand("SELECT state FROM system.task_history WHERE task = 'copy#'"), "failed")
		return nil
	}
}

func (l *markerLake) failRefresh() error {
	err := l.run("CREATE MATERIALIZED VIEW m# AS SELECT sum(email::INT) AS n FROM t WHERE id = #;" + insertPerson)
	if err != nil {
		return err
	}
	untilAnswer(l.Node, l.expand("SELECT name FROM system.materialized_views WHERE name = 'm#' AND error <> ''"),
		l.expand("m#"))
	return nil
}

// addWebhook needs a condition that is never true, because virtual time has no real sockets. See TestPurgeWithWebhook.
func addWebhook(condition string) func(*markerLake) error {
	return func(l *markerLake) error {
		if err := l.run(beginFeed); err != nil {
			return err
		}
		_, err := rpc.Call(l.T.Context(), l.Client, wire.ActionCreateWebhook, wire.CreateWebhook{
			WebhookName: wire.WebhookName{Table: "t", Name: l.expand("hook#")},
			URL:         "http://127.0.0.1:1",
			Where:       l.expand(condition),
		})
		if err != nil {
			return err
		}
		return l.run("INSERT INTO t (id, email) VALUES (1#, '@')")
	}
}

func (l *markerLake) failWebhook() error {
	if err := addWebhook("CAST(email AS INTEGER) > 5")(l); err != nil {
		return err
	}
	l.Until("the failure of the webhook", func(view *catalog.State) bool {
		return slices.ContainsFunc(webhook.Describe(view), func(w wire.WebhookInfo) bool {
			return w.Name == l.expand("hook#") && w.State == wire.WebhookRetrying
		})
	})
	return nil
}

// attachReplica makes t a replica, with a commit like those of tarn sync.
func (l *markerLake) attachReplica() error {
	ctx := l.T.Context()
	tx := kit.Must(l.Client.Begin(ctx))
	if _, err := testnode.TrySQL(tx.In(ctx), l.Client, l.expand(insertPerson)); err != nil {
		return errors.Join(err, tx.Rollback(ctx))
	}
	lock := wire.MovePosition{Table: "t", Name: naming.SyncLock, To: "public"}
	if err := l.Client.MovePosition(tx.In(ctx), lock); err != nil {
		return errors.Join(err, tx.Rollback(ctx))
	}
	return tx.Commit(ctx)
}

func (l *markerLake) detachReplica() error {
	if err := l.attachReplica(); err != nil {
		return err
	}
	return l.Client.MovePosition(l.T.Context(), wire.MovePosition{Table: "t", Name: naming.SyncLock, From: "public"})
}

// setReplicationError stores the status of a replication and of its table t.
func (l *markerLake) setReplicationError(text string) {
	t := l.T.(*testing.T)
	l.RunAll("CREATE SCHEMA IF NOT EXISTS shop; CREATE TABLE IF NOT EXISTS shop._tarn_sync (name VARCHAR)")
	recordSync(t, l.Client, naming.SyncLog, objdef.SyncStatus{Error: text})
	recordSync(
		t,
		l.Client,
		naming.SyncTablePrefix+"1",
		objdef.SyncTable{Name: "t", State: objdef.SyncStopped, Error: text},
	)
	l.Query("SELECT error FROM system.replication")
}

func (l *markerLake) failReplication() error {
	l.setReplicationError(l.expand(`invalid value "@"`))
	return nil
}

func (l *markerLake) resumeReplication() error {
	kit.NoError(l.T, l.failReplication())
	l.Checkpoint()
	l.setReplicationError("")
	return nil
}

func (l *markerLake) updateSecondSite() error {
	if l.second == nil {
		l.second = newNodeWithKeys(l.T.(*testing.T), 1, l.Config.Keys)
	}
	l.BackUpTo(l.vault)
	_, err := l.second.Follow(l.vault)
	return err
}

// uploadFile writes a file as an Iceberg writer does before its commit.
func (l *markerLake) uploadFile(content string) (url string, err error) {
	key := fmt.Sprintf("%s%d/data/%d.parquet", naming.IcebergRoot, l.Table().ID, l.number)
	put := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: key, Size: int64(len(content))}}
	_, err = l.Client.PutObject(l.T.Context(), naming.TablesBucket, put, strings.NewReader(content), nil)
	return "s3://" + naming.TablesBucket + "/" + key, err
}

func (l *markerLake) upload() error {
	_, err := l.uploadFile(person)
	return err
}

func (l *markerLake) commitIceberg() error {
	t := l.Table()
	rows := l.expand(`[{"id": #, "email": "@"}, {"id": -#, "email": "other"}]`)
	batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, t.Schema.Arrow(), strings.NewReader(rows))
	kit.NoError(l.T, err)
	var file strings.Builder
	table := array.NewTableFromRecords(batch.Schema(), []arrow.RecordBatch{batch})
	kit.NoError(l.T, pqarrow.WriteTable(table, &file, 100, nil, pqarrow.DefaultWriterProps()))

	l.discardsUploads = true // old versions of the bucket keep a committed file
	url, err := l.uploadFile(file.String())
	if err != nil {
		return err
	}
	write := &wire.IcebergWrite{
		Snapshot: wire.IcebergSnapshot{ID: 1<<40 + int64(l.number)},
		Parent:   int64(t.Version),
		Files:    []wire.IcebergFile{{URL: url, Format: "PARQUET", Rows: batch.NumRows(), Bytes: int64(file.Len())}},
		Columns:  map[int32]string{},
	}
	for _, f := range t.Schema.Fields {
		write.Columns[f.ID] = f.Name
	}
	commit := wire.IcebergCommit{
		Tables: []wire.IcebergChange{{Name: "t", Table: fmt.Sprint(t.ID), Writes: []wire.IcebergWrite{*write}}},
	}
	return rpc.Do(l.T.Context(), l.Client, wire.ActionIcebergCommit, commit)
}

func (l *markerLake) uploadAndDiscard() error {
	l.discardsUploads = true
	return l.upload()
}

func (l *markerLake) abortTransaction() error {
	ctx := l.T.Context()
	tx := kit.Must(l.Client.Begin(ctx))
	_, err := testnode.TrySQL(tx.In(ctx), l.Client, l.expand(insertPerson))
	return errors.Join(err, tx.Rollback(ctx))
}

func (l *markerLake) rollBack() error {
	before := expr.At{Version: l.VersionOf("t")}
	if err := l.run(insertPerson); err != nil {
		return err
	}
	_, err := rpc.Call(l.T.Context(), l.Client, wire.ActionRollback, wire.RollbackTable{Name: "t", To: before})
	return err
}

func (l *markerLake) backUp() error {
	l.BackUpTo(l.vault)
	l.Checkpoint()
	return nil
}

func (l *markerLake) restoreCopy() error {
	l.BackUpTo(l.vault)
	_, err := l.Restore(wire.RestoreBackup{Vault: l.vault, Table: "t", As: l.expand("restored#")})
	return err
}

func (l *markerLake) dropViewAfterBackup() error {
	kit.NoError(l.T, defineView("w#", "SELECT '@'")(l))
	l.BackUpTo(l.vault)
	return l.run("DROP VIEW w#")
}

func (l *markerLake) archiveClone() error {
	before := archivedRows(l.Node)
	err := l.run(`CREATE TABLE a# CLONE t; ALTER TABLE a# RESET (changes); TRUNCATE a#;
		ALTER TABLE a# DROP CONSTRAINT a#_pkey; ALTER TABLE a# ADD at DATE;
		ALTER TABLE a# SET (storage_policy = 'hot for 1 year, then vault tape');
		INSERT INTO a# (id, email, at) VALUES (1, '@', DATE '1980-01-01'), (2, 'other', DATE '1980-01-01')`)
	if err != nil {
		return err
	}
	l.cluster.Until("archived rows", func() bool {
		for _, n := range l.cluster.Nodes {
			n.Archiver.Wake()
		}
		return archivedRows(l.Node) > before
	})
	return nil
}

func (l *markerLake) idle() error {
	time.Sleep(15 * time.Second)
	return nil
}
