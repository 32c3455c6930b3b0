package node_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/purgetest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// finishPurge runs a purge until only manual steps are open.
func finishPurge(r *testnode.Node, req wire.Purge) wire.PurgeReceipt {
	r.T.Helper()
	return awaitManualSteps(r, testnode.Call(r.T, r.Client, wire.ActionPurge, req).ID)
}

// maxPurgeTime is in virtual time, which passes only while a purge waits. Without readers, it waits only for the
// pauses of its jobs, and sometimes for the deadline of an earlier call; see replica.Manifests.Erase.
const maxPurgeTime = 90 * time.Second

func awaitManualSteps(r *testnode.Node, id int64) (receipt wire.PurgeReceipt) {
	r.T.Helper()
	began := time.Now()
	r.Until("the end of the purge", func(view *catalog.State) bool {
		p := view.Purges()[id-1]
		receipt = catalog.ReceiptOf(view, p)
		if time.Since(began) > maxPurgeTime {
			r.T.Fatalf("the purge of %s stalls in stage %d:\n%s", p.Table, p.Stage, openSteps(receipt))
		}
		isCleaning := p.HasOpen(purges.NodeStep, purges.DiskStep, purges.BackupsStep, purges.VolumesStep)
		return receipt.State != wire.PurgeRunning && !isCleaning
	})
	r.T.Logf("the purge of %s is %s after %v\n%s", receipt.Table, receipt.State, time.Since(began), openSteps(receipt))
	return receipt
}

func acknowledgeAll(r *testnode.Node, receipt wire.PurgeReceipt) wire.PurgeReceipt {
	req := wire.AcknowledgePurge{ID: receipt.ID, Reason: "checked"}
	for _, step := range receipt.Steps {
		if step.IsOpen() {
			req.Places = append(req.Places, step.Place)
		}
	}
	return testnode.Call(r.T, r.Client, wire.ActionAcknowledgePurge, req)
}

func (l *markerLake) filesWithPerson() []string {
	files := filesBelow(append([]string{l.vault, l.tape}, l.cluster.Dirs...)...)
	return purgetest.Find(files, l.KeyStore().Keys, marker)
}

// purge purges the person, and checks that the receipt is true and that the other rows stay.
func (l *markerLake) purge() wire.PurgeReceipt {
	if l.sourceFiles != nil { // they are the user's own copies
		finishPurge(
			l.Node,
			wire.Purge{Table: naming.BucketTable(buckettest.Name), Column: "key", Values: l.sourceFiles},
		)
	}
	if l.filesWithPerson() == nil {
		l.T.Error("the search does not find the person before the purge")
	}
	others := l.Query(l.expand("SELECT id FROM t WHERE email <> '@' ORDER BY id"))

	req := wire.Purge{Table: "t", Column: "email", Values: []string{person}, DiscardUploads: l.discardsUploads}
	receipt := finishPurge(l.Node, req)
	if found := l.filesWithPerson(); receipt.State == wire.PurgeDone && found != nil {
		l.T.Errorf("the purge is done, but the person is in %v", found)
	}
	l.Want("SELECT id FROM t ORDER BY id", strings.Join(others, " "))
	kit.NoError(l.T, l.Engine.Catalog.View().Check())
	if l.second != nil && receipt.State == wire.PurgeDone {
		l.checkSecondSite()
	}
	return receipt
}

// checkSecondSite checks that the next backup erases the person there too.
func (l *markerLake) checkSecondSite() {
	kit.NoError(l.T, l.updateSecondSite())
	for _, p := range l.second.Engine.Catalog.View().Purges() {
		receipt := awaitManualSteps(l.second, p.ID)
		if p.Table == "t" {
			kit.WantEqual(l.T, "the state on the second site", receipt.State, wire.PurgeDone)
		}
	}
	wantErased(l.second)
}

func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { testnode.Virtual(t, test) })
}

