package console

import (
	"context"
	"fmt"
	"html/template"
	"time"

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
	const total = "avg(value) * count(DISTINCT node)" // not sum, because readers cause further samples within a minute
	var all []plot
	since := time.Now().Add(-6 * time.Hour).UTC().Format(time.DateTime)
	for _, p := range []struct{ title, metric, value string }{
		{"Rows in", "rows_in_per_second", total + ` AS "rows per second"`},
		{"Queries", "queries_per_second", total + ` AS "queries per second"`},
		{"Latency", "query_latency_ms", `max(value) AS "milliseconds, slowest node"`},
		{"Space", "disk_used_bytes", total + ` AS "bytes used"`},
	} {
		text := fmt.Sprintf(`SELECT date_trunc('minute', "time") AS minute, %s FROM system.metrics WHERE name = '%s' AND "time" >= '%s' GROUP BY 1`, p.value, p.metric, since)
		all = append(all, plot{p.title, text, fetch(v, func(ctx context.Context) (template.HTML, error) { return chartOf(ctx, v.lake, text) })})
	}
	v.render("plots", "Overview", data{"Plots": all})
}
