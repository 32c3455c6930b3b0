package main

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/bench/result"
)

// peerNames are the product names of the overview's peers.
var peerNames = map[string]string{"duckdb": "DuckDB", "clickhouse": "ClickHouse", "postgresql": "PostgreSQL"}

func inOverview(w *result.Work) bool { return w.Overview }

// overview renders docs/benchmarks.md, the page for users.
func overview(works []*result.Work) string {
	p := &text{}
	p.line("# Benchmarks")
	p.line("")
	p.line("Tarn's CPU time as a multiple of another engine's, for the same queries on the same rows. " +
		"**Below 1, Tarn is ahead; above 1, it is behind.**")
	p.line("")
	overviewTable(p, works)
	p.line("![Tarn's CPU time for each query, as a multiple of the other engine's](benchmarks.svg)")
	p.line("")
	method(p, works)
	for _, w := range works {
		if len(w.Queries) > 0 {
			queryTable(p, w)
		}
	}
	p.line("`make bench` measures again and generates this page. " +
		"`make bench WORK=tpch` repeats one workload and keeps the other results.")
	return p.String()
}

func overviewTable(p *text, works []*result.Work) {
	p.line("| workload | rows | compared with | Tarn's CPU time | queries where Tarn is behind | Tarn's worst query |")
	p.line("|---|---:|---|---:|---:|---|")
	for _, w := range works {
		for _, f := range w.Peers {
			peer := f.Engine
			queries := "| |"
			if len(w.Queries) > 0 {
				worst := w.Worst(peer)
				queries = fmt.Sprintf("%d of %d | %s× (%s) |",
					countBehind(w, peer), len(w.Queries), number(worst.Cost(peer)), worst.Name)
			}
			p.line("| %s | %s | %s | %s | %s",
				w.Title, millions(w.Rows), peerNames[peer], costText(w.Cost(peer)), queries)
		}
	}
	p.line("")
}

func countBehind(w *result.Work, peer string) (n int) {
	for _, q := range w.Queries {
		if q.Cost(peer) > 1 {
			n++
		}
	}
	return n
}

func costText(cost float64) string {
	if cost > 1 {
		return "**" + number(cost) + "×, behind**"
	}
	return number(cost) + "×"
}

func method(p *text, works []*result.Work) {
	p.line("## Method")
	p.line("")
	p.line("- A workload's figure is the geometric mean over its queries. " +
		"A query's figure is the median of its warm runs. Result caches are off.")
	p.line("- CPU time includes all of an engine's processes: for Tarn, the Flight client, the node and `tarn-sqld`. " +
		"DuckDB and ClickHouse run as libraries, without a network.")
	p.line("- Lookups are prepared statements over the PostgreSQL protocol, from one client, " +
		"whose CPU time counts for both servers. PostgreSQL listens on a Unix socket.")
	p.line("- Each engine uses its own storage, with the same sort keys. " +
		"ClickHouse has MergeTree tables with Tarn's partitions and `LowCardinality`")
	p.line("  columns, after `OPTIMIZE FINAL`.")
	p.line("- ClickHouse runs the queries in its own dialect. " +
		"DuckDB gets `now()::TIMESTAMP` for `now()`, which it compares with the tables' times much faster.")
	p.line("- The engines take turns in one run, after their answers were compared. " +
		"Approximate counts and the rows of an unordered `LIMIT` may differ.")
	p.line("- The flights in the dashboard and tool queries are real data. All other rows are generated. " +
		"The TPC-H figures are not audited TPC results.")
	p.line("- All data is cached, on one small machine. Measure your own queries before you decide.")
	p.line("")
	machines(p, works)
	p.line("Other pages cover [single scans, cold reads, file sizes and all targets](internals/benchmarks.md), " +
		"[clusters](internals/benchmarks-cluster.md)")
	p.line("and [the mount](internals/benchmarks-files.md).")
	p.line("")
}

func queryTable(p *text, w *result.Work) {
	head := "| query | Tarn, ms |"
	rule := "|---|---:|"
	for _, f := range w.Peers {
		head += fmt.Sprintf(" %s, ms | Tarn ÷ %[1]s |", peerNames[f.Engine])
		rule += "---:|---:|"
	}
	p.line("## %s\n\n%s\n%s", w.Title, head, rule)

	for _, q := range w.Queries {
		row := fmt.Sprintf("| %s | %s |", q.Name, number(q.Ours))
		for _, f := range w.Peers {
			row += fmt.Sprintf(" %s | %s |", number(q.Peers[f.Engine]), costText(q.Cost(f.Engine)))
		}
		p.line("%s", row)
	}
	p.line("")
}

// overviewPlot has one row for each row of the overview table, with a dot for each query and a bar for the mean.
func overviewPlot(works []*result.Work) string {
	const rowHeight, left, right, top = 44, 300, 830, 72
	rows := 0
	costs := []float64{0.5, 2}
	for _, w := range works {
		for _, f := range w.Peers {
			rows++
			costs = append(costs, w.Cost(f.Engine))
			for _, q := range w.Queries {
				costs = append(costs, q.Cost(f.Engine))
			}
		}
	}

	d := &drawing{width: 860, height: top + rowHeight*float64(rows) + 30}
	x := axis{slices.Min(costs) / 1.3, slices.Max(costs) * 1.3, left, right}
	d.text(8, 20, "head", "start", "Tarn's CPU time as a multiple of the other engine's")
	d.text(8, 38, "dim", "start", "A dot is one query. A bar is the whole workload.")
	d.text(x.at(1)-8, top-10, "name", "end", "← Tarn is ahead")
	d.text(x.at(1)+8, top-10, "miss", "start", "Tarn is behind →")
	d.costGrid(x, top, d.height-26)

	y := float64(top + rowHeight/2)
	for _, w := range works {
		for _, f := range w.Peers {
			d.text(left-12, y-2, "name", "end", "%s", w.Title)
			d.text(left-12, y+12, "dim", "end", "compared with %s", peerNames[f.Engine])
			d.costRow(w, f.Engine, x, y)
			y += rowHeight
		}
	}
	return d.svg("Tarn's CPU time for each workload and query, as a multiple of the other engine's")
}

func (d *drawing) costGrid(x axis, top, bottom float64) {
	for _, v := range []float64{0.001, 0.01, 0.03, 0.1, 0.3, 1, 3, 10, 30, 100} {
		if x.low <= v && v <= x.high {
			d.rule(x.at(v), top, x.at(v), bottom, "grid")
			d.text(x.at(v), bottom+16, "dim", "middle", "%g×", v)
		}
	}
	d.rule(x.at(1), top-22, x.at(1), bottom, "one")
}

func (d *drawing) costRow(w *result.Work, peer string, x axis, y float64) {
	d.add(`<g fill-opacity=".5">`)
	for _, q := range w.Queries {
		d.dot(x.at(q.Cost(peer)), y+4, peer, fmt.Sprintf("%s: %s×", q.Name, number(q.Cost(peer))))
	}
	d.add(`</g>`)

	mean := w.Cost(peer)
	d.rule(x.at(mean), y-6, x.at(mean), y+14, "mean")
	d.text(x.at(mean), y-9, "head", "middle", "%s×", number(mean))
}
