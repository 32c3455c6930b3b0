package console

import (
	"context"
	"html/template"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell/chart"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func overview(v *visit) {
	status := call(v, wire.ActionStatus, wire.None{})
	v.calls.Wait()
	if fault.IsCode(status.Err, fault.PermissionDenied) {
		v.redirect("/tables")
		return
	}
	v.render("overview", "Overview", data{"Status": status})
}

// plots is separate from the overview, because queries need a quorum.
func plots(v *visit) {
	type plot struct {
		Title, SQL string
		Chart      *section[template.HTML]
	}
	since := time.Now().Add(-6 * time.Hour).UTC().Format(time.DateTime)
	newPlot := func(
		title string, query *syntax.Select, draw func(context.Context, *rpc.Client, string) (template.HTML, error),
	) plot {
		text := syntax.Format(query)
		return plot{
			title, text, fetch(v, func(ctx context.Context) (template.HTML, error) { return draw(ctx, v.lake, text) }),
		}
	}
	totals := func(title, metric, label string) plot {
		return newPlot(title, metricQuery(metric, since, "avg", label, "node"), chartOfTotals)
	}
	v.render("plots", "Overview", data{"Plots": []plot{
		totals("Rows in", "rows_in_per_second", "rows per second"),
		totals("Queries", "queries_per_second", "queries per second"),
		newPlot("Latency", metricQuery("query_latency_ms", since, "max", "milliseconds, slowest node"), chartOf),
		totals("Space", "disk_used_bytes", "bytes used"),
	}})
}

// metricQuery returns a query that aggregates the recent samples of a metric by minute, and by further keys.
func metricQuery(metric, since, aggregate, label string, keys ...string) *syntax.Select {
	const minutes = `SELECT date_trunc('minute', "time") AS minute FROM system.metrics ` +
		`WHERE name = $1 AND "time" >= $2 GROUP BY 1`
	query := syntax.NewStatement(minutes, syntax.NewString(metric), syntax.NewString(since))
	s := query.(*syntax.Query).Body.(*syntax.Select)
	for _, key := range keys {
		s.Items = append(s.Items, &syntax.SelectItem{X: syntax.NewColumn(key)})
		s.GroupBy = append(s.GroupBy, syntax.NewInt(len(s.Items)))
	}
	s.Items = append(s.Items, syntax.NewItem(syntax.NewCall(aggregate, syntax.NewColumn("value")), label))
	return s
}

// chartOfTotals runs a query of minutes, nodes and values, and draws the sum of all nodes. The query averages each
// node's samples, because readers cause further samples within a minute. A sum of averages in SQL would need tarn-sqld.
func chartOfTotals(ctx context.Context, lake *rpc.Client, text string) (template.HTML, error) {
	rows, err := lake.SQL(ctx, text)
	if err != nil {
		return "", err
	}
	averages := map[string]series{}
	for batch, err := range rows.Batches() {
		if err != nil {
			return "", err
		}
		minutes := batch.Column(0).(*array.Timestamp)
		values := batch.Column(2).(*array.Float64)
		for i := range minutes.Len() {
			node := batch.Column(1).ValueStr(i)
			if averages[node] == nil {
				averages[strings.Clone(node)] = series{}
			}
			averages[node][minutes.Value(i)] = values.Value(i)
		}
	}
	if len(averages) == 0 {
		return "", nil
	}

	columns := arrow.NewSchema([]arrow.Field{rows.Schema().Field(0), rows.Schema().Field(2)}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, columns)
	totals := totalsOf(averages)
	for _, minute := range slices.Sorted(maps.Keys(totals)) {
		b.Field(0).(*array.TimestampBuilder).Append(minute)
		b.Field(1).(*array.Float64Builder).Append(totals[minute])
	}
	markup, err := chart.HTML(columns, func(yield func(arrow.RecordBatch, error) bool) {
		yield(b.NewRecordBatch(), nil)
	})
	return template.HTML(markup), err // chart.HTML escapes all text
}

// series has a value for each minute.
type series map[arrow.Timestamp]float64

// totalsOf sums the nodes' series. A value also counts for the next minute if the node has no sample there, because
// nodes sample at different seconds.
func totalsOf(nodes map[string]series) series {
	totals := series{}
	for _, values := range nodes {
		for minute, value := range values {
			totals[minute] += value
		}
	}
	for minute := range totals {
		for _, values := range nodes {
			if _, sampled := values[minute]; !sampled {
				totals[minute] += values[minute-arrow.Timestamp(time.Minute.Microseconds())]
			}
		}
	}
	return totals
}
