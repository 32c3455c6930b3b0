package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/netns"
	"github.com/tarnlake/tarn/test/kit/sliding"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
)

// soak is the workload of the aged lake, with further clients for the mount, the console and the features that have no
// port. See docs/internals/testing.md#the-soak.
type soak struct {
	*portWorkload
	steady   *testproc.Node // is never restarted
	mount    string         // its directory
	mountPID int
	loopback *netns.Loopback // nil without a network namespace
	rng      *rand.Rand      // chooses the events and their nodes
}

// minRound is the least time for which the clients run between two samples.
const minRound = 40 * time.Second

// TestSoak runs rounds for the duration TARN_SOAK_FOR. Each has one event under load. Then the clients pause and check
// the lake, and the node that is never restarted is measured.
func TestSoak(t *testing.T) {
	if os.Getenv("TARN_SOAK_FOR") == "" {
		t.Skip("runs in make soak")
	}
	span := kit.Must(time.ParseDuration(os.Getenv("TARN_SOAK_FOR")))
	seed := kit.Must(strconv.ParseUint(cmp.Or(os.Getenv("TARN_SOAK_SEED"), fmt.Sprint(rand.Uint32())), 10, 64))
	t.Logf("make soak FOR=%v SEED=%d", span, seed)
	loopback := netns.OwnLoopback(t)
	s := startSoak(t)
	s.loopback = loopback
	s.rng = rand.New(rand.NewPCG(seed, 0))
	report := newSoakReport(t, fmt.Sprint("make soak SEED=", seed))

	var events []soakEvent
	for began := time.Now(); time.Since(began) < span && !t.Failed(); events = events[1:] {
		if len(events) == 0 { // each event occurs once before any is repeated
			events = slices.Clone(soakEvents)
			s.rng.Shuffle(len(events), func(i, j int) { events[i], events[j] = events[j], events[i] })
		}
		t.Logf("%v: %s", time.Since(began).Round(time.Second), events[0].name)
		s.runRound(events[0])
		if !t.Failed() { // otherwise the bank's history is still needed
			s.resetClients()
			s.startDuckDB()
			report.add(soakSample{time.Since(began), events[0].name, s.measure(report.profilePath())})
		}
	}

	report.judge(span)
	s.awaitLevel("ok")
	agedlake.Verify(t, s.dial(), s.size)
}

// soakSchema has the objects of the features. Old versions and changes stay for a minute of real time.
const soakSchema = `ALTER TABLE debits SET (changes = '2 minutes');
	ALTER TABLE stream SET (topic_retention = '5 minutes');
	CREATE MATERIALIZED VIEW spans AS SELECT p, count(*) AS n, min(id) AS low, max(id) AS high FROM debits GROUP BY p;
	CREATE TABLE notes (id BIGINT PRIMARY KEY, body TEXT, v FLOAT[2]);
	CREATE TABLE runs (n BIGINT);
	INSERT INTO runs VALUES (0);
	CREATE TASK count_runs SCHEDULE '* * * * *' AS UPDATE runs SET n = n + 1`

var soakTables = []string{"checking", "savings", "journal", "appended", "debits", "refunds", "notes", "runs"}

// startSoak returns a soak whose clients are paused.
func startSoak(t testing.TB) *soak {
	testproc.RequireFUSE(t)
	dir := filepath.Join(os.TempDir(), runPrefix+"-soak") // sweep finds it after an interrupt
	kit.NoError(t, os.Mkdir(dir, 0o755))
	t.Cleanup(func() { sweep(filepath.Base(dir)) })
	t.Setenv("GOTMPDIR", dir)
	t.Setenv("TARN_TEST_ACCELERATE", "1")

	lake := agedlake.Copy(t, agedlake.Small)
	for i := range agedlake.Nodes { // a killed node leaves the key of its SQL port in memory
		id := kit.Must(nodedir.LoadIdentity(lake.NodeDir(i), ""))
		t.Cleanup(func() { _ = os.RemoveAll("/dev/shm/tarn-" + id.Node) })
	}
	// The caches are small enough to be full in the first half. Until then, they look like leaks.
	a := startLake(t, lake, agedlake.Small,
		"--profiles", "on", "--result-cache", "1MiB", "--read-cache", "16MiB",
		"--system-retention", "2d", "--audit-retention", "2d")
	s := &soak{portWorkload: a.prepareWorkload(), steady: a.Nodes[0]}
	s.pace = time.Second

	admin := a.dial()
	defer admin.Close()
	sliding.Create(t, admin)
	testnode.RunScript(t, admin, soakSchema)
	for _, table := range soakTables {
		testnode.RunScript(t, admin, "ALTER TABLE "+table+" SET (retain_for = '1d')")
	}
	hook := wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "debits", Name: "all"}}
	receiver := webhooktest.NewReceiver(t, admin, hook)

	s.mount, s.mountPID = a.StartMount("--memory-limit", "8MiB")
	committed := new(atomic.Int64)
	s.clients["mount"] = &mountClient{t: t, dir: s.mount, committed: committed}
	s.clients["console"] = &consoleClient{t: t, committed: committed}
	s.clients["features"] = &featureClient{t: t, bank: s.bank, receiver: receiver, committed: committed}
	return s
}

