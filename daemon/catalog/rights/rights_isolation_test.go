package rights_test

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
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

func TestReplacedTableHasTheRulesOfItsSuccessor(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	c, admin, ana := testnode.NewShop(t, 1, vault)
	testnode.RunScript(t, admin, `CREATE TABLE t (mail VARCHAR, phone VARCHAR);
		INSERT INTO t VALUES ('secret', 'secret'); ALTER TABLE t ALTER phone SET TAG pii;
		GRANT SELECT ON t TO ana; CREATE TABLE plain (n BIGINT); GRANT SELECT ON plain TO ana`)
	testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true})
	first := kit.Must(admin.Table(t.Context(), "t", expr.At{})).ID
	in := kit.Must(ana.Begin(t.Context())).In(t.Context())
	testnode.RunScript(t, admin, `ALTER TABLE t DROP COLUMN phone; CREATE OR REPLACE TABLE t AS SELECT mail FROM t;
		CREATE OR REPLACE TABLE t AS SELECT 1 AS n, mail FROM t; ALTER TABLE t RENAME TO u;
		ALTER TABLE u ALTER mail SET TAG pii; CREATE OR REPLACE TABLE plain (n BIGINT);
		REVOKE SELECT ON plain FROM ana`)
	if got, err := testnode.TrySQL(in, ana, "SELECT mail FROM t"); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("in an older transaction: %q, %v", got, err)
	}
	if dropped := kit.Must(ana.DroppedTables(t.Context())); len(dropped) > 0 {
		t.Errorf("ana sees %+v", dropped)
	}

	c.Stop(0)
	c.Start(0)
	admin = c.Dial(0)
	etl := c.DialAs(0, "etl", "writer")
	testnode.WantRefusal(t, etl, "UNDROP TABLE t", "no dropped table")
	testnode.RunScript(t, admin, "UNDROP TABLE t")
	testnode.WantSQL(t, etl, "SELECT mail FROM t", "***")
	_, err := etl.UndropTable(t.Context(), wire.UndropTable{Name: first, As: "mine"})
	if !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("the undrop of the first table: %v", err)
	}
	for _, name := range []string{"before_purge", "after_purge"} {
		testnode.Call(t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "t", As: name})
		testnode.WantSQL(t, etl, "SELECT * FROM "+name, "***|***")
		testnode.Call(t, admin, wire.ActionExpire, wire.Expire{All: true})
	}
	testnode.RunScript(t, admin, "ALTER TABLE u RENAME mail TO address")
	testnode.Call(t, admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "t", As: "closed"})
	testnode.WantSQL(t, etl, "SELECT count(*) FROM closed", "0")
}

// appendAs appends a batch with a fixed id, which package client does not offer.
func appendAs(c *testnode.Cluster, name, role, table string, batch arrow.RecordBatch, id wire.BatchID) {
	token := kit.Must(rpc.Call(
		c.T.Context(), c.Dial(0), wire.ActionCreateToken, wire.CreateToken{Name: name, Role: role},
	)).Text
	conn := kit.Must(flight.NewClientWithMiddleware(
		c.Nodes[0].Addr(),
		nil,
		nil,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})),
	))
	defer conn.Close()
	stream := kit.Must(conn.DoPut(metadata.AppendToOutgoingContext(c.T.Context(), "authorization", "Bearer "+token)))
	w := flight.NewRecordWriter(stream, ipc.WithSchema(batch.Schema()))
	w.SetFlightDescriptor(&flight.FlightDescriptor{
		Type: flight.DescriptorCMD,
		Cmd:  kit.Must(json.Marshal(transport.Descriptor{Put: &transport.Put{Table: table, Mode: wire.ModeAppend}})),
	})
	kit.Must(0, w.WriteWithAppMetadata(batch, kit.Must(json.Marshal(id))))
	kit.Must(stream.Recv())
}

