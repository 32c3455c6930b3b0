package cli

import (
	"strings"
	"testing"
)

func TestSQLScripts(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("report.sql", `-- two tables
CREATE TABLE a (id BIGINT, name VARCHAR);
INSERT INTO a VALUES (1, 'x;y'),
  (2, NULL);

SELECT * FROM a ORDER BY id; SELECT count(*) AS n
FROM a`)
	c.run("sql", "@report.sql").ok("id,name\n1,x;y\n2,\nn\n2")
	c.run("sql", "-c", "SELECT count(*) AS n FROM a", "-c", `\dt`).ok("n\n2\nschema,name,kind,rows,bytes\npublic,a,table,2," + bytesOf(c, "a"))

	c.in = "SELECT count(*) AS n FROM a;\nSELECT id FROM a WHERE id = 1"
	c.run("sql").ok("n\n2\nid\n1")
	c.run("sql", "--output", "table").matches(`│ +2 │`, "1 row")

	c.in = "INSERT INTO a VALUES (3, 'z');\n\\q\nSELECT 1;\n"
	c.run("sql", "--output", "table").ok("1 row written")
}

// bytesOf returns the size of a table, which depends on its encodings.
func bytesOf(c *cli, table string) string {
	c.t.Helper()
	for row := range strings.Lines(c.run("table", "list").out) {
		if cells := strings.Split(row, ","); cells[0] == table {
			return cells[2]
		}
	}
	c.t.Fatalf("no table %s", table)
	return ""
}

// A script stops at the first error, whose place is in the file.
func TestSQLScriptErrors(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("bad.sql", "CREATE TABLE a (id BIGINT);\n\nSELECT id\nFROM a WHERE id = = 1;\nDROP TABLE a;")
	c.run("sql", "@bad.sql").fails(1, "bad.sql:3: syntax error", "line 4: FROM a WHERE id = = 1", "^")
	c.run("sql", "-c", `\d a`).matches("id,BIGINT")
	c.run("sql", "-c", "SELECT 1 FROM a;\nSELECT * FROM b").fails(1, `--command:2: table "b" does not exist`)

	c.in = "\n\\nope"
	c.run("sql").fails(1, `standard input:2: unknown command \nope`, `\? lists the commands`)
	c.run("sql", "@missing.sql").fails(7, "missing.sql")
	c.run("sql", "@bad.sql", "-c", "SELECT 1").fails(2, "FILE and --command cannot be combined")
	c.run("sql", "--output", "cvs", "-c", "SELECT 1").fails(2, `did you mean "csv"?`)
}

func TestTimesInSessionZone(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("sql", "-c", `CREATE TABLE a (at TIMESTAMPTZ, many MAP(VARCHAR, TIMESTAMPTZ[]));
		INSERT INTO a VALUES ('2024-05-06 13:04:06.5Z', '{k=[2024-01-01, NULL]}'), ('1800-01-01 00:00:00Z', NULL), (NULL, NULL)`)

	c.run("query", "--time-zone", "Asia/Tokyo", "SELECT at FROM a").ok("at\n2024-05-06 22:04:06.500000+09:00\n1800-01-01 00:00:00Z\n")
	c.run("sql", "--time-zone", "America/Lima", "--output", "json", "-c", "SELECT many FROM a").matches(`"2023-12-31 19:00:00-05:00",null`)
	c.run("sql", "--output", "table", "-c", "SET TimeZone = 'Asia/Tokyo'; SELECT at FROM a").matches(`TIMESTAMPTZ`, `22:04:06.500000\+09:00`)
	c.run("query", "SELECT at FROM a").matches("13:04:06.500000Z")
	c.run("sql", "--time-zone", "Mars/Olympus", "-c", "SELECT 1").fails(2, "unknown time zone")
}

func TestTextResultsInFull(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("sql", "--output", "table", "-c", "CREATE TABLE a (id BIGINT, note VARCHAR); SHOW CREATE TABLE a").matches(`^CREATE TABLE a \($`, "^  note VARCHAR$")
	c.run("query", "--output", "table", "EXPLAIN SELECT count(*) FROM a").matches("^the node's engine runs this statement$", "^read 0 of 0 rows")
}

func TestSQLPortFlags(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]string{"5433": "try: --postgres :5433", "x": "try: --postgres :5432", ":5432": "cannot be used with --sqld none"} {
		_, err := sqlSettings(func(key string) string { return map[string]string{"postgres": addr, "flight_sql": "none"}[key] }, "")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--postgres %s: got %v; want %q", addr, err, want)
		}
	}
}

func TestCharts(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("sql", "-c", "CREATE TABLE a (country VARCHAR, n BIGINT); INSERT INTO a VALUES ('DE', 4), ('FR', 2)")
	c.run("query", "--chart", "SELECT country, sum(n) FROM a GROUP BY country ORDER BY 2 DESC").matches("^sum.n.$", "^DE │█{70,} 4$", "^FR │█{30,40}.? 2$")
	c.run("sql", "-c", "SELECT * FROM a ORDER BY n;\n\\chart").matches("^FR,2$", "^DE │█{70,} 4$")
	c.run("sql", "-c", `\chart SELECT n FROM a`).fails(1, "a chart needs a numeric column, and a time or category column")
	c.run("sql", "-c", `\chart`).fails(1, "there is no result to draw yet")
	c.run("query", "--chart", "--explain", "SELECT * FROM a").fails(2, "chart", "explain")
}
