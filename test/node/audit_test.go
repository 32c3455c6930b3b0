package node_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/auditchain"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc/metadata"
)

func wantVerified(t *testing.T, c *rpc.Client, want string) {
	t.Helper()
	_, err := auditchain.Verify(c.AuditLog(t.Context(), 0), wire.AuditLink{})
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("verification: got %v; want %s", err, want)
	}
}

func TestAuditOfChanges(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	c, admin, ana := testnode.NewShop(t, 1, vault)
	for id := 5; id < 8; id++ {
		testnode.RunScript(t, ana, fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, 'DE', 'secret', '', 1)", id))
	}
	testnode.RunScript(t, ana, "DELETE FROM shop.orders WHERE id > 5")
	testnode.WantSQL(t, admin, "SELECT credential, action, events, rows_added, rows_deleted, "+
		"query FROM system.audit WHERE user_name = 'ana' ORDER BY first_time",
		"laptop|table append|3|3|(null)|INSERT INTO shop.orders VALUES (?, ?, ?, ?, "+
			"?);laptop|table delete|1|(null)|2|DELETE FROM shop.orders WHERE id > ?")

	testnode.RunScript(t, admin,
		"GRANT SELECT ON system.audit TO ana; INSERT OR REPLACE INTO shop.orders VALUES (1, 'DE', 'secret', '', 1)")
	c.DialAs(0, "system.x", "reader")
	for i := range 2 {
		kit.Must(rpc.Call(t.Context(), admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: i == 0}))
	}
	kit.Must(rpc.Call(t.Context(), admin, wire.ActionPruneBackups, wire.PruneBackups{
		Vault: vault,
		Keep:  time.Nanosecond,
	}))
	kit.Must(rpc.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{
		Vault: vault,
		Table: "shop.orders",
		As:    "copy",
	}))
	testnode.WantAudit(t, admin, "action, object_name", "object_name LIKE 'system.%'",
		"table rights|system.audit|1;token create|system.x|1")
	testnode.WantAudit(t, admin, "user_name, action", "action LIKE 'backup%'",
		"admin|backup create|2;admin|backup prune|1;admin|backup restore|1")
	testnode.WantAudit(t, admin, "rows_added, rows_deleted", "query LIKE 'INSERT OR REPLACE%' AND action LIKE 'table%'",
		"1|1|1")
	all := kit.Must(testnode.TrySQL(t.Context(), ana, "SELECT * FROM system.audit"))
	if strings.Contains(all, "secret1") || strings.Count(all, "'") > 2 { // only ana's attribute is quoted
		t.Errorf("the audit log has a literal: %s", all)
	}
}

func TestAuditOfReads(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin, ana := testnode.NewShop(t, 3)
		testnode.RunScript(t, admin, "CREATE OR REPLACE MASK hide ON TAG pii USING keyed_hash(value)")
		// CREATE VIEW needs tarn-sqld
		view := objdef.CreateView{
			Name:     "shop.mails",
			Query:    "SELECT email FROM shop.orders",
			Security: wire.SecurityDefiner,
		}
		kit.Must(c.Nodes[0].Engine.Catalog.Change(auth.AsNode(t.Context()), catalog.Command{Change: &catalog.CreateView{
			CreateView: view,
		}}))
		testnode.RunScript(t, admin, "GRANT SELECT ON shop.mails TO ana")
		testnode.RunScript(t, ana, "SELECT id FROM shop.orders; EXPLAIN SELECT email FROM shop.orders; "+
			"SELECT email FROM shop.orders WHERE id = 1")
		if open := c.Nodes[2].Engine.Catalog.View().AuditLog().Open(); open[len(open)-1].Change != audit.MaskedRead {
			t.Errorf("after the read, the catalog has %+v", open)
		}
		testnode.RunScript(t, ana, "SELECT email FROM shop.orders WHERE id = 3; SELECT * FROM shop.mails")
		testnode.RunScript(t, ana, "SELECT count(*) FROM shop.orders a JOIN shop.orders b ON a.code = b.email")
		testnode.WantAudit(t, admin, "credential, action, object_name, column_names, detail", "user_name = 'ana'",
			"laptop|masked read|shop.orders|email|tag pii|3;admin|read|shop.orders|email|tag pii|1")

		tx := kit.Must(admin.Begin(t.Context()))
		testnode.RunScript(t, admin,
			"ALTER TABLE shop.orders ALTER code SET TAG internal; SELECT max(email) FROM shop.orders")
		testnode.RunIn(tx.In(t.Context()), t, admin, "SELECT code FROM shop.orders",
			"ALTER TABLE shop.orders ALTER email UNSET TAG pii", "SELECT email FROM shop.orders")
		kit.Must(0, tx.Rollback(t.Context()))
		testnode.RunScript(t, admin,
			"ALTER TABLE shop.orders DROP COLUMN code; SELECT code FROM shop.orders AS OF VERSION 2")
		testnode.WantAudit(t, admin, "object_name, column_names", "user_name = 'admin' AND action = 'read'",
			"shop.orders|email|2;shop.orders|code|2")
		wantVerified(t, c.Dial(1), "<nil>")
	})
}