func TestIDsOfWritesBelongToTheirUser(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin,
		"CREATE USER fra; CREATE USER eve; CREATE TABLE t (n BIGINT); GRANT INSERT ON t TO ana, fra")
	columns := arrow.NewSchema([]arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, nil)
	id := transport.NewID(time.Now())
	for i, role := range []string{"ana", "fra", "ana", "writer", "writer"} {
		batch, _, err := array.RecordFromJSON(
			memory.DefaultAllocator, columns, strings.NewReader(fmt.Sprintf(`[{"n": %d}]`, i)),
		)
		kit.Must(0, err)
		user := c.DialAs(0, fmt.Sprint("token", i), role)
		kit.Must(user.Load(
			t.Context(), "t", "june.csv", func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) },
		))
		for range kit.Must(user.Execute(t.Context(), wire.Statement{
			SQL: fmt.Sprintf("INSERT INTO t VALUES (%d)", i),
			ID:  id,
		})).Batches() {
		}
		appendAs(c, fmt.Sprint("producer", i), role, "t", batch, wire.BatchID{Producer: "etl", Seq: 2})
	}
	testnode.WantSQL(t, admin, "SELECT n, count(*) FROM t GROUP BY n ORDER BY n", "0|3;1|3;3|3")
	if key := kit.Must(admin.History(t.Context(), "t"))[1].Key; key != "june.csv" {
		t.Errorf("the history has the key %q", key)
	}

	for user, want := range map[string]bool{"eve": false, "fra": true} {
		caller := c.DialAs(0, "for-"+user, user)
		got := testnode.Call(t, caller, wire.ActionResolve, wire.Sent{BatchID: wire.BatchID{Producer: id, Seq: 1}})
		if got.Committed != want {
			t.Errorf("%s resolves the statement as %+v", user, got)
		}
		if kit.Must(caller.WhoAmI(t.Context())).Cluster != kit.Must(admin.Status(t.Context())).Cluster {
			t.Errorf("%s does not get the cluster id", user)
		}
	}
}

func TestUserRepeatsACommit(t *testing.T) {
	t.Parallel()
	_, _, ana := testnode.NewShop(t, 1)
	tx := testnode.Call(t, ana, wire.ActionBegin, wire.Begin{})
	kit.Must(testnode.TrySQL(
		metadata.AppendToOutgoingContext(
			t.Context(),
			transport.TransactionHeader,
			tx.ID,
		),
		ana,
		"DELETE FROM shop.orders",
	))
	for range 2 {
		testnode.Call(t, ana, wire.ActionTransaction, wire.TransactionStep{ID: tx.ID, Do: wire.StepCommit})
	}
}

func TestRepeatedStatementIDRevealsNothing(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	etl := c.DialAs(0, "etl", "writer")
	ctx := metadata.AppendToOutgoingContext(t.Context(), transport.StatementHeader, transport.NewID(time.Now()))
	fields := kit.Must(admin.Table(t.Context(), "shop.salaries", expr.At{})).Schema.Fields
	kit.Must(etl.CreateTable(ctx, wire.CreateTable{Name: "shop.orders", Fields: fields, IfNotExists: true}))
	if info, err := etl.UndropTable(ctx, wire.UndropTable{Name: "x"}); info.Rows != 0 || info.Bytes != 0 {
		t.Errorf("the result of a restricted writer: %+v, %v", info, err)
	}

	ctx = metadata.AppendToOutgoingContext(t.Context(), transport.StatementHeader, transport.NewID(time.Now()))
	kit.Must(0, etl.DropTable(ctx, "shop.salaries"))
	if _, err := etl.UndropTable(ctx, wire.UndropTable{Name: "x"}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("the id of a command without a table: %v", err)
	}
}

