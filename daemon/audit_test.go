package daemon

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/api/systable"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/tiering"
	"google.golang.org/grpc/metadata"
)

// wantAudit compares the distinct values of columns in the entries that match a condition, with their number of events.
func wantAudit(t *testing.T, c *client.Client, columns, where, want string) {
	t.Helper()
	wantSQL(t, c, fmt.Sprintf("SELECT %s, sum(events) FROM system.audit WHERE %s GROUP BY %[1]s ORDER BY min(first_time), %[1]s", columns, where), want)
}

func wantVerified(t *testing.T, c *client.Client, want string) {
	t.Helper()
	if _, err := audit.Verify(c.AuditLog(t.Context(), 0), wire.AuditLink{}); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("verification: got %v; want %s", err, want)
	}
}

func TestAuditOfChanges(t *testing.T) {
	vault := t.TempDir()
	c, admin, ana := newShop(t, 1, vault)
	for id := 5; id < 8; id++ {
		runScript(t, ana, fmt.Sprintf("INSERT INTO shop.orders VALUES (%d, 'DE', 'secret', '', 1)", id))
	}
	runScript(t, ana, "DELETE FROM shop.orders WHERE id > 5")
	wantSQL(t, admin, "SELECT credential, action, events, rows_added, rows_deleted, query FROM system.audit WHERE user_name = 'ana' ORDER BY first_time",
		"laptop|table append|3|3|(null)|INSERT INTO shop.orders VALUES (?, ?, ?, ?, ?);laptop|table delete|1|(null)|2|DELETE FROM shop.orders WHERE id > ?")

	runScript(t, admin, "GRANT SELECT ON system.audit TO ana; INSERT OR REPLACE INTO shop.orders VALUES (1, 'DE', 'secret', '', 1)")
	c.dialAs(0, "system.x", "reader")
	for i := range 2 {
		orPanic(client.Call(t.Context(), admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: i == 0}))
	}
	orPanic(client.Call(t.Context(), admin, wire.ActionPruneBackups, wire.PruneBackups{Vault: vault, Keep: time.Nanosecond}))
	orPanic(client.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault, Table: "shop.orders", As: "copy"}))
	wantAudit(t, admin, "action, object_name", "object_name LIKE 'system.%'", "table rights|system.audit|1;token create|system.x|1")
	wantAudit(t, admin, "user_name, action", "action LIKE 'backup%'", "admin|backup create|2;admin|backup prune|1;admin|backup restore|1")
	wantAudit(t, admin, "rows_added, rows_deleted", "query LIKE 'INSERT OR REPLACE%' AND action LIKE 'table%'", "1|1|1")
	if all := orPanic(trySQL(t.Context(), ana, "SELECT * FROM system.audit")); strings.Contains(all, "secret1") || strings.Count(all, "'") > 2 { // only ana's attribute is quoted
		t.Errorf("the audit log has a literal: %s", all)
	}
}

func TestAuditOfReads(t *testing.T) {
	c, admin, ana := newShop(t, 3)
	runScript(t, admin, "CREATE OR REPLACE MASK hide ON TAG pii USING keyed_hash(value)")
	view := wire.CreateView{Name: "shop.mails", Query: "SELECT email FROM shop.orders", AsOwner: true} // CREATE VIEW needs tarn-sqld
	orPanic(c.nodes[0].engine.Catalog.Change(t.Context(), catalog.Command{Change: &catalog.CreateView{CreateView: view}}))
	runScript(t, admin, "GRANT SELECT ON shop.mails TO ana")
	runScript(t, ana, "SELECT id FROM shop.orders; EXPLAIN SELECT email FROM shop.orders; SELECT email FROM shop.orders WHERE id = 1")
	if open := c.nodes[2].engine.Catalog.View().AuditLog().Open(); open[len(open)-1].Change != audit.MaskedRead {
		t.Errorf("after the read, the catalog has %+v", open)
	}
	runScript(t, ana, "SELECT email FROM shop.orders WHERE id = 3; SELECT * FROM shop.mails")
	runScript(t, ana, "SELECT count(*) FROM shop.orders a JOIN shop.orders b ON a.code = b.email")
	wantAudit(t, admin, "credential, action, object_name, column_names, detail", "user_name = 'ana'",
		"laptop|masked read|shop.orders|email|tag pii|3;admin|read|shop.orders|email|tag pii|1")

	tx := orPanic(admin.Begin(t.Context()))
	runScript(t, admin, "ALTER TABLE shop.orders ALTER code SET TAG internal; SELECT max(email) FROM shop.orders")
	mustRun(tx.In(t.Context()), t, admin, "SELECT code FROM shop.orders", "ALTER TABLE shop.orders ALTER email UNSET TAG pii", "SELECT email FROM shop.orders")
	orPanic(0, tx.Rollback(t.Context()))
	runScript(t, admin, "ALTER TABLE shop.orders DROP COLUMN code; SELECT code FROM shop.orders AS OF VERSION 2")
	wantAudit(t, admin, "object_name, column_names", "user_name = 'admin' AND action = 'read'", "shop.orders|email|2;shop.orders|code|2")
	wantVerified(t, c.dial(1), "<nil>")
}

