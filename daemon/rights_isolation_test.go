package daemon

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

func TestReplacedTableHasTheRulesOfItsSuccessor(t *testing.T) {
	vault := t.TempDir()
	c, admin, ana := newShop(t, 1, vault)
	runScript(t, admin, `CREATE TABLE t (mail VARCHAR, phone VARCHAR); INSERT INTO t VALUES ('secret', 'secret'); ALTER TABLE t ALTER phone SET TAG pii;
		GRANT SELECT ON t TO ana; CREATE TABLE plain (n BIGINT); GRANT SELECT ON plain TO ana`)
	mustCall(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	first := orPanic(admin.Table(t.Context(), "t", expr.At{})).ID
	in := orPanic(ana.Begin(t.Context())).In(t.Context())
	runScript(t, admin, `CREATE OR REPLACE TABLE t AS SELECT mail FROM t; CREATE OR REPLACE TABLE t AS SELECT 1 AS n, mail FROM t; ALTER TABLE t RENAME TO u;
		ALTER TABLE u ALTER mail SET TAG pii; CREATE OR REPLACE TABLE plain (n BIGINT); REVOKE SELECT ON plain FROM ana`)
	if got, err := trySQL(in, ana, "SELECT mail FROM t"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("in an older transaction: %q, %v", got, err)
	}
	if dropped := orPanic(ana.DroppedTables(t.Context())); len(dropped) > 0 {
		t.Errorf("ana sees %+v", dropped)
	}

	c.stop(0)
	c.start(0)
	admin = c.dial(0)
	etl := c.dialAs(0, "etl", "writer")
	wantRefusal(t, etl, "UNDROP TABLE t", "no dropped table")
	runScript(t, admin, "UNDROP TABLE t")
	wantSQL(t, etl, "SELECT mail FROM t", "***")
	if _, err := etl.UndropTable(t.Context(), wire.UndropTable{Name: first, As: "mine"}); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("the undrop of the first table: %v", err)
	}
	for _, name := range []string{"before_purge", "after_purge"} {
		mustCall(t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "t", As: name})
		wantSQL(t, etl, "SELECT * FROM "+name, "***|***")
		mustCall(t, admin, wire.ActionExpire, wire.Expire{All: true})
	}
	runScript(t, admin, "ALTER TABLE u RENAME mail TO address")
	mustCall(t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "t", As: "closed"})
	wantSQL(t, etl, "SELECT count(*) FROM closed", "0")
}

// appendAs appends a batch with a fixed id, which package client does not offer.
func (c *testCluster) appendAs(name, role, table string, batch arrow.RecordBatch, id wire.BatchID) {
	token := orPanic(client.Call(c.t.Context(), c.dial(0), wire.ActionCreateToken, wire.CreateToken{Name: name, Role: role})).Text
	conn := orPanic(flight.NewClientWithMiddleware(c.nodes[0].Addr(), nil, nil, grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true}))))
	defer conn.Close()
	stream := orPanic(conn.DoPut(metadata.AppendToOutgoingContext(c.t.Context(), "authorization", "Bearer "+token)))
	w := flight.NewRecordWriter(stream, ipc.WithSchema(batch.Schema()))
	w.SetFlightDescriptor(&flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: orPanic(json.Marshal(wire.Descriptor{Put: &wire.Put{Table: table, Mode: wire.ModeAppend}}))})
	orPanic(0, w.WriteWithAppMetadata(batch, orPanic(json.Marshal(id))))
	orPanic(stream.Recv())
}

