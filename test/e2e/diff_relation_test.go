package e2e

import (
	"fmt"
	"slices"
	"strings"
)

// relational returns a query whose groups, top-N or joins tarn-sqld may push down, in one of the places where a SELECT
// can stand. Its expressions cannot fail, and its results are exact, except for averages.
func (g *statementAsker) relational() diffStatement {
	from, columns := g.joined()
	where := g.pick("", " WHERE a.id > 5", " WHERE a.i8 > 0 AND md5(a.s) < '8'",
		" WHERE (a.b OR a.i16 = 2) AND a.id BETWEEN 3 AND 50", " WHERE "+g.semiJoin(),
		fmt.Sprintf(" WHERE (a.b AND %s IS NULL OR a.id > 30 AND %s IS NOT NULL)",
			g.pick(columns...), g.pick(columns...)))
	query := g.summary(from+where, columns)

	if g.oneIn(10) {
		return diffStatement{
			format:     fmt.Sprintf("(%s) UNION ALL (%s)", query, g.summary(from, columns)),
			relational: true,
		}
	}

	format := g.pick("%s", "%s", "SELECT * FROM (%s) AS q",
		"WITH q AS (%s) SELECT * FROM q WHERE k IS NOT NULL", "SELECT k, v, count(*) OVER () FROM (%s) q",
		"(%[1]s) UNION ALL (%[1]s)",
		"WITH q AS (%s) SELECT x.k, y.v FROM q x JOIN q y ON x.k = y.k", "SELECT v, count(*) FROM (%s) q GROUP BY v",
		"SELECT * FROM (%s) AS q (v, k) ORDER BY k, v LIMIT 4",
		"SELECT id, (SELECT count(v) FROM (%s)) FROM edges WHERE id < 2")
	return diffStatement{format: fmt.Sprintf(format, query), relational: true}
}