func TestAuditedReadsAreNotCached(t *testing.T) {
	t.Parallel()
	r := newRecordingNode(t, 0)
	const read = "SELECT email FROM t"
	r.queries("CREATE TABLE t (email VARCHAR)", "INSERT INTO t VALUES ('a')", read, "ALTER TABLE t ALTER email SET TAG pii", read, read, read)
	wantSQL(t, r.c, "SELECT query, events FROM system.audit WHERE action = 'read'", read+"|3")
}

func TestAuditOfRefusals(t *testing.T) {
	c, admin, ana := newShop(t, 3)
	for range 3 {
		wantRefusal(t, ana, "SELECT * FROM shop.salaries WHERE id = 'value'", "does not exist")
	}
	wantRefusal(t, ana, "INSERT INTO shop.orders VALUES (6, 'FR', 'value', '', 1)", "row-level security")
	wantRefusal(t, ana, "SELECT * FROM system.disks", "needs the role reader")
	wantRefusal(t, ana, "SELECT nothing FROM shop.orders", "nothing")
	_, _ = client.Call(t.Context(), ana, wire.ActionRekey, wire.None{})
	wantAudit(t, admin, "query", "user_name = 'ana' AND action = 'refusal'",
		"SELECT * FROM shop.salaries WHERE id = ?|3;INSERT INTO shop.orders VALUES ?|1;SELECT * FROM system.disks|1;(null)|1")

	revoked := c.dialAs(1, "old", "reader")
	orPanic(0, client.Do(t.Context(), admin, wire.ActionRevokeToken, wire.Revoke{Name: "old"}))
	wantRefusal(t, revoked, "SELECT 1", "revoked")
	wantSQL(t, admin, "SELECT DISTINCT via FROM system.audit WHERE user_name IS NULL AND detail LIKE '%was revoked%'", "address 127.0.0.1")
}

func TestAuditOfKillsAndConsoleLogins(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := newRecordingCluster(t, 1)
	admin := c.dial(0)
	ada := c.dialAs(0, "ada", "writer")
	stalled := orPanic(ada.Execute(ctx, wire.Statement{SQL: "SELECT n, '" + strings.Repeat("x", 2000) + "' AS wide FROM t"}))
	id := orPanic(trySQL(ctx, admin, "SELECT id FROM system.queries WHERE user_name = 'ada'"))
	wantSQL(t, admin, "KILL QUERY '"+id+"'", "1")
	runtime.KeepAlive(stalled)

	session := metadata.AppendToOutgoingContext(ctx, wire.SessionHeader, "ada:one")
	signal := func(caller *client.Client, s wire.Signal) {
		orPanic(0, client.Do(session, ada, wire.ActionReportSession, wire.SessionState{ID: 7}))
		orPanic(client.Call(ctx, caller, wire.ActionSignalSession, wire.SignalSession{ID: 7, Signal: s}))
	}
	signal(ada, wire.Signal{Cancel: true})
	signal(admin, wire.Signal{Cancel: true})
	signal(admin, wire.Signal{Terminate: true})
	wantAudit(t, admin, "user_name, action, object_name", "detail = 'user ada'", "admin|query kill|"+id+"|1;admin|session cancel|7|1;admin|session terminate|7|1")

	c.nodes[0].links.open("http://console")
	_, code, _ := strings.Cut(orPanic(client.Call(ctx, ada, wire.ActionConsoleLink, wire.None{})).URL, "code=")
	for range 2 {
		_, _ = c.nodes[0].Redeem(code)
	}
	wantAudit(t, admin, "user_name, action", "action IN ('console login', 'refusal')", "ada|console login|1;(null)|refusal|1")
}

func TestLostAuditEventsAreLogged(t *testing.T) {
	t.Parallel()
	log := orPanic(os.Create(filepath.Join(t.TempDir(), "log")))
	defer log.Close()
	n := orPanic(Start(t.Context(), Config{Dir: t.TempDir(), Listen: "127.0.0.1:0", Logger: slog.New(slog.NewTextHandler(log, nil))}))
	orPanic(0, n.engine.Catalog.Close())
	_, _ = n.Redeem("unknown")
	n.Close()
	if text := string(orPanic(os.ReadFile(log.Name()))); !strings.Contains(text, "buffered audit events") {
		t.Errorf("the log has only: %s", text)
	}
}

