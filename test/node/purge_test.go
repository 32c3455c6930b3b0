package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/purgetest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// person sorts after all other values, so that zone maps have it.
const person = "z" + marker + "@example.com"

// runPurge starts a purge, and waits for a state.
func runPurge(r *testnode.Node, state, table, column string, values ...string) wire.PurgeReceipt {
	r.T.Helper()
	receipt, err := rpc.Call(r.T.Context(), r.Client, wire.ActionPurge, wire.Purge{
		Table:  table,
		Column: column,
		Values: values,
	})
	if err != nil {
		r.T.Fatal(err)
	}
	return untilPurge(r, receipt.ID, state)
}

func untilPurge(r *testnode.Node, id int64, state string) (receipt wire.PurgeReceipt) {
	r.T.Helper()
	defer func() {
		if receipt.State != state {
			r.T.Logf("receipt: %+v", receipt)
		}
	}()
	r.Until("the purge to be "+state, func(view *catalog.State) bool {
		receipt = catalog.ReceiptOf(view, view.Purges()[id-1])
		return receipt.State == state
	})
	if err := r.Engine.Catalog.View().Check(); err != nil {
		r.T.Error(err)
	}
	return receipt
}

// filesWithPerson searches the node's files and some vaults.
func filesWithPerson(r *testnode.Node, vaults ...string) []string {
	files := filesBelow(append(dirsOf(r), vaults...)...)
	return append(
		purgetest.Find(files, r.KeyStore().Keys, marker), purgetest.OldParity(files, r.Engine.Catalog.View())...,
	)
}

func wantErased(r *testnode.Node, vaults ...string) {
	r.T.Helper()
	if found := filesWithPerson(r, vaults...); found != nil {
		r.T.Errorf("the purged value is in %v", found)
	}
}

// answersByVersion returns the answers of a query, with %s for a table version, at each version of some tables.
func answersByVersion(r *testnode.Node, query string, tables ...string) map[string]string {
	answers := map[string]string{}
	for _, name := range tables {
		for _, c := range kit.Must(r.Engine.Catalog.View().History(name)) {
			at := fmt.Sprintf("%s AS OF VERSION %d", name, c.Version)
			answers[at] = strings.Join(r.Query(fmt.Sprintf(query, at)), " ")
		}
	}
	return answers
}

func wantVersions(r *testnode.Node, query string, want map[string]string) {
	r.T.Helper()
	for at, answer := range want {
		r.Want(fmt.Sprintf(query, at), answer)
	}
}

func copyOfDir(t *testing.T, dir string) string {
	to := t.TempDir()
	kit.NoError(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

func openSteps(receipt wire.PurgeReceipt) (text string) {
	for _, step := range receipt.Steps {
		if step.IsOpen() {
			text += fmt.Sprintf("%s: %s\n", step.Place, step.Problem)
		}
	}
	return text
}

func wantOpen(t testing.TB, receipt wire.PurgeReceipt, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if open := openSteps(receipt); receipt.State != wire.PurgeOpen || !strings.Contains(open, text) {
			t.Errorf("the purge is %s, with the open steps:\n%swant %q", receipt.State, open, text)
		}
	}
}

func TestPurge(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]crypt.Master{"plain": nil, "encrypted": crypt.NewMasterKey()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newNodeWithKeys(t, 2, keystore.Config{Master: key})
			if key != nil {
				confirmKey(t, r.Client, key.(crypt.MasterKey))
			}
			checkPurge(r)
		})
	}
}

