// Package tables measures queries, loads and changes of tables beside DuckDB and ClickHouse.
//
// This file and scans.go list the workloads. A dataSet (data.go) is one table, and a database (database.go) has the
// tables of a suite. All engines get the same rows, and their answers are compared. trial.go has the forms of the
// workloads that compare two commits.
package tables

import (
	"github.com/tarnlake/tarn/bench/harness"
)

var clickHouse = []string{"clickhouse"}

// Suites are sets of queries, measured by CPU time.
var Suites = []harness.Workload{
	{Name: "dashboard", Title: "Dashboard queries", Needs: clickHouse, Run: dashboardSuite.run},
	{Name: "tools", Title: "Superset, Metabase, Grafana and dbt", Needs: clickHouse, Run: toolsSuite.run},
	{Name: "tpch", Title: "TPC-H", Run: tpchSuite.run, Trial: tpchSuite.trial},
	{Name: "tpcds", Title: "TPC-DS", Run: tpcdsSuite.run, Trial: tpcdsSuite.trial},
	{Name: "ssb", Title: "Star Schema Benchmark", Run: ssbSuite.run, Trial: ssbSuite.trial},
	{
		Name:  "pageviews",
		Title: "Page views, modelled on ClickBench",
		Run:   pageViewsSuite.run,
		Trial: pageViewsSuite.trial,
	},
}

// Loads turn files into durable tables.
var Loads = []harness.Workload{
	{
		Name:  "load-parquet",
		Title: "Loading Parquet",
		Needs: clickHouse,
		Run:   loadParquet,
	},
	{Name: "load-small", Title: "Loading small Parquet files", Run: loadSmallFiles},
	{Name: "load-ids", Title: "The hidden column with the load of each row", Run: loadIDs},
	{
		Name:  "load",
		Title: "CSV to durable segments",
		Run:   load(withoutKeys),
		Trial: loadTrial(withoutKeys),
	},
	{
		Name:  "load-keys",
		Title: "CSV to durable segments, and two lookup keys indexed, which no peer has",
		Run:   load(withKeys),
		Trial: loadTrial(withKeys),
	},
	{
		Name:  "load-sorted",
		Title: "Ten sorted files and their merges, on a node with 512 MiB",
		Run:   loadSorted,
		Trial: loadSortedTrial,
	},
	{
		Name:  "load-partitions",
		Title: "CSV to durable segments in 80 partitions, rows in any order",
		Needs: clickHouse,
		Run:   loadPartitions(events(false)),
		Trial: loadPartitionsTrial(events(false)),
	},
	{
		Name:  "load-partitions-sorted",
		Title: "CSV to durable segments in 80 partitions, rows sorted by partition",
		Needs: clickHouse,
		Run:   loadPartitions(events(true)),
		Trial: loadPartitionsTrial(events(true)),
	},
}

// Changes append, replace and delete rows.
var Changes = []harness.Workload{
	{Name: "append", Title: "Acknowledged append of 100 rows", Run: appendLatency, Trial: appendTrial},
	{Name: "upsert", Title: "Upsert of 100,000 rows, and the next query", Needs: clickHouse, Run: upsert},
	{Name: "keyed", Title: "Small changes by key in 12 million rows", Run: keyed, Trial: keyedTrial},
	{Name: "delete", Title: "Deleting one row of a hundred, anywhere in the table", Run: deletions},
	{Name: "deleted-rows", Title: "Grouped aggregation of a table with 5 % of its rows deleted", Run: deletedRows},
	{Name: "rewrite", Title: "A new layout, a new column and an update of all rows", Run: rewrites},
}

// AppendTables measures what concurrent appends to many tables cost a node.
var AppendTables = harness.Workload{
	Name:  "append-tables",
	Title: "A node's CPU time for the appends of 32 clients, with merges",
	Run:   appendTables,
	Trial: appendTablesTrial,
}

// Reads fetch data without computing on it.
var Reads = []harness.Workload{
	{Name: "export", Title: "Full export over Flight on loopback", Run: export, Trial: exportTrial},
	{Name: "open-wide", Title: "Opening 10 of 10,000 columns", Run: openWide},
}

// StarJoin measures how evenly a cluster divides queries.
var StarJoin = harness.Workload{Name: "star-join", Title: "The busiest of three nodes in star joins", Run: starJoin}

// Growth measures scans of growing tables.
var Growth = harness.Workload{Name: "growth-rows", Title: "Five scans of 1, 4 and 16 times the rows", Run: growth}

// Sizes returns the workloads that measure the stored size of each data set.
func Sizes() (all []harness.Workload) {
	for _, data := range []string{"lines", "flights", "cremona", "retail"} {
		all = append(all, harness.Workload{
			Name:  "bytes-" + data,
			Title: "Bytes stored, default profile",
			Run:   bytesStored(data),
			Trial: storedTrial(data),
		}, harness.Workload{
			Name:  "compact-" + data,
			Title: "Bytes stored, profile of the slow tiers",
			Run:   bytesCompact(data),
		})
	}
	return all
}
