package node_test

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestDashboard checks that each metric in docs/operations/dashboard.json exists, with the label values that its panel
// selects.
func TestDashboard(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		text, err := os.ReadFile("../../docs/operations/dashboard.json")
		if err != nil {
			t.Fatal(err)
		}
		var dashboard struct {
			Panels []struct {
				Title, Type string
				Targets     []struct{ Expr string }
			}
		}
		if err := json.Unmarshal(text, &dashboard); err != nil || len(dashboard.Panels) == 0 {
			t.Fatalf("%d panels, %v", len(dashboard.Panels), err)
		}

		r := testnode.StartWithDisks(t, 3)
		r.WatchMetrics()
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		r.Until("all copies", testnode.IsRepaired)
		scraped := scrape(t, r.Metrics())
		declared := declaredMetrics(r.Metrics())

		selector := regexp.MustCompile(`\b((?:tarn|process|go)_\w+)(\{[^}]*\})?`)
		for _, panel := range dashboard.Panels {
			queries := ""
			for _, target := range panel.Targets {
				queries += target.Expr + "\n"
			}
			selectors := selector.FindAllStringSubmatch(queries, -1)
			if len(selectors) == 0 && panel.Type != "row" {
				t.Errorf("panel %q has no metric", panel.Title)
			}
			for _, m := range selectors {
				found := slices.ContainsFunc(scraped, func(s sample) bool {
					return s.labels["__name__"] == m[1] && hasLabels(s, m[2])
				})
				if !found && (!declared[m[1]] || labelMatcher.MatchString(m[2])) {
					// some metrics have series only after a backup or a failure
					t.Errorf("panel %q: the node has no series %s", panel.Title, m[0])
				}
			}
		}
	})
}

func declaredMetrics(m *prometheus.Registry) map[string]bool {
	described := make(chan *prometheus.Desc)
	go func() {
		m.Describe(described)
		close(described)
	}()
	names := map[string]bool{}
	for d := range described {
		names[strings.Split(d.String(), `"`)[1]] = true
	}
	return names
}

// labelMatcher finds the positive matchers of a selector, except for those with a variable of the dashboard.
var labelMatcher = regexp.MustCompile(`(\w+)=~?"([^"$]*)"`)

func hasLabels(s sample, matchers string) bool {
	for _, m := range labelMatcher.FindAllStringSubmatch(matchers, -1) {
		if !regexp.MustCompile("^(" + m[2] + ")$").MatchString(s.labels[m[1]]) {
			return false
		}
	}
	return true
}