func checkPurge(r *testnode.Node) {
	t := r.T.(*testing.T)
	vault := t.TempDir()
	r.RunAll(strings.ReplaceAll(`
		CREATE TABLE t (id BIGINT PRIMARY KEY, mail VARCHAR, n INTEGER) WITH (changes = '7 days');
		INSERT INTO t VALUES (1, 'a', 1), (2, '@', 2), (3, 'c', 3), (4, 'd', 4), (5, '@', 5), (6, 'f', 6);
		CREATE MATERIALIZED VIEW by_mail AS SELECT mail, sum(n) AS n FROM t GROUP BY mail;
		CREATE MATERIALIZED VIEW top AS SELECT max(mail) || '!' AS last FROM by_mail;
		DELETE FROM t WHERE id = 4; UPDATE t SET n = 50 WHERE mail = '@' AND id = 5; INSERT INTO t VALUES (7, '@', 7);
		DELETE FROM t WHERE id = 1`, "@", person))
	r.BackUpTo(vault)
	for _, name := range []string{"trial", "gone"} {
		r.Query("CREATE TABLE " + name + " CLONE t")
	}
	r.RunAll(strings.ReplaceAll(`INSERT INTO gone VALUES (8, '@', 8), (9, 'i', 9); DROP TABLE gone;
		DELETE FROM trial WHERE id = 6;
		DELETE FROM t WHERE id = 2; ALTER TABLE t ALTER n TYPE BIGINT;
		INSERT INTO t VALUES (10, '@', 10), (11, 'k', 11);
		ALTER TABLE trial RENAME mail TO address; INSERT INTO trial VALUES (12, '@', 12);
		ALTER TABLE trial RENAME address TO mail`, "@", person))
	r.Query("SELECT count(*) FROM t$changes")
	r.BackUpTo(vault)
	r.Checkpoint()
	stale := copyOfDir(t, vault)
	before := filesWithPerson(r, vault)
	for _, kind := range []string{".seg", ".ckpt", "volumes/", "pages/", "pages-copy/"} {
		if !slices.ContainsFunc(before, func(name string) bool { return strings.Contains(name, kind) }) {
			t.Errorf("the search misses the value in %s files: %v", kind, before)
		}
	}
	const all, counted = "SELECT id, n FROM %s ORDER BY id", "SELECT count(*), max(id) FROM %s"
	const others = " WHERE id NOT IN (2, 5, 7, 10, 12)"
	rows := answersByVersion(r, "SELECT id, n FROM %s"+others+" ORDER BY id", "t", "trial")
	counts := answersByVersion(r, counted+others, "t", "trial")

	dry := testnode.Call(t, r.Client, wire.ActionCountPurge, wire.Purge{
		Table:  "t",
		Column: "mail",
		Values: []string{person, "C"},
	})
	if last := dry.Steps[len(dry.Steps)-1]; !strings.Contains(last.Problem, "matches 1 of the values") {
		t.Errorf("the dry run ends with %+v", last)
	}
	kit.WantEqual(t, "rows of the dry run", dry.Steps[0].Rows, 5)
	r.Want("SELECT count(*) FROM t WHERE mail = '"+person+"'", "3")
	receipt := runPurge(r, wire.PurgeDone, "t", "mail", person, "nobody")
	kit.WantEqual(t, "rows in the receipt", receipt.Steps[0].Rows, 5)
	wantErased(r, vault)
	wantVersions(r, all, rows)
	wantVersions(r, counted, counts)
	r.Want("SELECT mail, n FROM by_mail ORDER BY mail", "c|3 f|6 k|11")
	r.Want("SELECT * FROM top", "k!")
	r.Want("SELECT count(*) FROM t$changes WHERE id IN (2, 5, 7, 10)", "0")
	r.Want("SELECT DISTINCT state FROM system.purges", "done")
	testnode.Call(t, r.Client, wire.ActionUndropTable, wire.UndropTable{Name: "gone"})
	r.Want("SELECT id FROM gone ORDER BY id", "3 6 9")
	report := testnode.Call(t, r.Client, wire.ActionVerifyBackup, wire.VerifyBackup{Vault: vault})
	if report.Problems != nil {
		t.Errorf("the rewritten backups: %v", report.Problems)
	}

	// A copy of the vault has missed the purge, but the catalog has the hashes. Another cluster has only the vault.
	oldest := testnode.Call(t, r.Client, wire.ActionBackups, wire.VaultName{Vault: vault}).Backups[1].Name
	kit.Must(r.Restore(wire.RestoreBackup{Vault: stale, Backup: oldest, Table: "t", As: "before"}))
	r.Want("SELECT id FROM before ORDER BY id", "3 6")
	untilPurge(r, 2, wire.PurgeDone)
	wantErased(r)
	kit.NoError(t, os.CopyFS(filepath.Join(stale, "purges"), os.DirFS(filepath.Join(vault, "purges"))))
	for _, from := range []string{vault, stale} {
		other := newNodeWithKeys(t, 1, r.Config.Keys)
		kit.Must(other.Restore(wire.RestoreBackup{Vault: from, Backup: oldest}))
		other.Want("SELECT id FROM t ORDER BY id", "3 6")
		other.Want("SELECT mail FROM by_mail ORDER BY mail", "c f")
		if from == stale {
			untilPurge(other, 1, wire.PurgeDone)
		}
		wantErased(other)
	}

	// A person who returns is backed up and restored.
	r.Query("INSERT INTO t VALUES (2, '" + person + "', 2)")
	r.BackUpTo(vault)
	r.Stop()
	r.Start()
	kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "after"}))
	r.Want("SELECT id FROM after ORDER BY id", "2 3 6 11")
}

