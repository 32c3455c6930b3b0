package main

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/generate"
)

// Queries shared by several workloads.
const (
	sumProductSQL = `SELECT sum(extended_price * discount), count(*) FROM lines WHERE shipped >= DATE '2019-01-01' ` +
		`AND shipped < DATE '2020-01-01' AND discount BETWEEN 0.05 AND 0.07 AND quantity < 24`
	eightSQL = `SELECT return_flag, line_status, sum(quantity), sum(extended_price), ` +
		`sum(extended_price * (1 - discount)), sum(extended_price * (1 - discount) * (1 + tax)), avg(quantity), ` +
		`avg(extended_price), avg(discount), count(*) FROM lines WHERE shipped <= DATE '2023-08-01' GROUP BY ` +
		`return_flag, line_status ORDER BY return_flag, line_status`
	byModeSQL = `SELECT mode, count(*), sum(quantity) FROM lines GROUP BY mode ORDER BY mode`
	topSQL    = `SELECT * FROM lines ORDER BY extended_price DESC LIMIT 10`
)

func likeSQL(word string) string {
	return fmt.Sprintf(`SELECT count(*) FROM lines WHERE comment LIKE '%%%s%%'`, word)
}

// works lists all workloads, in the order of the report.
var works []work

func init() { works = allWorks() }

