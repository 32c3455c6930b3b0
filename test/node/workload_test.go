package node_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/port/gateway"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

const mixedSchema = testnode.ShopScript + `;
	CREATE TABLE t (n BIGINT);
	CREATE MATERIALIZED VIEW totals AS SELECT n % 2 AS odd, count(*) AS n FROM t GROUP BY 1;
	CREATE TABLE accounts (id BIGINT PRIMARY KEY, balance BIGINT) WITH (changes = '1 day');
	INSERT INTO accounts VALUES (1, 100), (2, 0);
	CREATE TABLE events (id BIGINT) WITH (topic = 'json');
	CREATE TABLE notes (body TEXT, v FLOAT[2]);
	CREATE TABLE copied (id BIGINT);
	CREATE TABLE people (name TEXT);
	CREATE TABLE runs (n BIGINT);
	CREATE TASK note SCHEDULE '0 0 29 2 *' AS INSERT INTO runs VALUES (1)`

// mixedWorkload has one method for each feature. Each runs one round, and checks its own results.
type mixedWorkload struct {
	*testnode.Cluster
	vault   string
	token   string // of a writer
	ana     *rpc.Client
	bucket  buckettest.Bucket
	kafka   *kafkatest.Client
	gateway *gateway.Gateway
}

// TestMixedWorkload uses the features of an encrypted cluster at once. It is the node test of "make race", so it runs
// in real time, where background jobs overlap with requests. Two nodes have one voter, so a slow machine
// causes no election.
func TestMixedWorkload(t *testing.T) {
	w := startMixedWorkload(t)
	hook := wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "accounts", Name: "all"}}
	receiver := webhooktest.NewReceiver(t, w.Nodes[0].Client, hook)

	rounds := kit.Size(5, 40)
	features := []func(int){
		w.ingest, w.transfer, w.produce, w.copyObject, w.search, w.runTask, w.readAsUser, w.backUp, w.archive,
		w.monitor,
	}
	var running sync.WaitGroup
	for _, feature := range features {
		running.Go(func() {
			for round := range rounds {
				feature(round)
			}
		})
	}
	running.Wait()
	kit.Await(t, "the webhook", receiver.Has(2*rounds, 1))

	w.Nodes[0].Query("INSERT INTO people VALUES ('eve'), ('bob')")
	running.Go(func() { w.ingest(rounds) })
	defer running.Wait()
	runPurge(w.Nodes[1], wire.PurgeDone, "people", "name", "eve")
	w.Nodes[0].Want("SELECT name FROM people", "bob")
}

func startMixedWorkload(t *testing.T) *mixedWorkload {
	key := crypt.NewMasterKey()
	w := &mixedWorkload{vault: t.TempDir()}
	// Each node has one disk. With more, rebalancing may move a placement group under a write, which is then refused.
	w.Cluster = &testnode.Cluster{T: t, Config: daemon.Config{
		HTTP: "127.0.0.1:0", Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}, Keys: keystore.Config{Master: key},
		VaultRoots: []string{w.vault}, MergeTarget: 16 << 10, ResultCache: 1 << 20, SystemRetention: testnode.Week,
	}}
	w.Form(1)
	first := w.Nodes[0]
	confirmKey(t, first.Client, key)
	first.RunAll(mixedSchema)
	first.Age()
	w.Config.Kafka.Listen = "" // so that the first node leads the topic
	w.Grow(2)

	w.token = testnode.Call(t, first.Client, wire.ActionCreateToken, wire.CreateToken{Name: "app", Role: "writer"}).Text
	w.ana = w.DialAs(1, "laptop", "ana")
	w.bucket = buckettest.Create(t, w.Nodes[1].Client, wire.BucketOptions{})
	tape := wire.AddVault{Name: "tape", Place: filepath.Join(w.vault, "tape"), Durable: true}
	kit.NoError(t, os.Mkdir(tape.Place, 0o700))
	kit.NoError(t, os.Mkdir(filepath.Join(w.vault, "backups"), 0o700))
	testnode.Call(t, first.Client, wire.ActionAddVault, tape)
	w.kafka = kafkatest.Dial(t, first)
	kit.WantEqual(t, "the Kafka login", w.kafka.Login(w.token), 0)
	cfg := gateway.Config{Listen: "127.0.0.1:0"}
	w.gateway = kit.Must(gateway.Start(t.Context(), w.DialAs(1, "gw", "gateway"), cfg))
	t.Cleanup(w.gateway.Close)
	return w
}

func (w *mixedWorkload) node(round int) *testnode.Node { return w.Nodes[round%len(w.Nodes)] }

