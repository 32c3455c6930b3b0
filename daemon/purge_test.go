package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/purge/purgetest"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/crypt"
)

// person sorts after all other values, so that zone maps have it.
const person = "z" + marker + "@example.com"

// purge starts a purge, and waits for a state.
func (r *testNode) purge(state, table, column string, values ...string) wire.PurgeReceipt {
	r.t.Helper()
	receipt, err := client.Call(r.t.Context(), r.c, wire.ActionPurge, wire.Purge{Table: table, Column: column, Values: values})
	if err != nil {
		r.t.Fatal(err)
	}
	return r.untilPurge(receipt.ID, state)
}

func (r *testNode) untilPurge(id int64, state string) (receipt wire.PurgeReceipt) {
	r.t.Helper()
	defer func() {
		if receipt.State != state {
			r.t.Logf("receipt: %+v", receipt)
		}
	}()
	r.until("the purge to be "+state, func(view *catalog.State) bool {
		receipt = view.Receipt(view.Purges()[id-1])
		return receipt.State == state
	})
	if err := r.node.engine.Catalog.View().Check(); err != nil {
		r.t.Error(err)
	}
	return receipt
}

// filesWithPerson searches the node's files and some vaults.
func (r *testNode) filesWithPerson(vaults ...string) []string {
	files := filesBelow(append(r.dirs(), vaults...)...)
	return append(purgetest.Find(files, r.node.keys.Keys, marker), purgetest.OldParity(files, r.node.engine.Catalog.View())...)
}

func (r *testNode) wantErased(vaults ...string) {
	r.t.Helper()
	if found := r.filesWithPerson(vaults...); found != nil {
		r.t.Errorf("the purged value is in %v", found)
	}
}

// answersByVersion returns the answers of a query, with %s for a table version, at each version of some tables.
func (r *testNode) answersByVersion(query string, tables ...string) map[string]string {
	answers := map[string]string{}
	for _, name := range tables {
		for _, c := range orPanic(r.node.engine.Catalog.View().History(name)) {
			at := fmt.Sprintf("%s AS OF VERSION %d", name, c.Version)
			answers[at] = strings.Join(r.query(fmt.Sprintf(query, at)), " ")
		}
	}
	return answers
}

func (r *testNode) wantVersions(query string, want map[string]string) {
	r.t.Helper()
	for at, answer := range want {
		r.want(fmt.Sprintf(query, at), answer)
	}
}

func copyOfDir(t *testing.T, dir string) string {
	to := t.TempDir()
	failOn(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func openSteps(receipt wire.PurgeReceipt) (text string) {
	for _, step := range receipt.Steps {
		if step.Done.IsZero() {
			text += fmt.Sprintf("%s: %s\n", step.Place, step.Problem)
		}
	}
	return text
}

func TestPurge(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]crypt.Master{"plain": nil, "encrypted": crypt.NewMasterKey()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newNodeWithKeys(t, 2, keystore.Config{Master: key})
			if key != nil {
				confirmKey(t, r.c, key.(crypt.MasterKey))
			}
			r.checkPurge()
		})
	}
}

