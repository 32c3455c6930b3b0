package node_test

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// sample is one value of a scrape. The label __name__ has the name of its metric.
type sample struct {
	labels map[string]string
	value  float64
}

func scrape(t *testing.T, m *prometheus.Registry) (all []sample) {
	t.Helper()
	for _, family := range kit.Must(m.Gather()) {
		for _, one := range family.GetMetric() {
			labels := map[string]string{"__name__": family.GetName()}
			for _, l := range one.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			all = append(all, sample{labels, one.GetGauge().GetValue() + one.GetCounter().GetValue()})
		}
	}
	return all
}

var alertRule = regexp.MustCompile(`alert: (\w+)\s+expr: max by \(job, severity\) \((\w+)(\{.*\})\) > 0`)

// firingAlerts evaluates docs/operations/alerts.yml on the metrics of a node.
func firingAlerts(t *testing.T, n *testnode.Node) string {
	t.Helper()
	rules := alertRule.FindAllStringSubmatch(string(kit.Must(os.ReadFile("../../docs/operations/alerts.yml"))), -1)
	kit.WantEqual(t, "rules", len(rules), len(health.Checks))

	var firing []string
	for _, s := range scrape(t, n.Metrics()) {
		for _, rule := range rules {
			if s.value > 0 && s.labels["__name__"] == rule[2] && hasLabels(s, rule[3]) {
				firing = append(firing, rule[1]+":"+s.labels["severity"])
			}
		}
	}
	slices.Sort(firing)
	return strings.Join(firing, " ")
}

// startOnEmptyDisk starts a node whose health does not depend on the disk of the machine.
func startOnEmptyDisk(t *testing.T, tier string, watermarks tiering.Watermarks) *testnode.Node {
	n := testnode.New(t, daemon.Config{Watermarks: watermarks, NoMerge: true})
	n.AddDisks(1)
	n.Config.Disks[0].Tier = tier
	testdisk.Limit(t, n.Config.Dir, 1<<30)
	testdisk.Limit(t, n.Config.Disks[0].Path, 2<<30)
	n.Start()
	n.WatchMetrics()
	return n
}

func TestAlerts(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := startOnEmptyDisk(t, "hot", tiering.DefaultWatermarks)
		kit.WantEqual(t, "a new node", firingAlerts(t, n), "")
		n.RunAll("CREATE TABLE t (x INT NOT NULL); INSERT INTO t VALUES (1)")
		kit.WantEqual(t, "a healthy node", firingAlerts(t, n), "")

		n.RunAll("CREATE TASK bad SCHEDULE '@yearly' AS INSERT INTO t SELECT nullif(x, 1) FROM t; EXECUTE TASK bad")
		time.Sleep(5 * time.Second)
		kit.WantEqual(t, "a failing task", firingAlerts(t, n), "TarnJobFailing:warning")
		n.RunAll("ALTER TASK bad SUSPEND")

		testdisk.Fill(t, n.Config.Dir, 90)
		kit.WantEqual(t, "a filling directory", firingAlerts(t, n), "TarnDirFilling:warning")
		testdisk.Free(t, n.Config.Dir)

		n.Engine.Shards.LocalDisks()[0].SetSuspect(errors.New("fsync: input/output error"))
		kit.WantEqual(t, "a failed disk", firingAlerts(t, n), "TarnDiskSuspect:warning TarnWritesFailing:critical")
	})
}

func TestRejectedRecordsAreLoud(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := testnode.New(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
		n.AddDisks(1)
		testdisk.Limit(t, n.Config.Dir, 1<<30)
		testdisk.Limit(t, n.Config.Disks[0].Path, 2<<30)
		n.Start()
		n.WatchMetrics()
		want := func(problem, alert string) {
			t.Helper()
			time.Sleep(15 * time.Second)
			kit.WantEqual(t, "the problem", strings.Join(problemTexts(n, health.RecordsRejected), ";"), problem)
			kit.WantEqual(t, "the alert", firingAlerts(t, n), alert)
		}

		n.RunAll("CREATE TABLE t (id SMALLINT) WITH (topic = 'json')")
		producer := kafkatest.Dial(t, n)
		producer.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(`a={"id": 1}`))
		want("", "")
		producer.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(`b={"id": 70000}`, `c=not JSON`))
		want("typed topic t has 2 rejected records", "TarnRecordsRejected:warning")

		n.RunAll("ALTER TABLE t ALTER id TYPE BIGINT")
		testnode.Call(t, n.Client, wire.ActionReplay, wire.Replay{Topic: "t"})
		want("typed topic t has 1 rejected record", "TarnRecordsRejected:warning")
		n.RunAll("DELETE FROM t$rejects")
		want("", "")
	})
}

