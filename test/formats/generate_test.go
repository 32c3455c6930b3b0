package formats

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
)

var release = flag.String("release", "", "add the golden lakes of a `VERSION` to testdata")

// goldenDay is the virtual time at which golden lakes are written.
var goldenDay = time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)

// TestGenerate writes a golden set. The tests read only its files, so this code may change freely for the next set.
func TestGenerate(t *testing.T) {
	if *release == "" {
		t.Skip("needs -release")
	}
	set := filepath.Join("testdata", *release)
	kit.NoError(t, os.Mkdir(set, 0o755)) // an existing set never changes

	plain := newGenerator(t)
	plain.run(t, filepath.Join(set, "plain"), plain.writeBackgroundWork, func() {
		plain.writeAllTypes()
		plain.writeEncodings()
		plain.writeObjects()
		plain.writeBucket()
		plain.writeTopics()
	})

	// Encrypted files do not compress, and their content has the same formats. So this lake has little of it.
	sealed := newGenerator(t)
	sealed.VaultKey = encrypted.NewKey()
	kit.NoError(t, os.WriteFile(sealed.path("master.key"), []byte(crypt.NewMasterKey().Line()), 0o600))
	sealed.run(t, filepath.Join(set, "encrypted"), func() {}, func() {})

	newGenerator(t).runCluster(t, filepath.Join(set, "cluster"))
}

// generator writes a golden lake. Its answers follow from what it writes, and are never read back from the lake.
type generator struct {
	lake
	n    *testnode.Node
	want expectation
}

func newGenerator(t *testing.T) *generator {
	g := &generator{lake: lake{root: t.TempDir()}}
	kit.NoError(t, os.Mkdir(g.path(backupVault), 0o700))
	kit.NoError(t, os.Mkdir(g.path(archiveVault), 0o700))
	return g
}

// stripeBytes is the size from which segments of the first session form stripes.
const stripeBytes = 4 << 10

// run writes the lake in two sessions. The first merges, and ends up in a Raft snapshot and in the first backup.
func (g *generator) run(t *testing.T, name string, inFirst, inSecond func()) {
	testnode.VirtualAt(t, goldenDay, func(t *testing.T) {
		g.n, g.Admin = g.form(t, "node", stripeBytes)
		g.addVaults(g.n)
		g.writeBasics()
		inFirst()
		g.n.Age()
		testnode.Call(t, g.n.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: backupVault})
	})
	testnode.VirtualAt(t, goldenDay.Add(2*time.Hour), func(t *testing.T) {
		g.n = g.start(t)
		g.writeLedger()
		inSecond()
		testnode.Call(t, g.n.Client, wire.ActionSetSchedule, wire.Schedule{Vault: backupVault, Every: testnode.Week})
		time.Sleep(time.Minute) // of virtual time, for views, feeds and the first scheduled backup
		g.n.Checkpoint()
		g.n.Query("INSERT INTO aged VALUES (100)") // is a command in the log, and in an incremental checkpoint
		g.expect("SELECT count(*), sum(p) FROM aged", "25|376")
		testnode.Call(t, g.n.Client, wire.ActionCreateBackup, wire.CreateBackup{Vault: backupVault})
		g.want.Objects = describe(g.n.Engine.Catalog.View())
		g.want.Time = time.Now().UTC().Add(time.Minute).Truncate(time.Minute)
	})
	g.pack(t, name+".tar.zst")
	writeJSON(t, name+".json", g.want)
}

func (g *generator) expect(query, rows string) {
	g.want.Answers = append(g.want.Answers, answer{SQL: query, Rows: abridged(rows)})
}