func (r *testNode) checkPurge() {
	t := r.t.(*testing.T)
	vault := t.TempDir()
	r.runAll(strings.ReplaceAll(`CREATE TABLE t (id BIGINT PRIMARY KEY, mail VARCHAR, n INTEGER) WITH (changes = '7 days');
		INSERT INTO t VALUES (1, 'a', 1), (2, '@', 2), (3, 'c', 3), (4, 'd', 4), (5, '@', 5), (6, 'f', 6);
		CREATE MATERIALIZED VIEW by_mail AS SELECT mail, sum(n) AS n FROM t GROUP BY mail;
		CREATE MATERIALIZED VIEW top AS SELECT max(mail) || '!' AS last FROM by_mail;
		DELETE FROM t WHERE id = 4; UPDATE t SET n = 50 WHERE mail = '@' AND id = 5; INSERT INTO t VALUES (7, '@', 7);
		DELETE FROM t WHERE id = 1`, "@", person))
	r.backUpTo(vault)
	for _, name := range []string{"trial", "gone"} {
		r.query("CREATE TABLE " + name + " CLONE t")
	}
	r.runAll(strings.ReplaceAll(`INSERT INTO gone VALUES (8, '@', 8), (9, 'i', 9); DROP TABLE gone; DELETE FROM trial WHERE id = 6;
		DELETE FROM t WHERE id = 2; ALTER TABLE t ALTER n TYPE BIGINT; INSERT INTO t VALUES (10, '@', 10), (11, 'k', 11);
		ALTER TABLE trial RENAME mail TO address; INSERT INTO trial VALUES (12, '@', 12); ALTER TABLE trial RENAME address TO mail`, "@", person))
	r.query("SELECT count(*) FROM t$changes")
	r.backUpTo(vault)
	r.checkpoint()
	stale := copyOfDir(t, vault)
	before := r.filesWithPerson(vault)
	for _, kind := range []string{".seg", ".ckpt", ".tar", "backups/"} {
		if !slices.ContainsFunc(before, func(name string) bool { return strings.Contains(name, kind) }) {
			t.Errorf("the search misses the value in %s files: %v", kind, before)
		}
	}
	const all, counted = "SELECT id, n FROM %s ORDER BY id", "SELECT count(*), max(id) FROM %s"
	const others = " WHERE id NOT IN (2, 5, 7, 10, 12)"
	rows := r.answersByVersion("SELECT id, n FROM %s"+others+" ORDER BY id", "t", "trial")
	counts := r.answersByVersion(counted+others, "t", "trial")

	dry := mustCall(t, r.c, wire.ActionCountPurge, wire.Purge{Table: "t", Column: "mail", Values: []string{person, "C"}})
	if last := dry.Steps[len(dry.Steps)-1]; !strings.Contains(last.Problem, "matches 1 of the values") {
		t.Errorf("the dry run ends with %+v", last)
	}
	wantEqual(t, "rows of the dry run", dry.Steps[0].Rows, 5)
	r.want("SELECT count(*) FROM t WHERE mail = '"+person+"'", "3")
	receipt := r.purge(wire.PurgeDone, "t", "mail", person, "nobody")
	wantEqual(t, "rows in the receipt", receipt.Steps[0].Rows, 5)
	r.wantErased(vault)
	r.wantVersions(all, rows)
	r.wantVersions(counted, counts)
	r.want("SELECT mail, n FROM by_mail ORDER BY mail", "c|3 f|6 k|11")
	r.want("SELECT * FROM top", "k!")
	r.want("SELECT count(*) FROM t$changes WHERE id IN (2, 5, 7, 10)", "0")
	r.want("SELECT DISTINCT state FROM system.purges", "done")
	mustCall(t, r.c, wire.ActionUndropTable, wire.UndropTable{Name: "gone"})
	r.want("SELECT id FROM gone ORDER BY id", "3 6 9")
	if report := mustCall(t, r.c, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault}); report.Problems != nil {
		t.Errorf("the rewritten backups: %v", report.Problems)
	}

	// A copy of the vault has missed the purge, but the catalog has the hashes. Another cluster has only the vault.
	oldest := mustCall(t, r.c, wire.ActionBackups, wire.VaultName{Vault: vault}).Backups[1].Name
	orPanic(r.restore(wire.RestoreBackup{Vault: stale, Backup: oldest, Table: "t", As: "before"}))
	r.want("SELECT id FROM before ORDER BY id", "3 6")
	r.untilPurge(2, wire.PurgeDone)
	r.wantErased()
	failOn(t, os.CopyFS(filepath.Join(stale, "purges"), os.DirFS(filepath.Join(vault, "purges"))))
	for _, from := range []string{vault, stale} {
		other := newNodeWithKeys(t, 1, r.keys)
		orPanic(other.restore(wire.RestoreBackup{Vault: from, Backup: oldest}))
		other.want("SELECT id FROM t ORDER BY id", "3 6")
		other.want("SELECT mail FROM by_mail ORDER BY mail", "c f")
		if from == stale {
			other.untilPurge(1, wire.PurgeDone)
		}
		other.wantErased()
	}

	// A person who returns is backed up and restored.
	r.query("INSERT INTO t VALUES (2, '" + person + "', 2)")
	r.backUpTo(vault)
	r.stop()
	r.start()
	orPanic(r.restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "after"}))
	r.want("SELECT id FROM after ORDER BY id", "2 3 6 11")
}

