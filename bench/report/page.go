package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/bench/result"
)

// page renders docs/internals/benchmarks.md.
func page(works []*result.Work, why map[string]string) string {
	p := &text{}
	p.line("# Benchmark details")
	p.line("")
	p.line("Single workloads and all targets. [Benchmarks](../benchmarks.md) has the overview and the query suites.")
	p.line("")
	p.line("This page and its plots are made from `bench/results/*.json` by `bench/report`; " +
		"`make bench` measures again and writes both. All engines")
	p.line("run side by side: the same rows, the same number of threads, " +
		"one after the other in turn within each round, and only after their answers")
	p.line("were found equal. In each round, an engine runs one untimed query first, " +
		"because the caches hold the previous engine's data. A time is the")
	p.line("median of these warm runs; cold is a fresh process with its files out of the page cache.")
	p.line("**A ratio says how many times better Tarn is: above 1 it is ahead.**")
	p.line("")
	machines(p, works)
	small(p, works)
	summary(p, works)
	if slices.ContainsFunc(works, isQuery) {
		p.line("![Ratios of all queries with their targets](benchmarks/ratios.svg)")
		p.line("")
	}
	misses(p, works, why)
	cold(p, works, why)
	times(p, works)
	others(p, works)
	growthSection(p, works)
	commits(p)
	p.line("## Workloads")
	p.line("")
	for _, w := range works {
		p.line("- `%s`: %s, %s rows of %s, %d threads.%s%s",
			w.Name, w.Title, thousands(w.Rows), w.Data, w.Threads, sqlText(w), notes(w))
	}
	p.line("")
	p.line("The table *lines* is generated (`generate.Wholesale`, seed 42); " +
		"*flights* (vega-datasets) and *cremona* (elliptic curves) are fetched from")
	p.line("public packages; *retail* is a year of a shop's sales (UCI *Online Retail*), twenty times over. " +
		"Machines are noisy, shared ones above all:")
	p.line("read the ratios, and measure on your own.")
	return p.String()
}

// commits writes the report section on comparing two commits.
func commits(p *text) {
	p.line("## Comparing two commits")
	p.line("")
	p.line("`make bench BASE=COMMIT` shows whether a change makes Tarn slower. " +
		"For example, `make bench BASE=main WORK=top,lookup ROWS=1000000` compares")
	p.line("the working tree with `main` in the workloads whose names begin with `top` or `lookup`.")
	p.line("")
	p.line("- It builds the `tarn` of that commit, and runs both binaries in turn on the same rows. " +
		"Each binary writes its own lakes.")
	p.line("- The ratio is the median of now/before: 1.20 means 20%% slower. " +
		"The range beside it holds the true median with 99%% certainty.")
	p.line("- Workloads that seem more than 10%% slower are measured again, with more rounds. " +
		"The command fails if they still are, and if noise alone cannot explain it.")
	p.line("- `open-wide`, `kernels` and `growth` are left out. Results and this page stay as they are.")
	p.line("")
}

type text struct{ strings.Builder }

func (t *text) line(format string, args ...any) { fmt.Fprintf(t, format+"\n", args...) }

// machines describes the machine and date of each run.
func machines(p *text, works []*result.Work) {
	seen := map[string]bool{}
	for _, w := range works {
		m, v := w.Run.Machine, w.Run.Versions
		var versions []string
		for _, k := range slices.Sorted(maps.Keys(v)) {
			versions = append(versions, k+" "+v[k])
		}
		where := fmt.Sprintf("%s, %d cores, %.0f GB, Linux %s; %s",
			m.CPU, m.Cores, m.MemoryGB, m.Kernel, strings.Join(versions, ", "))
		if seen[where] {
			continue
		}
		seen[where] = true
		p.line("Measured on %s: %s. Memory reads %.1f GB/s with one core, %.1f GB/s with all threads of the run; "+
			"load average at the start %.1f.",
			w.Run.Date.Format("2006-01-02"), where, m.ReadGBs1, m.ReadGBs, m.LoadAverage)
		p.line("")
	}
}

// small adds a warning to the report if results were measured on fewer rows than the performance targets assume.
func small(p *text, works []*result.Work) {
	for _, w := range works {
		if w.Data == "lines" && w.Rows < 6_000_000 && len(w.Growth) == 0 {
			p.line("**These are figures of fewer rows than the 6,000,000 that the targets are about**: " +
				"fixed costs weigh more here.")
			p.line("")
			return
		}
	}
}

func summary(p *text, works []*result.Work) {
	p.line("## Targets")
	p.line("")
	p.line("| work | against | ratio | at least | aim | |")
	p.line("|---|---|---:|---:|---:|---|")
	for _, w := range works {
		for _, t := range w.Targets {
			p.line("| %s (`%s`) | %s | %s | %s | %s | %s |",
				w.Title, w.Name, t.Against, number(t.Ratio), number(t.Least), aim(t), verdict(t))
		}
	}
	p.line("")
}

func aim(t result.Target) string {
	if t.Aim == 0 {
		return ""
	}
	return number(t.Aim)
}

func verdict(t result.Target) string {
	switch {
	case t.Met && t.Aim > 0 && t.Aimed:
		return "met, with the aim"
	case t.Met:
		return "met"
	}
	return "**missed**"
}

