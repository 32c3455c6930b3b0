package cli

import "testing"

// TestNestedFilesFitOneTable: the columns of a new table hold the values of all files.
func TestNestedFilesFitOneTable(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.json", `{"p":{"a":1},"l":[1],"e":[]}`)
	c.write("b.json", `{"p":{"a":1,"b":2},"l":[1.5],"e":[7]}`)
	c.run("ingest", "t", "@a.json", "@b.json", "--create").matches("2 rows from 2 files")
	c.run("query", "SELECT * FROM t", "--output", "ndjson").ok(`
		{"p":{"a":1,"b":null},"l":[1.000],"e":[]}
		{"p":{"a":1,"b":2},"l":[1.500],"e":[7]}`)
}

// TestEvolve changes a table so that the next file fits, and keeps the values that it has.
func TestEvolve(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "p,zip\n1,12345\n")
	c.write("2.csv", "p,zip,note\n1.5,12A,x\n")
	c.write("3.csv", "p,zip\nabc,1\n")
	c.run("ingest", "t", "@1.csv", "--create").matches("1 row")
	c.run("ingest", "t", "@2.csv").fails(6, "note")
	c.run("ingest", "t", "@2.csv", "--evolve").matches("column zip is VARCHAR now", "1 row from 1 file")
	c.run("query", "SELECT * FROM t ORDER BY p").ok(`
		p,zip,note
		1.000,12345,
		1.500,12A,x`)
	c.run("ingest", "t", "@3.csv", "--evolve").fails(7, `"abc" is not of type DECIMAL`, "tarn table alter t widen p VARCHAR")
	c.run("table", "alter", "t", "widen", "p", "VARCHAR").matches("t")
	c.run("ingest", "t", "@3.csv").matches("1 row from 1 file")
	c.run("query", "SELECT count(*) FROM t WHERE p = '1.000' OR p = 'abc'").ok("count_star()\n2")
	c.run("query", "SELECT p, zip FROM t AS OF VERSION 2").ok("p,zip\n1,12345")
	c.run("ingest", "t", "@3.csv", "--evolve").matches("1 row from 1 file") // nothing is left to change
}

// TestEvolveKeepsTexts: integers become text only if their texts are those of the files.
func TestEvolveKeepsTexts(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("ints.csv", "a,b,c\n1,2,3\n")
	c.write("floats.csv", "a,b,c\n1.0,-0,3\n")
	c.write("texts.json", `{"a":"x","b":1,"c":"x"}`)
	c.write("texts2.json", `{"a":1,"b":"x","c":"x"}`)
	c.write("text.csv", "a,b,c\n1,2,x\n")
	c.run("ingest", "t", "@ints.csv", "--create").matches("1 row")
	c.run("ingest", "t", "@floats.csv").matches("1 row")
	c.run("ingest", "t", "@texts.json", "--evolve").fails(6, "@texts.json", `column "a"`, "17850.0", "tarn table alter t widen a \"VARCHAR\"")
	c.run("ingest", "t", "@texts2.json", "--evolve").fails(6, `column "b"`)
	c.run("ingest", "t", "@text.csv", "--evolve").matches("column c is VARCHAR now")
	c.run("table", "alter", "t", "widen", "a", "VARCHAR").matches("t")
	c.run("query", "SELECT a, b, c FROM t ORDER BY c, b").ok(`
		a,b,c
		1,0,3
		1,2,3
		1,2,x`)
}

// TestAtomic commits all files or none.
func TestAtomic(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("table", "create", "t", "--schema", "a int64").matches("t")
	c.write("good.csv", "a\n1\n2\n")
	c.write("bad.csv", "a\n3\nx\n")
	c.run("ingest", "t", "@good.csv", "@bad.csv", "--atomic").fails(7, "committed: no file", "@bad.csv: line 3")
	c.run("query", "SELECT count(*) FROM t").ok("count_star()\n0")
	c.run("ingest", "t", "@good.csv", "@bad.csv", "--atomic", "--max-rejects", "1", "--reject-file", "@rejects.csv").matches("3 rows from 2 files")
	c.run("query", "SELECT count(*) FROM t AS OF VERSION 2").ok("count_star()\n3")
	c.run("ingest", "t", "@good.csv", "--atomic", "--key", "k").fails(2, "--key")
}

// TestNoTimestampHoldsBoth: nanoseconds do not reach the year 9999.
func TestNoTimestampHoldsBoth(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("one.csv", "id,valid_to\n1,2013-01-01 00:00:00.0000001\n2,9999-12-31 23:59:59.9999999\n")
	c.run("ingest", "one", "@one.csv", "--create").matches("2 rows")
	c.run("query", "SELECT valid_to FROM one WHERE id = 2").ok("valid_to\n9999-12-31 23:59:59.9999999")
	c.write("fine.csv", "id,valid_to\n1,2013-01-01 00:00:00.0000001\n")
	c.write("far.csv", "id,valid_to\n2,9999-12-31 23:59:59\n")
	c.run("ingest", "two", "@fine.csv", "@far.csv", "--create").matches("2 rows")
	c.run("query", "SELECT valid_to FROM two WHERE id = 2").ok("valid_to\n9999-12-31 23:59:59")
}