// writeBasics writes a table with a policy and a mask, and a stripe with parity.
func (g *generator) writeBasics() {
	n := g.n
	n.RunAll(testnode.ShopScript)
	g.UserToken = testnode.Call(n.T, n.Client, wire.ActionCreateToken, wire.CreateToken{Name: "ana", Role: "ana"}).Text
	const orders = "SELECT id, email FROM shop.orders ORDER BY id"
	g.expect(orders, "1|secret1;2|secret2;3|secret3;4|(null)")
	g.want.Answers = append(g.want.Answers, answer{SQL: orders, Rows: "1|***;3|***", IsForUser: true})

	n.Query("CREATE TABLE striped (id BIGINT, note TEXT) WITH (scheme = '2+2')")
	var rows []string
	for id := range 4 {
		note := fmt.Sprintf("%x", buckettest.RandomContent(byte(id), stripeBytes))
		n.Query(fmt.Sprintf("INSERT INTO striped VALUES (%d, '%s')", id, note))
		rows = append(rows, fmt.Sprint(id, "|", note))
	}
	g.expect("SELECT * FROM striped ORDER BY id", strings.Join(rows, ";"))
	n.Until("a stripe with parity", func(view *catalog.State) bool {
		return slices.ContainsFunc(kit.Must(view.Table("striped")).Segments(), func(s *catalog.Segment) bool {
			at, _ := view.Topology.Locate(s.ID)
			return !at.Group.Scheme.Copies()
		})
	})
}

// writeLedger writes a table with a key, old versions, a chain of deletion files and a changed schema.
func (g *generator) writeLedger() {
	n := g.n
	n.RunAll(`CREATE TABLE ledger (id BIGINT PRIMARY KEY, amount INTEGER) WITH (changes = '365 days');
		INSERT INTO ledger VALUES (1, 10), (2, 20), (3, 30), (4, 40), (5, 50), (6, 60), (7, 70), (8, 80)`)
	testnode.Call(n.T, n.Client, wire.ActionNameVersion, wire.NameVersion{Table: "ledger", Name: "first"})
	n.RunAll(`DELETE FROM ledger WHERE id > 4;
		UPDATE ledger SET amount = -amount WHERE id = 2;
		ALTER TABLE ledger ALTER amount TYPE BIGINT;
		ALTER TABLE ledger ADD COLUMN note VARCHAR;
		INSERT INTO ledger VALUES (9, 90, 'new')`)
	g.expect("SELECT * FROM ledger ORDER BY id", "1|10|(null);2|-20|(null);3|30|(null);4|40|(null);9|90|new")
	g.expect("SELECT count(*), sum(amount) FROM ledger AS OF VERSION 'first'", "8|360")
	g.expect("SELECT count(*) FROM ledger$changes", "15")
}

// writeBackgroundWork writes an archived table and a purge, and waits for their jobs.
func (g *generator) writeBackgroundWork() {
	n := g.n
	n.RunAll(`CREATE TABLE archived (at DATE) WITH (storage_policy = 'hot for 1 year, then vault tape');
		INSERT INTO archived VALUES (DATE '1999-01-01');
		CREATE TABLE people (name TEXT);
		INSERT INTO people VALUES ('eve@example.com'), ('bob@example.com')`)
	g.expect("SELECT at FROM archived", "1999-01-01")
	g.expect("SELECT name FROM people", "bob@example.com")

	purge := wire.Purge{Table: "people", Column: "name", Values: []string{"eve@example.com"}}
	testnode.Call(n.T, n.Client, wire.ActionPurge, purge)
	n.Until("the purge and the archive", func(view *catalog.State) bool {
		n.Archiver.Wake()
		isPurged := catalog.ReceiptOf(view, view.Purges()[0]).State == wire.PurgeDone
		return isPurged && kit.Must(view.Table("archived")).Segments()[0].IsArchived()
	})
}