func TestIDsOfWritesBelongToTheirUser(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	runScript(t, admin, "CREATE USER fra; CREATE USER eve; CREATE TABLE t (n BIGINT); GRANT INSERT ON t TO ana, fra")
	columns := arrow.NewSchema([]arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, nil)
	id := wire.NewID(time.Now())
	for i, role := range []string{"ana", "fra", "ana", "writer", "writer"} {
		batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, columns, strings.NewReader(fmt.Sprintf(`[{"n": %d}]`, i)))
		orPanic(0, err)
		user := c.dialAs(0, fmt.Sprint("token", i), role)
		orPanic(user.Load(t.Context(), "t", "june.csv", func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) }))
		for range orPanic(user.Execute(t.Context(), wire.Statement{SQL: fmt.Sprintf("INSERT INTO t VALUES (%d)", i), ID: id})).Batches() {
		}
		c.appendAs(fmt.Sprint("producer", i), role, "t", batch, wire.BatchID{Producer: "etl", Seq: 2})
	}
	wantSQL(t, admin, "SELECT n, count(*) FROM t GROUP BY n ORDER BY n", "0|3;1|3;3|3")
	if key := orPanic(admin.History(t.Context(), "t"))[1].Key; key != "june.csv" {
		t.Errorf("the history has the key %q", key)
	}

	for user, want := range map[string]bool{"eve": false, "fra": true} {
		caller := c.dialAs(0, "for-"+user, user)
		if got := mustCall(t, caller, wire.ActionResolve, wire.Sent{BatchID: wire.BatchID{Producer: id, Seq: 1}}); got.Committed != want {
			t.Errorf("%s resolves the statement as %+v", user, got)
		}
		if orPanic(caller.WhoAmI(t.Context())).Cluster != orPanic(admin.Status(t.Context())).Cluster {
			t.Errorf("%s does not get the cluster id", user)
		}
	}
}

func TestUserRepeatsACommit(t *testing.T) {
	_, _, ana := newShop(t, 1)
	tx := mustCall(t, ana, wire.ActionBegin, wire.Begin{})
	orPanic(trySQL(metadata.AppendToOutgoingContext(t.Context(), wire.TransactionHeader, tx.ID), ana, "DELETE FROM shop.orders"))
	for range 2 {
		mustCall(t, ana, wire.ActionTransaction, wire.TransactionStep{ID: tx.ID, Do: wire.StepCommit})
	}
}

func TestRepeatedStatementIDRevealsNothing(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	etl := c.dialAs(0, "etl", "writer")
	ctx := metadata.AppendToOutgoingContext(t.Context(), wire.StatementHeader, wire.NewID(time.Now()))
	fields := orPanic(admin.Table(t.Context(), "shop.salaries", expr.At{})).Schema.Fields
	orPanic(etl.CreateTable(ctx, wire.CreateTable{Name: "shop.orders", Fields: fields, IfNotExists: true}))
	if info, err := etl.UndropTable(ctx, wire.UndropTable{Name: "x"}); info.Rows != 0 || info.Bytes != 0 {
		t.Errorf("the result of a restricted writer: %+v, %v", info, err)
	}

	ctx = metadata.AppendToOutgoingContext(t.Context(), wire.StatementHeader, wire.NewID(time.Now()))
	orPanic(0, etl.DropTable(ctx, "shop.salaries"))
	if _, err := etl.UndropTable(ctx, wire.UndropTable{Name: "x"}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("the id of a command without a table: %v", err)
	}
}

func TestOwnerViewIsIndependentOfItsReader(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, systemRetention: week}
	c.form(1)
	admin := c.dial(0)
	runScript(t, admin, `CREATE USER eve; CREATE TABLE events (ts TIMESTAMPTZ, name VARCHAR);
		INSERT INTO events VALUES ('2026-01-01 12:00:00+00', 'public'), ('2026-01-02 05:00:00+00', 'secret'), ('2026-01-03 00:00:00+00', 'secret')`)
	view := wire.CreateView{Name: "released", Query: "SELECT name FROM events WHERE ts < '2026-01-02'", AsOwner: true} // CREATE VIEW needs tarn-sqld
	orPanic(c.nodes[0].engine.Catalog.Change(t.Context(), catalog.Command{Change: &catalog.CreateView{CreateView: view}}))
	runScript(t, admin, "GRANT SELECT ON released TO eve")

	eve := c.dialAs(0, "laptop", "eve")
	for batch, err := range eve.Scan(t.Context(), &expr.Query{Table: "released", TimeZone: "Etc/GMT+12"}) {
		if err != nil || batch.NumRows() != 1 {
			t.Errorf("in another time zone: %v, %v", batch, err)
		}
	}
	wantSQL(t, eve, "SELECT name FROM released", "public")
	wantSQL(t, eve, "SELECT count(*) > 0, count(*) FILTER (WHERE rows_read > 1) FROM system.query_log WHERE query LIKE '%released%'", "true|0")
}

