package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// hostileLimit is the most memory that a node with --memory-limit 512MiB may ever have.
const hostileLimit = 640 << 20

// repeated returns "n+1, n+2, …" for the pattern "n+%d".
func repeated(pattern string, count int) string {
	list := make([]string, count)
	for i := range list {
		list[i] = fmt.Sprintf(pattern, i+1)
	}
	return strings.Join(list, ", ")
}

// startWide starts a node with the table wide: 70,000 rows, more than a block, with a number n and a
// text s.
func startWide(t *testing.T) *testproc.Node {
	n := testproc.Start(t, "--memory-limit", "512MiB")
	var rows strings.Builder
	rows.WriteString("n,s\n")
	for i := range 70_000 {
		fmt.Fprintf(&rows, "%d,text %d of many\n", i, i*7919%70_000)
	}
	if r := n.TryInput(rows.String(), "ingest", "wide", "-", "--format", "csv", "--create"); r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	return n
}

// TestHostileQueries runs queries that would need gigabytes if nobody counted them. Each gets an
// answer or a clear error, and the node stays within its memory.
func TestHostileQueries(t *testing.T) {
	t.Parallel()
	n := startWide(t)
	c := n.Dial()
	for i, query := range []string{
		`SELECT n FROM wide ORDER BY ` + repeated("n+%d", 9000) + ` LIMIT 1`,
		`SELECT n FROM wide ORDER BY ` + repeated("n+%d", 1000) + ` LIMIT 1`,
		`SELECT n FROM wide ORDER BY ` + repeated("n+%d", 1000),
		`SELECT count(*) FROM wide GROUP BY ` + repeated("n+%d", 1000),
		`SELECT n, ` + repeated("sum(n+%d)", 2000) + ` FROM wide GROUP BY n`,
		`SELECT n, ` + repeated("count(DISTINCT n+%d)", 1000) + ` FROM wide GROUP BY n`,
		`SELECT n % 1000, ` + repeated("max(n+%d)", 2000) + ` FROM wide GROUP BY n % 1000`,
		`SELECT ` + repeated("n+%d", 9000) + ` FROM wide LIMIT 2000`,
		`SELECT ` + repeated("upper(s) AS c%d", 500) + ` FROM wide WHERE n < 20000`,
		`SELECT ` + strings.Repeat("coalesce(upper(s), ", 150) + "s" + strings.Repeat(")", 150) + ` FROM wide LIMIT 1`,
		`SELECT ` + strings.Repeat("n + ", 150) + `n AS x FROM wide ORDER BY x` + strings.Repeat(", x", 20_000) +
			` LIMIT 1`,
	} {
		if testing.Short() && !slices.Contains([]int{0, 4, 9}, i) { // too many keys, too much memory, deep nesting
			continue
		}
		err := readAll(t.Context(), c, query)
		if err != nil && !fault.IsCode(err, fault.LimitExceeded) {
			t.Errorf("%.70s: %.300v; want an answer or LIMIT_EXCEEDED", query, err)
		}
		t.Logf("peak %d MiB after %.70s: %.100v", n.PeakBytes()>>20, query, err)
	}
	if peak := n.PeakBytes(); peak > hostileLimit {
		t.Errorf("the node had %d MiB; want at most %d", peak>>20, hostileLimit>>20)
	}
	n.WantQuery("SELECT count(*) FROM wide", "70000")
}

func readAll(ctx context.Context, c *rpc.Client, query string) error {
	r, err := c.SQL(ctx, query)
	if err != nil {
		return err
	}
	for _, err := range r.Batches() {
		if err != nil {
			return err
		}
	}
	return nil
}

// TestPausedReaders lets clients ask for everything and read nothing. Others still get the memory
// that they need.
func TestPausedReaders(t *testing.T) {
	t.Parallel()
	n := startWide(t)
	for range 60 {
		fc, err := flight.NewClientWithMiddleware(
			n.Addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()),
		)
		if err != nil {
			t.Fatal(err)
		}
		defer fc.Close()
		stream, err := fc.DoGet(t.Context(), &flight.Ticket{
			Ticket: []byte("SELECT " + repeated("s AS c%d", 20) + " FROM wide"),
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err != nil && !fault.IsCode(err, fault.LimitExceeded) {
			t.Fatal(err)
		}
	}
	n.WantQuery("SELECT s, count(*) FROM wide GROUP BY s ORDER BY s LIMIT 1", "text 0 of many,1")
	if peak := n.PeakBytes(); peak > hostileLimit {
		t.Errorf("the node had %d MiB; want at most %d", peak>>20, hostileLimit>>20)
	}
}

// TestSmallQueriesPass starts many large queries, of which one would take minutes for all. count(*) is
// answered before any of them has ended.
func TestSmallQueriesPass(t *testing.T) {
	t.Parallel()
	n := startWide(t)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	var ended atomic.Int32
	c := n.Dial()
	large := kit.Size[int32](40, 200)
	small := kit.Size(3, 20)
	for range large {
		running.Go(func() {
			err := readAll(ctx, c,
				`SELECT `+repeated("sum(n %% (%d + 1) + length(s))", 1000)+` FROM wide GROUP BY n % 5`)
			ended.Add(1)
			if err != nil && !errors.Is(err, context.Canceled) {
				t.Errorf("a large query: %v", err)
			}
		})
	}
	for range small {
		n.WantQuery("SELECT count(*) FROM wide", "70000")
	}
	if got := ended.Load(); got > large/2 {
		t.Errorf("%d of %d large queries had ended before %d small ones; want them to be running", got, large, small)
	}
	cancel()
	running.Wait()
}