func allWorks() []work {
	ws := []work{
		ask("sum-product", "Range filters on three columns and a sum of products",
			question{
				data:    "lines",
				sql:     sumProductSQL,
				promise: []promise{{engine.DuckDB, 2, 4}, {engine.DuckParquet, 4, 10}},
			}),
		ask("group-eight", "Grouped aggregation over two small columns, eight aggregates",
			question{data: "lines", sql: eightSQL, ordered: true, promise: against(engine.DuckDB, 1.5, 3)}),
		ask("group-string", "Count and sum grouped by a low-cardinality string",
			question{data: "lines", sql: byModeSQL, ordered: true, promise: against(engine.DuckDB, 2, 4)}),
		ask("group-string-flights", "Count and sum grouped by one of 229 airports",
			question{
				data:    "flights",
				sql:     `SELECT origin, count(*), sum(distance) FROM flights GROUP BY origin ORDER BY origin`,
				ordered: true,
				promise: against(engine.DuckDB, 2, 4),
			}),
		ask("group-count", "Count alone grouped by a low-cardinality string",
			question{
				data:    "lines",
				sql:     `SELECT mode, count(*) FROM lines GROUP BY mode ORDER BY mode`,
				ordered: true,
				promise: against(engine.DuckDB, 10, 50),
			}),
		ask("group-count-retail", "Count alone grouped by one of 38 countries",
			question{
				data:    "retail",
				sql:     `SELECT Country, count(*) FROM retail GROUP BY Country ORDER BY Country`,
				ordered: true,
				promise: against(engine.DuckDB, 10, 50),
			}),
		groupBy(1), groupBy(2), groupBy(3), groupBy(4), groupBy(5),
		ask("sum-numbers", "Sum of 240 million small integers, CPU time",
			question{
				data:    "numbers",
				sql:     `SELECT sum(value) FROM numbers`,
				cpu:     true,
				promise: against(engine.DuckDB, 1, 1),
			}),
		ask("range-numbers", "Count, sum, minimum and maximum of 240 million small integers, CPU time",
			question{
				data:    "numbers",
				sql:     `SELECT count(*), sum(value), min(value), max(value) FROM numbers`,
				cpu:     true,
				promise: against(engine.DuckDB, 1, 1),
			}),
		ask("group-numbers", "Sums of 240 million integers by one of 15,626 others, CPU time",
			question{
				data:    "numbers",
				sql:     `SELECT place, sum(value) FROM numbers GROUP BY place ORDER BY place`,
				ordered: true,
				cpu:     true,
				promise: against(engine.DuckDB, 1, 1),
			}),
		ask("lookup", "Point lookup of an order key, all columns; "+
			"order_key and part_key are declared lookup keys (DuckDB has no index)",
			question{
				data:      "lines",
				keyColumn: "order_key",
				promise:   []promise{{engine.DuckParquet, 10, 50}, {engine.DuckDB, 3, 10}},
			}),
		ask("lookup-scattered",
			"Point lookup of a part key, whose 30 rows are anywhere, all columns; it is a declared lookup key",
			question{
				data:      "lines",
				keyColumn: "part_key",
				promise:   []promise{{engine.DuckParquet, 10, 50}, {engine.DuckDB, 3, 10}},
			}),
		ask("substring-rare", "Substring search in free text, one hit in 10,000 rows",
			question{data: "lines", sql: likeSQL(generate.RareWord), promise: against(engine.DuckDB, 1, 2)}),
		ask("substring-common", "Substring search in free text, a hit in every 26th row",
			question{data: "lines", sql: likeSQL(generate.CommonWord), promise: against(engine.DuckDB, 1, 2)}),
		ask("substring-cremona", "Substring search among 2.2 million short names",
			question{
				data:    "cremona",
				sql:     `SELECT count(*) FROM cremona WHERE class LIKE '%abc%'`,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("substring-retail", "Substring search in 4,000 descriptions",
			question{
				data:    "retail",
				sql:     `SELECT count(*), sum(Quantity) FROM retail WHERE Description LIKE '%HEART%'`,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("top", "Top 10 by one column, all columns",
			question{data: "lines", sql: topSQL, topN: true, tie: 5, promise: against(engine.DuckDB, 2, 5)}),
		ask("top-flights", "Top 10 flights by delay, all columns",
			question{
				data:    "flights",
				sql:     `SELECT date, delay, distance, origin, destination FROM flights ORDER BY delay DESC LIMIT 10`,
				topN:    true,
				tie:     1,
				promise: against(engine.DuckDB, 2, 5),
			}),
		ask("top-float", "Top 10 by a column of floats, all columns",
			question{
				data:    "cremona",
				sql:     `SELECT * FROM cremona ORDER BY reg DESC LIMIT 10`,
				topN:    true,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("top-two-keys", "Top 10 by a name and a float",
			question{
				data:    "cremona",
				sql:     `SELECT class, om FROM cremona ORDER BY class DESC, om LIMIT 10`,
				topN:    true,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("distinct", "Count of distinct strings of two columns",
			question{
				data:    "flights",
				sql:     `SELECT count(DISTINCT origin), count(DISTINCT destination) FROM flights`,
				promise: against(engine.DuckDB, 1, 10),
			}),
		ask("distinct-keys", "Count of distinct integers, 200,000 of them",
			question{
				data:    "lines",
				sql:     `SELECT count(DISTINCT part_key) FROM lines`,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("float-filter", "Range filters on two columns of floats and a sum",
			question{
				data:    "cremona",
				sql:     `SELECT count(*), sum(om) FROM cremona WHERE reg > 2.5 AND om < 1.0`,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("float-sums", "Sum, average, least and greatest of floats",
			question{
				data:    "cremona",
				sql:     `SELECT sum(om), avg(reg), min(sha), max(om) FROM cremona`,
				promise: against(engine.DuckDB, 1, 2),
			}),
		ask("count-range", "Cached count(*) with a range filter, one thread",
			question{
				data:    "lines",
				threads: 1,
				sql:     `SELECT count(*) FROM lines WHERE part_key BETWEEN 1000 AND 150000`,
				figure:  rowsPerSecond,
			}),
		ask("count-range-dates", "Cached count(*) with a range filter on dates, one thread",
			question{
				data:    "lines",
				threads: 1,
				sql:     `SELECT count(*) FROM lines WHERE shipped BETWEEN DATE '2019-03-01' AND DATE '2022-10-15'`,
				figure:  rowsPerSecond,
			}),
	}
	for _, data := range []string{"lines", "flights", "cremona", "retail"} {
		ws = append(ws, work{"bytes-" + data, "Bytes stored, default profile", bytesStored(data), storedTrial(data)},
			work{"compact-" + data, "Bytes stored, profile of the slow tiers", bytesCompact(data), nil})
	}
	return append(ws,
		work{"dashboard", "Dashboard queries", dashboardSuite.run, nil},
		work{"tools", "Superset, Metabase, Grafana and dbt", toolsSuite.run, nil},
		work{"tpch", "TPC-H", tpchSuite.run, nil},
		work{"ssb", "Star Schema Benchmark", ssbSuite.run, nil},
		work{"pageviews", "Page views, modelled on ClickBench", pageViewsSuite.run, nil},
		work{"star-join", "The busiest of three nodes in star joins", starJoin, nil},
		serving("serving-wide", "Lookup by key, ten columns", wideLookup),
		serving("serving-narrow", "Lookup by key, pgbench's table", narrowLookup, selectOne, cachedResult),
		work{"load-parquet", "Loading Parquet", loadParquet, nil},
		work{"load", "CSV to durable segments", load(withoutKeys), loadTrial(withoutKeys)},
		work{
			"load-keys", "CSV to durable segments, and two lookup keys indexed, which no peer has", load(withKeys),
			loadTrial(withKeys),
		},
		work{
			"load-partitions", "CSV to durable segments in 80 partitions, rows in any order",
			loadPartitions(events(false)), loadPartitionsTrial(events(false)),
		},
		work{
			"load-partitions-sorted", "CSV to durable segments in 80 partitions, rows sorted by partition",
			loadPartitions(events(true)), loadPartitionsTrial(events(true)),
		},
		work{
			"upsert", "100,000 rows that replace others by their primary key, and the next query of the table", upsert,
			nil,
		},
		work{"delete", "Deleting one row of a hundred, anywhere in the table", deletions, nil},
		work{"deleted-rows", "Grouped aggregation of a table with 5 % of its rows deleted", deletedRows, nil},
		work{"export", "Full export over Flight on loopback", export, exportTrial},
		work{"open-wide", "Opening 10 of 10,000 columns", openWide, nil},
		work{"kernels", "Kernels on one core", kernels, nil},
		work{"append", "Acknowledged append of 100 rows", appendLatency, appendTrial},
		work{"growth", "How cost grows with the rows", growth, nil},
	)
}

// groupBy returns the workload that groups by the given number of columns: 10,000 groups for one, 70,000 for two, over
// a million for five.
func groupBy(keys int) work {
	columns := strings.Join([]string{"supplier_key", "mode", "return_flag", "line_status", "line_number"}[:keys], ", ")
	return ask(fmt.Sprintf("group-keys-%d", keys), fmt.Sprintf("Grouped aggregation by %s, CPU time", columns),
		question{
			data: "lines",
			sql: fmt.Sprintf(`SELECT %s, count(*), sum(quantity) AS total FROM lines GROUP BY %[1]s ORDER BY `+
				`total DESC, %[1]s LIMIT 10`, columns),
			ordered: true,
			cpu:     true,
			promise: against(engine.DuckDB, 1, 1),
		})
}

func ask(name, title string, q question) work { return work{name, title, q.run, q.trial} }

func against(peer engine.Kind, least, aim float64) []promise { return []promise{{peer, least, aim}} }

// rowsPerSecond adds a throughput target to a result: 3 billion rows per second on one core.
func rowsPerSecond(w *result.Work, p *prepared) {
	giga := float64(p.rows) / w.Ours.Median / 1e6
	w.Targets = append(w.Targets, result.Against("3 billion rows/s of a core", giga/3, 1, 0))
	w.Notes = append(w.Notes, fmt.Sprintf("%.2f billion rows/s of one core", giga))
}
