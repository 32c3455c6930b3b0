package cli

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestNodes(t *testing.T) {
	t.Parallel()
	c := atRest(t)
	g := startGuarded(t, c.dir)
	c.env["TARN_ADDR"] = g.addr
	c.env["TARN_CERT"] = filepath.Join(c.dir, "admin.pem")
	c.run("node", "list").matches("^n1,up,,leader,.*\nn2,down,.*,silent,,$")
	c.run("node", "drain", "n2").ok("")
	c.run("node", "remove", "n2").ok("")
	if want := []string{"tarn.node.drain n2", "tarn.node.remove n2"}; !slices.Equal(g.asked, want) {
		t.Errorf("asked for %q; want %q", g.asked, want)
	}
	c.run("node", "drain").fails(2, "tarn node drain NODE")
}
