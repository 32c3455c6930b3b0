package rpc_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/rpc/internal/testhook"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// answer returns the version, the row count and the last row of a statement's result, or its error code.
func answer(ctx context.Context, c *rpc.Client, text string, values ...any) string {
	r, err := c.SQL(ctx, text, values...)
	if err != nil {
		return string(fault.FromError(err).Code)
	}
	var rows int64
	var last []string
	for batch, err := range r.Batches() {
		if err != nil {
			return string(fault.FromError(err).Code)
		}
		rows += batch.NumRows()
		last = nil
		for _, column := range batch.Columns() {
			last = append(last, column.ValueStr(column.Len()-1))
		}
	}
	return fmt.Sprint(r.Version(), rows, last)
}

// startLog starts a node with the ids 0 to 99,999 in the table log, and returns a client that reuses calls.
func startLog(t *testing.T) *rpc.Client {
	c := dial(t, startNode(t, t.TempDir(), "127.0.0.1:0").Addr(), rpc.WithCallReuse())
	createLog(t, c)
	if _, err := c.Append(t.Context(), "log", ids(0, 100_000)); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestConcurrentReusedCallsMatchDoGet(t *testing.T) {
	t.Parallel()
	c := startLog(t)
	plain := dial(t, c.Addr())
	var group sync.WaitGroup
	for _, zone := range []string{"UTC", "UTC", "Asia/Tokyo"} {
		group.Go(func() {
			ctx := rpc.WithTimeZone(t.Context(), zone)
			for id := range 30 {
				for _, text := range []string{
					"SELECT id, hour(to_timestamp(id)) FROM log WHERE id = $1",
					"SELECT id FROM log WHERE id < $1 * $1 * $1",
					"SELECT id FROM log WHERE id >= $1", "SELECT missing FROM log WHERE id = $1",
					"SELECT CAST(id * 9 AS TINYINT) FROM log WHERE id = $1",
				} {
					want := answer(ctx, plain, text, id)
					if got := answer(ctx, c, text, id); got != want {
						t.Errorf("%s with %d in %s: got %s; want %s", text, id, zone, got, want)
					}
				}
			}
		})
	}
	group.Wait()
}

func TestCallIsReused(t *testing.T) {
	t.Parallel()
	c := startLog(t)
	calls := map[any]bool{}
	const lookups = 300
	for id := range lookups {
		ctx, cancel := context.WithCancel(t.Context())
		got := answer(ctx, c, "SELECT id FROM log WHERE id = $1", id)
		if !strings.HasSuffix(got, fmt.Sprintf(" 1 [%d]", id)) {
			t.Fatalf("id %d: %s", id, got)
		}
		cancel()
		calls[testhook.KeepIdleCall(c)] = true
	}
	if len(calls) < 3 || len(calls) > lookups/10 {
		t.Errorf("%d lookups have used %d calls; want a few", lookups, len(calls))
	}

	ctx, cancel := context.WithCancel(t.Context())
	r, err := c.SQL(ctx, "SELECT id FROM log WHERE id = 7")
	if err != nil {
		t.Fatal(err)
	}
	cancel()
	for _, err := range r.Batches() {
		if err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
	if got := answer(t.Context(), c, "SELECT 1"); got != "0 1 [1]" {
		t.Errorf("after a canceled query: %s", got)
	}
}

// TestRepeatedStatementFollowsCatalog runs one text after each change of the name that it reads, and after a restart.
func TestRepeatedStatementFollowsCatalog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := startNode(t, dir, "127.0.0.1:0")
	c := dial(t, n.Addr(), rpc.WithCallReuse())
	expect := func(want string) {
		t.Helper()
		if got := answer(t.Context(), c, "SELECT * FROM t WHERE id = $1", 7); !strings.HasSuffix(got, want) {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	for _, step := range [][2]string{
		{"CREATE TABLE t (id INT)", "0 []"},
		{"INSERT INTO t VALUES (7)", "[7]"},
		{"ALTER TABLE t ADD note TEXT", "[7 (null)]"},
		{"ALTER TABLE t RENAME TO u", string(fault.TableNotFound)},
		{"CREATE TABLE t (note TEXT)", string(fault.ColumnNotFound)},
		{"DROP TABLE t", string(fault.TableNotFound)},
		{"ALTER TABLE u RENAME TO t", "[7 (null)]"},
	} {
		if _, err := c.SQL(t.Context(), step[0]); err != nil {
			t.Fatal(err)
		}
		expect(step[1])
	}

	testhook.KeepIdleCall(c)
	n.Close()
	startNode(t, dir, c.Addr())
	expect("[7 (null)]")
}

func TestExchangeRejectsHeadersOfDoGet(t *testing.T) {
	t.Parallel()
	conn, err := grpc.NewClient(
		startNode(t, t.TempDir(), "127.0.0.1:0").Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()),
	)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, name := range transport.DoGetHeaders {
		stream, err := flight.NewClientFromConn(conn, nil).DoExchange(
			metadata.AppendToOutgoingContext(t.Context(), name, "1"),
		)
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.Send(&flight.FlightData{AppMetadata: []byte("SELECT 1")}) // Recv has the error
		if _, err := stream.Recv(); err == nil {
			t.Errorf("the header %s was accepted", name)
		}
	}
}
