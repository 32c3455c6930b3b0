package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// clickhouse is ClickHouse in a process of its own.
type clickhouse struct {
	in  io.Writer
	out *bufio.Reader
}

// startClickHouse starts ClickHouse from an npm package. It returns nil if that
// is not installed; `make integration SUITE=mount` installs it.
func startClickHouse(t *testing.T) *clickhouse {
	t.Helper()
	dir := os.Getenv("TARN_CHDB")
	if dir == "" {
		t.Log("without ClickHouse, which make integration SUITE=mount installs")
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