// TestPurgeRewritesOnlyItsStripes also runs queries and deletions during the purge.
func TestPurgeRewritesOnlyItsStripes(t *testing.T) {
	t.Parallel()
	r := testnode.StartMerging(t, 6, 4<<10)
	r.Query("CREATE TABLE t (id BIGINT, mail VARCHAR) WITH (sort_by = 'id', flush_interval = '5ms')")
	for batch := range 60 {
		var values []string
		for id := 20 * batch; id < 20*batch+20; id++ {
			values = append(values, fmt.Sprintf("(%d, '%x')", id, buckettest.RandomContent(byte(id), 40+id/256)))
		}
		r.Query("INSERT INTO t VALUES " +
			strings.Replace(strings.Join(values, ", "), "(30, '", "(30, '"+person+"'), (-1, '", 1))
	}
	untilMerged(r, 4)
	r.Engine.StopMerging()
	before := stripesOf(r)

	deletions := kit.Size(10, 40)
	var clients sync.WaitGroup
	clients.Go(func() {
		for id := 31; id < 31+deletions; id++ {
			r.Query(fmt.Sprint("DELETE FROM t WHERE id = ", id))
			r.Want("SELECT count(*) FROM t WHERE id > 30 AND length(mail) > 1", fmt.Sprint(1199-id))
		}
	})
	runPurge(r, wire.PurgeDone, "t", "mail", person)
	clients.Wait()
	wantErased(r)
	r.Want("SELECT count(*) FROM t", fmt.Sprint(1200-deletions))

	after := stripesOf(r)
	replaced := slices.DeleteFunc(slices.Clone(before), func(old topology.Location) bool {
		return slices.ContainsFunc(after, func(at topology.Location) bool { return at.ID == old.ID })
	})
	if len(before) < 2 || len(after) != len(before) || len(replaced) != 1 {
		t.Errorf("%d of %d stripes were replaced, and %d are left; want only one to be replaced",
			len(replaced), len(before), len(after))
	}
}

func TestPurgeOfPartitionAndChangedColumn(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		vault := t.TempDir()
		r.RunAll(strings.ReplaceAll(`CREATE TABLE t (mail VARCHAR, n BIGINT) WITH (partition_by = 'mail');
		INSERT INTO t VALUES ('@', 1), ('b', 2);
		CREATE OR REPLACE TABLE t (n BIGINT, mail VARCHAR); INSERT INTO t VALUES (3, '@'), (4, 'd');
		ALTER TABLE t DROP mail;
		CREATE TABLE u (id INTEGER, note VARCHAR); INSERT INTO u VALUES (7, '@'), (8, 'b');
		ALTER TABLE u ALTER id TYPE BIGINT;
		ALTER TABLE u RENAME id TO customer; ALTER TABLE u ADD id BIGINT;
		INSERT INTO u VALUES (9, 'c', 7), (7, '@', 1)`, "@", person))
		r.BackUpTo(vault)
		runPurge(r, wire.PurgeDone, "t", "mail", person)
		runPurge(r, wire.PurgeDone, "u", "customer", "007")
		wantErased(r, vault)
		r.Want("SELECT n FROM t", "4")
		r.Want("SELECT customer FROM u ORDER BY 1", "8 9")

		for want, req := range map[string]wire.Purge{
			"value 2 is not a valid BIGINT": {Table: "u", Column: "id", Values: []string{"1", person}},
			"value 1 is not a valid BIGINT": {Table: "u", Column: "id", Values: []string{"7.5"}},
			`has no column "notes"`:         {Table: "u", Column: "notes", Values: []string{"a"}},
			"needs 1 to":                    {Table: "u", Column: "id"},
			"does not exist":                {Table: "v", Column: "id", Values: []string{"1"}},
		} {
			_, err := rpc.Call(t.Context(), r.Client, wire.ActionPurge, req)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), marker) {
				t.Errorf("got %v; want %q", err, want)
			}
		}
	})
}