func TestAuditorNeedsAGrant(t *testing.T) {
	c, admin, ana := newShop(t, 1)
	const query = "SELECT count(*) > 0 FROM system.audit"
	writer := c.dialAs(0, "etl", "writer")
	for _, caller := range []*client.Client{ana, writer} {
		wantRefusal(t, caller, query, "lacks the privilege SELECT")
		wantRefusal(t, caller, "GRANT SELECT ON system.audit TO ana", "needs the role admin")
		wantVerified(t, caller, "lacks the privilege SELECT")
	}

	runScript(t, admin, "GRANT SELECT ON system.audit TO analyst")
	wantSQL(t, ana, query, "true")
	wantVerified(t, ana, "<nil>")
	wantSQL(t, admin, "SHOW GRANTS ON system.audit FOR analyst", "table|system.audit|(null)|analyst|SELECT|(null)")
	for _, text := range []string{"GRANT ALL ON system.audit TO ana", "GRANT SELECT (hash) ON system.audit TO ana", "ALTER TABLE system.audit OWNER TO ana"} {
		wantRefusal(t, admin, text, "no other rule")
	}
	for _, text := range []string{
		"DELETE FROM system.audit", "UPDATE system.audit SET events = 0", "INSERT INTO system.audit (events) VALUES (1)", "TRUNCATE system.audit",
		"DROP TABLE system.audit", "ALTER TABLE system.audit DROP COLUMN hash", "ALTER TABLE system.audit RENAME TO gone",
	} {
		wantRefusal(t, admin, text, "reserved")
	}

	runScript(t, admin, "DROP POLICY own ON shop.orders; DROP ROLE analyst; CREATE ROLE analyst; GRANT analyst TO ana")
	wantRefusal(t, ana, query, "lacks the privilege SELECT")
}

// tamper changes rows with the rights of the node itself.
func (r *testNode) tamper(text string) {
	parsed := orPanic(sql.ParseStatement(wire.Statement{SQL: text}))
	orPanic(r.node.api.Statements(r.t.Context()).Run(r.t.Context(), parsed.Change, wire.Sent{}))
}

func TestAuditVerifyAndRetention(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	var old []audit.Entry
	for n := range 2500 {
		old = append(old, audit.Entry{Time: time.Now().Add(-2 * week), Change: "table drop", Object: fmt.Sprint(n)})
	}
	r.must(&catalog.RecordAudit{Entries: old[:1500]})
	wantSQL(t, r.c, "SELECT count(*) FROM system.audit WHERE action = 'table drop'", "1500")
	r.must(&catalog.RecordAudit{Entries: old[1500:]})
	r.stop()
	r.start()
	wantVerified(t, r.c, "<nil>")

	r.tamper("UPDATE system.audit SET user_name = 'bob' WHERE number = 1200")
	wantVerified(t, r.c, "entry 1200 was edited")
	r.tamper("UPDATE system.audit SET user_name = NULL WHERE number = 1200")
	wantVerified(t, r.c, "<nil>")
	orPanic(r.node.engine.Ingester().Append(t.Context(), wire.AuditTable, systable.Audit.Batch(old[:1]), wire.BatchID{}))
	wantVerified(t, r.c, "entry 0 was edited")
	r.tamper("DELETE FROM system.audit WHERE number IN (0, 1001)")
	wantVerified(t, r.c, "entry 1001 is missing")

	r.queries("CREATE TABLE recent (n BIGINT)")
	r.must(&catalog.RecordAudit{Entries: old[:1]})
	wantSQL(t, r.c, "SELECT count(*) FROM system.audit WHERE action = 'table drop'", "2500")
	r.node.deleteOldRows(t.Context())
	r.node.cfg.AuditRetention = week
	r.node.deleteOldRows(t.Context())
	r.node.deleteOldRows(t.Context())
	wantSQL(t, r.c, "SELECT action FROM system.audit ORDER BY number", "table create;table drop;audit expire")
	wantVerified(t, r.c, "<nil>")
}

