package cli

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestValuesStay loads a file whose values an earlier file's types cannot hold.
func TestValuesStay(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for name, f := range map[string]struct{ first, later, text string }{
		"zero":    {"zip\n12345\n", "zip\n01234\n", `line 2, column "zip": "01234" is not of type BIGINT`},
		"plus":    {"zip\n12345\n", "zip\n+1234\n", `line 2, column "zip": "+1234" is not of type BIGINT`},
		"float":   {"x\n0.5\n1e0\n", "x\n9007199254740993\n", `line 2, column "x": "9007199254740993" is not of type DOUBLE`},
		"BOOLEAN": {"b\ntrue\nfalse\n", "b\n1\n", `line 2, column "b": "1" is not of type BOOLEAN`},
	} {
		c.write("first.csv", f.first)
		c.write("later.csv", f.later)
		c.run("ingest", name, "@first.csv", "--create").matches("^" + name + ": ")
		c.run("ingest", name, "@later.csv").fails(7, "@later.csv: "+f.text, "nothing was committed")
	}
}

// TestCorrectedFile refuses new content under a key and path that were loaded.
func TestCorrectedFile(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	load := []string{"ingest", "t", "@1.csv", "--create", "--key", "d"}
	c.write("1.csv", "id,v\n1,2\n")
	c.run(load...).matches("^t: 1 row")
	c.run(load...).matches("1.csv: loaded before, in version 2; nothing added")

	c.write("1.csv", "id,v\n1,3\n")
	r := c.run(load...)
	r.fails(7, "@1.csv: has changed since it was loaded with --key d, in version 2", "--key d-2", "--mode upsert")
	if strings.Contains(r.err, "run the same command again") {
		t.Errorf("the same command cannot succeed: %s", r.err)
	}
	c.run("query", "SELECT v FROM t").ok("v\n2")
	c.write("1.csv", "not,what\nthe,table\nhas,had\n")
	c.run("ingest", "t", "@1.csv", "--key", "d").fails(7, "has changed")
	c.write("1.csv", "")
	c.run("ingest", "t", "@1.csv", "--key", "d").fails(7, "has changed")
	c.write("1.csv", "id,v\n1,3\n")
	c.run("ingest", "t", "@1.csv", "--key", "d-2").matches("^t: 1 row")

	pipe := filepath.Join(c.dir, "pipe.csv")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	through := func(text string) result {
		go os.WriteFile(pipe, []byte(text), 0)
		return c.run("ingest", "t", "@pipe.csv", "--key", "d")
	}
	through("id,v\n5,6\n").matches("^t: 1 row")
	through("id,v\n5,6\n").matches("^@pipe.csv: loaded before")
	through("id,v\n5,7\n").fails(7, "@pipe.csv: has changed")
	c.run("query", "SELECT count(*) AS n, sum(v) AS s FROM t").ok("n,s\n3,11")
}

// TestMostlyRejected fails a load of which little would be left.
func TestMostlyRejected(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "a,b\n1,x\np,y\nq,z\n")
	c.run("ingest", "t", "@1.csv", "--create", "--types", "a=int64", "--max-rejects", "9", "--reject-file", "@bad.csv").
		fails(7, "@1.csv: 2 rows rejected and only 1 accepted", `line 3, column "a": "p" is not of type BIGINT`, `line 4, column "a"`, "--explain", "--allow-mostly-rejected", "nothing was committed")
	c.run("table", "describe", "t").fails(4)
	c.run("ingest", "t", "@1.csv", "--create", "--max-rejects", "9", "--reject-file", "@bad.csv", "--types", "a=int64", "--allow-mostly-rejected").matches("^t: 1 row")
	c.run("ingest", "t", "@1.csv", "--allow-mostly-rejected").fails(2, "--max-rejects")
}

// TestEmptyAmongFiles creates a table from the files that have rows.
func TestEmptyAmongFiles(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("in/0.csv", "")
	c.write("in/1.csv", "a,b\n1,x\n")
	c.write("in/2.json", "[]")
	c.run("ingest", "t", "@in", "--create", "--explain").matches(`^@in/0.csv,,empty,no rows$`, `^\(table\),a,BIGINT,`)
	c.run("ingest", "t", "@in", "--create").matches("^@in/0.csv: 0 rows, nothing to commit$", "^@in/2.json: 0 rows", "^t: 1 row from 3 files")
	c.run("query", "SELECT * FROM t").ok("a,b\n1,x")
	c.write("none/1.csv", "")
	c.write("none/2.csv", "\n")
	c.run("ingest", "u", "@none", "--create").fails(7, "all files are empty")
}

