package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/bench/result"
)

// peerNames has the engines that are not variants of Tarn.
var peerNames = map[string]string{
	"arrow-go-parquet":   "Parquet in arrow-go",
	"clickhouse":         "ClickHouse",
	"clickhouse-parquet": "ClickHouse on Parquet",
	"debezium":           "Debezium with Kafka",
	"duckdb":             "DuckDB",
	"duckdb-parquet":     "DuckDB on Parquet",
	"faiss":              "Faiss",
	"garage":             "Garage",
	"http.FileServer":    "Go's file server",
	"kafka":              "Apache Kafka",
	"lancedb":            "LanceDB",
	"local-files":        "local files",
	"minio":              "MinIO",
	"plain-iceberg":      "a plain Iceberg table",
	"postgresql":         "PostgreSQL",
	"rclone":             "rclone mount",
	"seaweedfs":          "SeaweedFS",
	"snappy-parquet":     "Parquet with Snappy",
	"tantivy":            "tantivy",
	"versitygw":          "Versity's S3 server",
}

// topic is a set of cases that the overview summarizes, in one row for each peer.
type topic struct {
	title   string
	metric  string
	section string // of bench/RESULTS.md
	cases   selector
}

var topics = []topic{
	{"Dashboard queries", "CPU time", "dashboard", "/dashboard/"},
	{"Superset, Metabase, Grafana and dbt", "CPU time", "tools", "/tools/"},
	{"TPC-H", "CPU time", "tpch", "/tpch/"},
	{"TPC-DS", "CPU time", "tpcds", "/tpcds/"},
	{"Star Schema Benchmark", "CPU time", "ssb", "/ssb/"},
	{"Page views, modelled on ClickBench", "CPU time", "pageviews", "/pageviews/"},
	{"Group-by, modelled on h2o", "CPU time", "h2o-groupby", "/h2o-groupby/[^:]*$"},
	{"Joins, modelled on h2o", "CPU time", "h2o-join", "/h2o-join/[^:]*$"},
	{"Sorts without a limit", "CPU time", "sort", "^shapes/sort/[^:]*$"},
	{"Time series, modelled on TSBS", "CPU time", "tsbs", "/tsbs[^:]*$"},
	{"JSON paths, modelled on JSONBench", "CPU time", "jsonbench", "/jsonbench/" + jsonQueries},
	{"Fields of structs", "CPU time", "jsonbench-struct", "/jsonbench-struct/" + jsonQueries},
	{"Loading and reading whole documents", "CPU time", "jsonbench", "/jsonbench.*/(load|whole)"},
	{"Stored size of documents", "bytes", "jsonbench", "/jsonbench.*/stored"},
	{"Log search", "CPU time", "log-search", "/log-search/[^:]*$"},
	{"Queries of these shapes that DuckDB executes", "CPU time", "shapes", "^shapes/.*/" + result.InDuckDB},
	{"Single scans, warm", "time", "scans", "^scans/.*/warm/ms"},
	{"Single scans, cold", "time", "scans", "^scans/.*/cold/ms"},
	{"Large aggregations", "CPU time", "scans", "^scans/.*/cpu-ms"},
	{"Scans with little memory", "memory", "growth-rows", "/growth-rows/.*/peak-MB"},
	{"Functions that the engine lacks", "CPU time", "fallback", "^fallback/"},
	{"Queries from tutorials", "CPU time", "everyday-tutorials", "/everyday-tutorials/"},
	{"Aggregates that the engine lacks", "CPU time", "everyday-duckdb", "/everyday-duckdb/"},
	{"A Parquet file in a bucket", "CPU time", "everyday-files", "/everyday-files/"},
	{"Changes by key with executemany", "server CPU time", "keyed-executemany", "/keyed-executemany/"},
	{"Prepared lookups by key", "CPU time", "serving", "^serving/.*/lookup"},
	{"Inserts with executemany", "server CPU time", "serving", "^serving/executemany-"},
	{"A query of information_schema", "server CPU time", "serving-columns", "/serving-columns/"},
	{"Stored size", "bytes", "sizes", "/bytes-"},
	{"Stored size on slow tiers", "bytes", "sizes", "/compact-"},
	{"Opening a wide file", "time", "open-wide", "/open-wide/open"},
	{"Loading Parquet", "CPU time", "load-parquet", "/load-parquet/"},
	{"Loading small Parquet files", "CPU time", "load-small", "/load-small/"},
	{"Loading CSV", "time", "loads", "^loads/.*/s$"},
	{"Upserts", "time", "upsert", "^changes/upsert/"},
	{"Structs in Go, beside pgx and clickhouse-go", "client CPU time", "structs", "/structs/.*/cpu-ns"},
	{"Mount, repeated access", "time", "mount", "^mount/.*(warm|second run|repeated)/ms"},
	{"Mount, first access", "time", "mount", "^mount/.*(first touch|first|parquet)/ms"},
	{"Tables through S3", "time", "gateway", "/gateway-"},
	{"Query after 1,000 Iceberg commits", "CPU time", "iceberg-writes", "/iceberg-writes/"},
	{"S3 requests to buckets", "CPU time", "objects", "/objects-requests/"},
	{"Files in a writable mount", "CPU time", "objects-mount", "/objects-mount/"},
	{"Text search", "CPU time", "search-text", "/search-text/"},
	{"Vector search", "CPU time", "search-vectors", "/search-vectors/Query/cpu"},
	{"Producing to topics", "CPU time", "streams", "/streams-produce/.*/cpu"},
	{"Replication from PostgreSQL", "CPU time", "sync", "/sync-catch-up/.*/cpu"},
}

