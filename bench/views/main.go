// Command views measures dashboard queries with and without materialized views, and the upkeep of a view: make
// bench-views.
//
// One node without a result cache has the tables of ../shared/cases/dashboard.sql, and receives 20,000 rows a second
// during all measurements.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

var (
	rows     = flag.Int64("rows", 100_000_000, "rows of both tables")
	duration = flag.Duration("for", 2*time.Minute,
		"duration of the upkeep's measurement; the measurements of the queries are proportional")
	cases = flag.String("queries", "../shared/cases/dashboard.sql", "file with the queries")
	keep  = flag.String("keep", "",
		"directory in which the lake is kept for the next run; default: a temporary directory")
	profiles = flag.String("profiles", "", "address at which the node serves pprof profiles")
)

// views has a view for each query, by the start of the query's name. An empty definition is the query itself. The
// upkeep of the last view is measured.
var views = []struct{ query, definition string }{
	{
		"days of the last 90",
		"SELECT date_trunc('hour', ordered_at) AS hour, country, sum(total) FROM orders GROUP BY 1, 2",
	},
	{"CASE", ""},
	{"months of all time", "SELECT date_trunc('month', ts) AS month, count(*) FROM clicks GROUP BY 1"},
	{"funnel with FILTER", ""},
	{"string functions", "SELECT split_part(page, '/', 2) AS section, count(*) FROM clicks GROUP BY 1"},
	{
		"field of JSON",
		"SELECT date_trunc('hour', ts) AS hour, json_extract_string(props, '$.ab') AS ab, " +
			"count(*) FROM clicks GROUP BY 1, 2",
	},
}

func main() {
	flag.Parse()
	log.SetFlags(0)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if err := run(ctx); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	queries, err := readQueries()
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "tarn-views")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	l, err := openLake(ctx, cmp.Or(*keep, scratch))
	if err != nil {
		return err
	}
	defer func() { l.Close() }() // l.Node changes

	if err := l.reportUpkeep(ctx, filepath.Join(scratch, "twin")); err != nil {
		return err
	}
	defer l.ingest(ctx, "clicks", "orders")()
	without, err := l.measureAll(ctx, queries, 5)
	for i := 0; i < len(views) && err == nil; i++ {
		err = l.Drain(
			ctx,
			fmt.Sprintf("CREATE MATERIALIZED VIEW v%d INCREMENTAL AS %s", i, cmp.Or(views[i].definition, queries[i])),
		)
	}
	if err != nil {
		return err
	}
	with, err := l.measureAll(ctx, queries, 300)
	if err == nil {
		report(without, with)
	}
	return err
}

// readQueries returns the query for each view.
func readQueries() (queries []string, _ error) {
	script, err := os.ReadFile(*cases)
	for _, v := range views {
		_, rest, _ := strings.Cut(string(script), "\n-- "+v.query)
		_, rest, _ = strings.Cut(rest, "\n")
		query, _, found := strings.Cut(rest, ";")
		if !found {
			return nil, cmp.Or(err, fmt.Errorf("%s has no query %q", *cases, v.query))
		}
		queries = append(queries, query)
	}
	return queries, nil
}

// reportUpkeep compares the same ingest into clicks on a node with a view and on a node without it. They start from the
// same files and run at the same time, because the source's merges and the machine's speed vary between two phases by
// more than the upkeep.
func (l *lake) reportUpkeep(ctx context.Context, dir string) error {
	const drop = "DROP MATERIALIZED VIEW upkeep"
	err := l.Drain(ctx, "CREATE OR REPLACE MATERIALIZED VIEW upkeep INCREMENTAL AS "+views[len(views)-1].definition)
	if err != nil {
		return err
	}
	twin, err := l.duplicate(ctx, dir)
	if err != nil {
		return err
	}
	defer twin.Close()
	if err := twin.Drain(ctx, drop); err != nil {
		return err
	}

	without, with := compareIngest(ctx, twin, l)
	share := float64(with-without) / float64(without)
	fmt.Printf("\nThe ingest takes %.0f ms of CPU time a second, and %.0f ms with one view. "+
		"The upkeep is **%.2f** of the ingest (at most 0.25)%s.\n",
		millis(without), millis(with), share, verdict(share <= 0.25))
	return l.Drain(ctx, drop)
}

// compareIngest returns the CPU time a second of two nodes that receive the same rows.
func compareIngest(ctx context.Context, a, b *lake) (ofA, ofB time.Duration) {
	a.awaitMerges()
	b.awaitMerges()
	defer a.ingest(ctx, "clicks")()
	defer b.ingest(ctx, "clicks")()
	var wg sync.WaitGroup
	wg.Go(func() { ofA = a.cpuPerSecond(*duration) })
	ofB = b.cpuPerSecond(*duration)
	wg.Wait()
	return ofA, ofB
}

// figure is the cost of a query.
type figure struct{ cpu, p99 time.Duration }

// measureAll runs each query a number of times. It subtracts the CPU time of the ingest and the upkeep, which go on.
func (l *lake) measureAll(ctx context.Context, queries []string, runs int) (all []figure, _ error) {
	background := l.cpuPerSecond(*duration / 12)
	for _, query := range queries {
		if err := l.Drain(ctx, query); err != nil {
			return nil, err
		}
		var took []time.Duration
		before := l.cpu()
		began := time.Now()
		for len(took) < runs || time.Since(began) < *duration/24 {
			start := time.Now()
			if err := l.Drain(ctx, query); err != nil {
				return nil, err
			}
			took = append(took, time.Since(start))
		}
		used := l.cpu() - before - time.Duration(time.Since(began).Seconds()*float64(background))
		slices.Sort(took)
		all = append(all, figure{used / time.Duration(len(took)), took[len(took)*99/100]})
	}
	return all, nil
}

func report(without, with []figure) {
	fmt.Printf("\n| %d rows, %d cores | CPU without, ms | CPU with views, ms | ratio | p99 with views, ms |\n"+
		"|---|---:|---:|---:|---:|\n", *rows, runtime.NumCPU())
	logs := 0.0
	for i, v := range views {
		ratio := float64(with[i].cpu) / float64(without[i].cpu)
		logs += math.Log(ratio)
		fmt.Printf("| %s | %.1f | %.2f | %.4f | %.0f%s |\n",
			v.query, millis(without[i].cpu), millis(with[i].cpu), ratio, millis(with[i].p99),
			verdict(with[i].p99 < 100*time.Millisecond))
	}
	mean := math.Exp(logs / float64(len(views)))
	fmt.Printf("| geometric mean (at most 0.1) | | | **%.4f**%s | |\n", mean, verdict(mean <= 0.1))
}

func verdict(isMet bool) string {
	if isMet {
		return ""
	}
	return ", **missed**"
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