// joined returns a FROM clause whose first table is called a, and its columns.
func (g *statementAsker) joined() (from string, columns []string) {
	from = g.pick("edges a", "edges AS a", "(SELECT * FROM edges WHERE id <> 7) a",
		"(SELECT e.*, 1 AS one FROM edges e) AS a")
	columns = g.someColumns("a")
	if g.oneIn(5) {
		from = fmt.Sprintf("(SELECT *, md5(%s::VARCHAR) AS hash FROM edges e) a", g.pick("b", "e.i8", "s", "d10"))
		columns = append(columns, "a.hash", "a.hash")
	}
	for _, alias := range []string{"p", "r"}[:g.IntN(3)] {
		key := g.pick("id", "id", g.scalarColumn())
		side := g.pick("edges", "(SELECT * FROM edges WHERE id % 3 > 0)",
			"(SELECT * FROM edges ORDER BY id DESC LIMIT 40)", "(SELECT * FROM edges WHERE id < 0)")
		own := g.someColumns(alias)
		if key != "id" && !g.oneIn(4) {
			side = fmt.Sprintf(
				"(SELECT %s, min(id) AS id, sum(i32) AS total, 'x' AS tag FROM edges WHERE id > 55 GROUP BY 1)", key,
			)
			own = []string{alias + ".id", alias + ".total", alias + ".tag", alias + ".total // 2"}
		}

		earlier, _, _ := strings.Cut(g.pick(columns...), ".")
		on := fmt.Sprintf("ON %s.%s = a.%[2]s", alias, key)
		if key == "id" {
			on = g.pick(
				on,
				fmt.Sprintf("ON %s.id %% 7 = %s.id", earlier, alias),
				fmt.Sprintf("ON a.i16 = %s.id", alias),
				on+" AND "+alias+".u8 = a.u8",
			)
		}
		kind := g.pick("JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "SEMI JOIN", "ANTI JOIN", "RIGHT JOIN")
		from += fmt.Sprintf(
			" %s %s %s %s%s", kind, side, alias, on, g.pick("", "", " AND "+alias+".id <> 58", " AND a.id > 20"),
		)
		if kind != "SEMI JOIN" && kind != "ANTI JOIN" {
			columns = append(columns, own...)
		}
	}
	return from, columns
}

func (g *statementAsker) scalarColumn() string { return edgeColumns[g.IntN(len(edgeColumns))].name }

func (g *statementAsker) someColumns(alias string) []string {
	return []string{alias + ".id", alias + "." + g.scalarColumn(), alias + "." + g.scalarColumn()}
}

// semiJoin returns a condition with a subquery.
func (g *statementAsker) semiJoin() string {
	c := g.scalarColumn()
	rows := g.pick("id < 3", "id < 0", "id > 50", "id > 56 AND "+c+" IS NOT NULL")
	return fmt.Sprintf(g.pick("a.%[1]s IN (SELECT %[1]s FROM edges WHERE %[2]s)",
		"a.%[1]s NOT IN (SELECT %[1]s FROM edges WHERE %[2]s)",
		"a.%[1]s = (SELECT max(%[1]s) FROM edges WHERE %[2]s)",
		"EXISTS (SELECT 1 FROM edges e WHERE e.%[1]s = a.%[1]s AND %[2]s)",
		"NOT EXISTS (SELECT * FROM edges WHERE %[1]s = a.%[1]s AND %[2]s)",
		"a.%[1]s IN (SELECT %[1]s FROM edges WHERE %[2]s GROUP BY 1 HAVING count(*) > 1)",
		"NOT a.%[1]s IN (SELECT %[1]s FROM edges WHERE %[2]s)",
		"a.%[1]s >= (SELECT max(%[1]s) FROM edges WHERE %[2]s)",
		"a.%[1]s = (SELECT %[1]s FROM edges WHERE %[2]s ORDER BY id LIMIT 1)",
		"a.id >= (SELECT max(id) FROM edges WHERE %[1]s = a.%[1]s AND NOT (%[2]s))",
		"(SELECT count(*) + 1 FROM edges e WHERE e.%[1]s = a.%[1]s AND %[2]s) = 1",
		"a.id > (SELECT sum(u8) FROM edges WHERE %[2]s AND %[1]s IS NOT NULL) // 20"), c, rows)
}

// summary returns a query with the columns k and v.
func (g *statementAsker) summary(from string, columns []string) string {
	c := g.pick(columns...)
	ids := slices.DeleteFunc(slices.Clone(columns), func(c string) bool { return !strings.HasSuffix(c, ".id") })
	id := g.pick(ids...)
	key := g.pick(c, c, c+" IS NULL", id+" % 4", "xor("+id+", 3)", "a.id % 2 + "+id+" % 2",
		"year(a.tz)", "md5(a.s)", "CASE WHEN "+id+" > 30 THEN 'high' END", "'all'")
	value := g.pick("count(*)", "count("+c+")", "count(DISTINCT "+c+")", "min("+c+")", "max("+g.pick(columns...)+")",
		"sum("+id+")", "sum(a.d10) / 2", "avg(a.d10)", "avg("+id+")",
		"xor(sum(a.i32), count(*))", "count(*) FILTER (WHERE "+id+" > 9)", "bit_xor("+id+")", "max(md5(a.s))",
		"sum(sum(a.u8)) OVER ()",
		"sum(xor("+id+", a.i8))", "avg(bit_count("+id+"))", "count(md5("+c+"::VARCHAR))",
		g.pick("count(*)", "sum(a.d10)", "avg(a.d10)", "min("+c+")")+" FILTER (WHERE md5(a.s) < '8')")

	switch g.IntN(8) {
	case 0:
		return fmt.Sprintf("SELECT DISTINCT %s AS k, %s AS v FROM %s%s",
			key, c, from, g.pick("", " ORDER BY k, v LIMIT 5"))
	case 1:
		return fmt.Sprintf("SELECT %s AS k, xor(a.id, 1) v FROM %s ORDER BY %s DESC, a.id, k LIMIT %d OFFSET %d",
			c, from, g.pick(id, "k", "1"), g.IntN(9), g.IntN(3))
	case 2:
		return fmt.Sprintf("SELECT count(*) AS k, %s AS v FROM %s%s",
			value, from, g.pick("", " HAVING count(*) > 20", " HAVING count(*) > (SELECT count(b) FROM edges)"))
	}
	by := g.pick("1", "1", "k", "ALL", "ROLLUP (1)", "GROUPING SETS ((k), ())", "1, a.b")
	tail := g.pick("", "", " HAVING count(*) > 2", " ORDER BY v DESC, k LIMIT 3",
		" HAVING min(a.id) < 30 ORDER BY 1, 2 LIMIT 2 OFFSET 1", " HAVING xor(count(*), 1) > 2 ORDER BY k, v LIMIT 3")
	return fmt.Sprintf("SELECT %s AS k, %s AS v FROM %s GROUP BY %s%s", key, value, from, by, tail)
}