// writeObjects creates the remaining kinds of objects.
func (g *generator) writeObjects() {
	n := g.n
	t := n.T
	n.RunAll(`GRANT SELECT ON system.audit TO analyst;
		ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT SELECT ON TABLES TO analyst;
		CREATE MATERIALIZED VIEW totals AS SELECT id % 2 AS odd, avg(amount) AS mean FROM ledger GROUP BY 1;
		CREATE TABLE ledger_clone CLONE ledger;
		CREATE SEQUENCE tickets;
		CREATE TABLE evidence (id BIGINT);
		INSERT INTO evidence VALUES (1), (2);
		CREATE TABLE dropped (id BIGINT);
		INSERT INTO dropped VALUES (1);
		DROP TABLE dropped;
		CREATE TABLE hooked (id BIGINT) WITH (changes = '7 days');
		CREATE TASK cleanup SCHEDULE '0 0 29 2 *' AS DELETE FROM hooked WHERE id < 0`)
	g.expect("SELECT mean FROM totals WHERE odd = 0", "10")
	g.expect("SELECT sum(amount) FROM ledger_clone", "150")

	testnode.Call(t, n.Client, wire.ActionSetHold, wire.SetHold{Name: "lawsuit", Table: "evidence", Version: 2})
	n.Query("DELETE FROM evidence")
	g.expect("SELECT id FROM evidence AS OF VERSION 2", "1;2")

	hook := wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "hooked", Name: "all"}, URL: "https://hook.invalid"}
	testnode.Call(t, n.Client, wire.ActionCreateWebhook, hook)
	remote := wire.Remote{Name: "partner", Endpoint: "https://s3.invalid", KeyID: "id", Secret: "key-of-the-partner"}
	testnode.Call(t, n.Client, wire.ActionSetRemote, remote)
	testnode.Call(t, n.Client, wire.ActionMovePosition, wire.MovePosition{Table: "evidence", Name: "loader", To: "7"})

	view := objdef.CreateView{Name: "credits", Query: "SELECT id, amount FROM ledger WHERE amount > 0"}
	view.Dependencies = []string{"ledger"}
	n.Commit(&catalog.CreateView{CreateView: view}) // CREATE VIEW would need tarn-sqld
	n.Commit(&catalog.SetProvider{Provider: &wire.Provider{
		Issuer:      "https://id.invalid",
		ClientID:    "tarn",
		UserClaim:   "preferred_username",
		GroupsClaim: "groups",
		Lifetime:    time.Hour,
	}})

	syncState := naming.SyncStateName("shop") // the tests of tarn-sync have its content
	n.Query(`CREATE TABLE shop."` + strings.TrimPrefix(syncState, "shop.") + `" (source TEXT PRIMARY KEY, state TEXT)`)

	// The long text makes the catalog large enough for incremental checkpoints.
	text := fmt.Sprintf(`{"type":"long","doc":"%x"}`, buckettest.RandomContent(9, 24<<10))
	n.Commit(&catalog.EditRegistry{Edit: subjects.Edit{
		Schema:  &subjects.Schema{ID: 1, Text: text},
		Subject: &subjects.Subject{Name: "numbers-value", Versions: []subjects.Version{{Number: 1, ID: 1}}},
	}})
}

// writeBucket writes objects with versions and chunks, an open upload, and a job that copies from the bucket.
func (g *generator) writeBucket() {
	n := g.n
	bucket := buckettest.Create(n.T, n.Client, wire.BucketOptions{Versioning: wire.VersioningEnabled})
	draft := bucket.Put("report", "draft")
	g.want.Files = []file{{Key: "report", Version: &draft.Version, Content: "draft"}}
	for _, object := range [][2]string{
		{"report", "final"},
		{"in/1.csv", "id\n41\n42\n"},
		{"large", strings.Repeat("0123456789", wire.ChunkBytes/8)},
	} {
		bucket.Put(object[0], object[1])
		g.want.Files = append(g.want.Files, file{Key: object[0], Content: abridged(object[1])})
	}
	upload := bucket.Want("", buckettest.Change(wire.CreateUpload, "unfinished"), "")
	bucket.PutPart("unfinished", upload.Sequence, 1, "part")

	n.RunAll("CREATE TABLE copied (id BIGINT); COPY copied FROM 's3://photos/in/*' (WATCH '1h')")
	g.expect("SELECT id FROM copied ORDER BY id", "41;42")
}

// writeTopics writes a raw and a typed topic, with a rejected record and the offset of a consumer group.
func (g *generator) writeTopics() {
	n := g.n
	n.RunAll(`CREATE TABLE clicks WITH (topic = 'raw');
		CREATE TABLE events (id BIGINT) WITH (topic = 'json');
		GRANT SELECT, INSERT ON clicks, events TO analyst`)
	k := dialKafka(n, g.UserToken)
	for topic, records := range map[string][]string{"clicks": {"a=1", "b"}, "events": {`a={"id":7}`, "b=no JSON"}} {
		kit.Await(n.T, "a leader of "+topic, func() bool {
			return k.Produce(topic, kafkatest.Anonymous, kafkatest.Keyed(records...)) == "0"
		})
	}
	kit.WantEqual(n.T, "the commit of an offset", k.Commit("readers", "clicks", 1), 0)
	g.want.Topics = map[string]string{"clicks": "0:a=1 1:b end 2"}
	g.expect("SELECT id FROM events", "7")
	g.expect(`SELECT "offset" FROM events$rejects`, "1")
}