// misses writes the report section that lists the missed performance targets, each with its reason.
func misses(p *text, works []*result.Work, why map[string]string) {
	all, missed := 0, &text{}
	for _, w := range works {
		for _, t := range w.Targets {
			all++
			if !t.Met {
				missed.line("- `%s` against %s, %s instead of %s: %s",
					w.Name, t.Against, number(t.Ratio), number(t.Least), reason(why, w.Name, t.Against))
			}
		}
	}
	count := strings.Count(missed.String(), "\n")
	p.line("%d of %d targets are met.", all-count, all)
	p.line("")
	if count > 0 {
		p.line("## Missed targets")
		p.line("")
		p.line("%s", missed.String())
	}
}

// cold lists in the report the speedup targets that are missed with a cold page cache.
func cold(p *text, works []*result.Work, why map[string]string) {
	all, missed := 0, &text{}
	for _, w := range works {
		for _, t := range w.Targets {
			f, ok := w.Peer(t.Against)
			if !ok || f.ColdRatio == 0 {
				continue
			}
			all++
			if f.ColdRatio < t.Least {
				missed.line("- `%s` against %s, %s instead of %s",
					w.Name, t.Against, number(f.ColdRatio), number(t.Least))
			}
		}
	}
	if missed.Len() == 0 {
		return
	}
	p.line("Targets are for warm runs. Cold, %d of %d ratios against peers are below them. %s",
		strings.Count(missed.String(), "\n"), all, why["cold"])
	p.line("")
	p.line("%s", missed.String())
}

// reason returns the explanation for a missed target from bench/why.json, by "WORK against PEER" or else by WORK.
func reason(why map[string]string, work, against string) string {
	for _, key := range []string{work + " against " + against, work} {
		if r := why[key]; r != "" {
			return r
		}
	}
	return "no reason is written down yet."
}

func isQuery(w *result.Work) bool { return w.Unit == "ms" && len(w.Peers) > 1 }

// engines lists the engines that have a column in the report's table of query times.
var engines = []struct{ kind, name string }{
	{"tarn-flight", "Tarn, Flight"},
	{"duckdb", "DuckDB"},
	{"duckdb-parquet", "DuckDB, Parquet"},
	{"clickhouse-parquet", "ClickHouse, Parquet"},
}

func times(p *text, works []*result.Work) {
	queries := slices.Collect(filter(works, isQuery))
	if len(queries) == 0 {
		return
	}
	p.line("## Queries: ms warm, cold in brackets, ratio warm")
	p.line("")
	head, rule := "| work | rows | Tarn |", "|---|---:|---:|"
	for _, e := range engines {
		head, rule = head+" "+e.name+" |", rule+"---:|"
	}
	p.line("%s", head)
	p.line("%s", rule)
	for _, w := range queries {
		row := fmt.Sprintf("| `%s` | %s | %s |", w.Name, thousands(w.Rows), figure(w.Ours))
		for _, e := range engines {
			f, ok := w.Peer(e.kind)
			if !ok {
				row += " |"
				continue
			}
			row += fmt.Sprintf(" %s %s× |", figure(f), number(f.Ratio))
		}
		p.line("%s", row)
	}
	p.line("")
}

func figure(f result.Figure) string {
	if f.Cold == 0 {
		return number(f.Median)
	}
	return fmt.Sprintf("%s (%s)", number(f.Median), number(f.Cold))
}

func others(p *text, works []*result.Work) {
	rest := slices.Collect(filter(works, func(w *result.Work) bool {
		return !isQuery(w) && len(w.Growth) == 0 && len(w.Queries) == 0
	}))
	if len(rest) == 0 {
		return
	}
	p.line("## Other workloads")
	p.line("")
	p.line("| work | rows | Tarn | peers |")
	p.line("|---|---:|---:|---|")
	for _, w := range rest {
		var peers []string
		for _, f := range w.Peers {
			peers = append(peers, fmt.Sprintf("%s %s %s (%s×)", f.Engine, number(f.Median), w.Unit, number(f.Ratio)))
		}
		p.line("| %s (`%s`) | %s | %s %s | %s |",
			w.Title, w.Name, thousands(w.Rows), number(w.Ours.Median), w.Unit, strings.Join(peers, "; "))
	}
	p.line("")
	if slices.ContainsFunc(rest, isBytes) {
		p.line("![Bytes stored](benchmarks/bytes.svg)")
		p.line("")
	}
}

func isBytes(w *result.Work) bool { return strings.HasPrefix(w.Name, "bytes-") }

func growthSection(p *text, works []*result.Work) {
	for _, w := range works {
		if len(w.Growth) == 0 {
			continue
		}
		p.line("## Scaling with table size")
		p.line("")
		p.line("The same five scans at 1, 4 and 16 times the rows; " +
			"memory is the most that the engine's whole process has held during a scan.")
		p.line("")
		p.line("![Time and memory against rows](benchmarks/growth.svg)")
		p.line("")
	}
}

func sqlText(w *result.Work) string {
	if w.SQL == "" {
		return ""
	}
	return " `" + w.SQL + "`."
}

func notes(w *result.Work) string {
	if len(w.Notes) == 0 {
		return ""
	}
	return " Here: " + strings.Join(w.Notes, "; ") + "."
}

func thousands(n int64) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// number formats a value with three significant digits.
func number(v float64) string {
	switch {
	case v >= 100:
		return thousands(int64(v + .5))
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	case v >= .1 || v == 0:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.2g", v)
}

func filter(works []*result.Work, keep func(*result.Work) bool) func(func(*result.Work) bool) {
	return func(yield func(*result.Work) bool) {
		for _, w := range works {
			if keep(w) && !yield(w) {
				return
			}
		}
	}
}
