package cli

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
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
	c.run("recover", "--dir", "@lake").fails(11, "the catalog is missing", "--from-disks")
	c.in = "\n"
	c.run("recover", "--from-disks", "--dir", "@lake").fails(130, "nothing was changed")
	c.in = "lake\n"
	c.run("recover", "--from-disks", "--dir", "@lake").fails(2, "is not the id of this cluster")
	c.run("recover", "--from-disks", "--yes", "--dir", "@lake").matches(
		"no intact checkpoint was found", "new table t: 2 rows inserted", "recovery 1 is complete", "tarn recover rows", "next: tarn server --dir @lake")
	c.during("lake", func() {
		c.run("recover", "rows").matches("t,true,2,0,0,false,false")
		c.run("recover", "rows", "--table", "u", "--load").fails(4, "has no later rows")
		c.run("recover", "rows", "--table", "public.t", "--as", "u").matches("table u: 2 rows loaded")
		c.run("recover", "rows", "--force").fails(2, "requires --load")
		c.run("recover", "rows", "--discard").fails(2, "unloaded later rows of t", "--yes")
		c.run("recover", "rows", "--load").matches("table t: 2 rows loaded", "never committed")
		c.run("recover", "rows", "--load").matches("table t: already loaded")
		c.run("recover", "rows", "--discard").matches("released")
		c.run("recover", "rows", "--load").matches("there are no later rows")
		c.run("query", "SELECT count(*) AS n, sum(a) AS total FROM t").ok("n,total\n2,3")
		c.run("status").matches("uses protocol")
	})
}