func TestTransactionOnANodeThatIsCutOff(t *testing.T) {
	c, _, ana := newShop(t, 3)
	in := orPanic(ana.Begin(t.Context())).In(t.Context())
	orPanic(trySQL(in, ana, "SELECT id FROM shop.orders"))
	c.stop(0)
	c.stop(1)
	if got, err := trySQL(in, ana, "SELECT id FROM shop.orders"); err == nil {
		t.Errorf("without a quorum: %q; want an error", got)
	}
}

// TestResultEndsOnANodeThatIsCutOff: the node cannot learn of a revocation, so it must not send the rest of a result.
func TestResultEndsOnANodeThatIsCutOff(t *testing.T) {
	c, admin, ana := newShop(t, 3)
	createAccounts(t, admin, "big", 4e6) // more than the buffers of a stream hold
	runScript(t, admin, "GRANT SELECT ON big TO ana")
	result := orPanic(ana.SQL(t.Context(), "SELECT * FROM big"))
	c.stop(0)
	c.stop(1)
	time.Sleep(wire.ReadCheckInterval)

	var err error
	for _, err = range result.Batches() {
	}
	if err == nil || !strings.Contains(err.Error(), "newest state of the catalog") {
		t.Errorf("the result ended with %v; want a failed read of the catalog", err)
	}
}

func TestAuditOfReadsWithoutAQuery(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	runScript(t, admin, `CREATE TABLE t (mail VARCHAR, phone VARCHAR) PARTITION BY (mail); INSERT INTO t VALUES ('a', '1'), ('b', '1');
		ALTER TABLE t ALTER mail SET TAG contact; ALTER TABLE t ALTER phone SET TAG contact`)
	const session = wire.SessionKey("a:b")
	inSession := metadata.AppendToOutgoingContext(t.Context(), wire.SessionHeader, string(session))
	orPanic(trySQL(inSession, c.dialAs(0, "clone", "writer"), "CREATE SCHEMA "+session.Schema()))
	orPanic(c.dialAs(0, "cloner", "writer").CloneTable(inSession, "t", session.Schema()+".copy", expr.At{}))
	wantRefusal(t, c.dialAs(0, "key", "writer"), "ALTER TABLE t ADD PRIMARY KEY (phone)", "phone = 1")
	runScript(t, c.dialAs(0, "partitions", "reader"), "SELECT * FROM system.partitions")
	orPanic(c.dialAs(0, "segments", "reader").Segments(t.Context(), "t", expr.At{}))
	orPanic(c.dialAs(0, "watch", "reader").WatchTable(t.Context(), wire.WatchTable{Name: "t"}))
	wantAudit(t, admin, "user_name, column_names", "action = 'read' AND object_name = 't'",
		"cloner|mail, phone|1;key|phone|1;partitions|mail|1;segments|mail|1;watch|mail|1")
	wantAudit(t, admin, "user_name, detail", "action = 'table clone'", "cloner|of t at version 2|1")
}

func TestExceptOfAnotherTable(t *testing.T) {
	_, admin, _ := newShop(t, 1)
	other := orPanic(admin.Table(t.Context(), "shop.salaries", expr.At{})).ID
	if _, err := admin.Explain(t.Context(), &expr.Query{Table: "shop.orders", Except: expr.At{Table: other}}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("got %v; want a refusal", err)
	}
	if diff := orPanic(admin.Diff(t.Context(), "shop.orders", expr.At{Version: 1}, expr.At{})); diff.To != 2 {
		t.Errorf("the diff ends at version %d", diff.To)
	}
}

