package e2e

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// The table of TestSpill has the rows (i, k, s) for all i below its row count n. k is a permutation of i, and s is a
// text that starts with k.
const (
	spillRowBytes = 8 + 8 + 240
	spillTable    = "CREATE TABLE t AS SELECT i, k, lpad(k::VARCHAR, 16, '0') || repeat(md5(k::VARCHAR), " +
		"7) AS s FROM (SELECT i, i * %d %% %d AS k FROM range(%[2]d) r(i))"
	spillLimit = 256 << 20 // the memory limit, at full size
	spillStep  = 1_000_003 // a prime, so that no k repeats
)

// spillQuery is a query whose intermediate result has all rows. Its result has two BIGINT columns, and may have others
// after them.
type spillQuery struct {
	name, sql string
	rows      func(n int64) int64
	isRight   func(n, row, a, b int64) bool
}

var spillQueries = []spillQuery{
	{
		"sort", "SELECT i, k, s FROM t ORDER BY s",
		func(n int64) int64 { return n },
		func(n, row, i, k int64) bool { return k == row && k == i*spillStep%n },
	},
	{
		"group", "SELECT min(k), count(*) FROM t GROUP BY s ORDER BY 1 DESC LIMIT 1000",
		func(int64) int64 { return 1000 },
		func(n, row, k, count int64) bool { return k == n-1-row && count == 1 },
	},
	{
		"join", "SELECT count(*), sum(a.i + b.k)::BIGINT FROM t a JOIN t b ON a.s = b.s",
		func(int64) int64 { return 1 },
		func(n, _, count, sum int64) bool { return count == n && sum == n*(n-1) },
	},
}

// TestSpill runs a sort, a group and a join over more rows than fit in memory, on Flight and on the PostgreSQL port.
// TARN_SPILL_MIB sets the size of the rows; with it, the memory limit is 256 MiB.
func TestSpill(t *testing.T) {
	t.Parallel()
	s := startSpilling(t)
	for i, q := range spillQueries[:kit.Size(1, len(spillQueries))] {
		for j, port := range s.ports() {
			if !s.isFull && i%2 != j {
				continue
			}
			t.Run(q.name+" on "+port.name, func(t *testing.T) {
				if err := s.check(t.Context(), port, q); err != nil {
					t.Error(err)
				}
				s.wantNoFiles(t)
			})
		}
	}
	s.wantBounded(t)

	kills := []struct {
		name string
		kill func(cancel func())
	}{
		{"the client cancels", func(cancel func()) { cancel() }},
		{"tarn-sqld is killed", func(func()) { s.killSQLD() }},
		{"the node is killed", func(func()) { s.Restart() }},
	}
	for i, k := range kills {
		for j, q := range spillQueries {
			if port := s.ports()[(j+1)%2]; s.isFull || i == j {
				t.Run(k.name+" during the "+q.name+" on "+port.name, func(t *testing.T) {
					s.interrupt(t, port, q, k.kill)
				})
			}
		}
	}
}

// TestSpillOfEncryptedLake expects that rows are spilled only to a directory that the operator declares encrypted.
func TestSpillOfEncryptedLake(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "master.key")
	if out, err := exec.Command(testproc.Tarn, "key", "generate", key).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	const query = "SELECT count(DISTINCT s) FROM (SELECT repeat(md5(i::VARCHAR), 7) AS s FROM range(400000) r(i))"
	flags := []string{"--sqld", testproc.SQLD, "--memory-limit", "64MiB", "--master-key", key}
	if r := testproc.Start(t, flags...).Try("query", query); !strings.Contains(r.Stderr, "--encrypted-temp-dir") {
		t.Errorf("without an encrypted directory: %+v", r)
	}
	out := testproc.Start(t, append(flags, "--encrypted-temp-dir", t.TempDir())...).Tarn("query", query)
	if !strings.Contains(out, "400000") {
		t.Errorf("with an encrypted directory: %s", out)
	}
}

// spilling is a node with a table that exceeds its memory limits.
type spilling struct {
	*testproc.Node
	isFull     bool
	rows       int64
	limitBytes int64 // of the node, and of tarn-sqld
}

func startSpilling(t *testing.T) *spilling {
	s := &spilling{isFull: os.Getenv("TARN_SPILL_MIB") != "", limitBytes: 64 << 20}
	s.rows = int64(envInt(t, "TARN_SPILL_MIB", 64)) << 20 / spillRowBytes
	if s.isFull {
		s.limitBytes = spillLimit
	}

	s.Node = testproc.Start(t,
		"--sqld", testproc.SQLD, "--postgres", "127.0.0.1:0",
		"--memory-limit", fmt.Sprintf("%dMiB", s.limitBytes>>20),
	)
	s.Tarn("query", fmt.Sprintf(spillTable, spillStep, s.rows))
	return s
}