// TestPurgeFollowsIDs has unrelated tables that have taken the names of copies, and copies that have lost their names.
func TestPurgeFollowsIDs(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, k := kafkatest.StartNode(t, strings.ReplaceAll(`CREATE TABLE c (id BIGINT, mail VARCHAR);
		INSERT INTO c VALUES (7, '@'), (8, 'b');
		CREATE TABLE scratch CLONE c; CREATE OR REPLACE TABLE scratch (id BIGINT); INSERT INTO scratch VALUES (7);
		CREATE TABLE tmp CLONE c; DROP TABLE tmp; CREATE TABLE tmp (id BIGINT PRIMARY KEY) WITH (changes = '7 days');
		INSERT INTO tmp VALUES (7);
		CREATE MATERIALIZED VIEW m AS SELECT mail, count(*) AS n FROM c GROUP BY mail; DROP MATERIALIZED VIEW m;
		CREATE TABLE events (id BIGINT, mail VARCHAR) WITH (topic = 'json'); ALTER TABLE events RENAME mail TO billing;
		ALTER TABLE events ADD mail VARCHAR;
		CREATE TABLE moved (mail VARCHAR); INSERT INTO moved VALUES ('@'); ALTER TABLE moved RENAME mail TO old;
		ALTER TABLE moved ADD mail VARCHAR;
		ALTER TABLE moved DROP old`, "@", person))
		k.Produce(
			"events",
			kafkatest.Anonymous,
			kafkatest.Keyed(`a={"id":1,"billing":"`+person+`","mail":"x"}`, `b={"id":2,"mail":"x"}`),
		)
		r.Want("SELECT id FROM tmp$changes", "7")
		vault := t.TempDir()
		r.BackUpTo(vault)
		other := testnode.StartWithDisks(t, 1)
		kit.Must(other.Restore(wire.RestoreBackup{Vault: vault, Table: "c"}))
		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "c", As: "copy"}))

		if open := openSteps(runPurge(other, wire.PurgeOpen, "c", "id", "7")); !strings.Contains(open, vault) {
			t.Errorf("the receipt omits the vault from which the table was restored: %s", open)
		}
		kit.Must(other.Restore(wire.RestoreBackup{Vault: vault, Table: "c", As: "again"}))
		other.Want("SELECT id FROM again", "8")

		r.RunAll(
			"ALTER TABLE c RENAME TO customers; ALTER TABLE events RESET (topic); ALTER TABLE events RENAME TO former",
		)
		runPurge(r, wire.PurgeDone, "customers", "id", "7")
		wantOpen(t, runPurge(r, wire.PurgeOpen, "former", "billing", person, "x"),
			"former: its column mail has a value")
		runPurge(r, wire.PurgeDone, "former", "billing", person)
		runPurge(r, wire.PurgeDone, "moved", "mail", person)
		wantErased(r, vault)
		r.Want("SELECT id FROM scratch", "7")
		r.Want("SELECT id FROM tmp$changes", "7")

		kit.NoError(t, os.RemoveAll(vault))
		runPurge(r, wire.PurgeOpen, "customers", "id", "9")
		testnode.Call(t, r.Client, wire.ActionRemoveVault, wire.VaultName{Vault: vault})
		runPurge(r, wire.PurgeDone, "customers", "id", "9")
		testnode.Call(t, r.Client, wire.ActionUndropTable, wire.UndropTable{Name: "events$log", As: "log"})
		r.Want(`SELECT "offset" FROM log`, "1")
	})
}

func TestLegalHoldStopsPurge(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		r.RunAll("CREATE TABLE t (mail VARCHAR, country VARCHAR) WITH (partition_by = 'country'); " +
			"INSERT INTO t VALUES ('a', 'DE'), ('a', 'FR'), ('b', 'FR')")
		testnode.Call(t, r.Client, wire.ActionSetHold, wire.SetHold{Name: "case", Table: "t", Partition: "country=DE"})
		receipt := runPurge(r, wire.PurgeRefused, "t", "mail", "a")
		if !strings.Contains(openSteps(receipt), `hold "case"`) {
			t.Errorf("the receipt does not name the hold: %+v", receipt)
		}
		runPurge(r, wire.PurgeDone, "t", "mail", "b")
		r.Want("SELECT mail, country FROM t ORDER BY country", "a|DE a|FR")
	})
}