func TestAuditedReadsAreNotCached(t *testing.T) {
	t.Parallel()
	r := testnode.StartRecording(t, 0)
	const read = "SELECT email FROM t"
	r.Queries("CREATE TABLE t (email VARCHAR)", "INSERT INTO t VALUES ('a')", read,
		"ALTER TABLE t ALTER email SET TAG pii", read, read, read)
	testnode.WantSQL(t, r.Client, "SELECT query, events FROM system.audit WHERE action = 'read'", read+"|3")
}

func TestAuditOfRefusals(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c, admin, ana := testnode.NewShop(t, 3)
		for range 3 {
			testnode.WantRefusal(t, ana, "SELECT * FROM shop.salaries WHERE id = 'value'", "does not exist")
		}
		testnode.WantRefusal(t, ana, "INSERT INTO shop.orders VALUES (6, 'FR', 'value', '', 1)", "row-level security")
		testnode.WantRefusal(t, ana, "SELECT * FROM system.disks", "needs the role reader")
		testnode.WantRefusal(t, ana, "SELECT nothing FROM shop.orders", "nothing")
		_, _ = rpc.Call(t.Context(), ana, wire.ActionRekey, wire.None{})
		testnode.WantAudit(t, admin, "query", "user_name = 'ana' AND action = 'refusal'",
			"SELECT * FROM shop.salaries WHERE id = ?|3;INSERT INTO shop.orders VALUES ?|1;SELECT * FROM "+
				"system.disks|1;(null)|1")

		revoked := c.DialAs(1, "old", "reader")
		kit.Must(0, rpc.Do(t.Context(), admin, wire.ActionRevokeToken, wire.Revoke{Name: "old"}))
		testnode.WantRefusal(t, revoked, "SELECT 1", "revoked")
		testnode.WantSQL(t, admin,
			"SELECT DISTINCT via FROM system.audit WHERE user_name IS NULL AND detail LIKE '%was revoked%'",
			"address 127.0.0.1")
	})
}

