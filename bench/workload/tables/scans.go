package tables

import (
	"fmt"
	"strings"

	"github.com/tarnlake/tarn/bench/harness"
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

// Scans are single queries of one table.
var Scans = []harness.Workload{
	scan("sum-product", "Range filters on three columns and a sum of products",
		scanQuery{
			data: "lines",
			sql:  sumProductSQL,
		}),
	scan("group-eight", "Grouped aggregation over two small columns, eight aggregates",
		scanQuery{data: "lines", sql: eightSQL, ordered: true}),
	scan("group-string", "Count and sum grouped by a low-cardinality string",
		scanQuery{data: "lines", sql: byModeSQL, ordered: true}),
	scan("group-string-flights", "Count and sum grouped by one of 229 airports",
		scanQuery{
			data:    "flights",
			sql:     `SELECT origin, count(*), sum(distance) FROM flights GROUP BY origin ORDER BY origin`,
			ordered: true,
		}),
	scan("group-count", "Count alone grouped by a low-cardinality string",
		scanQuery{
			data:    "lines",
			sql:     `SELECT mode, count(*) FROM lines GROUP BY mode ORDER BY mode`,
			ordered: true,
		}),
	scan("group-count-retail", "Count alone grouped by one of 38 countries",
		scanQuery{
			data:    "retail",
			sql:     `SELECT Country, count(*) FROM retail GROUP BY Country ORDER BY Country`,
			ordered: true,
		}),
	groupBy(1), groupBy(2), groupBy(3), groupBy(4), groupBy(5),
	scan("sum-numbers", "Sum of 240 million small integers, CPU time",
		scanQuery{
			data: "numbers",
			sql:  `SELECT sum(value) FROM numbers`,
			cpu:  true,
		}),
	scan("range-numbers", "Count, sum, minimum and maximum of 240 million small integers, CPU time",
		scanQuery{
			data: "numbers",
			sql:  `SELECT count(*), sum(value), min(value), max(value) FROM numbers`,
			cpu:  true,
		}),
	scan("group-numbers", "Sums of 240 million integers by one of 15,626 others, CPU time",
		scanQuery{
			data:    "numbers",
			sql:     `SELECT place, sum(value) FROM numbers GROUP BY place ORDER BY place`,
			ordered: true,
			cpu:     true,
		}),
	scan("lookup", "Point lookup of an order key, all columns; "+
		"order_key and part_key are declared lookup keys (DuckDB has no index)",
		scanQuery{
			data:      "lines",
			keyColumn: "order_key",
		}),
	scan("lookup-scattered",
		"Point lookup of a part key, whose 30 rows are anywhere, all columns; it is a declared lookup key",
		scanQuery{
			data:      "lines",
			keyColumn: "part_key",
		}),
	scan("substring-rare", "Substring search in free text, one hit in 10,000 rows",
		scanQuery{data: "lines", sql: likeSQL(generate.RareWord)}),
	scan("substring-common", "Substring search in free text, a hit in every 26th row",
		scanQuery{data: "lines", sql: likeSQL(generate.CommonWord)}),
	scan("substring-cremona", "Substring search among 2.2 million short names",
		scanQuery{
			data: "cremona",
			sql:  `SELECT count(*) FROM cremona WHERE class LIKE '%abc%'`,
		}),
	scan("substring-retail", "Substring search in 4,000 descriptions",
		scanQuery{
			data: "retail",
			sql:  `SELECT count(*), sum(Quantity) FROM retail WHERE Description LIKE '%HEART%'`,
		}),
	scan("top", "Top 10 by one column, all columns",
		scanQuery{data: "lines", sql: topSQL, topN: true, tie: 5}),
	scan("top-flights", "Top 10 flights by delay, all columns",
		scanQuery{
			data: "flights",
			sql:  `SELECT date, delay, distance, origin, destination FROM flights ORDER BY delay DESC LIMIT 10`,
			topN: true,
			tie:  1,
		}),
	scan("top-float", "Top 10 by a column of floats, all columns",
		scanQuery{
			data: "cremona",
			sql:  `SELECT * FROM cremona ORDER BY reg DESC LIMIT 10`,
			topN: true,
		}),
	scan("top-two-keys", "Top 10 by a name and a float",
		scanQuery{
			data: "cremona",
			sql:  `SELECT class, om FROM cremona ORDER BY class DESC, om LIMIT 10`,
			topN: true,
		}),
	scan("distinct", "Count of distinct strings of two columns",
		scanQuery{
			data: "flights",
			sql:  `SELECT count(DISTINCT origin), count(DISTINCT destination) FROM flights`,
		}),
	scan("distinct-keys", "Count of distinct integers, 200,000 of them",
		scanQuery{
			data: "lines",
			sql:  `SELECT count(DISTINCT part_key) FROM lines`,
		}),
	scan("float-filter", "Range filters on two columns of floats and a sum",
		scanQuery{
			data: "cremona",
			sql:  `SELECT count(*), sum(om) FROM cremona WHERE reg > 2.5 AND om < 1.0`,
		}),
	scan("float-sums", "Sum, average, least and greatest of floats",
		scanQuery{
			data: "cremona",
			sql:  `SELECT sum(om), avg(reg), min(sha), max(om) FROM cremona`,
		}),
	scan("count-range", "Cached count(*) with a range filter, one thread",
		scanQuery{
			data:    "lines",
			threads: 1,
			sql:     `SELECT count(*) FROM lines WHERE part_key BETWEEN 1000 AND 150000`,
		}),
	scan("count-range-dates", "Cached count(*) with a range filter on dates, one thread",
		scanQuery{
			data:    "lines",
			threads: 1,
			sql:     `SELECT count(*) FROM lines WHERE shipped BETWEEN DATE '2019-03-01' AND DATE '2022-10-15'`,
		}),
}

// groupBy returns the workload that groups by the given number of columns: 10,000 groups for one, 70,000 for two, over
// a million for five.
func groupBy(keys int) harness.Workload {
	columns := strings.Join([]string{"supplier_key", "mode", "return_flag", "line_status", "line_number"}[:keys], ", ")
	return scan(fmt.Sprintf("group-keys-%d", keys), fmt.Sprintf("Grouped aggregation by %s, CPU time", columns),
		scanQuery{
			data: "lines",
			sql: fmt.Sprintf(`SELECT %s, count(*), sum(quantity) AS total FROM lines GROUP BY %[1]s ORDER BY `+
				`total DESC, %[1]s LIMIT 10`, columns),
			ordered: true,
			cpu:     true,
		})
}

func scan(name, title string, q scanQuery) harness.Workload {
	return harness.Workload{Name: name, Title: title, Needs: clickHouse, Run: q.run, Trial: q.trial}
}