// TestAuditLogSurvivesDisasters replicates a cluster to a second site, and restores a backup of the promoted site in a third cluster.
func TestAuditLogSurvivesDisasters(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	first := wire.RestoredAuditTable(s.primary.node.id.Cluster)
	s.step("CREATE TABLE t (x BIGINT)")
	anchor := orPanic(audit.Verify(s.primary.c.AuditLog(t.Context(), 0), wire.AuditLink{})).Head
	s.step("CREATE TABLE u (x BIGINT)")
	s.primary.stop()
	orPanic(client.Call(t.Context(), s.second.c, wire.ActionPromote, wire.Promote{}))
	vault := t.TempDir()
	s.second.backUpTo(vault)

	third := newTestNode(t, 1)
	logs := orPanic(third.restore(wire.RestoreBackup{Vault: vault})).Audit
	second := wire.RestoredAuditTable(s.second.node.id.Cluster)
	if own := orPanic(audit.Verify(third.c.AuditLog(t.Context(), 0), wire.AuditLink{})); len(logs) != 2 || len(own.Restored) != 2 {
		t.Errorf("restored %v, and the verification lists %v; want two audit logs", logs, own.Restored)
	}
	wantSQL(t, third.c, "SELECT count(*) FROM "+second+" WHERE action = 'backup promote'", "1")
	for _, r := range []*testNode{s.second, third} {
		r.node.cfg.SystemRetention = time.Nanosecond
		if table := orPanic(r.node.engine.Catalog.View().Table(first)); r.node.expiredRows(t.Context(), table) != nil {
			t.Error("the retention of the query log applies to a restored audit log")
		}
		orPanic(audit.Verify(r.c.RestoredAuditLog(t.Context(), first, 0), anchor))
		wantSQL(t, r.c, "SELECT object_name FROM "+first+" WHERE action = 'table create' ORDER BY number", "t;u")
		if _, err := trySQL(t.Context(), r.c, "DELETE FROM "+first); !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("a change of a restored audit log: %v", err)
		}
	}

	third.tamper("UPDATE " + first + " SET user_name = 'bob' WHERE number = 2")
	if _, err := audit.Verify(third.c.RestoredAuditLog(t.Context(), first, 0), anchor); !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("an edited entry: %v", err)
	}
	if through := orPanic(third.node.api.ExpireAudit(t.Context(), second, time.Now().Add(time.Hour))); through == 0 {
		t.Error("a restored audit log never expires")
	}
}

func TestRestoredAuditLogNeedsAGrant(t *testing.T) {
	vault := t.TempDir()
	source := newTestNode(t, 1)
	source.query("CREATE TABLE t (x BIGINT)")
	source.backUpTo(vault)
	_, admin, ana := newShop(t, 1, vault)
	query := "SELECT count(*) > 0 FROM " + orPanic(client.Call(t.Context(), admin, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault})).Audit[0]
	wantRefusal(t, ana, query, "lacks the privilege SELECT")
	runScript(t, admin, "GRANT SELECT ON system.audit TO ana")
	wantSQL(t, ana, query, "true")
}

func TestAuditOnFullDisks(t *testing.T) {
	c, admin, ana := newShop(t, 1)
	runScript(t, admin, "CREATE OR REPLACE MASK hide ON TAG pii USING keyed_hash(value); SELECT count(*) FROM system.audit")
	setWatermarks := func(w tiering.Watermarks) {
		for _, m := range c.nodes[0].engine.Shards.LocalDisks() {
			m.SetWatermarks(w)
		}
	}
	setWatermarks(tiering.Watermarks{0, 0, 0, 1e-9}) // every disk is fuller than that
	runScript(t, ana, "SELECT email FROM shop.orders")

	flood := &catalog.RecordAudit{}
	for n := range 2000 {
		flood.Entries = append(flood.Entries, audit.Entry{Times: 1, User: "ana", Change: audit.Read, Object: fmt.Sprint(n), Query: strings.Repeat("x", 2000)})
	}
	orPanic(c.nodes[0].engine.Catalog.Change(t.Context(), catalog.Command{Change: flood}))
	const other = "SELECT id, email FROM shop.orders"
	if _, err := trySQL(t.Context(), ana, other); !fault.IsCode(err, fault.DiskFull) || !strings.Contains(err.Error(), "audit entry") {
		t.Errorf("a read without an entry: %v", err)
	}
	runScript(t, ana, "SELECT id FROM shop.orders")
	runScript(t, admin, other+"; REVOKE DELETE ON shop.orders FROM analyst")
	const reads = "object_name = 'shop.orders' AND (column_names = 'email' OR action = 'table create' OR query LIKE 'REVOKE%')"
	wantAudit(t, admin, "user_name, action", reads, "admin|table create|1;ana|masked read|1;admin|read|1;admin|table rights|1")
	wantVerified(t, admin, "<nil>")

	setWatermarks(tiering.Watermarks{})
	runScript(t, ana, other)
	wantAudit(t, admin, "action", "user_name = 'ana'", "masked read|2;read|2000")
	wantVerified(t, admin, "<nil>")
}