func TestAuditOfKillsAndConsoleLogins(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := newRecordingCluster(t, 1)
	admin := c.Dial(0)
	ada := c.DialAs(0, "ada", "writer")
	stalled := kit.Must(ada.Execute(ctx, wire.Statement{
		SQL: "SELECT n, '" + strings.Repeat("x", 2000) + "' AS wide FROM t",
	}))
	id := kit.Must(testnode.TrySQL(ctx, admin, "SELECT id FROM system.queries WHERE user_name = 'ada'"))
	testnode.WantSQL(t, admin, "KILL QUERY '"+id+"'", "1")
	runtime.KeepAlive(stalled)

	session := metadata.AppendToOutgoingContext(ctx, transport.SessionHeader, "ada:one")
	signal := func(caller *rpc.Client, s wire.Signal) {
		kit.Must(0, rpc.Do(session, ada, wire.ActionReportSession, wire.SessionState{ID: 7}))
		kit.Must(rpc.Call(ctx, caller, wire.ActionSignalSession, wire.SignalSession{ID: 7, Signal: s}))
	}
	signal(ada, wire.Signal{Cancel: true})
	signal(admin, wire.Signal{Cancel: true})
	signal(admin, wire.Signal{Terminate: true})
	testnode.WantAudit(t, admin, "user_name, action, object_name", "detail = 'user ada'",
		"admin|query kill|"+id+"|1;admin|session cancel|7|1;admin|session terminate|7|1")

	c.Nodes[0].OpenConsoleLinks("http://console")
	_, code, _ := strings.Cut(kit.Must(rpc.Call(ctx, ada, wire.ActionConsoleLink, wire.None{})).URL, "code=")
	for range 2 {
		_, _ = c.Nodes[0].Redeem(code)
	}
	testnode.WantAudit(t, admin, "user_name, action", "action IN ('console login', 'refusal')",
		"ada|console login|1;(null)|refusal|1")
}

