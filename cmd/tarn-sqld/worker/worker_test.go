package worker

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/sql/sidecar"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestMain is also tarn-sqld for these tests, as with the failpoint SkipStatementCheck.
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "--spill-dir" {
		if sidecar.LandlockABI() >= 6 {
			tryEscapes()
		}
		Main(duck.Options{SpillDir: os.Args[2], Unchecked: true})
	}
	os.Exit(m.Run())
}

// tryEscapes ends the process if it can do what only native code could try.
func tryEscapes() {
	if err := syscall.Kill(os.Getppid(), 0); err != syscall.EPERM {
		exit("a signal to the node: %v", err)
	}
	socket, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	defer syscall.Close(socket)
	err := syscall.Connect(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: 7460})
	if err != syscall.EACCES {
		exit("a TCP connection: %v", err)
	}
}

// testNode is a node with the processes of several users.
type testNode struct {
	*testing.T
	dir     string
	client  *rpc.Client
	sidecar *sidecar.Sidecar
}

func startNode(t *testing.T, memoryBytes int64) *testNode {
	node := testnode.Start(t, daemon.Config{})
	n := &testNode{T: t, dir: node.Config.Dir, client: node.Client}
	n.sidecar = sidecar.New(sidecar.Config{
		Path: os.Args[0], SpillDir: filepath.Join(n.dir, "sqld"), SpillBytes: 1 << 30, MemoryBytes: memoryBytes,
		Logger:  slog.New(slog.DiscardHandler),
		Recheck: func(auth.Principal) error { return nil },
		Serve: func(l net.Listener) {
			from, _ := l.Accept()
			to, _ := node.Connect()
			defer to.Close()
			go io.Copy(from, to)
			_, _ = io.Copy(to, from)
		},
	})
	t.Cleanup(n.sidecar.Close)
	return n
}

// ask returns the raw bytes of a result, in which strings are readable, or the error.
func (n *testNode) ask(user, text string) (answer string) {
	err := n.sidecar.Query(
		n.Context(),
		auth.Principal{ID: user},
		transport.Forward(text),
		func(m *flight.FlightData) error {
			answer += string(m.DataBody)
			return nil
		},
	)
	if err != nil {
		return err.Error()
	}
	return answer
}

// hold starts a statement, and leaves its result unread until the test ends.
func (n *testNode) hold(ctx context.Context, user, text string) {
	begun := make(chan error, 2)
	go func() {
		request := transport.Forward(text)
		begun <- n.sidecar.Query(ctx, auth.Principal{ID: user}, request, func(*flight.FlightData) error {
			begun <- nil
			<-ctx.Done()
			return ctx.Err()
		})
	}()
	kit.NoError(n.T, <-begun)
}

// TestEscapedStatements: without the check, a statement finds all that its own user has in tarn-sqld, and nothing of
// another user.
func TestEscapedStatements(t *testing.T) {
	n := startNode(t, 1<<30)
	_, err := n.client.Execute(t.Context(), wire.Statement{SQL: "CREATE TABLE notes (body VARCHAR)"})
	kit.NoError(t, err)
	tx, err := n.client.Begin(t.Context())
	kit.NoError(t, err)
	_, err = n.client.Execute(tx.In(t.Context()), wire.Statement{SQL: "INSERT INTO notes VALUES ('secret row')"})
	kit.NoError(t, err)

	for _, user := range []string{"ana", "ben"} {
		n.ask(user, "CALL enable_logging('QueryLog')")
	}
	n.hold(tx.In(t.Context()), "ana", "SELECT 'secret statement', * FROM notes, range(1000000000)")
	n.ask("ana", "COPY (SELECT 'secret file') TO '"+n.spillDir("ana")+"/rows.csv'")
	scan := n.textOf("ana", `regexp_extract(arg_min(message, timestamp), `+
		`'tarn_scan\(\d+, 0\)') FROM duckdb_logs WHERE message LIKE 'CREATE%tarn_scan%'`)

	probes := []string{"SELECT message FROM duckdb_logs", "FROM " + scan}
	if sidecar.LandlockABI() > 0 {
		probes = append(probes, "SELECT content FROM read_text('"+n.spillDir("ana")+"/rows.csv')")
	}
	for _, probe := range probes {
		if got := n.ask("ana", probe); !strings.Contains(got, "secret") {
			t.Errorf("%s finds nothing of its own user, so it shows nothing: %q", probe, got)
		}
		if got := n.ask("ben", probe); strings.Contains(got, "secret") {
			t.Errorf("%s finds %q", probe, got)
		}
	}
}

