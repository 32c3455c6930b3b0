package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestGuide runs the commands of the guide's first example. As a reader would, it waits for the output of the commands
// in the background.
func TestGuide(t *testing.T) {
	t.Parallel()
	db := startPostgres(t)
	kit.Must(0, db.try(`CREATE TABLE customers (id int PRIMARY KEY, name text);
		CREATE TABLE orders (id int PRIMARY KEY, customer int REFERENCES customers, total numeric(9,2));
		INSERT INTO customers VALUES (1, 'Ana'); INSERT INTO orders VALUES (1, 1, 2.50)`))
	addr := kit.Loopback() + ":7460"
	dir := t.TempDir()
	shell := func(line string) *exec.Cmd {
		line = strings.NewReplacer("postgres://ana@db1/shop", "'"+db.url()+"'", "--dir",
			"--listen "+addr+" --http none --dir", " &", "").Replace(line)
		cmd := exec.Command("bash", "-c", "exec "+line)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TARN_ADDR="+addr, "TARN_OUTPUT=csv",
			"PATH="+filepath.Dir(testproc.Tarn)+":"+os.Getenv("PATH"))
		return cmd
	}

	block := regexp.MustCompile("(?s)```sh sync\n(.*?)\n```").
		FindSubmatch(kit.Must(os.ReadFile("../../../docs/guides/sync.md")))
	lines := strings.Split(string(block[1]), "\n")
	outputs := []string{"tarn: ready", "2 tables can be replicated", "following 2 tables", "shop.orders", "Ana,2.50"}
	if len(lines) != len(outputs) {
		t.Fatalf("the example has %d commands; want %d", len(lines), len(outputs))
	}
	for i, line := range lines {
		p := testproc.New(t)
		p.Start(shell(line))
		p.Await(outputs[i])
	}
	kit.Must(0, db.try("INSERT INTO customers VALUES (2, 'Ben'); INSERT INTO orders VALUES (2, 2, 4)"))
	kit.Until(t, func() error {
		if out, err := shell(lines[len(lines)-1]).CombinedOutput(); !strings.Contains(string(out), "Ben,4.00") {
			return fmt.Errorf("got %s, %v", out, err)
		}
		return nil
	})
}