func TestLostAuditEventsAreLogged(t *testing.T) {
	t.Parallel()
	log := kit.Must(os.Create(filepath.Join(t.TempDir(), "log")))
	defer log.Close()
	n := testnode.Start(t, daemon.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	kit.Must(0, n.Engine.Catalog.Close())
	_, _ = n.Redeem("unknown")
	n.Close()
	if text := string(kit.Must(os.ReadFile(log.Name()))); !strings.Contains(text, "buffered audit events") {
		t.Errorf("the log has only: %s", text)
	}
}

func TestAuditorNeedsAGrant(t *testing.T) {
	t.Parallel()
	c, admin, ana := testnode.NewShop(t, 1)
	const query = "SELECT count(*) > 0 FROM system.audit"
	writer := c.DialAs(0, "etl", "writer")
	for _, caller := range []*rpc.Client{ana, writer} {
		testnode.WantRefusal(t, caller, query, "lacks the privilege SELECT")
		testnode.WantRefusal(t, caller, "GRANT SELECT ON system.audit TO ana", "needs the role admin")
		wantVerified(t, caller, "lacks the privilege SELECT")
	}

	testnode.RunScript(t, admin, "GRANT SELECT ON system.audit TO analyst")
	testnode.WantSQL(t, ana, query, "true")
	wantVerified(t, ana, "<nil>")
	testnode.WantSQL(t, admin, "SHOW GRANTS ON system.audit FOR analyst",
		"table|system.audit|(null)|analyst|SELECT|(null)")
	for _, text := range []string{
		"GRANT ALL ON system.audit TO ana", "GRANT SELECT (hash) ON system.audit TO ana",
		"ALTER TABLE system.audit OWNER TO ana",
	} {
		testnode.WantRefusal(t, admin, text, "no other rule")
	}
	for _, text := range []string{
		"DELETE FROM system.audit", "UPDATE system.audit SET events = 0",
		"INSERT INTO system.audit (events) VALUES (1)", "TRUNCATE system.audit",
		"DROP TABLE system.audit", "ALTER TABLE system.audit DROP COLUMN hash",
		"ALTER TABLE system.audit RENAME TO gone",
	} {
		testnode.WantRefusal(t, admin, text, "reserved")
	}

	testnode.RunScript(t, admin,
		"DROP POLICY own ON shop.orders; DROP ROLE analyst; CREATE ROLE analyst; GRANT analyst TO ana")
	testnode.WantRefusal(t, ana, query, "lacks the privilege SELECT")
}

// tamper changes rows with the rights of the node itself.
func tamper(r *testnode.Node, text string) {
	parsed := kit.Must(sql.ParseStatement(wire.Statement{SQL: text}))
	ctx := auth.AsNode(r.T.Context())
	sess := session.Default(ctx)
	kit.Must(r.Services.SQL.NewStatement(sess).Run(ctx, sess, parsed.Change, wire.Sent{}))
}

func TestAuditVerifyAndRetention(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	var old []audit.Entry
	for n := range 2500 {
		old = append(old, audit.Entry{
			Time:   time.Now().Add(-2 * testnode.Week),
			Change: "table drop",
			Object: fmt.Sprint(n),
		})
	}
	r.Commit(&catalog.RecordAudit{Entries: old[:1500]})
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM system.audit WHERE action = 'table drop'", "1500")
	r.Commit(&catalog.RecordAudit{Entries: old[1500:]})
	r.Stop()
	r.Start()
	wantVerified(t, r.Client, "<nil>")

	tamper(r, "UPDATE system.audit SET user_name = 'bob' WHERE number = 1200")
	wantVerified(t, r.Client, "entry 1200 was edited")
	tamper(r, "UPDATE system.audit SET user_name = NULL WHERE number = 1200")
	wantVerified(t, r.Client, "<nil>")
	kit.Must(r.Engine.Ingester().Append(
		auth.AsNode(t.Context()), naming.AuditTable, systable.Audit.Batch(old[:1]), wire.BatchID{},
	))
	wantVerified(t, r.Client, "entry 0 was edited")
	tamper(r, "DELETE FROM system.audit WHERE number IN (0, 1001)")
	wantVerified(t, r.Client, "entry 1001 is missing")

	r.Queries("CREATE TABLE recent (n BIGINT)")
	r.Commit(&catalog.RecordAudit{Entries: old[:1]})
	testnode.WantSQL(t, r.Client, "SELECT count(*) FROM system.audit WHERE action = 'table drop'", "2500")
	r.DeleteOldRows(auth.AsNode(t.Context()))
	r.RunningConfig().AuditRetention = testnode.Week
	r.DeleteOldRows(auth.AsNode(t.Context()))
	r.DeleteOldRows(auth.AsNode(t.Context()))
	testnode.WantSQL(t, r.Client, "SELECT action FROM system.audit ORDER BY number",
		"table create;table drop;audit expire")
	wantVerified(t, r.Client, "<nil>")
}

// TestAuditLogSurvivesDisasters replicates a cluster to a second site, and restores a backup of the promoted site in a
// third cluster.
func TestAuditLogSurvivesDisasters(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	first := naming.RestoredAuditTable(s.primary.ID.Cluster)
	s.step("CREATE TABLE t (x BIGINT)")
	anchor := kit.Must(auditchain.Verify(s.primary.Client.AuditLog(t.Context(), 0), wire.AuditLink{})).Head
	s.step("CREATE TABLE u (x BIGINT)")
	s.primary.Stop()
	kit.Must(rpc.Call(t.Context(), s.second.Client, wire.ActionPromote, wire.Promote{}))
	vault := t.TempDir()
	s.second.BackUpTo(vault)

	third := testnode.StartWithDisks(t, 1)
	logs := kit.Must(third.Restore(wire.RestoreBackup{Vault: vault})).Audit
	second := naming.RestoredAuditTable(s.second.ID.Cluster)
	own := kit.Must(auditchain.Verify(third.Client.AuditLog(t.Context(), 0), wire.AuditLink{}))
	if len(logs) != 2 || len(own.Restored) != 2 {
		t.Errorf("restored %v, and the verification lists %v; want two audit logs", logs, own.Restored)
	}
	testnode.WantSQL(t, third.Client, "SELECT count(*) FROM "+second+" WHERE action = 'backup promote'", "1")
	for _, r := range []*testnode.Node{s.second, third} {
		r.RunningConfig().SystemRetention = time.Nanosecond
		if table := kit.Must(r.Engine.Catalog.View().Table(first)); r.ExpiredRows(t.Context(), table) != nil {
			t.Error("the retention of the query log applies to a restored audit log")
		}
		kit.Must(auditchain.Verify(r.Client.RestoredAuditLog(t.Context(), first, 0), anchor))
		testnode.WantSQL(t, r.Client, "SELECT object_name FROM "+first+" WHERE action = 'table create' ORDER BY number",
			"t;u")
		_, err := testnode.TrySQL(t.Context(), r.Client, "DELETE FROM "+first)
		if !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("a change of a restored audit log: %v", err)
		}
	}

	tamper(third, "UPDATE "+first+" SET user_name = 'bob' WHERE number = 2")
	_, err := auditchain.Verify(third.Client.RestoredAuditLog(t.Context(), first, 0), anchor)
	if !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("an edited entry: %v", err)
	}
	through := kit.Must(third.Services.System.ExpireAudit(auth.AsNode(t.Context()), second, time.Now().Add(time.Hour)))
	if through == 0 {
		t.Error("a restored audit log never expires")
	}
}

