package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestOldNames runs every renamed command and flag by its old name. It does what
// the new one does, and names that.
func TestOldNames(t *testing.T) {
	c, g := newGuarded(t)
	c.env["TARN_CERT"] = c.dir + "/admin.pem"
	for _, r := range renames {
		arguments := []string{"n2"}
		if strings.HasPrefix(r.old, "fsck") {
			arguments = []string{"--dir", "@none"}
		}
		old := c.run(append(strings.Fields(r.old), arguments...)...)
		new := c.run(append(strings.Fields(r.new), arguments...)...)

		note := fmt.Sprintf("tarn: %q is now %q\n", r.old, r.new)
		if old.err != note+new.err || old.out != new.out || old.code != new.code {
			t.Errorf("%s: exit code %d, %q, %q; want %d, %q, and %q before %q", old.line, old.code, old.out, old.err, new.code, new.out, note, new.err)
		}
		if help := c.run(strings.Fields(r.old)[0], "--help").out; strings.Contains(help, " "+strings.Fields(r.old)[1]+" ") {
			t.Errorf("the help shows the old name %q:\n%s", r.old, help)
		}
	}
	want := []string{"tarn.disk.set ", "tarn.disk.set ", "tarn.node.lose n2", "tarn.node.lose n2"}
	if !slices.Equal(g.asked, want) {
		t.Errorf("the node was asked for %q; want %q", g.asked, want)
	}
}

// TestOldColumns lists nodes with the old and the new name of a renamed column.
// People see only the new one.
func TestOldColumns(t *testing.T) {
	c, _ := newGuarded(t)
	c.env["TARN_CERT"] = c.dir + "/admin.pem"
	var nodes []map[string]any
	if err := json.Unmarshal([]byte(c.run("node", "list", "--output", "json").out), &nodes); err != nil || len(nodes) == 0 {
		t.Fatalf("%d nodes, %v", len(nodes), err)
	}
	for _, name := range []string{"speaks", "protocols"} {
		if got := nodes[0][name]; got != "1-2" {
			t.Errorf("%s is %v; want 1-2", name, got)
		}
	}

	table := c.run("node", "list", "--output", "table").out
	if strings.Contains(table, "speaks") || !strings.Contains(table, "protocols") {
		t.Errorf("want the column protocols, and not speaks:\n%s", table)
	}
}
