package daemon_test

import (
	"errors"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// alertRules reads docs/operations/alerts.yml: the expression of each alert.
func alertRules(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile("../docs/operations/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	rules := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^      - alert: (\w+)\n        expr: (.+)\n(?:        for: \w+\n`+
		`)?        labels: \{severity: (?:warning|critical)\}\n        annotations: \{summary: ".+"\}$`).
		FindAllStringSubmatch(string(text), -1) {
		rules[m[1]] = m[2]
	}
	if n := strings.Count(string(text), "- alert:"); n != len(rules) || n == 0 {
		t.Fatalf("%d of %d alerts can be read", len(rules), n)
	}
	return rules
}

// scrape returns the metrics of a node as Prometheus stores them.
func scrape(t *testing.T, m *prometheus.Registry) (all series) {
	t.Helper()
	families, err := m.Gather()
	if err != nil {
		t.Fatal(err)
	}
	target := map[string]string{"job": "tarn", "instance": "n1:7461"}
	for _, f := range families {
		for _, one := range f.GetMetric() {
			labels := maps.Clone(target)
			labels["__name__"] = f.GetName()
			for _, l := range one.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			value := one.GetGauge().GetValue() + one.GetCounter().GetValue()
			if f.GetName() == "tarn_disk_free_bytes" {
				value = 1 << 60 // the disk of the machine that runs the test may be full
			}
			all = append(all, sample{labels, value})
		}
	}
	target["__name__"] = "up"
	return append(all, sample{target, 1})
}

// with returns a scrape in which a metric has another value. label is "name=value"; without such a
// sample, one of the same metric gets it.
func (s series) with(t *testing.T, metric, label string, value float64) series {
	t.Helper()
	s = slices.Clone(s)
	name, is, _ := strings.Cut(label, "=")
	like := -1
	for i, one := range s {
		if one.labels["__name__"] != metric {
			continue
		}
		like = i
		if one.labels[name] == is {
			s[i].value = value
			return s
		}
	}
	if like < 0 {
		t.Fatalf("the node has no metric %s", metric)
	}
	labels := maps.Clone(s[like].labels)
	labels[name] = is
	return append(s, sample{labels, value})
}

// firing returns the alerts that fire, ordered by name.
func firing(rules map[string]string, now, before series) (all []string) {
	for name, expr := range rules {
		if fires, _ := evaluate(expr, now, before); len(fires) > 0 {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// TestAlerts evaluates the rules with what a node serves. None fires for a new node or a healthy one,
// and each one fires for its reason, alone.
func TestAlerts(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		rules := alertRules(t)
		page, err := os.ReadFile("../docs/operations/metrics.md")
		if err != nil {
			t.Fatal(err)
		}
		for name := range rules {
			if !strings.Contains(string(page), "`"+name+"`") {
				t.Errorf("docs/operations/metrics.md says nothing of %s", name)
			}
		}

		r := testnode.StartWithDisks(t, 3)
		m := r.Metrics()
		r.WatchMetrics()
		fresh := scrape(t, m)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		r.Until("all copies", testnode.IsRepaired)
		r.Commit(&catalog.SetSchedule{Vault: "shelf", Every: time.Hour})
		createReplica(t, r.Client)
		recordSync(t, r.Client, wire.SyncLog, wire.SyncStatus{})
		healthy := scrape(t, m)
		for name, expr := range rules {
			_, asked := evaluate(expr, healthy, fresh)
			for metric := range asked {
				if !slices.ContainsFunc(healthy, func(s sample) bool { return s.labels["__name__"] == metric }) {
					t.Errorf("%s: the node has no metric %s", name, metric)
				}
			}
		}
		for what, now := range map[string]series{"new": fresh, "healthy": healthy} {
			if got := firing(rules, now, fresh); len(got) > 0 {
				t.Errorf("a %s node: %q; want no alert", what, got)
			}
		}

		const month = 31 * 24 * time.Hour
		disk := "disk=" + r.Engine.Shards.LocalDisks()[0].ID()
		ill := map[string]series{
			"TarnRowsUnreadable":    healthy.with(t, "tarn_stripe_rows", "spare=-1", 10),
			"TarnRowsAtRisk":        healthy.with(t, "tarn_stripe_rows", "spare=0", 10),
			"TarnNoLeader":          healthy.with(t, "tarn_raft_leader", "job=tarn", 0),
			"TarnDamage":            healthy.with(t, "tarn_scrub_unrecoverable_shards", disk, 1),
			"TarnCallErrors":        healthy.with(t, "tarn_call_errors_total", "code=CORRUPT", 1),
			"TarnNotScraped":        healthy.with(t, "up", "job=tarn", 0),
			"TarnNodeDown":          healthy.with(t, "tarn_nodes", "state=down", 1),
			"TarnDiskFilling":       healthy.with(t, "tarn_disk_free_bytes", disk, 1),
			"TarnShardsQuarantined": healthy.with(t, "tarn_shards_quarantined", "job=tarn", 1),
			"TarnElections":         healthy.with(t, "tarn_raft_term", "job=tarn", 1000),
			"TarnScrubOverdue":      healthy.with(t, "tarn_scrub_age_seconds", disk, month.Seconds()),
			"TarnBackupFailing":     healthy.with(t, "tarn_backup_schedule_failing", "vault=shelf", 1),
			"TarnViewFailing":       healthy.with(t, "tarn_views_failing", "job=tarn", 1),
			"TarnTaskFailing":       healthy.with(t, "tarn_tasks_failing", "job=tarn", 1),
			"TarnSyncBehind":        healthy.with(t, "tarn_sync_lag_seconds", "schema=shop", 301),
			"TarnSyncFailing":       healthy.with(t, "tarn_sync_failing", "schema=shop", 1),
			"TarnSyncTableStale":    healthy.with(t, "tarn_sync_stale_tables", "schema=shop", 1),
			"TarnSyncHeldLog":       healthy.with(t, "tarn_sync_held_bytes", "schema=shop", 11<<30),
			"TarnBackupOverdue": healthy.with(t, "tarn_backup_schedule_age_seconds", "vault=shelf",
				month.Seconds()),
			"TarnStandbyBehind": healthy.with(t, "tarn_standby_age_seconds", "job=tarn", month.Seconds()),
			"TarnClockWrong":    healthy.with(t, "tarn_clock_ahead_seconds", "job=tarn", -3600),
		}
		r.Engine.Shards.LocalDisks()[0].SetSuspect(errors.New("fsync: input/output error"))
		r.CheckDisks(t.Context())
		ill["TarnDiskFailed"] = scrape(t, m)
		for name := range rules {
			if got := firing(rules, ill[name], healthy); !slices.Equal(got, []string{name}) {
				t.Errorf("%s: %q fire", name, got)
			}
		}
	})
}
