package console

import (
	"cmp"
	"context"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

func overview(v *visit) {
	v.render("overview", "Overview", data{"Status": call(v, wire.ActionStatus, wire.None{})})
}

// plots is separate from the overview, because queries need a quorum.
func plots(v *visit) {
	type plot struct {
		Title, SQL string
		Chart      *section[template.HTML]
	}
	var all []plot
	since := time.Now().Add(-6 * time.Hour).UTC().Format(time.DateTime)
	for _, p := range []struct{ title, metric, value string }{
		{"Rows in", "rows_in_per_second", `sum(value) AS "rows per second"`},
		{"Queries", "queries_per_second", `sum(value) AS "queries per second"`},
		{"Latency", "query_latency_ms", `max(value) AS "milliseconds, slowest node"`},
		{"Space", "disk_used_bytes", `sum(value) AS "bytes used"`},
	} {
		text := fmt.Sprintf(`SELECT date_trunc('minute', "time") AS minute, %s FROM system.metrics WHERE name = '%s' AND "time" >= '%s' GROUP BY 1`, p.value, p.metric, since)
		all = append(all, plot{p.title, text, fetch(v, func(ctx context.Context) (template.HTML, error) { return chartOf(ctx, v.lake, text) })})
	}
	v.render("plots", "Overview", data{"Plots": all})
}

type zone struct {
	Name  string
	Nodes []node
}

type node struct {
	wire.Node
	Drives []wire.Disk
}

func cluster(v *visit) {
	status := call(v, wire.ActionStatus, wire.None{})
	nodes := call(v, wire.ActionKnownNodes, wire.None{})
	disks := call(v, wire.ActionKnownDisks, wire.None{})
	v.calls.Wait()
	v.render("cluster", "Cluster", data{"Status": status, "Zones": byZone(nodes.Data.Nodes, disks.Data.Disks), "Err": cmp.Or(nodes.Err, disks.Err)})
}

func byZone(nodes []wire.Node, disks []wire.Disk) (zones []zone) {
	byNode := map[string][]wire.Disk{}
	slices.SortFunc(disks, func(a, b wire.Disk) int { return cmp.Or(cmp.Compare(a.Tier, b.Tier), cmp.Compare(a.ID, b.ID)) })
	for _, d := range disks {
		byNode[d.Node] = append(byNode[d.Node], d)
	}

	slices.SortFunc(nodes, func(a, b wire.Node) int { return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Name, b.Name)) })
	for _, n := range nodes {
		if len(zones) == 0 || zones[len(zones)-1].Name != n.Zone {
			zones = append(zones, zone{Name: n.Zone})
		}
		if n.State == "up" && n.Gossip != "" && n.Gossip != "alive" {
			n.State = "unreachable" // without a quorum, nobody can mark it as down
		}
		last := &zones[len(zones)-1]
		last.Nodes = append(last.Nodes, node{n, byNode[n.Name]})
	}
	return zones
}

func activity(v *visit) {
	queries := call(v, wire.ActionQueries, wire.None{})
	jobs := call(v, wire.ActionJobs, wire.None{})
	d := data{"Queries": queries, "Jobs": jobs, "Status": call(v, wire.ActionStatus, wire.None{})}
	if v.Role == "admin" {
		d["Schedules"] = call(v, wire.ActionSchedules, wire.None{})
		d["Audit"] = fetch(v, func(ctx context.Context) ([]wire.Change, error) {
			log, err := client.Call(ctx, v.lake, wire.ActionAudit, wire.None{})
			slices.Reverse(log.Changes)
			return log.Changes[:min(len(log.Changes), pageRows)], err
		})
	}
	v.calls.Wait()

	slices.SortStableFunc(jobs.Data.Jobs, func(a, b wire.Job) int { return cmp.Compare(b.Failures, a.Failures) })
	d["JobPage"], d["Previous"], d["Next"] = paginate(v, jobs.Data.Jobs)
	v.render("activity", "Activity", d)
}

func kill(v *visit) {
	if err := client.Do(v.r.Context(), v.lake, wire.ActionKillQuery, wire.KillQuery{ID: v.r.PostFormValue("id")}); err != nil {
		v.fail(err)
		return
	}
	http.Redirect(v.w, v.r, "/activity", http.StatusSeeOther)
}