// loadMail loads one row with the column mail. content is the hash of its source.
func loadMail(t *testing.T, c *client.Client, key, content string) (wire.Receipt, error) {
	columns := arrow.NewSchema([]arrow.Field{{Name: "mail", Type: arrow.BinaryTypes.String}}, nil)
	batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, columns, strings.NewReader(`[{"mail": "guess"}]`))
	orPanic(0, err)
	once := client.Once{Key: key, Hash: func() (string, error) { return content, nil }}
	return c.LoadOnce(t.Context(), "t", once, func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) })
}

func TestPseudonymsOfGuesses(t *testing.T) {
	c, admin, ana := newShop(t, 1)
	runScript(t, admin, `CREATE OR REPLACE MASK hide ON TAG pii USING upper(keyed_hash(value)); CREATE USER eve; CREATE USER loader; GRANT CREATE ON SCHEMA public TO eve;
		CREATE TABLE t (n BIGINT, mail VARCHAR); INSERT INTO t VALUES (1, 'secret1'); ALTER TABLE t ALTER mail SET TAG pii; GRANT ALL ON t TO ana; GRANT INSERT ON t TO loader`)
	for _, statement := range []string{
		"INSERT INTO t VALUES (2, 'guess')",
		"INSERT INTO t (mail) SELECT code FROM shop.orders",
		"INSERT INTO shop.orders (id, country, email) VALUES (9, 'DE', 'guess') ON CONFLICT DO NOTHING",
		"MERGE INTO t USING shop.orders o ON n = o.id WHEN NOT MATCHED THEN INSERT (mail) VALUES ('guess')",
	} {
		wantRefusal(t, ana, statement, "could test guesses")
	}
	for _, user := range []*client.Client{ana, c.dialAs(0, "etl", "writer")} {
		if _, err := loadMail(t, user, "", ""); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("a load of guesses: %v", err)
		}
	}
	wantSQL(t, ana, "INSERT INTO t (n) VALUES (2)", "1")
	orPanic(loadMail(t, c.dialAs(0, "pipeline", "loader"), "", ""))

	runScript(t, c.dialAs(0, "desktop", "eve"), `CREATE TABLE guesses (n BIGINT, mail VARCHAR); INSERT INTO guesses VALUES (1, 'secret1');
		ALTER TABLE guesses ALTER mail SET TAG pii; GRANT SELECT ON guesses TO ana`)
	pseudonym := execute(t, ana, "SELECT email FROM shop.orders WHERE id = 1")
	wantSQL(t, ana, "SELECT n FROM t WHERE mail = '"+pseudonym+"'", "1")
	wantSQL(t, ana, "SELECT n, length(mail) FROM guesses WHERE mail <> '"+pseudonym+"'", "1|32")
}

func TestLoadKeysOfARestrictedWriter(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	runScript(t, admin, "CREATE TABLE t (mail VARCHAR)")
	etl := c.dialAs(0, "etl", "writer")
	want := func(who *client.Client, key, content string, isDuplicate bool) {
		t.Helper()
		if r, err := loadMail(t, who, key, content); err != nil || r.Duplicate != isDuplicate || r.Content == "secret" {
			t.Errorf("the load of %s: %+v, %v", key, r, err)
		}
	}
	want(etl, "may", "secret", false)
	runScript(t, admin, "ALTER TABLE t ALTER mail SET TAG pii")
	want(etl, "may", "guess", true)
	want(etl, "june", "own", false)
	want(admin, "june", "secret", false)
	want(etl, "july", "own", false)
	if _, err := loadMail(t, etl, "july", "changed"); err == nil {
		t.Error("the writer's own key was accepted for another file")
	}
	runScript(t, admin, "DROP MASK hide")
	want(etl, "july", "own", true)
}