func TestOwnerViewIsIndependentOfItsReader(t *testing.T) {
	t.Parallel()
	c := &testnode.Cluster{T: t, Config: daemon.Config{SystemRetention: testnode.Week}}
	c.Form(1)
	admin := c.Dial(0)
	testnode.RunScript(t, admin, `CREATE USER eve; CREATE TABLE events (ts TIMESTAMPTZ, name VARCHAR);
		INSERT INTO events VALUES ('2026-01-01 12:00:00+00', 'public'), ('2026-01-02 05:00:00+00', 'secret'),
		('2026-01-03 00:00:00+00', 'secret')`)
	// CREATE VIEW, which adds the offset, needs tarn-sqld
	view := objdef.CreateView{
		Name:     "released",
		Query:    "SELECT name FROM events WHERE ts < '2026-01-02 00:00:00+00'",
		Security: wire.SecurityDefiner,
	}
	kit.Must(c.Nodes[0].Engine.Catalog.Change(auth.AsNode(t.Context()), catalog.Command{Change: &catalog.CreateView{
		CreateView: view,
	}}))
	testnode.RunScript(t, admin, "GRANT SELECT ON released TO eve")

	eve := c.DialAs(0, "laptop", "eve")
	for batch, err := range eve.Scan(t.Context(), &expr.Query{Table: "released", TimeZone: "Etc/GMT+12"}) {
		if err != nil || batch.NumRows() != 1 {
			t.Errorf("in another time zone: %v, %v", batch, err)
		}
	}
	testnode.WantSQL(t, eve, "SELECT name FROM released", "public")
	testnode.WantSQL(t, eve, "SELECT count(*) > 0, count(*) FILTER (WHERE rows_read > 1) FROM system.query_log WHERE "+
		"query LIKE '%released%'", "true|0")
}

func TestTransactionOnANodeThatIsCutOff(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, _, ana := testnode.NewShop(t, 3)
		in := kit.Must(ana.Begin(t.Context())).In(t.Context())
		kit.Must(testnode.TrySQL(in, ana, "SELECT id FROM shop.orders"))
		c.Stop(0)
		c.Stop(1)
		if got, err := testnode.TrySQL(in, ana, "SELECT id FROM shop.orders"); err == nil {
			t.Errorf("without a quorum: %q; want an error", got)
		}
	})
}

// TestResultEndsOnANodeThatIsCutOff: the node cannot learn of a revocation, so it must not send the rest of a result.
func TestResultEndsOnANodeThatIsCutOff(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin, ana := testnode.NewShop(t, 3)
		testnode.CreateAccounts(t, admin, "big", 4e6) // more than the buffers of a stream hold
		testnode.RunScript(t, admin, "GRANT SELECT ON big TO ana")
		result := kit.Must(ana.SQL(t.Context(), "SELECT * FROM big"))
		c.Stop(0)
		c.Stop(1)
		time.Sleep(wire.ReadCheckInterval)

		var err error
		for _, err = range result.Batches() {
		}
		if err == nil || !strings.Contains(err.Error(), "newest state of the catalog") {
			t.Errorf("the result ended with %v; want a failed read of the catalog", err)
		}
	})
}

func TestAuditOfReadsWithoutAQuery(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin, `CREATE TABLE t (mail VARCHAR, phone VARCHAR) PARTITION BY (mail);
		INSERT INTO t VALUES ('a', '1'), ('b', '1');
		ALTER TABLE t ALTER mail SET TAG contact; ALTER TABLE t ALTER phone SET TAG contact`)
	const session = transport.SessionKey("a:b")
	inSession := metadata.AppendToOutgoingContext(t.Context(), transport.SessionHeader, string(session))
	kit.Must(testnode.TrySQL(inSession, c.DialAs(0, "clone", "writer"), "CREATE SCHEMA "+session.Schema()))
	kit.Must(c.DialAs(0, "cloner", "writer").CloneTable(inSession, "t", session.Schema()+".copy", expr.At{}))
	testnode.WantRefusal(t, c.DialAs(0, "key", "writer"), "ALTER TABLE t ADD PRIMARY KEY (phone)", "phone = 1")
	testnode.RunScript(t, c.DialAs(0, "partitions", "reader"), "SELECT * FROM system.partitions")
	kit.Must(c.DialAs(0, "segments", "reader").Segments(t.Context(), "t", expr.At{}))
	kit.Must(c.DialAs(0, "watch", "reader").WatchTable(t.Context(), wire.WatchTable{Name: "t"}))
	testnode.WantAudit(t, admin, "user_name, column_names", "action = 'read' AND object_name = 't'",
		"cloner|mail, phone|1;key|phone|1;partitions|mail|1;segments|mail|1;watch|mail|1")
	testnode.WantAudit(t, admin, "user_name, detail", "action = 'table clone'", "cloner|of t at version 2|1")
}

