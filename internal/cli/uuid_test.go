package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestUUID widens a column of type fixed[16] to UUIDs, and takes
// them to another table by way of a Parquet file.
func TestUUID(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	const id = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	c.write("old.csv", "n,u\n1,a0eebc999c0b4ef8bb6d6bb9bd380a11\n2,00000000000000000000000000000001\n")
	c.run("ingest", "old", "@old.csv", "--create", "--types", "u=fixed[16]").matches("2 rows")
	c.run("table", "alter", "old", "widen", "u", "UUID").matches("version 3")

	file := c.run("query", "SELECT * FROM old", "--output", "parquet")
	if err := os.WriteFile(filepath.Join(c.dir, "new.parquet"), []byte(file.out), 0o600); err != nil {
		t.Fatal(err)
	}
	c.run("ingest", "new", "@new.parquet", "--create", "--lookup", "u").matches("2 rows")
	for _, table := range []string{"old", "new"} {
		for _, where := range []string{"u = '" + id + "'", "u IN ('{A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11}')", "u > '00000000-0000-0000-0000-000000000001'",
			"CAST(u AS string) LIKE 'a0eebc99-%'"} {
			if r := c.run("query", "SELECT u FROM "+table+" WHERE "+where); r.out != "u\n"+id+"\n" {
				t.Errorf("%s: got %q, %s; want the UUID", r.line, r.out, r.err)
			}
		}
		c.run("query", "SELECT count(*) FROM "+table+" WHERE u = 'a0eebc99'").fails(2, "cannot be cast to UUID")
	}
}

// TestManyUUIDs reads a block of UUIDs that is large enough to be sent in its stored form.
func TestManyUUIDs(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	var rows strings.Builder
	rows.WriteString("u\n")
	for i := range 20_000 {
		fmt.Fprintf(&rows, "00000000-0000-0000-0000-%012x\n", i*7919)
	}
	c.write("rows.csv", rows.String())
	c.run("ingest", "t", "@rows.csv", "--create", "--types", "u=uuid").matches("20000 rows")
	if r := c.run("query", "SELECT u FROM t"); r.out != rows.String() {
		t.Errorf("got %d bytes, %s; want the %d bytes of the file", len(r.out), r.err, rows.Len())
	}
}
