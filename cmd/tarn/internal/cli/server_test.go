package cli

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestServer starts a node, connects to it, and stops it as a signal does.
func TestServer(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	r, w := io.Pipe()
	done := make(chan int, 1)
	var errs bytes.Buffer
	go func() {
		done <- run(ctx,
			[]string{
				"server", "--dir", t.TempDir(), "--listen", "127.0.0.1:0", "--http", "none", "--log-level", "error",
			},
			terminal{stdin: strings.NewReader(""), stdout: w, stderr: &errs, getenv: func(string) string { return "" }})
		w.Close()
	}()
	line := make([]byte, 256)
	n, err := r.Read(line)
	m := regexp.MustCompile(`^tarn: ready at (\S+), lake in \S+\n$`).FindSubmatch(line[:n])
	if m == nil {
		t.Fatalf("ready line is %q, %v", line[:n], err)
	}
	c := atRest(t)
	c.run("status", "--addr", string(m[1])).matches("^node .* ready")
	stop()
	if code := <-done; code != 0 {
		t.Errorf("exit code %d after a signal; want 0 (%s)", code, errs.String())
	}
}

// configOf runs the server command and returns the configuration with which it would start.
func configOf(t *testing.T, env map[string]string, args ...string) (cfg nodeConfig, err error) {
	t.Helper()
	term := &terminal{stdout: io.Discard, stderr: io.Discard, getenv: func(name string) string { return env[name] }}
	c := serverCommand(term)
	c.SilenceErrors = true
	c.SilenceUsage = true
	c.RunE = func(c *cobra.Command, _ []string) error { cfg, err = serverConfig(c, term); return nil }
	c.SetArgs(append([]string{}, args...)) // with nil, cobra would parse the arguments of the test
	if err := c.Execute(); err != nil {
		t.Fatal(err)
	}
	return cfg, err
}

func TestConfigPrecedence(t *testing.T) {
	t.Parallel()
	c := atRest(t)
	c.write("tarn.toml", "dir = \"/file\"\nlisten = \"file:1\"\nhttp = \"file:2\"\nmemory_limit = \"1GiB\"\n")
	file := c.dir + "/tarn.toml"
	cfg, err := configOf(
		t, map[string]string{"TARN_LISTEN": "env:1", "TARN_HTTP": "env:2"}, "--config", file, "--http", "flag:2",
	)
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Dir != "/file" || cfg.Listen != "env:1" || cfg.HTTP != "flag:2" || cfg.MemoryLimit != 1<<30 {
		t.Errorf("got %+v; want dir of the file, listen of the environment, http of the flag", cfg)
	}
	cfg, err = configOf(t, map[string]string{"TARN_CONFIG": file})
	if err != nil || cfg.Dir != "/file" {
		t.Errorf("TARN_CONFIG: got %+v, %v", cfg, err)
	}
	cfg, err = configOf(t, nil, "--dir", "d")
	if err != nil || cfg.Listen != "127.0.0.1:7460" || cfg.HTTP != "127.0.0.1:7461" {
		t.Errorf("defaults: got %+v, %v", cfg, err)
	}
}

// TestDiskFull wants DISK_FULL, not INTERNAL, if there is no space for the output.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.run("table", "create", "t", "--schema", "a int64")
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skipf("no /dev/full here: %v", err)
	}
	defer full.Close()
	for _, output := range []string{"csv", "json", "table", "parquet", "arrow"} {
		var errs bytes.Buffer
		code := run(t.Context(), []string{"scan", "t", "--output", output},
			terminal{
				stdin:  strings.NewReader(""),
				stdout: full,
				stderr: &errs,
				getenv: func(name string) string { return c.env[name] },
			})
		if code != 10 || !strings.Contains(errs.String(), "no space left") {
			t.Errorf("%s: got %d, %s; want 10", output, code, errs.String())
		}
	}

	c.write("a.csv", "a\n1\n")
	for want, args := range map[string][]string{ // a committed write has not failed
		"1 row from 1 file":       {"ingest", "t", filepath.Join(c.dir, "a.csv")},
		"table u has":             {"table", "clone", "t", "u"},
		"the write was committed": {"query", "INSERT INTO t VALUES (2) RETURNING a"},
		"do not run it again":     {"sql", "-c", "INSERT INTO t VALUES (3) RETURNING a"},
	} {
		var errs bytes.Buffer
		code := run(t.Context(), args, terminal{
			stdin:  strings.NewReader(""),
			stdout: full,
			stderr: &errs,
			getenv: func(name string) string { return c.env[name] },
		})
		if (code == 0) == strings.Contains(args[len(args)-1], "RETURNING") || !strings.Contains(errs.String(), want) {
			t.Errorf("%v: got %d, %s; want %q", args, code, errs.String(), want)
		}
	}
}

// TestMount mounts, reads a file, and unmounts as `tarn umount` does.
func TestMount(t *testing.T) {
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("no FUSE here: %v", err)
	}
	device.Close()
	c := newCLI(t)
	c.write("1.csv", day1)
	c.run("ingest", "orders", "@1.csv", "--create", "--partition-by", "country")
	r, w := io.Pipe()
	var errs bytes.Buffer
	done := make(chan int, 1)
	dir := c.dir + "/mnt"
	go func() {
		done <- run(t.Context(), []string{"mount", dir, "--cache-dir", c.dir + "/cache"},
			terminal{
				stdin:  strings.NewReader(""),
				stdout: w,
				stderr: &errs,
				getenv: func(name string) string { return c.env[name] },
			})
		w.Close()
	}()
	line, _ := bufio.NewReader(r).ReadString('\n')
	if !strings.Contains(line, "is mounted at "+dir) {
		t.Fatalf("got line %q (%s)", line, errs.String())
	}
	parts, err := filepath.Glob(dir + "/.csv/orders/country_part=_*/part-*.csv")
	if err != nil || len(parts) != 2 {
		t.Errorf("parts are %q, %v; want 2", parts, err)
	}
	c.run("umount", dir).ok("")
	if code := <-done; code != 0 {
		t.Errorf("mount ended with %d: %s", code, errs.String())
	}
}