// TestParquetOfIntegersAndFloats: the column gets a type that holds the values of all files.
func TestParquetOfIntegersAndFloats(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("ints.csv", "a,b\n7,9007199254740993\n")
	c.write("floats.csv", "a,b\n2.5e0,5e-1\n")
	for _, name := range []string{"ints", "floats"} {
		c.run("ingest", name, "@"+name+".csv", "--create").matches("1 row")
		c.write(name+".parquet", c.run("query", "SELECT * FROM "+name, "--output", "parquet").out)
	}
	c.run("ingest", "t", "@floats.parquet", "@ints.parquet", "--create").matches("2 rows from 2 files")
	c.run("table", "describe", "t").matches("^1,a,DOUBLE", "^2,b,VARCHAR") // no float64 is 9007199254740993
	c.run("query", "SELECT * FROM t ORDER BY a").matches("^2.5,0.5$", "^7(.0)?,9007199254740993$")
}

// TestEvolveKeepsSpelling: what cannot be had again is not changed.
func TestEvolveKeepsSpelling(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.csv", "app,ver\nx,1.10\ny,1.9\n")
	c.write("b.csv", "app,ver\nz,1.10.2\n")
	c.run("ingest", "t", "@a.csv", "--create").matches("2 rows")
	c.run("ingest", "t", "@b.csv", "--evolve").fails(7, `column "ver": "1.10.2" is not of type DECIMAL`, "tarn table alter t widen ver VARCHAR")
	c.run("table", "describe", "t").matches(`^2,ver,"DECIMAL`)
}

// TestEvolveAsksForHeader: a row of texts may be names or data.
func TestEvolveAsksForHeader(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.csv", "a,b\nx,y\n")
	c.write("b.csv", "s,c\nt,d\n")
	c.run("ingest", "t", "@a.csv", "--create").matches("1 row")
	c.run("ingest", "t", "@b.csv", "--evolve").fails(6, "the first row is a header or data: s, c", "--header=false")
	c.run("ingest", "t", "@b.csv", "--evolve", "--header=false").matches("2 rows")

	c.write("c.csv", "a,b,c\nx,y,1\nx,y\n")
	c.run("ingest", "t", "@c.csv", "--evolve").fails(7, "line 3: has 2 fields", "schema changes committed by --evolve: new column c BIGINT")
	c.run("query", "SELECT b FROM t ORDER BY b").ok("b\nc\nd\ny")
}

// TestShortHeaderOfTable: which of the columns has no name is not guessed.
func TestShortHeaderOfTable(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.csv", "id,price,qty\n1,10,2\n")
	c.write("b.csv", "qty,price\n2,3,40\n")
	c.run("ingest", "t", "@a.csv", "--create").matches("1 row")
	c.run("ingest", "t", "@b.csv").fails(7, "@b.csv: line 1: the header has one field fewer than the rows", "--header=false --skip 1")
	c.run("ingest", "t", "@b.csv", "--header=false", "--skip", "1").matches("1 row")
}

// TestAtomicMostlyRejected counts the rejected rows of each file by itself.
func TestAtomicMostlyRejected(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.csv", "id\n1\n2\n3\n4\n")
	c.write("b.csv", "id\nx\ny\n5\n")
	c.run("ingest", "t", "@a.csv", "--create").matches("4 rows")
	c.run("ingest", "t", "@a.csv", "@b.csv", "--max-rejects", "9", "--reject-file", "@bad.csv", "--atomic").fails(7, "@b.csv: 2 rows rejected and only 1 accepted")
	c.run("query", "SELECT count(*) FROM t").ok("count_star()\n4")
}

// TestNestedNullsFitAnyType: a field without a value says nothing about its type, as a column without one.
func TestNestedNullsFitAnyType(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.json", `{"id":1,"p":{"a":1.5,"o":{"x":1}},"l":[{"a":2}]}`)
	c.write("b.json", `{"id":2,"p":{"a":null,"o":{},"b":7},"l":[{"a":null,"e":[]}]}`)
	c.run("ingest", "t", "@a.json", "--create").matches("1 row")
	c.run("ingest", "t", "@b.json", "--evolve").matches("1 row")
	c.run("query", "SELECT * FROM t ORDER BY id", "--output", "ndjson").ok(`
		{"id":1,"p":{"a":1.500,"o":{"x":1},"b":null},"l":[{"a":2,"e":null}]}
		{"id":2,"p":{"a":null,"o":{"x":null},"b":7},"l":[{"a":null,"e":[]}]}`)
	c.run("ingest", "u", "@b.json", "@a.json", "--create").matches("2 rows from 2 files")
	c.run("query", "SELECT p FROM u WHERE id = 1", "--output", "ndjson").ok(`{"p":{"a":1.500,"o":{"x":1},"b":null}}`)
}

// TestHintsOfEvolveWork runs the commands that error messages suggest.
func TestHintsOfEvolveWork(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("a.json", `{"p":{"a":1.5},"x y":1.5}`)
	c.write("nested.json", `{"p":{"a":"x"}}`)
	c.write("text.json", `{"x y":"x"}`)
	c.run("ingest", "t", "@a.json", "--create").matches("1 row")
	c.run("ingest", "t", "@nested.json", "--evolve").fails(7, `column "p"`, "ingest it into another table")
	c.run("ingest", "t", "@text.json", "--evolve").fails(7, "tarn table alter t widen 'x y' VARCHAR")
}