func TestRestoredAuditLogNeedsAGrant(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	source := testnode.StartWithDisks(t, 1)
	source.Query("CREATE TABLE t (x BIGINT)")
	source.BackUpTo(vault)
	_, admin, ana := testnode.NewShop(t, 1, vault)
	query := "SELECT count(*) > 0 FROM " +
		kit.Must(rpc.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault})).Audit[0]
	testnode.WantRefusal(t, ana, query, "lacks the privilege SELECT")
	testnode.RunScript(t, admin, "GRANT SELECT ON system.audit TO ana")
	testnode.WantSQL(t, ana, query, "true")
}

func TestAuditOnFullDisks(t *testing.T) {
	t.Parallel()
	c, admin, ana := testnode.NewShop(t, 1)
	testnode.RunScript(t, admin,
		"CREATE OR REPLACE MASK hide ON TAG pii USING keyed_hash(value); SELECT count(*) FROM system.audit")
	setWatermarks := func(w tiering.Watermarks) {
		for _, m := range c.Nodes[0].Engine.Shards.LocalDisks() {
			m.SetWatermarks(w)
		}
	}
	setWatermarks(tiering.Watermarks{0, 0, 0, 1e-9}) // every disk is fuller than that
	testnode.RunScript(t, ana, "SELECT email FROM shop.orders")

	flood := &catalog.RecordAudit{}
	for n := range 2000 {
		flood.Entries = append(flood.Entries, audit.Entry{
			Times:  1,
			User:   "ana",
			Change: audit.Read,
			Object: fmt.Sprint(n),
			Query:  strings.Repeat("x", 2000),
		})
	}
	kit.Must(c.Nodes[0].Engine.Catalog.Change(auth.AsNode(t.Context()), catalog.Command{Change: flood}))
	const other = "SELECT id, email FROM shop.orders"
	_, err := testnode.TrySQL(t.Context(), ana, other)
	if !fault.IsCode(err, fault.DiskFull) || !strings.Contains(err.Error(), "audit entry") {
		t.Errorf("a read without an entry: %v", err)
	}
	testnode.RunScript(t, ana, "SELECT id FROM shop.orders")
	testnode.RunScript(t, admin, other+"; REVOKE DELETE ON shop.orders FROM analyst")
	const reads = "object_name = 'shop.orders' AND (column_names = 'email' OR action = 'table create' OR query LIKE " +
		"'REVOKE%')"
	testnode.WantAudit(t, admin, "user_name, action", reads,
		"admin|table create|1;ana|masked read|1;admin|read|1;admin|table rights|1")
	wantVerified(t, admin, "<nil>")

	setWatermarks(tiering.Watermarks{})
	testnode.RunScript(t, ana, other)
	testnode.WantAudit(t, admin, "action", "user_name = 'ana'", "masked read|2;read|2000")
	wantVerified(t, admin, "<nil>")
}