// TestPurgeOfMarker passes the person through random sequences of features. Every third sequence also has a feature
// that may keep the purge open. TARN_PURGE_SEEDS sets the number of sequences.
func TestPurgeOfMarker(t *testing.T) {
	seeds, _ := strconv.Atoi(os.Getenv("TARN_PURGE_SEEDS"))
	for seed := range cmp.Or(seeds, kit.Size(3, 60)) {
		runVirtual(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			var sequence []markerFeature
			for range 12 {
				sequence = append(sequence, erasableFeatures[rng.IntN(len(erasableFeatures))])
			}
			if seed%3 == 2 {
				sequence[rng.IntN(len(sequence))] = lastingFeatures[seed/3%len(lastingFeatures)]
			}

			l := startMarkerLake(t, []int{1, 3, 1, 1}[seed%4], seed%5 == 0 /* isEncrypted */)
			for _, f := range sequence {
				t.Logf("%s: %v", f.name, l.use(f))
			}
			l.wantExplained(l.purge(), sequence)
		})
	}
}

func TestPurgeAfterSwapOfCopiedTable(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startMarkerLake(t, 1, false /* isEncrypted */)
		for _, name := range []string{"replace", "Iceberg commit", "clone", "archive", "restore", "swap", "backup"} {
			i := slices.IndexFunc(erasableFeatures, func(f markerFeature) bool { return f.name == name })
			kit.NoError(t, l.use(erasableFeatures[i]))
		}
		receipt := l.purge()
		wantOpen(t, receipt, "table c103: it has matching rows", "table restored105: it has matching rows")
		l.wantExplained(receipt, nil)
	})
}

// wantExplained checks that each open step follows from one of the features.
func (l *markerLake) wantExplained(receipt wire.PurgeReceipt, features []markerFeature) {
	var patterns []string
	for _, f := range features {
		patterns = append(patterns, regexp.QuoteMeta(f.open), f.also)
	}
	view := l.Engine.Catalog.View()
	for id := range formerNamesakes(catalog.Relatives(view)) {
		place := regexp.QuoteMeta(view.TableStore.PlaceOf(id))
		patterns = append(patterns, fmt.Sprintf(`^%s: |^table \S+ \(id %d\) in the backups`, place, id))
		if l.discardsUploads { // that does not cover the uploads for this table
			patterns = append(patterns, "--discard-uploads")
		}
	}

	for step := range strings.Lines(openSteps(receipt)) {
		explains := func(pattern string) bool { return pattern != "" && regexp.MustCompile(pattern).MatchString(step) }
		if !slices.ContainsFunc(patterns, explains) {
			l.T.Errorf("no feature explains the open step %s", step)
		}
	}
}

// formerNamesakes returns the tables that a purge of t may only search: t after a rename, t after a swap if it has a
// copy, and the tables that come from these. See TestPurgeKeepsCloneOfFormerNamesake.
func formerNamesakes(tables []purges.Relative) map[catalog.TableID]bool {
	found := map[catalog.TableID]bool{}
	isFound := func(id catalog.TableID) bool { return found[id] }
	for _, t := range slices.Repeat(tables, len(tables)) { // after a swap, a view is older than its source
		isCopy := func(other purges.Relative) bool { return slices.Contains(copiedTables(other), t.ID) }
		isSwappedSource := strings.HasPrefix(t.Name, "backup") && slices.ContainsFunc(tables, isCopy)
		isDerived := found[t.Parent] || slices.ContainsFunc(append(copiedTables(t), t.Inputs...), isFound)
		if strings.HasPrefix(t.Name, "old") || isSwappedSource || isDerived {
			found[t.ID] = true
		}
	}
	return found
}

func copiedTables(t purges.Relative) []catalog.TableID {
	ids := slices.Clone(t.Sources)
	for _, o := range t.Originals {
		ids = append(ids, o.Table)
	}
	return ids
}

