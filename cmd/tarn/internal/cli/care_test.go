package cli

import (
	"bytes"
	"compress/gzip"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestDoctor(t *testing.T) {
	t.Parallel()
	c := atRest(t)
	dir := filepath.Join(t.TempDir(), "lake")
	doctor := func(listen string) result { return c.run("doctor", "--dir", dir, "--listen", listen, "--http", "none") }
	doctor("127.0.0.1:0").matches(
		"disk: .* free", "fsync: ", "clock: ", "limits: ", "port: .* is free", "certificate: ",
	)

	r := c.run("doctor", "--dir", dir, "--listen", "127.0.0.1:1", "--http", "127.0.0.1:1")
	if !strings.Contains(r.out, "also the port of --listen") {
		t.Errorf("one port for two flags: %s%s", r.out, r.err)
	}

	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if r := doctor(other.Addr().String()); r.code == 0 || !strings.Contains(r.err, "ss -tulpn") {
		t.Errorf("a port in use: exit code %d, %s", r.code, r.err)
	}

	n := testnode.Start(t, daemon.Config{Dir: dir})
	doctor(n.Addr()).matches("the node is running")
	other.Close()
	doctor(other.Addr().String()).matches("the running node has other settings")
}

// TestBundleHasNoMarkers plants markers in rows, partition values, statements, errors and secrets.
func TestBundleHasNoMarkers(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.env["AWS_SECRET_ACCESS_KEY"] = "MARKER-secret"
	c.write("in.csv", "p,v\nMARKER-partition,MARKER-row\n")
	c.run("ingest", "t", "@in.csv", "--create", "--partition-by", "p").matches()
	c.run("query", "UPDATE t SET v = 'MARKER-update' WHERE p = 'MARKER-partition'").matches()
	c.run("query", "CREATE TABLE d (v VARCHAR DEFAULT 'MARKER-default')").matches()
	failed := c.run("query", "SELECT 'MARKER-error'::BIGINT FROM t")
	vault := t.TempDir()
	added := c.run("vault", "create", "shelf", vault, "--encrypt")
	if !strings.Contains(added.out, "AGE-SECRET-KEY") || !strings.Contains(failed.err, "MARKER") {
		t.Fatalf("the markers are not planted: %s %s", added.err, failed.err)
	}
	c.run("backup", "create", "shelf", "--every", "1h", "--keep", "30d").matches("repeats this every")

	var log strings.Builder
	slog.New(slog.NewTextHandler(&log, nil)).Warn(
		"a call has failed", "table", "t", "error", failed.err+`" table=MARKER-forged`, "key", added.out,
	)
	c.write("node.log", log.String()+"panic: MARKER-panic\n")
	c.run("debug", "bundle", "@b.tar.gz", "--log", "@node.log").
		matches("has audit.json, disks.json, jobs.json, log.txt, nodes.json, schedules.json, status.json")

	f, err := os.Open(filepath.Join(c.dir, "b.tar.gz"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(zip)
	text := string(content)
	if err != nil || strings.Contains(text, "MARKER") || strings.Contains(text, "AGE-SECRET") ||
		!strings.Contains(text, `msg="a call has failed" table=t error=(redacted)`) {
		t.Errorf("%v; the bundle has:\n%s", err, strings.ReplaceAll(text, "\x00", ""))
	}
}

func TestListsForPeople(t *testing.T) {
	rows := []string{strings.Repeat("x", 20)}
	same := func(s string) string { return s }
	columns := []column{
		texts("name", rows, same), sizes("bytes", rows, func(string) int64 { return 3 << 20 }),
		texts("zone", rows, func(string) string { return "" }), texts("id", rows, same), texts("reason", rows, same),
	}
	shown, hidden := forPeople(columns, 60)
	if tableWidth(shown) > 60 || !slices.Equal(hidden, []string{"id"}) || shown[1].values.ValueStr(0) != "3.0 MiB" ||
		columns[1].values.ValueStr(0) != "3145728" {
		t.Errorf("shown %v, hidden %v", shown, hidden)
	}
}

// TestHistoryFits: a terminal with 100 columns has the columns that the tutorial shows.
func TestHistoryFits(t *testing.T) {
	var stdout, stderr bytes.Buffer
	out := &output{terminal: &terminal{stdout: &stdout, stderr: &stderr, getenv: noEnv, width: 100}, format: "table"}
	commit := wire.Commit{Version: 2, Time: time.Now(), Operation: "append", Rows: 15000, Bytes: 4e5, TotalRows: 15000}
	if err := printCommits(out, []wire.Commit{commit}); err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`version .* operation .* total_rows`).MatchString(stdout.String()) {
		t.Errorf("got\n%s", &stdout)
	}
}