// TestPurgeRewritesOnlyItsStripes also runs queries and deletions during the purge.
func TestPurgeRewritesOnlyItsStripes(t *testing.T) {
	t.Parallel()
	r := newMergingNode(t, 6, 4<<10)
	r.query("CREATE TABLE t (id BIGINT, mail VARCHAR) WITH (sort_by = 'id', flush_interval = '5ms')")
	for batch := range 60 {
		var values []string
		for id := 20 * batch; id < 20*batch+20; id++ {
			values = append(values, fmt.Sprintf("(%d, '%x')", id, randomContent(byte(id), 40+id/256)))
		}
		r.query("INSERT INTO t VALUES " + strings.Replace(strings.Join(values, ", "), "(30, '", "(30, '"+person+"'), (-1, '", 1))
	}
	r.untilMerged(4)
	r.node.engine.StopMerging()
	before := r.stripesOf()

	var clients sync.WaitGroup
	clients.Go(func() {
		for id := 31; id < 71; id++ {
			r.query(fmt.Sprint("DELETE FROM t WHERE id = ", id))
			r.want("SELECT count(*) FROM t WHERE id > 30 AND length(mail) > 1", fmt.Sprint(1199-id))
		}
	})
	r.purge(wire.PurgeDone, "t", "mail", person)
	clients.Wait()
	r.wantErased()
	r.want("SELECT count(*) FROM t", "1160")

	after := r.stripesOf()
	replaced := slices.DeleteFunc(slices.Clone(before), func(old catalog.Location) bool {
		return slices.ContainsFunc(after, func(at catalog.Location) bool { return at.ID == old.ID })
	})
	if len(before) < 2 || len(after) != len(before) || len(replaced) != 1 {
		t.Errorf("%d of %d stripes were replaced, and %d are left; want only one to be replaced", len(replaced), len(before), len(after))
	}
}

func TestPurgeOfPartitionAndChangedColumn(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	vault := t.TempDir()
	r.runAll(strings.ReplaceAll(`CREATE TABLE t (mail VARCHAR, n BIGINT) WITH (partition_by = 'mail'); INSERT INTO t VALUES ('@', 1), ('b', 2);
		CREATE OR REPLACE TABLE t (n BIGINT, mail VARCHAR); INSERT INTO t VALUES (3, '@'), (4, 'd'); ALTER TABLE t DROP mail;
		CREATE TABLE u (id INTEGER, note VARCHAR); INSERT INTO u VALUES (7, '@'), (8, 'b'); ALTER TABLE u ALTER id TYPE BIGINT;
		ALTER TABLE u RENAME id TO customer; ALTER TABLE u ADD id BIGINT; INSERT INTO u VALUES (9, 'c', 7), (7, '@', 1)`, "@", person))
	r.backUpTo(vault)
	r.purge(wire.PurgeDone, "t", "mail", person)
	r.purge(wire.PurgeDone, "u", "customer", "007")
	r.wantErased(vault)
	r.want("SELECT n FROM t", "4")
	r.want("SELECT customer FROM u ORDER BY 1", "8 9")

	for want, req := range map[string]wire.Purge{
		"value 2 is not a valid BIGINT": {Table: "u", Column: "id", Values: []string{"1", person}},
		"value 1 is not a valid BIGINT": {Table: "u", Column: "id", Values: []string{"7.5"}},
		`has no column "notes"`:         {Table: "u", Column: "notes", Values: []string{"a"}},
		"needs 1 to":                    {Table: "u", Column: "id"},
		"does not exist":                {Table: "v", Column: "id", Values: []string{"1"}},
	} {
		if _, err := client.Call(t.Context(), r.c, wire.ActionPurge, req); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), marker) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
}