// spillPort runs a query through one protocol, and passes the first two columns of each row to row.
type spillPort struct {
	name  string
	query func(ctx context.Context, sql string, row func(a, b int64)) error
}

func (s *spilling) ports() []spillPort {
	return []spillPort{{"Flight", s.queryFlight}, {"PostgreSQL", s.queryPostgres}}
}

func (s *spilling) queryFlight(ctx context.Context, sql string, row func(a, b int64)) error {
	c, err := rpc.Dial(ctx, s.Addr)
	if err != nil {
		return err
	}
	defer c.Close()

	r, err := c.SQL(ctx, sql)
	if err != nil {
		return err
	}
	for batch, err := range r.Batches() {
		if err != nil {
			return err
		}
		for i, a := range batch.Column(0).(*array.Int64).Int64Values() {
			row(a, batch.Column(1).(*array.Int64).Value(i))
		}
	}
	return nil
}

func (s *spilling) queryPostgres(ctx context.Context, sql string, row func(a, b int64)) error {
	conn, err := pgx.Connect(ctx, "postgres://tarn@"+s.Announced("PostgreSQL")+"/tarn")
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())

	rows, err := conn.Query(ctx, sql)
	if err != nil {
		return err
	}
	var a, b int64
	_, err = pgx.ForEachRow(rows, []any{&a, &b, nil}[:len(rows.FieldDescriptions())], func() error {
		row(a, b)
		return nil
	})
	return err
}

// check runs a query, and verifies each row of its result.
func (s *spilling) check(ctx context.Context, port spillPort, q spillQuery) (wrong error) {
	rows := int64(0)
	err := port.query(ctx, q.sql, func(a, b int64) {
		if wrong == nil && !q.isRight(s.rows, rows, a, b) {
			wrong = fmt.Errorf("row %d is wrong: %d, %d", rows, a, b)
		}
		rows++
	})
	if wrong == nil && rows != q.rows(s.rows) {
		wrong = fmt.Errorf("got %d rows; want %d", rows, q.rows(s.rows))
	}
	return cmp.Or(err, wrong)
}

// interrupt calls kill as soon as a query has spilled. The query must fail, and its files must disappear.
func (s *spilling) interrupt(t *testing.T, port spillPort, q spillQuery, kill func(cancel func())) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		ended <- port.query(ctx, q.sql, func(int64, int64) { <-ctx.Done() })
	}()

	kit.Await(t, "a spill file", func() bool { return len(s.files()) > 0 || len(ended) > 0 })
	if len(ended) > 0 {
		t.Fatalf("the query ended without a spill file: %v", <-ended)
	}
	kill(cancel)
	s.wantNoFiles(t)
	cancel()
	<-ended
	s.WantQuery("SELECT count(*) FROM t a JOIN range(10) b(i) USING (i)", "10")
}

// worker returns the id of the tarn-sqld process that runs statements.
func (s *spilling) worker() int {
	for _, pid := range s.Children() {
		command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if bytes.Contains(command, []byte("--spill-dir")) {
			return pid
		}
	}
	s.T.Fatal("tarn-sqld does not run")
	return 0
}

func (s *spilling) killSQLD() {
	if err := syscall.Kill(s.worker(), syscall.SIGKILL); err != nil {
		s.T.Error(err)
	}
}

// files returns the spill files of the node.
func (s *spilling) files() (paths []string) {
	_ = filepath.WalkDir(filepath.Join(s.Dir, "sqld"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() { // files come and go
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

func (s *spilling) wantNoFiles(t *testing.T) {
	t.Helper()
	kit.Await(t, "the removal of all spill files", func() bool { return len(s.files()) == 0 })
}

// wantBounded compares the peak memory of each process with its bound in docs/operations/node.md.
func (s *spilling) wantBounded(t *testing.T) {
	node := s.PeakBytes() - testproc.MemoryBytes(t, s.PID(), "RssFile")
	worker := testproc.MemoryBytes(t, s.worker(), "VmHWM") - testproc.MemoryBytes(t, s.worker(), "RssFile")
	t.Logf("peak memory: node %d MiB, tarn-sqld %d MiB", node>>20, worker>>20)
	if node > spillLimit || worker > 2*s.limitBytes+256<<20 {
		t.Error("a process has exceeded its memory bound")
	}
}
