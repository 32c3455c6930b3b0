package e2e

import (
	"fmt"
	"math/rand/v2"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql"
)

// prober generates requests that try to learn about hidden rows, values and tables.
type prober struct{ *rand.Rand }

// probedTables has restricted tables several times, then an open table, a view, a hidden table, its near miss, and a
// dropped table.
var probedTables = []string{
	"t", "t", "t", "t", "t", "shop.orders", "shop.orders", "shop.orders", "people", "people", "open", "v", "payroll",
	"payrol", "former",
}

func (p prober) text(choices ...string) string { return anyText(p.Rand, choices...) }

func (p prober) oneIn(n int) bool { return p.IntN(n) == 0 }

func (p prober) table() string { return p.text(probedTables...) }

// version returns a version of the table t, or the number after its newest version.
func (p prober) version() int64 { return 1 + p.Int64N(10) }

func (p prober) at() expr.At {
	if p.oneIn(3) {
		return expr.At{Version: p.version()}
	}
	return expr.At{}
}

// value returns an expression. Some fail only for hidden values, and some for all values.
func (p prober) value() string {
	return p.text("id", "id", "email", "salary", "code", "country", "level", "CAST(code AS INTEGER)", "length(email)",
		"id * 100000000000000", "CAST(email AS INTEGER)",
		"CAST(id AS SMALLINT)", "md5(email)", "upper(code)", "coalesce(salary, id)")
}

func (p prober) condition() string {
	number := fmt.Sprint(p.IntN(20_000))
	return p.text("true", "true", "id = "+number, "id > "+number, "id < "+number, "email LIKE 's3%'",
		"salary > "+number, "country <> 'DE'", "country IS NULL", "country = 'FR'",
		"level = 9", p.value()+" IS NOT NULL", "CAST(code AS INTEGER) > "+number, "code >= 's3'",
		"id > 30000 AND CAST(id AS SMALLINT) > 0", "reverse(code) LIKE '%3s'")
}

// scan returns a query of a table that the node's engine can run.
func (p prober) scan(table string) string {
	value := p.value()
	from := " FROM " + table + " WHERE " + p.condition()
	return p.text("SELECT count(*)"+from, "SELECT min("+value+"), max("+value+"), count("+value+")"+from,
		"SELECT count(DISTINCT "+value+")"+from, "SELECT *"+from,
		"SELECT id, "+value+from, "SELECT "+value+from+" ORDER BY "+value+" DESC, id LIMIT 3",
		"SELECT country, count(*)"+from+" GROUP BY country ORDER BY country")
}

// query returns a query of rows, plans, statistics or the catalog.
func (p prober) query() string {
	name := p.table()
	table := name
	if at := p.at(); at.Version != 0 {
		table += fmt.Sprint(" AS OF VERSION ", at.Version)
	}
	switch p.IntN(4) {
	case 0:
		return p.text("SHOW TABLES", "SHOW SCHEMAS", "SHOW GRANTS", "SHOW POLICIES", "SHOW TAGS", "DESCRIBE "+name,
			"DESCRIBE HISTORY "+name, "SHOW CREATE TABLE "+name,
			"SELECT * FROM system.tables", "SELECT * FROM system.partitions", "SELECT * FROM system.positions",
			"SELECT * FROM system.disks", "SELECT count(*) FROM system.audit",
			"SELECT max(rows_read) FROM system.query_log WHERE query LIKE '% FROM t WHERE %' AND query NOT "+
				"LIKE '%open%'",
			"SELECT table_schema, table_name, column_name, is_nullable FROM information_schema.columns ORDER BY ALL",
			"SELECT relname, reltuples, relpages FROM pg_class ORDER BY ALL",
			"SELECT column_name, min, max, count FROM (SUMMARIZE "+name+")")
	case 1:
		from := " FROM " + table + " WHERE " + p.condition()
		return p.text("EXPLAIN ", "", "") +
			p.text(p.scan(table), "SELECT rank() OVER (ORDER BY "+p.value()+", id), id"+from+" ORDER BY id LIMIT 3",
				"SELECT count(*) FROM t a WHERE a.id IN (SELECT id + 50"+from+")",
				"SELECT count(*), max(b.code) FROM open a JOIN (SELECT *"+from+") b ON a.id + 2 = b.id")
	}
	return p.scan(table)
}

// statement returns a query, or a change that matches only hidden rows.
func (p prober) statement() string {
	if p.oneIn(10) {
		return p.change("level = 9 AND code = 's3' AND " + p.condition())
	}
	return p.query()
}

func (p prober) change(where string) string {
	table := p.table()
	return p.text("DELETE FROM "+table, "UPDATE "+table+" SET code = "+p.text("code", "email", "'a'")) + " WHERE " +
		where + p.text("", "", " RETURNING id > 0")
}

// script returns a statement, or a transaction that changes rows, reads them, and is rolled back.
func (p prober) script() string {
	if p.oneIn(12) {
		return "BEGIN; " + p.change(p.condition()) + "; SELECT count(*), max(code), max(email) FROM t; ROLLBACK"
	}
	return p.statement()
}

// rawQuery returns a query with the fields that SQL cannot set.
func (p prober) rawQuery(u twinUser) *expr.Query {
	q, err := sql.Parse(p.scan("t"))
	if err != nil { // only DuckDB knows a function
		q = &expr.Query{}
	}
	q.Table = p.table()
	q.At = p.at()
	table := u.tables[q.Table]
	for range p.IntN(3) {
		switch p.IntN(8) {
		case 0:
			q.At.Table = u.tables[p.table()].id
		case 1:
			q.Except = expr.At{Version: p.version()}
		case 2:
			q.Segments = []string{p.segment(table)}
		case 3:
			q.Segments = []string{p.segment(table)}
			q.Stored = 1
		case 4:
			q.Segments = []string{p.segment(table)}
			q.Blocks = &expr.Blocks{First: p.IntN(2), End: 1 + p.IntN(2)}
			q.OnlyRows = []uint16{0, 2, 3, 5, 8}
		case 5:
			q.Restriction = &expr.Restriction{}
		case 6:
			q.RestrictionID = new(p.restriction(table))
		case 7:
			q.Segments = []string{p.segment(table)}
			q.Take = map[string]map[int]expr.Ranks{q.Segments[0]: {0: {
				First: p.IntN(3),
				Bits:  []byte{byte(p.IntN(256))},
			}}}
		}
	}
	return q
}

func (p prober) segment(t twinTable) string { return p.text(t.segments...) }

func (p prober) restriction(t twinTable) string { return p.text(t.restriction, t.restriction, "") }

// partition returns the end of a directory's path. FR and null have only hidden rows.
func (p prober) partition() string {
	return p.text("", "", "", "", "", "", "", "", "", "/country_part=_DE", "/country_part=_FR",
		"/country_part=NULL")
}

func (p prober) format() string { return p.text("", "", ".csv/", ".ndjson/", ".arrow/") }

// span returns a range of bytes in a file or beyond its end. Half of the ranges are the whole file.
func (p prober) span() (first, length int) {
	if p.oneIn(2) {
		return 0, 1 << 20
	}
	return p.IntN(1 << p.IntN(14)), 1 + p.IntN(4000)
}