// TestPurgeFollowsIDs has unrelated tables that have taken the names of copies, and copies that have lost their names.
func TestPurgeFollowsIDs(t *testing.T) {
	r, k := newStreamNode(t, strings.ReplaceAll(`CREATE TABLE c (id BIGINT, mail VARCHAR); INSERT INTO c VALUES (7, '@'), (8, 'b');
		CREATE TABLE scratch CLONE c; CREATE OR REPLACE TABLE scratch (id BIGINT); INSERT INTO scratch VALUES (7);
		CREATE TABLE tmp CLONE c; DROP TABLE tmp; CREATE TABLE tmp (id BIGINT PRIMARY KEY) WITH (changes = '7 days'); INSERT INTO tmp VALUES (7);
		CREATE MATERIALIZED VIEW m AS SELECT mail, count(*) AS n FROM c GROUP BY mail; DROP MATERIALIZED VIEW m;
		CREATE TABLE events (id BIGINT, mail VARCHAR) WITH (topic = 'json'); ALTER TABLE events RENAME mail TO billing; ALTER TABLE events ADD mail VARCHAR;
		CREATE TABLE moved (mail VARCHAR); INSERT INTO moved VALUES ('@'); ALTER TABLE moved RENAME mail TO old; ALTER TABLE moved ADD mail VARCHAR;
		ALTER TABLE moved DROP old`, "@", person))
	k.produce("events", anonymous, keyed(`a={"id":1,"billing":"`+person+`","mail":"x"}`, `b={"id":2,"mail":"x"}`))
	r.want("SELECT id FROM tmp$changes", "7")
	vault := t.TempDir()
	r.backUpTo(vault)
	other := newTestNode(t, 1)
	orPanic(other.restore(wire.RestoreBackup{Vault: vault, Table: "c"}))
	orPanic(r.restore(wire.RestoreBackup{Vault: vault, Table: "c", As: "copy"}))

	if open := openSteps(other.purge(wire.PurgeOpen, "c", "id", "7")); !strings.Contains(open, vault) {
		t.Errorf("the receipt omits the vault from which the table was restored: %s", open)
	}
	orPanic(other.restore(wire.RestoreBackup{Vault: vault, Table: "c", As: "again"}))
	other.want("SELECT id FROM again", "8")

	r.runAll("ALTER TABLE c RENAME TO customers; ALTER TABLE events RESET (topic); ALTER TABLE events RENAME TO former")
	r.purge(wire.PurgeDone, "customers", "id", "7")
	r.purge(wire.PurgeDone, "former", "billing", person, "x")
	r.purge(wire.PurgeDone, "moved", "mail", person)
	r.wantErased(vault)
	r.want("SELECT id FROM scratch", "7")
	r.want("SELECT id FROM tmp$changes", "7")

	failOn(t, os.RemoveAll(vault))
	r.purge(wire.PurgeOpen, "customers", "id", "9")
	mustCall(t, r.c, wire.ActionRemoveVault, wire.VaultName{Vault: vault})
	r.purge(wire.PurgeDone, "customers", "id", "9")
	mustCall(t, r.c, wire.ActionUndropTable, wire.UndropTable{Name: "events$log", As: "log"})
	r.want(`SELECT "offset" FROM log`, "1")
}

func TestLegalHoldStopsPurge(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	r.runAll("CREATE TABLE t (mail VARCHAR, country VARCHAR) WITH (partition_by = 'country'); INSERT INTO t VALUES ('a', 'DE'), ('a', 'FR'), ('b', 'FR')")
	mustCall(t, r.c, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "t", Partition: "country=DE"})
	if receipt := r.purge(wire.PurgeRefused, "t", "mail", "a"); !strings.Contains(openSteps(receipt), `hold "case"`) {
		t.Errorf("the receipt does not name the hold: %+v", receipt)
	}
	r.purge(wire.PurgeDone, "t", "mail", "b")
	r.want("SELECT mail, country FROM t ORDER BY country", "a|DE a|FR")
}

func TestPurgeOfTopic(t *testing.T) {
	r, k := newStreamNode(t, `CREATE TABLE t (mail VARCHAR PRIMARY KEY, n BIGINT) WITH (topic = 'json'); CREATE TABLE raw WITH (topic = 'raw')`)
	records := strings.ReplaceAll(`a={"mail":"a","n":1} x={"mail":"@","n":2} x={"mail":"y","Mail":"@"} x={"mail":"@", "@" b={"mail":"b","n":3}`, "@", person)
	k.produce("t", anonymous, keyed(strings.Fields(records)...))
	k.produce("raw", anonymous, keyed(person+"=1", "b=2"))
	k.log("t", 0)

	receipt := r.purge(wire.PurgeOpen, "t", "mail", person)
	if open := openSteps(receipt); !strings.HasPrefix(open, "topic raw: the topic has no format") || strings.Count(open, "\n") != 1 {
		t.Errorf("open steps: %s", open)
	}
	wantEqual(t, "the log", k.log("t", 0), `0:a={"mail":"a","n":1} 5:b={"mail":"b","n":3} end 6`)
	r.purge(wire.PurgeDone, "raw", "key", person)
	wantEqual(t, "the raw topic", k.log("raw", 0), "1:b=2 end 2")
	r.wantErased()
}