// TestPurgeWithWebhook has a delivered change, and one that the webhook still retries.
func TestPurgeWithWebhook(t *testing.T) {
	t.Parallel()
	r, _ := kafkatest.StartNode(t, "CREATE TABLE t (email TEXT) WITH (changes = '1 day')")
	name := wire.WebhookName{Table: "t", Name: "all"}
	receiver := webhooktest.NewReceiver(t, r.Client, wire.CreateWebhook{WebhookName: name})
	for i, status := range []int{0, http.StatusInternalServerError} {
		receiver.Set(func() { receiver.Status = status })
		r.Query("INSERT INTO t VALUES ('" + person + "')")
		kit.Await(t, "the request", receiver.Has(i+1, i+1))
	}
	runPurge(r, wire.PurgeDone, "t", "email", person)
	wantErased(r)
}

func TestPurgeFindsNumbersInDefinitions(t *testing.T) {
	const id = "987654321"
	features := []markerFeature{
		{open: `view "v"`, use: defineView("v", "SELECT n FROM t WHERE id IN (5,"+id+")")},
		{open: `table "m"`, use: script("CREATE MATERIALIZED VIEW m AS SELECT sum(n) FROM t WHERE " + id + " = id")},
		{open: `task "x"`, use: script("CREATE TASK x " + never + " AS DELETE FROM t WHERE id != " + id)},
		{open: `webhook "hook`, use: addWebhook("id = " + id)},
		{open: `policy "p"`, use: script("CREATE POLICY p ON t USING (id <> " + id + ")")},
		{open: `table "a"`, use: script("CREATE TABLE a (n INT CHECK (n <> " + id + "))")},
		{open: `table "b"`, use: script("CREATE TABLE b (n INT DEFAULT " + id + ")")},
		{open: `table "c"`, use: script("CREATE TABLE c (n INT); COMMENT ON COLUMN c.n IS 'Not " + id + ".'")},
		{open: `table "d"`, use: script("CREATE TABLE d (n INT CHECK (n <> -4711))")},
		{open: "objects in the backups", use: (*markerLake).backUp},
	}
	testnode.Virtual(t, func(t *testing.T) {
		l := startMarkerLake(t, 1, false /* isEncrypted */)
		kit.NoError(t, l.use(markerFeature{use: failTask("CREATE TABLE k# (email BIGINT)")}))
		for _, f := range features {
			if err := l.use(f); err != nil {
				t.Errorf("%s: %v", f.open, err)
			}
		}
		receipt := finishPurge(l.Node, wire.Purge{Table: "t", Column: "id", Values: []string{id, "-4711"}})
		for _, f := range features {
			wantOpen(t, receipt, "metadata of "+f.open)
		}

		// Tarn's own metadata has such numbers, but no definition does.
		receipt = finishPurge(l.Node, wire.Purge{Table: "t", Column: "id", Values: []string{"1", "2", "7", "29"}})
		kit.WantEqual(t, "state", receipt.State, wire.PurgeDone)
	})
}

func TestPurgeListsEachProblemOfPlace(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, _ := kafkatest.StartNode(t, `CREATE TABLE t (email TEXT, a TEXT, b TEXT, c TEXT);
			INSERT INTO t (a, b) VALUES ('ana', 'ana'); INSERT INTO t (c) VALUES ('ana')`)
		receipt := runPurge(r, wire.PurgeOpen, "t", "email", "ana")
		wantOpen(t, receipt, "column a has", "column b has", "column c has")
		kit.WantEqual(t, "state", acknowledgeAll(r, receipt).State, wire.PurgeAcknowledged)
	})
}