// TestPackedFiles reads what others compress, and names the command for the rest.
func TestPackedFiles(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("firehose", `{"a":1}{"a":2}`+"\n"+`{"a":3}`)
	c.run("ingest", "t", "@firehose", "--create").matches("^t: 3 rows")
	c.write("1.csv.xz", "\xfd7zXZ\x00\x00\x04")
	c.run("ingest", "t", "@1.csv.xz").fails(3, "@1.csv.xz: is compressed with xz", "xz -dc @1.csv.xz | tarn ingest TABLE -")
	if _, err := os.Stat(filepath.Join(c.dir, "t.rejects.csv")); err == nil {
		t.Error("a reject file without rejects")
	}
}

// TestLoadAfterRollback: a file whose rows were rolled back is not taken for loaded, and an empty file replaces a range.
func TestLoadAfterRollback(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "a,b\n1,x\n2,y\n")
	c.write("none.csv", "a,b\n")
	c.run("ingest", "t", "@1.csv", "--create", "--key", "k").matches("^t: 2 rows")
	c.run("table", "rollback", "t", "--to", "1").ok("table t is at version 3, with 0 rows")
	c.run("ingest", "t", "@1.csv", "--key", "k").fails(7, "in version 2, but that version was rolled back", "--key k-2")
	c.run("table", "rollback", "t", "--to", "2").ok("table t is at version 4, with 2 rows")
	c.run("ingest", "t", "@1.csv", "--key", "k").matches("loaded before")
	c.run("ingest", "t", "@none.csv", "--mode", "replace", "--replace-where", "a = 1").matches("^t: 1 row deleted")
	c.run("ingest", "t", "@none.csv", "--mode", "replace").fails(2, "the input has no rows", "TRUNCATE t")
	c.run("ingest", "empty", "@none.csv", "--header", "--create", "--mode", "replace").matches("^empty: ")
	c.run("query", "SELECT * FROM t").ok("a,b\n2,y")

	c.run("query", "ALTER TABLE t DROP COLUMN b")
	if r := c.run("table", "rollback", "t", "--to", "4"); r.code != 0 || !strings.Contains(r.err, `column "b" was dropped later`) {
		t.Errorf("a rollback over a dropped column: exit code %d, %q; want a warning", r.code, r.err)
	}
}

// TestPathsOfKeys takes a file for loaded however its path is written.
func TestPathsOfKeys(t *testing.T) {
	c := newCLI(t)
	c.write("1.csv", "id\n1\n")
	t.Chdir(c.dir)
	c.run("ingest", "t", "1.csv", "--create", "--key", "d").matches("^t: 1 row")
	for _, path := range []string{"./1.csv", filepath.Join(c.dir, "1.csv"), "../" + filepath.Base(c.dir) + "/1.csv"} {
		c.run("ingest", "t", path, "--key", "d").matches("loaded before")
	}
	c.run("query", "SELECT count(*) AS n FROM t").ok("n\n1")
}

// TestPartsWithoutHeader asks about first rows that may be names if no two files have the same.
func TestPartsWithoutHeader(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "x1,Rome\nx2,Paris\n")
	c.write("2.csv", "x3,Oslo\nx4,Bern\n")
	c.run("ingest", "t", "@1.csv", "@2.csv", "--create").fails(6, "x1, Rome; x3, Oslo", "--header=false")
	c.run("ingest", "t", "@1.csv", "@2.csv", "--create", "--header=false").matches("^t: 4 rows|\nt: 4 rows")
}

// TestTitleAboveTexts says how to skip a line that may be a title.
func TestTitleAboveTexts(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "Cities of May\nid,name\na,Rome\nb,Paris\n")
	c.run("ingest", "t", "@1.csv", "--create").fails(7, "line 1: has 1 field where most rows have 2", "--skip 1")
	c.run("ingest", "t", "@1.csv", "--create", "--skip", "1").matches("2 rows")
}

// TestNamesThatDifferInCase puts each value into its column, whatever the order and number of the columns.
func TestNamesThatDifferInCase(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "V,v\n1,2\n")
	c.write("2.csv", "v\n6\n")
	c.write("3.csv", "v,V\n8,9\n")
	c.run("ingest", "t", "@1.csv", "@2.csv", "@3.csv", "--create").matches("3 rows")
	c.run("query", "SELECT V, v_2 FROM t ORDER BY v_2").ok("V,v_2\n1,2\n,6\n9,8")
}

// TestHeaderOfFirstPart takes the other parts of a file by position.
func TestHeaderOfFirstPart(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.write("1.csv", "id,name\n1,x\n")
	c.write("2.csv", "2,y\n")
	c.run("ingest", "a", "@1.csv", "@2.csv", "--create").matches("2 rows")
	c.run("ingest", "b", "@2.csv", "@1.csv", "--create").matches("2 rows")
	for _, table := range []string{"a", "b"} {
		c.run("query", "SELECT id, name FROM "+table+" ORDER BY id").ok("id,name\n1,x\n2,y")
	}
}
