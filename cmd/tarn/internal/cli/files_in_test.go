package cli

import (
	"path/filepath"
	"testing"
)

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