func TestExceptOfAnotherTable(t *testing.T) {
	t.Parallel()
	_, admin, _ := testnode.NewShop(t, 1)
	other := kit.Must(admin.Table(t.Context(), "shop.salaries", expr.At{})).ID
	_, err := admin.Explain(t.Context(), &expr.Query{Table: "shop.orders", Except: expr.At{Table: other}})
	if !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("got %v; want a refusal", err)
	}
	if diff := kit.Must(admin.Diff(t.Context(), "shop.orders", expr.At{Version: 1}, expr.At{})); diff.To != 2 {
		t.Errorf("the diff ends at version %d", diff.To)
	}
}

// loadMail loads one row with the column mail. content is the hash of its source.
func loadMail(t *testing.T, c *rpc.Client, key, content string) (wire.Receipt, error) {
	columns := arrow.NewSchema([]arrow.Field{{Name: "mail", Type: arrow.BinaryTypes.String}}, nil)
	batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, columns, strings.NewReader(`[{"mail": "guess"}]`))
	kit.Must(0, err)
	once := rpc.Once{Key: key, Hash: func() (string, error) { return content, nil }}
	return c.LoadOnce(t.Context(), "t", once, func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) })
}

func TestPseudonymsOfGuesses(t *testing.T) {
	t.Parallel()
	c, admin, ana := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin, `CREATE OR REPLACE MASK hide ON TAG pii USING upper(keyed_hash(value));
		CREATE USER eve; CREATE USER loader; GRANT CREATE ON SCHEMA public TO eve;
		CREATE TABLE t (n BIGINT, mail VARCHAR); INSERT INTO t VALUES (1, 'secret1');
		ALTER TABLE t ALTER mail SET TAG pii; GRANT ALL ON t TO ana; GRANT INSERT ON t TO loader`)
	for _, statement := range []string{
		"INSERT INTO t VALUES (2, 'guess')",
		"INSERT INTO t (mail) SELECT code FROM shop.orders",
		"INSERT INTO shop.orders (id, country, email) VALUES (9, 'DE', 'guess') ON CONFLICT DO NOTHING",
		"MERGE INTO t USING shop.orders o ON n = o.id WHEN NOT MATCHED THEN INSERT (mail) VALUES ('guess')",
	} {
		testnode.WantRefusal(t, ana, statement, "could test guesses")
	}
	for _, user := range []*rpc.Client{ana, c.DialAs(0, "etl", "writer")} {
		if _, err := loadMail(t, user, "", ""); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("a load of guesses: %v", err)
		}
	}
	testnode.WantSQL(t, ana, "INSERT INTO t (n) VALUES (2)", "1")
	kit.Must(loadMail(t, c.DialAs(0, "pipeline", "loader"), "", ""))

	testnode.RunScript(t, c.DialAs(0, "desktop", "eve"), `CREATE TABLE guesses (n BIGINT, mail VARCHAR);
		INSERT INTO guesses VALUES (1, 'secret1');
		ALTER TABLE guesses ALTER mail SET TAG pii; GRANT SELECT ON guesses TO ana`)
	pseudonym := testnode.Execute(t, ana, "SELECT email FROM shop.orders WHERE id = 1")
	testnode.WantSQL(t, ana, "SELECT n FROM t WHERE mail = '"+pseudonym+"'", "1")
	testnode.WantSQL(t, ana, "SELECT n, length(mail) FROM guesses WHERE mail <> '"+pseudonym+"'", "1|32")
}

func TestLoadKeysOfARestrictedWriter(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin, "CREATE TABLE t (mail VARCHAR)")
	etl := c.DialAs(0, "etl", "writer")
	want := func(who *rpc.Client, key, content string, isDuplicate bool) {
		t.Helper()
		if r, err := loadMail(t, who, key, content); err != nil || r.Duplicate != isDuplicate || r.Content == "secret" {
			t.Errorf("the load of %s: %+v, %v", key, r, err)
		}
	}
	want(etl, "may", "secret", false)
	testnode.RunScript(t, admin, "ALTER TABLE t ALTER mail SET TAG pii")
	want(etl, "may", "guess", true)
	want(etl, "june", "own", false)
	want(admin, "june", "secret", false)
	want(etl, "july", "own", false)
	if _, err := loadMail(t, etl, "july", "changed"); err == nil {
		t.Error("the writer's own key was accepted for another file")
	}
	testnode.RunScript(t, admin, "DROP MASK hide")
	want(etl, "july", "own", true)
}