func (w *mixedWorkload) ingest(round int) {
	const batches, rows = 4, 100
	for batch := range batches {
		kit.NoError(w.T, w.AppendNumbers(batch%len(w.Nodes), int64((round*batches+batch)*rows), rows))
	}
	total := fmt.Sprint((round + 1) * batches * rows)
	w.node(round).Want("SELECT count(DISTINCT n) FROM t", total)
	w.UntilSQL(w.node(round).Client, "SELECT sum(n) FROM totals", total)
	w.get(w.gateway.URL() + "/v1/namespaces/public/tables/t")
}

func (w *mixedWorkload) transfer(round int) {
	ctx := w.T.Context()
	lake := w.node(round).Client
	tx := kit.Must(lake.Begin(ctx))
	testnode.RunIn(tx.In(ctx), w.T, lake,
		"UPDATE accounts SET balance = balance - 1 WHERE id = 1",
		"UPDATE accounts SET balance = balance + 1 WHERE id = 2")
	kit.NoError(w.T, tx.Commit(ctx))
	w.node(round+1).Want("SELECT balance FROM accounts ORDER BY id", fmt.Sprint(99-round, round+1))
}

func (w *mixedWorkload) produce(round int) {
	records := kafkatest.Keyed(fmt.Sprintf(`k={"id":%d}`, round))
	kit.WantEqual(w.T, "the offset", w.kafka.Produce("events", kafkatest.Anonymous, records), fmt.Sprint(round))
	fetched, _, _ := w.kafka.Consume("events", 0, 1<<20)
	kit.WantEqual(w.T, "the fetched records", len(fetched), round+1)
	w.get("http://" + w.node(round).HTTPAddr() + "/registry/subjects")
	w.node(round).Want("SELECT count(*) FROM events", fmt.Sprint(round+1))
}

func (w *mixedWorkload) copyObject(round int) {
	large := buckettest.RandomContent(byte(round), 300<<10)
	w.bucket.Put("large", large)
	w.bucket.WantContent("large", large)
	w.bucket.Put(fmt.Sprintf("in/%d.csv", round), fmt.Sprintf("id\n%d\n", round))
	w.node(round).Want("COPY copied FROM 's3://photos/in/*'", "1")
}

func (w *mixedWorkload) runTask(round int) {
	n := w.node(round)
	n.Query("EXECUTE TASK note")
	w.UntilSQL(n.Client, "SELECT count(*) FROM system.task_history WHERE state = 'succeeded'", fmt.Sprint(round+1))
	n.Want("SELECT count(*) FROM runs", fmt.Sprint(round+1))
}

func (w *mixedWorkload) readAsUser(round int) {
	w.node(round).Query(fmt.Sprintf("ALTER TABLE shop.orders ADD COLUMN c%d INT", round))
	testnode.WantSQL(w.T, w.ana, "SELECT id, email FROM shop.orders ORDER BY id", "1|***;3|***")
}

func (w *mixedWorkload) backUp(int) { w.Nodes[0].BackUpTo(filepath.Join(w.vault, "backups")) }

func (w *mixedWorkload) search(round int) {
	n := w.node(round)
	word := fmt.Sprint("word", round)
	n.Query(fmt.Sprintf("INSERT INTO notes VALUES ('%s', '[%d, 1]')", word, round))
	n.Want(fmt.Sprintf("SELECT body FROM notes ORDER BY bm25(body, '%s') DESC LIMIT 1", word), word)
	n.Want(fmt.Sprintf("SELECT body FROM notes ORDER BY approx_distance(v, [%d, 1]) LIMIT 1", round), word)
}

func (w *mixedWorkload) archive(round int) {
	n := w.Nodes[0]
	if round == 0 {
		n.Query("CREATE TABLE history (at DATE) WITH (storage_policy = 'hot for 1 year, then vault tape')")
	}
	n.Query(fmt.Sprintf("INSERT INTO history VALUES (DATE '%d-01-01')", 1980+round))
	w.Until("archived rows", func() bool {
		for _, each := range w.Nodes {
			each.Archiver.Wake()
		}
		return archivedRows(n) == int64(round+1)
	})
}

func (w *mixedWorkload) monitor(round int) {
	n := w.node(round)
	n.Want("SELECT sum(balance) FROM accounts", "100")
	for _, table := range []string{"queries", "query_log", "audit", "jobs"} {
		n.Query("SELECT * FROM system." + table)
	}
	kit.Must(n.Client.Status(w.T.Context()))
	w.get("http://" + n.HTTPAddr() + "/metrics")
}

func (w *mixedWorkload) get(url string) {
	request := kit.Must(http.NewRequestWithContext(w.T.Context(), http.MethodGet, url, nil))
	request.Header.Set("Authorization", "Bearer "+w.token)
	response := kit.Must(http.DefaultClient.Do(request))
	defer response.Body.Close()
	if body := kit.Must(io.ReadAll(response.Body)); response.StatusCode != http.StatusOK {
		w.T.Errorf("%s: %s: %s", url, response.Status, body)
	}
}