func TestPurgeOfObjects(t *testing.T) {
	r, b := newBucketNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled, ObjectLock: &wire.DefaultRetention{}})
	vault := t.TempDir()
	large := randomContent(1, wire.ChunkBytes+1)
	old := b.put("other", "old")
	b.put("other", large)
	b.put(person, "first "+marker)
	b.put(person, large+marker)
	for _, key := range []string{person, "parts"} {
		upload := b.want("", objectChange(wire.CreateUpload, key), "").Sequence
		part := b.putPart(key, upload, 1, key)
		if key != person {
			b.want("", wire.ObjectChange{Op: wire.CompleteUpload, Object: wire.Object{Key: key, Parts: []wire.ObjectPart{part}}, Upload: upload}, "")
		}
	}
	b.want("", wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "held", LegalHold: "ON"}}, "evidence")
	r.backUpTo(vault)

	table := wire.BucketTable(photos)
	r.purge(wire.PurgeRefused, table, "key", person, "held")
	b.wantContent(person, large+marker)
	r.purge(wire.PurgeDone, table, "key", person)
	r.wantErased(vault)

	other := newTestNode(t, 1)
	orPanic(other.restore(wire.RestoreBackup{Vault: vault}))
	for _, b.c = range []*client.Client{r.c, other.c} {
		b.wantContent(person, "[no such key]")
		b.wantContent("other", large)
		b.wantContent("parts", "parts")
		wantEqual(t, "a noncurrent version", b.get("other", &old.Version), "old")
	}
}

// TestPurgeOfArchivedRows has a tape that is offline at first, and a backup that refers to it.
func TestPurgeOfArchivedRows(t *testing.T) {
	t.Parallel()
	f := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), clock: f.config()}
	r.addDisks(2)
	r.start()
	tape := r.addVault("tape")
	vault := t.TempDir()
	r.runAll("CREATE TABLE t (id BIGINT, mail VARCHAR, at DATE) WITH (storage_policy = 'hot for 1 year, then vault tape')")
	r.runAll("INSERT INTO t VALUES (1, '" + person + "', DATE '2001-01-01'), (2, 'b', DATE '2001-01-01'), (3, 'c', DATE '2001-01-01'); DELETE FROM t WHERE id = 2")
	f.passed.Store(int64(10 * 365 * 24 * time.Hour))
	r.untilArchived(2)
	r.backUpTo(vault)

	failOn(t, os.Rename(tape, tape+".shelf"))
	r.purge(wire.PurgeRunning, "t", "mail", person)
	r.until("the receipt to name the tape", func(view *catalog.State) bool {
		return strings.Contains(openSteps(view.Receipt(view.Purges()[0])), "1 archived segment: waits for vault tape")
	})
	failOn(t, os.Rename(tape+".shelf", tape))
	r.untilPurge(1, wire.PurgeDone)
	r.wantErased(tape, vault)
	r.untilArchived(1)
	wantEqual(t, "rows", r.answerWith(wire.ArchivedRestore, "SELECT id FROM t WHERE length(mail) > 0"), "[3]")
	orPanic(r.restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "before"}))
	r.want("SELECT id, mail FROM before", "3|c")
}

func TestSecondSiteRepeatsPurge(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.step("CREATE TABLE t (x VARCHAR)", "INSERT INTO t VALUES ('a'), ('"+person+"')")
	s.step("DELETE FROM t WHERE x = 'a'", "INSERT INTO t VALUES ('b')")
	s.primary.purge(wire.PurgeDone, "t", "x", person)
	orPanic(s.second.follow(s.vault))
	s.second.want("SELECT x FROM t", "b")
	s.second.untilPurge(1, wire.PurgeDone)
	s.second.wantErased()
	s.step("INSERT INTO t VALUES ('" + person + "')")
}

func TestPurgeWaitsForNode(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	r := c.testNode(0)
	r.runAll("CREATE TABLE t (mail VARCHAR); INSERT INTO t VALUES ('a'), ('" + person + "')")
	c.stop(2)
	if open := openSteps(r.purge(wire.PurgeOpen, "t", "mail", person)); strings.Count(open, "the node is down") != 2 {
		t.Errorf("open steps: %s", open)
	}
	c.start(2)
	r.untilPurge(1, wire.PurgeDone)
	r.wantErased(c.dirs[1:]...)
	c.testNode(2).want("SELECT mail FROM t", "a")
}