func TestPurgeOfTopic(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, k := kafkatest.StartNode(t, `CREATE TABLE t (mail VARCHAR PRIMARY KEY, n BIGINT) WITH (topic = 'json'); `+
			`CREATE TABLE raw WITH (topic = 'raw')`)
		records := strings.ReplaceAll(`a={"mail":"a","n":1} x={"mail":"@","n":2} x={"mail":"y","Mail":"@"} `+
			`x={"mail":"@", "@" b={"mail":"b","n":3}`, "@", person)
		k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(strings.Fields(records)...))
		k.Produce("raw", kafkatest.Anonymous, kafkatest.Keyed(person+"=1", "b=2"))
		k.Log("t", 0)

		receipt := runPurge(r, wire.PurgeOpen, "t", "mail", person)
		open := openSteps(receipt)
		if !strings.HasPrefix(open, "table raw: the topic has no format") || strings.Count(open, "\n") != 1 {
			t.Errorf("open steps: %s", open)
		}
		kit.WantEqual(t, "the log", k.Log("t", 0), `0:a={"mail":"a","n":1} 5:b={"mail":"b","n":3} end 6`)
		runPurge(r, wire.PurgeDone, "raw", "key", person)
		kit.WantEqual(t, "the raw topic", k.Log("raw", 0), "1:b=2 end 2")
		wantErased(r)
	})
}

func TestPurgeOfWidenedClone(t *testing.T) {
	for _, c := range []struct{ from, value, other, to string }{
		{"BIGINT", "170", "17", "DECIMAL(22,3)"},
		{"DECIMAL(9,1)", "17.5", "17", "DECIMAL(22,3)"},
		{"DECIMAL(9,2)", "17.5", "17", "VARCHAR"},
		{"DATE", "2026-03-01", "2026-03-02", "TIMESTAMP"},
	} {
		testnode.Virtual(t, func(t *testing.T) {
			r := testnode.StartWithDisks(t, 1)
			r.RunAll(fmt.Sprintf(`CREATE TABLE t (n INT, u %s); INSERT INTO t VALUES (1, '%s'), (2, '%s');
				CREATE TABLE c CLONE t; ALTER TABLE c ALTER u TYPE %s; UPDATE c SET n = n + 10`,
				c.from, c.value, c.other, c.to))
			runPurge(r, wire.PurgeDone, "t", "u", c.value)
			r.Want("SELECT n FROM c", "12")
		})
	}
}

// TestPurgeOfEvolvedColumn lets one record change the type of the column by which a topic is purged.
func TestPurgeOfEvolvedColumn(t *testing.T) {
	for _, c := range []struct{ column, hostile, value, stored, state string }{
		{"u BIGINT INFERRED", "0.5", "123456", "123456", wire.PurgeDone},
		{"u DECIMAL(22,3) INFERRED", "0.5", "123456", "123456.00", wire.PurgeDone},
		{"u DECIMAL(22,3) INFERRED", "true", "123456", "123456", wire.PurgeOpen}, // a document may contain the value,
		{"u VARCHAR INFERRED", "17", person, `"` + person + `"`, wire.PurgeOpen},
	} {
		testnode.Virtual(t, func(t *testing.T) {
			r, k := kafkatest.StartNode(t, "CREATE TABLE t (n INT, "+c.column+") WITH (topic = 'json')")
			hostile := `b={"n":2,"u":` + c.hostile + "}"
			for _, record := range []string{`a={"n":1,"u":` + c.stored + "}", hostile, `c={"n":3,"u":` + c.stored} {
				k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(record))
			}
			k.Log("t", 0)
			runPurge(r, c.state, "t", "u", c.value)
			r.Want("SELECT n FROM t", "2")
			r.Want("SELECT count(*) FROM t$rejects", "0")
			kit.WantEqual(t, "the log", k.Log("t", 0), "1:"+hostile+" end 3")
		})
	}
}