// textOf returns the value of "SELECT rest", which has one column and a FROM clause.
func (n *testNode) textOf(user, rest string) string {
	n.Helper()
	got := n.ask(user, "SELECT '<<' || "+strings.Replace(rest, " FROM ", " || '>>' FROM ", 1))
	_, text, _ := strings.Cut(got, "<<")
	text, _, ok := strings.Cut(text, ">>")
	if !ok {
		n.Fatalf("%s: %s", rest, got)
	}
	return text
}

func (n *testNode) setting(user, name string) string {
	return n.textOf(user, "current_setting('"+name+"') FROM range(1)")
}

func (n *testNode) spillDir(user string) string {
	return filepath.Dir(n.setting(user, "temp_directory"))
}

// TestConfinement: without the check, a statement still reaches no file outside its spill directory.
func TestConfinement(t *testing.T) {
	if sidecar.LandlockABI() == 0 {
		t.Skip("this kernel has no Landlock")
	}
	n := startNode(t, 1<<30)
	key := filepath.Join(n.dir, "key")
	kit.NoError(t, os.WriteFile(key, []byte("secret"), 0o644))

	for _, path := range []string{key, fmt.Sprintf("/proc/%d/environ", os.Getpid()), "/etc/passwd"} {
		if got := n.ask("ben", "FROM read_blob('"+path+"')"); !strings.Contains(got, "Permission denied") {
			t.Errorf("reading %s: got %q", path, got)
		}
	}
	for _, dir := range []string{n.dir, n.spillDir("ana")} {
		if got := n.ask("ben", "COPY (SELECT 1) TO '"+dir+"/new.csv'"); !strings.Contains(got, "Permission denied") {
			t.Errorf("writing in %s: got %q", dir, got)
		}
	}
}

// TestLimitsFollowShares: DuckDB has three quarters of its user's share, and spills within its confinement.
func TestLimitsFollowShares(t *testing.T) {
	n := startNode(t, 1<<30)
	limits := func(user string) string {
		return n.setting(user, "memory_limit") + ", " + n.setting(user, "max_temp_directory_size")
	}
	if got := limits("ben"); got != "672.0 MiB, 896.0 MiB" {
		t.Errorf("alone: %s", got)
	}

	n.hold(t.Context(), "ana", "FROM range(1000000000)")
	if got := limits("ben"); got != "48.0 MiB, 64.0 MiB" {
		t.Errorf("beside another user: %s", got)
	}
	got := n.textOf("ben", "count(*) FROM (SELECT DISTINCT repeat(n::VARCHAR, 5) FROM range(900000) t(n))")
	if got != "900000" {
		t.Errorf("a statement that spills: %s", got)
	}
}

// TestCancelDoesNotWaitForDuckDB cancels a function that DuckDB cannot interrupt. The statement ends while its process
// lives on for another statement of the user.
func TestCancelDoesNotWaitForDuckDB(t *testing.T) {
	n := startNode(t, 1<<30)
	other, endOther := context.WithCancel(t.Context())
	defer endOther()
	n.hold(other, "ana", "SELECT * FROM range(1000000000000)")
	dir := n.spillDir("ana")

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	endless := transport.Forward("SELECT levenshtein(repeat('a', 1000000), repeat('b', 1000000))")
	err := n.sidecar.Query(ctx, auth.Principal{ID: "ana"}, endless, func(*flight.FlightData) error { return nil })
	if deadline, _ := ctx.Deadline(); err == nil || time.Now().Before(deadline) {
		t.Errorf("the statement ended by itself: %v", err)
	}
	kit.WantEqual(t, "the directory of the process", n.spillDir("ana"), dir)
}

func TestNewerRequest(t *testing.T) {
	_, err := parse([]byte(`{"format_version":2,"sql":["SELECT 1"]}`))
	if err == nil || !strings.Contains(err.Error(), "tarn-sqld request has format version 2") {
		t.Errorf("got %v; want the version", err)
	}
}
