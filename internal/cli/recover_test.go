package cli

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/daemon"
)

// during runs a node in a directory of the test while f runs.
func (c *cli) during(name string, f func()) {
	c.t.Helper()
	n, err := daemon.Start(c.t.Context(), daemon.Config{
		Dir: filepath.Join(c.dir, name), Listen: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Fatal:  func(err error) { c.t.Errorf("fatal: %v", err) },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.env["TARN_ADDR"] = n.Addr()
	f()
	if err := n.Close(); err != nil {
		c.t.Fatal(err)
	}
}

// TestRecover runs the commands of an operator who has lost the catalog.
func TestRecover(t *testing.T) {
	t.Parallel()
	c := atRest(t)
	c.write("rows.csv", "a\n1\n2\n")
	c.during("lake", func() {
		c.run("table", "create", "t", "--schema", "a int64")
		c.run("ingest", "t", "@rows.csv").matches("2")
		c.run("recover", "--from-disks", "--dir", "@lake").fails(8, "runs", "stop it first")
	})
	c.run("fsck", "--dir", "@lake").matches("1 table with 1 segment and 2 rows", "no problems found")
	c.run("checkpoint", "export", "--dir", "@lake", "@copy").matches("exported the catalog as of log entry [0-9]+ to @copy")
	c.run("recover", "--dir", "@lake", "--disk", "@lake/disks/0").fails(2, "--from-disks")
	c.run("recover", "--dir", "@lake", "--rejoin", "--from-disks").fails(2, "cannot be combined")
	c.run("recover", "--from-disks", "--dir", "@lake").fails(8, "needs no recovery")

	for _, name := range []string{"lake/raft", "lake/disks/0/catalog"} {
		if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	c.run("fsck", "--dir", "@lake").fails(1, "problem")
	c.in = "\n"
	c.run("recover", "--from-disks", "--dir", "@lake").fails(130, "nothing was changed")
	c.in = "lake\n"
	c.run("recover", "--from-disks", "--dir", "@lake").fails(2, "is not the id of this cluster")
	c.run("recover", "--from-disks", "--yes", "--dir", "@lake").matches(
		"from segments on 1 disk alone", "table t: 1 segment with 2 rows, a table missing in the catalog", "recovery 1 is complete", "next: tarn server --dir @lake")
	c.during("lake", func() {
		c.run("query", "SELECT count(*) AS n, sum(a) AS total FROM t").ok("n,total\n2,3")
		c.run("status").matches("uses protocol")
	})
}

// TestRecoverDropsUnprovenConstraints recovers from a catalog that is older than ALTER TABLE.
func TestRecoverDropsUnprovenConstraints(t *testing.T) {
	t.Parallel()
	c := atRest(t)
	during := func(script string) {
		c.during("lake", func() {
			for statement := range strings.SplitSeq(script, ";") {
				c.run("query", statement).matches()
			}
		})
	}
	raft := filepath.Join(c.dir, "lake/raft")
	older := filepath.Join(c.dir, "older")

	during(`CREATE TABLE p1 (a INT CHECK (a > 0), b INT NOT NULL); INSERT INTO p1 VALUES (1, 1);
		CREATE TABLE p2 (a INT, b INT); INSERT INTO p2 VALUES (-1, NULL);
		CREATE TABLE p3 (a INT); INSERT INTO p3 VALUES (1);
		CREATE TABLE kept (a INT NOT NULL CHECK (a > 0)); INSERT INTO kept VALUES (1)`)
	if err := os.CopyFS(older, os.DirFS(raft)); err != nil {
		t.Fatal(err)
	}
	during(`ALTER TABLE p1 DROP CONSTRAINT p1_a_check, ALTER b DROP NOT NULL; INSERT INTO p1 VALUES (-1, NULL);
		DELETE FROM p2 WHERE a < 0; ALTER TABLE p2 ADD CHECK (a > 0), ALTER b SET NOT NULL; INSERT INTO p2 VALUES (2, 2);
		ALTER TABLE p3 ADD COLUMN b INT NOT NULL DEFAULT 5; INSERT INTO kept VALUES (2);
		CREATE TABLE keyed (a INT); INSERT INTO keyed VALUES (1); ALTER TABLE keyed ADD PRIMARY KEY (a); INSERT INTO keyed VALUES (2)`)
	if err := errors.Join(os.RemoveAll(filepath.Join(c.dir, "lake/disks/0/catalog")), os.RemoveAll(raft), os.Rename(older, raft)); err != nil {
		t.Fatal(err)
	}

	const addToP2 = "ALTER TABLE p2 ALTER COLUMN b SET NOT NULL, ADD CONSTRAINT p2_a_check CHECK (a > 0);"
	const addToKeyed = "ALTER TABLE keyed ALTER COLUMN a SET NOT NULL, ADD PRIMARY KEY (a);"
	c.run("recover", "--from-disks", "--yes", "--dir", "@lake").matches(
		"ALTER TABLE p1 ADD CONSTRAINT p1_a_check CHECK", regexp.QuoteMeta(addToP2), "ALTER TABLE p3 ALTER COLUMN b SET NOT NULL;", regexp.QuoteMeta(addToKeyed))

	during("INSERT INTO p1 VALUES (-2, NULL); INSERT INTO p3 VALUES (2, NULL); DELETE FROM p2 WHERE b IS NULL;" + addToP2 + addToKeyed + "SELECT * FROM p2")
	c.during("lake", func() { c.run("query", "SHOW CREATE TABLE kept").matches("a INTEGER NOT NULL", "kept_a_check") })
}