// TestPurgeWaitsForHold uses a repeated purge, because a hold does not refuse that.
func TestPurgeWaitsForHold(t *testing.T) {
	for _, held := range []string{"t", "m"} {
		runVirtual(t, held, func(t *testing.T) {
			r, _ := kafkatest.StartNode(t, `CREATE TABLE t (email TEXT);
				CREATE MATERIALIZED VIEW m AS SELECT email, count(*) AS n FROM t GROUP BY email`)
			runPurge(r, wire.PurgeDone, "t", "email", person)
			r.RunAll("INSERT INTO t VALUES ('" + person + "'); REFRESH MATERIALIZED VIEW m")
			testnode.Call(t, r.Client, wire.ActionSetHold, wire.SetHold{Name: "case", Table: held})
			again := r.Engine.Catalog.View().Purges()[0].Erasure
			again.UID = "again"
			again.Repeats = "a backup"
			r.Commit(&catalog.BeginPurge{Erasure: again})
			wantOpen(t, untilPurge(r, 2, wire.PurgeOpen), "tarn hold release")

			req := wire.AcknowledgePurge{ID: 2, Places: []string{"table " + held}, Reason: "checked"}
			_, err := rpc.Call(t.Context(), r.Client, wire.ActionAcknowledgePurge, req)
			if err == nil || !strings.Contains(err.Error(), "tarn hold release") {
				t.Errorf("got %v; want a refusal that says what to do", err)
			}
			testnode.Call(t, r.Client, wire.ActionReleaseHold, wire.ReleaseHold{Name: "case"})
			untilPurge(r, 2, wire.PurgeDone)
			wantErased(r)
		})
	}
}

func TestPurgeKeepsCloneOfFormerNamesake(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, _ := kafkatest.StartNode(t, "CREATE TABLE stage (id BIGINT)")
		r.RunAll(`INSERT INTO stage VALUES (7); ALTER TABLE stage RENAME TO invoices;
			CREATE TABLE kept CLONE invoices; DROP TABLE invoices;
			CREATE TABLE stage (id BIGINT); INSERT INTO stage VALUES (7)`)
		runPurge(r, wire.PurgeOpen, "stage", "id", "7")
		r.Want("SELECT count(*) FROM stage", "0")
		r.Want("SELECT id FROM kept", "7")
	})
}

// TestPurgeErasesAllFeatures gives each feature a new table, so that none is ruled out.
func TestPurgeErasesAllFeatures(t *testing.T) {
	for features := range slices.Chunk(erasableFeatures, kit.Size(10, 1)) {
		runVirtual(t, features[0].name, func(t *testing.T) {
			l := startMarkerLake(t, 1, false /* isEncrypted */)
			for _, f := range features {
				kit.NoError(t, l.run("DROP TABLE t; CREATE TABLE t "+markerColumns+";"+insertPerson))
				if err := l.use(f); err != nil {
					t.Errorf("%s: %v", f.name, err)
				}
				l.BackUpTo(l.vault)
			}
			kit.WantEqual(t, "state", l.purge().State, wire.PurgeDone)
		})
	}
}

func TestPurgeListsWhatItCannotErase(t *testing.T) {
	for features := range slices.Chunk(lastingFeatures, kit.Size(len(lastingFeatures), 1)) {
		runVirtual(t, features[0].name, func(t *testing.T) {
			l := startMarkerLake(t, 1, false /* isEncrypted */)
			for _, f := range features {
				if err := l.use(f); err != nil {
					t.Errorf("%s: %v", f.name, err)
				}
			}
			receipt := l.purge()
			for _, f := range features {
				wantOpen(t, receipt, f.open)
			}
			l.wantExplained(receipt, features)
			isOnlyInSource := features[0].name == "replica" // the source database is outside the cluster
			kit.WantEqual(t, "the person remains", l.filesWithPerson() != nil, !isOnlyInSource)
			kit.WantEqual(t, "the receipt has the person", strings.Contains(fmt.Sprint(receipt), marker), false)
			kit.WantEqual(t, "state", acknowledgeAll(l.Node, receipt).State, wire.PurgeAcknowledged)
		})
	}
}

func TestPurgeExemptsIndependentCopies(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, b := buckettest.StartNode(t, 1, wire.BucketOptions{})
		r.RunAll("CREATE TABLE t (email TEXT); INSERT INTO t VALUES ('" + person + `');
			CREATE TABLE mine AS SELECT * FROM t; COPY t TO 's3://photos/t.csv'`)
		exempt := strings.Join(runPurge(r, wire.PurgeDone, "t", "email", person).Exempt, "\n")
		if !strings.Contains(exempt, "CREATE TABLE AS") || !strings.Contains(exempt, "COPY TO") {
			t.Errorf("the receipt exempts only:\n%s", exempt)
		}
		r.Want("SELECT * FROM mine", person)
		kit.WantEqual(t, "the export has the person", strings.Contains(b.Get("t.csv", nil), person), true)
	})
}