func (s *soak) runRound(event soakEvent) {
	end := time.Now().Add(minRound)
	s.resume()
	event.run(s)
	s.awaitService()
	s.awaitLevel("ok", wire.LevelWarning)
	s.untilWhole()
	time.Sleep(time.Until(end))
	s.finish()
	s.checkPeaks(s.Running())
}

// checkPeaks compares the peak resident memory of some nodes, since their last start, with their limit.
func (s *soak) checkPeaks(nodes []*testproc.Node) {
	for _, n := range nodes {
		if peak := n.PeakMiB(); peak > testproc.MaxPeak*agedMemoryMiB {
			s.t.Errorf("%s had %.0f MiB, with a limit of %d MiB", n.Name, peak, agedMemoryMiB)
		}
	}
}

func (s *soak) resetClients() {
	for _, c := range s.clients {
		s.callUntilServed(c, c.reset)
	}
}

// startDuckDB makes sure that the steady node has the clients' tarn-sqld process. It would otherwise appear in the
// samples at a random time, and look like growth.
func (s *soak) startDuckDB() {
	c := s.clients["features"].(*featureClient)
	defer c.disconnect()
	kit.Until(s.t, func() error {
		return s.call(s.index(s.steady), c, func(ctx context.Context, settings clientSettings) error {
			if err := c.connect(ctx, settings); err != nil {
				return err
			}
			return c.monitor(ctx, settings)
		})
	})
}

// violations records the errors of checkers, and does not fail the test. It is safe for concurrent use.
type violations struct {
	testing.TB
	mu    sync.Mutex
	texts []string
}

func (v *violations) Errorf(format string, args ...any) { v.Error(fmt.Sprintf(format, args...)) }

func (v *violations) Error(args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.texts = append(v.texts, fmt.Sprint(args...))
}

func (v *violations) take() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	text := strings.Join(v.texts, "\n")
	v.texts = nil
	return text
}

// TestSoakFindsViolations changes the lake behind the back of each client, as a bug would, and wants a complaint.
func TestSoakFindsViolations(t *testing.T) {
	kit.Long(t)
	found := &violations{TB: t}
	s := startSoak(found)
	s.resume()
	s.finish()
	kit.WantEqual(t, "the violations of a sound lake", found.take(), "")

	admin := s.dial()
	run := func(script string) func() { return func() { testnode.RunScript(t, admin, script) } }
	for _, c := range []struct {
		client, want string
		damage       func()
	}{
		{"Flight", "the rows do not follow", run("DELETE FROM journal WHERE id = 0")},
		{"PostgreSQL", "the total is wrong", run("UPDATE savings SET amount = amount + 1 WHERE id = 0")},
		{"Kafka", "is repeated", s.repeatRecord},
		{"S3", "not linearizable", s.overwriteObject},
		{"Iceberg", "0 times", run("DELETE FROM appended")},
		{"mount", "never existed", run("DELETE FROM refunds WHERE p = 0")},
		{"console", "never existed", run("DELETE FROM debits WHERE p = 0")},
		{"features", "secret1", run("DROP MASK hide")},
		{"features", "the webhook has delivered", run("INSERT INTO debits VALUES (0, 0)")},
	} {
		c.damage()
		client := s.clients[c.client]
		kit.Until(t, func() error { // the mount shows a commit with a delay
			if features, ok := client.(*featureClient); ok {
				features.served = nil
			}
			err := s.call(0, client, client.check)
			if text := found.take(); !strings.Contains(text, c.want) {
				return fmt.Errorf("%s has found %q, error %v; want %q", c.client, text, err, c.want)
			}
			return nil
		})
		client.disconnect()
	}
}

func (s *soak) repeatRecord() {
	again := &kafkaClient{t: s.t, acknowledged: map[string]int64{}, lastOffset: -1}
	for range s.clients["Kafka"].(*kafkaClient).sent {
		s.callUntilServed(again, again.step)
	}
}

func (s *soak) overwriteObject() {
	s.callUntilServed(s.clients["S3"], func(ctx context.Context, settings clientSettings) error {
		store := settings.dialS3().Client
		_, err := store.PutObject(ctx, workloadBucket, "a", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		return err
	})
}