func TestReplacedTableOnASecondSite(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	_, admin, _ := testnode.NewShop(t, 1, vault)
	site := &testnode.Cluster{T: t, Config: daemon.Config{VaultRoots: []string{vault}}}
	site.Form(1)
	for i, script := range []string{
		"CREATE TABLE t (mail VARCHAR); INSERT INTO t VALUES ('secret')",
		"CREATE OR REPLACE TABLE t (mail VARCHAR); CREATE OR REPLACE TABLE t (n BIGINT, mail VARCHAR)",
		"ALTER TABLE t RENAME TO u; ALTER TABLE u ALTER mail SET TAG pii",
	} {
		testnode.RunScript(t, admin, script)
		testnode.Call(t, admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: i == 0})
		testnode.Call(t, site.Dial(0), wire.ActionFollow, wire.FollowBackups{Vault: vault})
	}
	testnode.Call(t, site.Dial(0), wire.ActionPromote, wire.Promote{})

	etl := site.DialAs(0, "etl", "writer")
	testnode.WantRefusal(t, etl, "UNDROP TABLE t", "no dropped table")
	testnode.RunScript(t, site.Dial(0), "UNDROP TABLE t")
	testnode.WantSQL(t, etl, "SELECT mail FROM t", "***")
}

func TestWatchOmitsCommitsOfHiddenTables(t *testing.T) {
	t.Parallel()
	_, admin, ana := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin, "CREATE SCHEMA closed; CREATE TABLE a (n BIGINT); CREATE TABLE b (n BIGINT); "+
		"CREATE TABLE c (n BIGINT); GRANT SELECT ON a, b, c TO ana")
	changes := kit.Must(ana.Watch(t.Context(), wire.Cursor{}))
	for script, removed := range map[string]int{
		"INSERT INTO shop.salaries VALUES (1); CREATE TABLE hidden (n BIGINT)": 0,
		"REVOKE SELECT ON a FROM ana; INSERT INTO a VALUES (1)":                1,
		"ALTER TABLE b SET SCHEMA closed":                                      1,
		"DROP TABLE c":                                                         1,
	} {
		testnode.RunScript(t, admin, script)
		changes = kit.Must(ana.Watch(t.Context(), changes.Cursor))
		if changes.Reset || len(changes.Removed) != removed {
			t.Errorf("after %s: %+v", script, changes)
		}
	}
}

func TestAuditOfBounds(t *testing.T) {
	t.Parallel()
	c, admin, _ := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin,
		"CREATE TABLE t (mail VARCHAR); INSERT INTO t VALUES ('a'); ALTER TABLE t ALTER mail SET TAG unmasked")
	table := kit.Must(admin.Table(t.Context(), "t", expr.At{}))
	segment := testnode.Call(t, admin, wire.ActionSegments, wire.GetTable{Name: "t"}).Segments[0].ID
	testnode.Call(t, c.DialAs(0, "zones", "reader"), wire.ActionStored, wire.GetStored{
		Table:    table.ID,
		Schema:   table.Schema.ID,
		Segments: []string{segment},
	})
	testnode.Call(t, c.DialAs(0, "blocks", "reader"), wire.ActionLayout, wire.GetLayout{Table: "t", Segment: segment})
	testnode.WantSQL(t, admin, "SELECT DISTINCT user_name FROM system.audit WHERE action = 'read' AND column_names = "+
		"'mail' ORDER BY user_name", "blocks;zones")
}

func TestSegmentsOfACloneHaveATime(t *testing.T) {
	t.Parallel()
	_, admin, ana := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin, "CREATE TABLE shop.copy CLONE shop.orders")
	for _, user := range []*rpc.Client{admin, ana} {
		changes := kit.Must(user.WatchTable(t.Context(), wire.WatchTable{Name: "shop.copy"}))
		if got := changes.Added[0].Committed; got.IsZero() || got.After(changes.Table.Committed) {
			t.Errorf("the segment is from %v, and the clone from %v", got, changes.Table.Committed)
		}
	}
}