// TestPurgeKeepsRecordsOfOthers has records that only resemble those of the person.
func TestPurgeKeepsRecordsOfOthers(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, k := kafkatest.StartNode(t,
			"CREATE TABLE t (id BIGINT, email TEXT) WITH (topic = 'json', topic_new_fields = 'reject')")
		k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(
			`0={"data":{"id":7}}`, `1={"data":{"id":70,"order_id":7}}`, `2=ID: 7, broken`, `3=1,ana@x.org`,
			`4=1,diana@x.org`, `5={"id":8,"email":"diana@x.org"}`,
		))
		runPurge(r, wire.PurgeDone, "t", "id", "7")
		runPurge(r, wire.PurgeDone, "t", "email", "ana@x.org")
		r.Want(`SELECT "offset" FROM t$log ORDER BY 1`, "1 4 5")

		k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed("6=\x00\x00\x00\x00\x09\x0e"))
		wantOpen(t, runPurge(r, wire.PurgeOpen, "t", "id", "7"), "t$log: a binary record cannot be decoded")
	})
}

func TestAcknowledgePurge(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startMarkerLake(t, 1, false /* isEncrypted */)
		for _, topic := range []string{"logs", "traces"} {
			l.Query("CREATE TABLE " + topic + " WITH (topic = 'raw')")
			kit.NoError(t, l.send(topic, "unrelated"))
		}
		wantOpen(t, l.purge(), "table logs: ", "table traces: ")
		acknowledge := func(c *rpc.Client, id int64, place, reason string) error {
			req := wire.AcknowledgePurge{ID: id, Places: []string{place}, Reason: reason}
			_, err := rpc.Call(t.Context(), c, wire.ActionAcknowledgePurge, req)
			return err
		}

		officer := l.DialAs("officer", "admin")
		l.WantCode(acknowledge(l.DialAs("etl", "writer"), 1, "table logs", "checked"), fault.PermissionDenied)
		l.WantCode(acknowledge(officer, 2, "table logs", "checked"), fault.InvalidArgument)
		l.WantCode(acknowledge(officer, 1, "table t", "checked"), fault.InvalidArgument)
		l.WantCode(acknowledge(officer, 1, "table logs", " "), fault.InvalidArgument)
		l.WantCode(acknowledge(officer, 1, "table logs", "it lacks "+person), fault.InvalidArgument)
		for range 2 {
			kit.NoError(t, acknowledge(officer, 1, "table logs", "checked"))
		}
		l.Want("SELECT DISTINCT state FROM system.purges", "open")
		kit.NoError(t, acknowledge(officer, 1, "table traces", "unused"))

		l.CompactLog()
		l.cluster.RestartAll(func(int) {})
		r := l.cluster.Nodes[0]
		r.Want("SELECT state, place, acknowledged_by, reason FROM system.purges WHERE done_at IS NULL ORDER BY place",
			"acknowledged|table logs|officer|checked acknowledged|table traces|officer|unused")
		testnode.WantAudit(t, r.Client, "credential, detail", "action = 'table acknowledge'",
			"officer|checked: table logs|1;officer|unused: table traces|1")

		later := wire.PurgeStep{Place: "table logs", Problem: "another problem"}
		r.Commit(&catalog.NotePurge{ID: 1, Manual: []wire.PurgeStep{later}})
		receipt := untilPurge(r, 1, wire.PurgeOpen)
		kit.WantEqual(t, "open steps", openSteps(receipt), "table logs: another problem\n")
		kit.WantEqual(t, "state", acknowledgeAll(r, receipt).State, wire.PurgeAcknowledged)
	})
}