func TestFillingVaultIsAWarning(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := startOnEmptyDisk(t, "hot", tiering.DefaultWatermarks)
		place := t.TempDir()
		testnode.Call(t, n.Client, wire.ActionAddVault, wire.AddVault{Name: "shelf", Place: place})
		want := func(problem, alert string) {
			t.Helper()
			time.Sleep(15 * time.Second)
			text, _, _ := strings.Cut(strings.Join(problemTexts(n, health.DirFilling), ";"), ":")
			kit.WantEqual(t, "the problem", text, problem)
			kit.WantEqual(t, "the alert", firingAlerts(t, n), alert)
		}

		testdisk.Fill(t, place, 90)
		want("vault shelf is 90% full", "TarnDirFilling:warning")
		testdisk.Free(t, place)
		want("", "")
		testdisk.FillInodes(t, place)
		want("vault shelf is 100% full", "TarnDirFilling:warning")
	})
}

// TestUpdatesUseUpTheInodes expects a warning before writes fail, and enough inodes for the cure.
func TestUpdatesUseUpTheInodes(t *testing.T) {
	for _, watermarks := range []tiering.Watermarks{tiering.DefaultWatermarks, {}} {
		testnode.Virtual(t, func(t *testing.T) {
			n := startOnEmptyDisk(t, "warm", watermarks) // without packs, so each shard takes an inode
			disk := n.Config.Disks[0].Path
			testdisk.LimitInodes(t, disk, 400)
			testdisk.FillInodes(t, disk)
			testdisk.LimitInodes(t, disk, 500) // 80 % are used
			n.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (0)")

			var err error
			hasWarned := false
			for i := 0; err == nil && i < 400; i++ {
				hasWarned = hasWarned || len(problemTexts(n, health.DiskFilling)) > 0
				_, err = testnode.TrySQL(t.Context(), n.Client, "UPDATE t SET x = x + 1")
			}
			status := kit.Must(n.Client.Status(t.Context()))
			if !hasWarned || !strings.Contains(fmt.Sprint(err), "inodes") || status.Health.Level != wire.LevelDanger {
				t.Errorf("warned: %v; the update returned %v, and the status is %+v", hasWarned, err, status.Health)
			}
			kit.WantEqual(t, "ready", status.Ready, true)
			kit.WantEqual(
				t, status.Health.Next, strings.Contains(status.Health.Next, "tarn table expire t --yes"), true,
			)

			testnode.Call(t, n.Client, wire.ActionExpire, wire.Expire{Table: "t"})
			n.RunAll("UPDATE t SET x = 0")
			testdisk.Free(t, disk) // the other half of the advice
			kit.WantEqual(t, "after the cure", firingAlerts(t, n), "")
		})
	}
}

func TestTwoZonesAreAWarning(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{Zone: "a"}}
		c.Form(2)
		c.Config.Zone = "b"
		c.Grow(3)
		kit.WantEqual(t, "problems", strings.Join(problemTexts(c.Nodes[0], health.ZoneRisk), ";"),
			`zone "a" has 2 of 3 voters: if it fails, reads and writes stop`)

		c.Nodes[0].RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (1)")
		c.Config.Zone = "c"
		c.Join(3)
		kit.Until(t, func() error {
			h := c.Nodes[0].Health(t.Context())
			isSpread := h.Survives.Zones > 0 && strings.HasSuffix(h.Writing, "any 1 of 3 zones")
			if !isSpread || len(problemTexts(c.Nodes[0], health.ZoneRisk)) > 0 {
				return fmt.Errorf("with a third zone: %+v", h)
			}
			return nil
		})
	})
}
