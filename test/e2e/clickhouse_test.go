package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// clickhouse is ClickHouse in a process of its own.
type clickhouse struct {
	in  io.Writer
	out *bufio.Reader
}

const chdbVersion = "3.4.0"

// startClickHouse starts ClickHouse from an npm package. It returns nil if that
// is not installed; `make test-mount` installs it.
func startClickHouse(t *testing.T) *clickhouse {
	t.Helper()
	dir := chdbDir(t)
	if dir == "" {
		t.Log("without ClickHouse, which make test-mount installs")
		return nil
	}

	cmd := exec.Command("node", "clickhouse.mjs", dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("ClickHouse ended with %v", err)
		}
	})
	return &clickhouse{in: in, out: bufio.NewReader(out)}
}

// chdbDir returns the directory in which npm has installed ClickHouse, or "".
func chdbDir(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	for _, user := range []string{"tarn-test", "tarn-bench"} { // the benchmarks use the same version
		dir := filepath.Join(cache, user, "chdb-"+chdbVersion)
		if _, err := os.Stat(filepath.Join(dir, "node_modules", "chdb")); err == nil {
			return dir
		}
	}
	if os.Getenv("TARN_CLICKHOUSE") == "" {
		return ""
	}

	dir := filepath.Join(cache, "tarn-test", "chdb-"+chdbVersion)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	install := exec.Command(
		"npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", dir, "chdb@"+chdbVersion,
	)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("installing ClickHouse: %v\n%s", err, out)
	}
	return dir
}

// try runs a query and returns its rows as lines of CSV.
func (c *clickhouse) try(query string) ([]string, error) {
	line, err := json.Marshal(query)
	if err != nil {
		return nil, err
	}
	if _, err := c.in.Write(append(line, '\n')); err != nil {
		return nil, err
	}
	reply, err := c.out.ReadBytes('\n')
	if err != nil {
		return nil, err
	}

	var answer struct{ Rows, Error string }
	if err := json.Unmarshal(reply, &answer); err != nil {
		return nil, err
	}
	if answer.Error != "" {
		return nil, errors.New(answer.Error)
	}
	return strings.Split(strings.TrimSuffix(answer.Rows, "\n"), "\n"), nil
}
