package daemon_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/purgetest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// finishPurge runs a purge until only manual steps are open.
func finishPurge(r *testnode.Node, req wire.Purge) (receipt wire.PurgeReceipt) {
	r.T.Helper()
	receipt = testnode.Call(r.T, r.Client, wire.ActionPurge, req)
	var logged string
	r.Until("the end of the purge", func(view *catalog.State) bool {
		p := view.Purges()[receipt.ID-1]
		receipt = catalog.ReceiptOf(view, p)
		if text := receipt.State + "\n" + openSteps(receipt); receipt.State != wire.PurgeRunning && text != logged {
			r.T.Logf("the purge of %s is %s", req.Table, text)
			logged = text
		}
		isCleaning := p.HasOpen(catalog.NodeStep, catalog.DiskStep, catalog.BackupsStep, catalog.VolumesStep)
		return receipt.State != wire.PurgeRunning && !isCleaning
	})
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
		finishPurge(l.Node, wire.Purge{Table: wire.BucketTable(buckettest.Name), Column: "key", Values: l.sourceFiles})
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
	return receipt
}

func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { testnode.Virtual(t, test) })
}

// TestPurgeOfMarker passes the person through random sequences of features. Every third sequence also has a feature
// that may keep the purge open, and most others must be done. TARN_PURGE_SEEDS sets the number of sequences.
func TestPurgeOfMarker(t *testing.T) {
	seeds, _ := strconv.Atoi(os.Getenv("TARN_PURGE_SEEDS"))
	for seed := range cmp.Or(seeds, kit.Size(3, 60)) {
		runVirtual(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			var sequence []markerFeature
			for range 12 {
				sequence = append(sequence, erasableFeatures[rng.IntN(len(erasableFeatures))])
			}
			mayStayOpen := seed%3 == 2
			if mayStayOpen {
				sequence[rng.IntN(len(sequence))] = lastingFeatures[seed/3%len(lastingFeatures)]
			}

			mayStayOpen = mayStayOpen || swapsCopiedTable(sequence)

			l := startMarkerLake(t, []int{1, 3, 1, 1}[seed%4], seed%5 == 0 /* isEncrypted */)
			for _, f := range sequence {
				t.Logf("%s: %v", f.name, l.use(f))
			}
			if receipt := l.purge(); receipt.State != wire.PurgeDone && !mayStayOpen {
				t.Errorf("the purge is %s", receipt.State)
			}
		})
	}
}

// swapsCopiedTable reports whether a sequence may lead to the case of TestPurgeKeepsCloneOfFormerNamesake.
func swapsCopiedTable(sequence []markerFeature) bool {
	has := func(word string) bool {
		return slices.ContainsFunc(sequence, func(f markerFeature) bool { return strings.Contains(f.name, word) })
	}
	return has("swap") && (has("clone") || has("archive") || has("restore"))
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
			kit.WantEqual(t, "the person remains", l.filesWithPerson() != nil, true)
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
		acknowledge := func(c *client.Client, id int64, place, reason string) error {
			req := wire.AcknowledgePurge{ID: id, Places: []string{place}, Reason: reason}
			_, err := client.Call(t.Context(), c, wire.ActionAcknowledgePurge, req)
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
	})
}