func TestPurgeOfObjects(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{
			Versioning: wire.VersioningEnabled,
			ObjectLock: &wire.DefaultRetention{},
		})
		vault := t.TempDir()
		large := buckettest.RandomContent(1, wire.ChunkBytes+1)
		old := b.Put("other", "old")
		b.Put("other", large)
		b.Put(person, "first "+marker)
		b.Put(person, large+marker)
		for _, key := range []string{person, "parts"} {
			upload := b.Want("", buckettest.Change(wire.CreateUpload, key), "").Sequence
			part := b.PutPart(key, upload, 1, key)
			if key != person {
				b.Want(
					"",
					wire.ObjectChange{
						Op:     wire.CompleteUpload,
						Object: wire.Object{Key: key, Parts: []wire.ObjectPart{part}},
						Upload: upload,
					},
					"",
				)
			}
		}
		b.Want("", wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: "held", LegalHold: "ON"}}, "evidence")
		r.BackUpTo(vault)

		table := naming.BucketTable(buckettest.Name)
		runPurge(r, wire.PurgeRefused, table, "key", person, "held")
		b.WantContent(person, large+marker)
		runPurge(r, wire.PurgeDone, table, "key", person)
		wantErased(r, vault)

		other := testnode.StartWithDisks(t, 1)
		kit.Must(other.Restore(wire.RestoreBackup{Vault: vault}))
		for _, b.Client = range []*rpc.Client{r.Client, other.Client} {
			b.WantContent(person, "[no such key]")
			b.WantContent("other", large)
			b.WantContent("parts", "parts")
			kit.WantEqual(t, "a noncurrent version", b.Get("other", &old.Version), "old")
		}
	})
}

func TestPurgeOfRenamedObjects(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		rename := func(from, to string) { b.Want("", buckettest.Rename(from, to), "") }
		vault := t.TempDir()
		b.Put("tmp", "moved on")
		rename("tmp", person)
		rename(person, "kept")

		b.Put("tmp", "small "+marker)
		complete := buckettest.Change(wire.CompleteUpload, "parts")
		complete.Upload = b.Want("", buckettest.Change(wire.CreateUpload, "parts"), "").Sequence
		complete.Object.Parts = []wire.ObjectPart{b.PutPart("parts", complete.Upload, 1, "part "+marker)}
		b.Want("", complete, "")
		r.BackUpTo(vault) // it has only the earlier keys
		rename("tmp", "between")
		rename("between", person)
		rename("parts", person)
		b.Put("tmp", "another object")

		runPurge(r, wire.PurgeDone, naming.BucketTable(buckettest.Name), "key", person)
		wantErased(r, vault)
		b.WantContent("kept", "moved on")
		b.WantContent("tmp", "another object")

		other := testnode.StartWithDisks(t, 1)
		kit.Must(other.Restore(wire.RestoreBackup{Vault: vault}))
		b.Client = other.Client
		b.WantKeys("", "kept")
		b.WantContent("kept", "moved on")
	})
}

// TestPurgeOfArchivedRows has a tape that is offline at first, and a backup that refers to it.
func TestPurgeOfArchivedRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{Clock: f.Config()})
		r.AddDisks(2)
		r.Start()
		tape := r.AddVault("tape")
		vault := t.TempDir()
		r.RunAll("CREATE TABLE t (id BIGINT, mail VARCHAR, at DATE) WITH (storage_policy = 'hot for 1 year, " +
			"then vault tape')")
		r.RunAll("INSERT INTO t VALUES (1, '" + person +
			"', DATE '2001-01-01'), (2, 'b', DATE '2001-01-01'), (3, 'c', DATE '2001-01-01'); " +
			"DELETE FROM t WHERE id = 2")
		passTime(r, f, 10*365*24*time.Hour)
		untilArchived(r, 2)
		r.BackUpTo(vault)

		kit.NoError(t, os.Rename(tape, tape+".shelf"))
		runPurge(r, wire.PurgeRunning, "t", "mail", person)
		r.Until("the receipt to name the tape", func(view *catalog.State) bool {
			return strings.Contains(openSteps(catalog.ReceiptOf(view, view.Purges()[0])),
				"1 archived segment: waits for vault tape")
		})
		kit.NoError(t, os.Rename(tape+".shelf", tape))
		untilPurge(r, 1, wire.PurgeDone)
		wantErased(r, tape, vault)
		untilArchived(r, 1)
		kit.WantEqual(t, "rows", answerWith(r, wire.ArchivedRestore, "SELECT id FROM t WHERE length(mail) > 0"), "[3]")
		kit.Must(r.Restore(wire.RestoreBackup{Vault: vault, Table: "t", As: "before"}))
		r.Want("SELECT id, mail FROM before", "3|c")
	})
}