// highlighted has the titles of the topics in the short plot: the main uses, and work that suits Tarn badly.
var highlighted = []string{
	"Dashboard queries",
	"TPC-H",
	"TPC-DS",
	"Single scans, warm",
	"Prepared lookups by key",
	"Stored size",
	"Loading Parquet",
	"Mount, repeated access",
	"Mount, first access",
	"Producing to topics",
}

func highlights(all []comparison) []comparison {
	return slices.DeleteFunc(all, func(c comparison) bool { return !slices.Contains(highlighted, c.title) })
}

// comparison has Tarn's cost in each case of a topic, as a multiple of one peer's.
type comparison struct {
	topic
	peer  string
	costs []float64
}

func summarize(results []*result.Result) (all []comparison) {
	for _, t := range topics {
		cases := t.cases.in(results...)
		for _, engine := range otherEngines(cases) {
			if name, isPeer := peerNames[engine]; isPeer {
				all = append(all, comparison{t, name, costs(cases, engine)})
			}
		}
	}
	return all
}

func costs(cases []result.Case, engine string) (all []float64) {
	for _, c := range cases {
		if c.Has(engine) {
			all = append(all, c.Cost(engine))
		}
	}
	return all
}

func geometricMean(values []float64) float64 {
	logs := 0.0
	for _, value := range values {
		logs += math.Log(value)
	}
	return math.Exp(logs / float64(len(values)))
}

// overviewTable has a row for each comparison, with links into its own page, bench/RESULTS.md.
func overviewTable(comparisons []comparison) table {
	t := table{{"workload", "compared with", "metric", "Tarn's cost", "cases behind", "worst case"}}
	for _, c := range comparisons {
		mean := geometricMean(c.costs)
		cost := multiple(mean)
		if mean > 1 {
			cost = "**" + cost + ", behind**"
		}
		losses := slices.DeleteFunc(slices.Clone(c.costs), func(cost float64) bool { return cost <= 1 })
		link := fmt.Sprintf("[%s](#%s)", c.title, c.section)
		behind := fmt.Sprintf("%d of %d", len(losses), len(c.costs))
		t = append(t, []string{link, c.peer, c.metric, cost, behind, multiple(slices.Max(c.costs))})
	}
	return t
}

// headlineTable has a row for each of the named topics that has a result, with all its peers in one cell.
func headlineTable(comparisons []comparison, titles []string) (table, error) {
	t := table{{"workload", "metric", "Tarn's cost"}}
	for _, title := range titles {
		i := slices.IndexFunc(topics, func(t topic) bool { return t.title == title })
		if i < 0 {
			return nil, fmt.Errorf("there is no topic %q", title)
		}
		var peers []string
		for _, c := range comparisons {
			if c.title == title {
				peers = append(peers, c.headline()+" "+c.peer)
			}
		}
		if len(peers) > 0 {
			link := fmt.Sprintf("[%s](../%s#%s)", title, detailsPage, topics[i].section)
			t = append(t, []string{link, topics[i].metric, strings.Join(peers, ", ")})
		}
	}
	return t, nil
}

// headline rounds the mean cost to about two digits, because runs vary by more. It is bold if Tarn is behind.
func (c comparison) headline() string {
	switch mean := geometricMean(c.costs); {
	case mean <= 1:
		return multiple(mean)
	case mean < 9.95:
		return fmt.Sprintf("**%.1f×**", mean)
	default:
		return fmt.Sprintf("**%.0f×**", mean)
	}
}

func multiple(cost float64) string { return fmt.Sprintf("%.2f×", cost) }