func TestReplacedTableOnASecondSite(t *testing.T) {
	vault := t.TempDir()
	_, admin, _ := newShop(t, 1, vault)
	site := &testCluster{t: t, vaults: []string{vault}}
	site.form(1)
	for i, script := range []string{
		"CREATE TABLE t (mail VARCHAR); INSERT INTO t VALUES ('secret')",
		"CREATE OR REPLACE TABLE t (mail VARCHAR); CREATE OR REPLACE TABLE t (n BIGINT, mail VARCHAR)",
		"ALTER TABLE t RENAME TO u; ALTER TABLE u ALTER mail SET TAG pii",
	} {
		runScript(t, admin, script)
		mustCall(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: i == 0})
		mustCall(t, site.dial(0), wire.ActionFollow, wire.FollowBackups{Vault: vault})
	}
	mustCall(t, site.dial(0), wire.ActionPromote, wire.Promote{})

	etl := site.dialAs(0, "etl", "writer")
	wantRefusal(t, etl, "UNDROP TABLE t", "no dropped table")
	runScript(t, site.dial(0), "UNDROP TABLE t")
	wantSQL(t, etl, "SELECT mail FROM t", "***")
}

func TestWatchOmitsCommitsOfHiddenTables(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	runScript(t, admin, "CREATE SCHEMA closed; CREATE TABLE a (n BIGINT); CREATE TABLE b (n BIGINT); CREATE TABLE c (n BIGINT); GRANT SELECT ON a, b, c TO ana")
	changes := orPanic(ana.Watch(t.Context(), wire.Cursor{}))
	for script, removed := range map[string]int{
		"INSERT INTO shop.salaries VALUES (1); CREATE TABLE hidden (n BIGINT)": 0,
		"REVOKE SELECT ON a FROM ana; INSERT INTO a VALUES (1)":                1,
		"ALTER TABLE b SET SCHEMA closed":                                      1,
		"DROP TABLE c":                                                         1,
	} {
		runScript(t, admin, script)
		changes = orPanic(ana.Watch(t.Context(), changes.Cursor))
		if changes.Reset || len(changes.Removed) != removed {
			t.Errorf("after %s: %+v", script, changes)
		}
	}
}

func TestAuditOfBounds(t *testing.T) {
	c, admin, _ := newShop(t, 1)
	runScript(t, admin, "CREATE TABLE t (mail VARCHAR); INSERT INTO t VALUES ('a'); ALTER TABLE t ALTER mail SET TAG unmasked")
	table := orPanic(admin.Table(t.Context(), "t", expr.At{}))
	segment := mustCall(t, admin, wire.ActionSegments, wire.GetTable{Name: "t"}).Segments[0].ID
	mustCall(t, c.dialAs(0, "zones", "reader"), wire.ActionStored, wire.GetStored{Table: table.ID, Schema: table.Schema.ID, Segments: []string{segment}})
	mustCall(t, c.dialAs(0, "blocks", "reader"), wire.ActionLayout, wire.GetLayout{Table: "t", Segment: segment})
	wantSQL(t, admin, "SELECT DISTINCT user_name FROM system.audit WHERE action = 'read' AND column_names = 'mail' ORDER BY user_name", "blocks;zones")
}

func TestSegmentsOfACloneHaveATime(t *testing.T) {
	_, admin, ana := newShop(t, 1)
	runScript(t, admin, "CREATE TABLE shop.copy CLONE shop.orders")
	for _, user := range []*client.Client{admin, ana} {
		changes := orPanic(user.WatchTable(t.Context(), wire.WatchTable{Name: "shop.copy"}))
		if got := changes.Added[0].Committed; got.IsZero() || got.After(changes.Table.Committed) {
			t.Errorf("the segment is from %v, and the clone from %v", got, changes.Table.Committed)
		}
	}
}