func TestSecondSiteRepeatsPurge(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		s := newSites(t)
		s.step("CREATE TABLE t (x VARCHAR)", "INSERT INTO t VALUES ('a'), ('"+person+"')")
		s.step("DELETE FROM t WHERE x = 'a'", "INSERT INTO t VALUES ('b')")
		runPurge(s.primary, wire.PurgeDone, "t", "x", person)
		kit.Must(s.second.Follow(s.vault))
		kit.WantEqual(t, "the older versions were searched", s.second.Engine.Catalog.View().Purges()[0].Searched, true)
		s.second.Want("SELECT x FROM t", "b")
		untilPurge(s.second, 1, wire.PurgeDone)
		wantErased(s.second)
		s.step("INSERT INTO t VALUES ('" + person + "')")
	})
}

func TestPurgeWaitsForNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		r := c.Nodes[0]
		r.RunAll("CREATE TABLE t (mail VARCHAR); INSERT INTO t VALUES ('a'), ('" + person + "')")
		c.Stop(2)
		open := openSteps(runPurge(r, wire.PurgeOpen, "t", "mail", person))
		if strings.Count(open, "the node is down") != 2 {
			t.Errorf("open steps: %s", open)
		}
		second := runPurge(r, wire.PurgeOpen, "t", "mail", person)
		kit.WantEqual(t, "state", acknowledgeAll(r, second).State, wire.PurgeAcknowledged)

		c.Start(2)
		untilPurge(r, 1, wire.PurgeDone)
		r.Until("the acknowledged steps", func(view *catalog.State) bool {
			return !view.Purges()[1].HasOpen(purges.NodeStep, purges.DiskStep)
		})
		untilPurge(r, 2, wire.PurgeAcknowledged)
		wantErased(r, c.Dirs[1:]...)
		c.Nodes[2].Want("SELECT mail FROM t", "a")
	})
}

// badBlockFS cannot read the first block of one file.
type badBlockFS struct {
	tiering.FS
	path string
}

type badBlockFile struct{ tiering.Handle }

func (f badBlockFS) Open(path string) (tiering.Handle, error) {
	h, err := f.FS.Open(path)
	if err != nil || path != f.path {
		return h, err
	}
	return badBlockFile{h}, nil
}

func (f badBlockFile) ReadAt(p []byte, off int64) (int, error) {
	if off < 4096 {
		return 0, syscall.EIO
	}
	return f.Handle.ReadAt(p, off)
}

// startWithBadPack returns a node that cannot read the segment of the table other on its first disk. The same pack has
// the person, and no index.
func startWithBadPack(t *testing.T, disks int) *testnode.Node {
	r := testnode.StartWithDisks(t, disks)
	r.RunAll("CREATE TABLE other (id BIGINT); INSERT INTO other VALUES (7); " +
		"CREATE TABLE people (name TEXT); INSERT INTO people VALUES ('ann'), ('" + person + "')")
	r.Stop()

	packs := kit.Must(filepath.Glob(r.Config.Disks[0].Path + "/packs/*"))
	kit.WantEqual(t, "the files of packs", len(packs), 1)
	r.Config.FS = func(string) tiering.FS { return badBlockFS{tiering.Host, packs[0]} }
	r.Start()
	return r
}

func TestPurgeErasesUnreadablePack(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := startWithBadPack(t, 2)
		runPurge(r, wire.PurgeDone, "people", "name", person)
		wantErased(r)
		r.Want("SELECT id FROM other", "7")
		r.Want("SELECT name FROM people", "ann")
	})
}

func TestPurgeKeepsUnreadableLastCopy(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := startWithBadPack(t, 1)
		id := runPurge(r, wire.PurgeOpen, "people", "name", person).ID

		r.Stop()
		r.Config.FS = nil
		r.Start()
		kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionRetry, wire.None{}))
		untilPurge(r, id, wire.PurgeDone)
		wantErased(r)
		r.Want("SELECT id FROM other", "7")
	})
}
