package cli

import (
	"fmt"
	"strings"
	"testing"
)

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
