package lake

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// countingConn counts the bytes that a client receives.
type countingConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

// eventRows defines the table events. noise cannot be compressed.
const eventRows = `SELECT i AS id, TIMESTAMP '2023-12-31 23:50:00' + to_seconds(i // 4) AS ts, hash(i) AS noise,
	timezone('UTC', ts) AS tz, ts::TIMESTAMP_MS AS ms, nullif(i, 7)::INTEGER AS n, i / 10 AS f, f::FLOAT AS single,
	i = 5 AS flag, i // 200000 AS half FROM range(400000) t(i)`

// eventLake is an engine with two connections to a node that has the table events.
type eventLake struct {
	*Engine
	t        *testing.T
	received [2]atomic.Int64
}

func newEventLake(t *testing.T) *eventLake {
	node := testnode.Start(t, daemon.Config{})
	l := &eventLake{t: t}
	dial := func(i int) *rpc.Client {
		return testnode.Dial(
			t, node.Addr(), rpc.WithConnection(countingConn{kit.Must(node.Connect()), &l.received[i]}),
		)
	}
	l.Engine = New(openDB(t), dial(0), dial(1))

	kit.Must(node.Client.SQL(t.Context(), `CREATE TABLE events (id BIGINT, ts TIMESTAMP, noise UBIGINT, tz TIMESTAMPTZ,
		ms TIMESTAMP_MS, n INTEGER, f DOUBLE, single FLOAT, flag BOOLEAN, half BIGINT) PARTITION BY (half)`))
	answer := kit.Must(l.Query(t.Context(), transport.Forward(eventRows)))
	defer answer.Close()
	parts := make([][]arrow.Array, answer.Schema().NumFields())
	for batch, err := answer.Next(); err != io.EOF; batch, err = answer.Next() {
		kit.NoError(t, err)
		defer batch.Release()
		for i, column := range batch.Columns() {
			parts[i] = append(parts[i], column)
		}
	}

	var columns []arrow.Array
	for _, column := range parts {
		columns = append(columns, kit.Must(array.Concatenate(column, memory.DefaultAllocator)))
	}
	kit.Must(node.Client.Append(t.Context(), "events", array.NewRecordBatch(answer.Schema(), columns, -1)))
	return l
}

// text returns the result of a query, in a time zone with an offset. Its parameter is 100.
func (l *eventLake) text(query string) string {
	request := transport.Forward(query)
	request.TimeZone = "Atlantic/Azores"
	if strings.Contains(query, "$1") {
		request.Parameters = wire.Parameters{parameter(l.t, arrow.PrimitiveTypes.Int32, "100")}
	}
	answer, err := l.Query(l.t.Context(), request)
	if err != nil {
		l.t.Errorf("%.200s: %v", query, err)
		return ""
	}
	defer answer.Close()

	var text strings.Builder
	for batch, err := answer.Next(); err != io.EOF; batch, err = answer.Next() {
		if err != nil {
			l.t.Errorf("%.200s: %v", query, err)
			break
		}
		for row := range int(batch.NumRows()) {
			for _, column := range batch.Columns() {
				fmt.Fprintln(&text, column.ValueStr(row))
			}
		}
		batch.Release()
	}
	return text.String()
}

// check compares a query with DuckDB's result on its own rows, and returns the bytes that the node has sent.
func (l *eventLake) check(query string) (bytes int64) {
	want := l.text("WITH events AS (" + eventRows + ") FROM (" + query + ")")
	before := l.received[0].Load()
	if got := l.text(query); got != want {
		l.t.Errorf("%.200s: got %.100q; want %.100q", query, got, want)
	}
	return l.received[0].Load() - before
}

// noiseBytes is the size of the column noise.
const noiseBytes = 8 * 400_000

func TestScans(t *testing.T) {
	t.Parallel()
	l := newEventLake(t)
	run := func(name string, check func()) {
		t.Run(name, func(t *testing.T) {
			l.t = t
			check()
		})
	}
	run("filters", l.checkFilters)
	run("top-N", l.checkTopN)
	run("concurrent lookups", l.checkConcurrentLookups)
	run("late join keys", l.checkLateKeys)
	run("scan order", l.checkScanOrder)
	run("streams", l.checkStreams)
}

// checkFilters: a condition filters the scan, although another has a function that the nodes lack.
func (l *eventLake) checkFilters() {
	long := "0"
	for i := range duck.MaxListLength {
		long += fmt.Sprint(", ", 3*i)
	}
	for _, condition := range []string{
		"id < $1", "f <= 0.3", "single = 0.1", "flag", "flag = true", "n IS NULL", "n < 5::BIGINT", "year(ts) = 2023",
		"tz = '2023-12-31 22:55:00'", "tz IN ('2024-01-01 00:00:00Z', '2024-01-01 00:00:00')",
		"month(tz) = 12", "tz::DATE = '2023-12-31'", "date_trunc('day', ts) = '2023-12-31'",
		"ms < TIMESTAMP '2023-12-31 23:50:01.0001'", "id = ANY ([1, 2, NULL])", "id IN (" + long + ")",
		"pg_year_part(ts) = 2023", "pg_year_part(tz) BETWEEN 2000 AND 2023",
		"date_trunc('hour', tz) = '2024-01-01 01:00Z'", "date_trunc('year', tz) < '2024-01-01'",
		"tz < date_trunc('day', now()) - (date_trunc('day', now()) - TIMESTAMPTZ '2024-01-01')",
	} {
		query := "SELECT noise FROM events WHERE xor(noise, 1) > 0 AND " + condition + " ORDER BY 1"
		if bytes := l.check(query); bytes > noiseBytes/3 {
			l.t.Errorf("%.100s: the node has sent %d bytes", condition, bytes)
		}
	}
}

func (l *eventLake) checkTopN() {
	const some = "SELECT noise FROM events WHERE xor(id, 1) % 3 = 0 "
	for query, stopsEarly := range map[string]bool{
		some + "ORDER BY ts DESC, id DESC LIMIT 100":                                   true,
		some + "AND id < 300000 ORDER BY f DESC LIMIT $1 OFFSET 500":                   true,
		some + "ORDER BY n DESC NULLS FIRST LIMIT 3":                                   true,
		some + "AND xor(id, 1) % 1000 = 0 ORDER BY tz, id LIMIT 10":                    true,
		"SELECT max(noise) FROM (" + some + "ORDER BY id LIMIT 5)":                     true,
		"WITH e AS (FROM events WHERE xor(id, 1) % 3 = 0) FROM e ORDER BY 1 LIMIT 5":   true,
		some + "AND xor(id, 1) < 50 ORDER BY id DESC LIMIT 100":                        false,
		some + "ORDER BY id DESC, unnest(if(id < 50, [1], [])) LIMIT 3":                false,
		some + "AND random() < 2 ORDER BY id LIMIT 5":                                  false,
		"SELECT noise, -id AS id FROM events WHERE xor(n, 1) > 0 ORDER BY id LIMIT 5":  false,
		"SELECT max(noise) OVER () FROM events WHERE xor(n, 1) > 0 ORDER BY n LIMIT 5": false,
	} {
		if bytes := l.check(query); stopsEarly != (bytes < noiseBytes*2/3) {
			l.t.Errorf("%s: the node has sent %d bytes", query, bytes)
		}
	}
	if plan := l.text("EXPLAIN ANALYZE " + some + "ORDER BY id LIMIT 5"); !strings.Contains(plan, "needs only id <=") {
		l.t.Errorf("the plan lacks the cutoff: %s", plan)
	}
}

// checkConcurrentLookups: a statement keeps its filter beside others, also if they plan slowly.
func (l *eventLake) checkConcurrentLookups() {
	before := l.received[0].Load()
	var clients sync.WaitGroup
	for i := range 64 {
		clients.Go(func() {
			query := fmt.Sprintf(
				"SELECT noise = hash(%d::BIGINT) AND len(range(30000)) > 0 FROM events WHERE id = %[1]d", i,
			)
			if got := l.text(query); got != "true\n" {
				l.t.Errorf("%s: got %q", query, got)
			}
		})
	}
	clients.Wait()
	if bytes := l.received[0].Load() - before; bytes > noiseBytes/3 {
		l.t.Errorf("the node has sent %d bytes for the lookups", bytes)
	}
}

// checkLateKeys: the keys of a small table filter a large one, even if DuckDB reads the large one first.
func (l *eventLake) checkLateKeys() {
	kit.Must(l.node.SQL(l.t.Context(), "CREATE TABLE few (id BIGINT, k BIGINT)"))
	kit.Must(l.node.SQL(l.t.Context(), "INSERT INTO few VALUES (1, 1), (2, 2), (3, 3)"))
	for _, query := range []string{
		"WITH e AS MATERIALIZED (SELECT id, bit_xor(noise) FROM events GROUP BY 1) FROM e JOIN few USING (id) " +
			"WHERE k = 1",
		"FROM (SELECT id, bit_xor(noise) FROM events GROUP BY 1) NATURAL JOIN (SELECT DISTINCT id FROM few " +
			"WHERE k = 1)",
	} {
		if bytes := l.check(query); bytes > noiseBytes/3 {
			l.t.Errorf("%s: the node has sent %d bytes", query, bytes)
		}
	}
}

// checkScanOrder: a scan gets its join keys although DuckDB runs it before the scans that have them. They come from a
// table of a similar size, a chain of joins, a fragment, and a larger table.
func (l *eventLake) checkScanOrder() {
	const first = "WITH e AS MATERIALIZED (SELECT id, bit_xor(noise) AS x FROM events WHERE id > 0 GROUP BY 1) " +
		"SELECT bit_xor(x) FROM e "
	for _, join := range []string{
		"JOIN events a USING (id) WHERE a.f < 4000",
		"JOIN events a USING (id) JOIN events b ON a.n = b.n WHERE a.f < 30000 AND b.flag",
		"JOIN (SELECT max(id) AS id FROM events GROUP BY half) USING (id)",
		"JOIN events a USING (id) JOIN events b ON a.n = b.n WHERE b.flag",
	} {
		if bytes := l.check(first + join); bytes > noiseBytes*2/3 {
			l.t.Errorf("%s: the node has sent %d bytes", join, bytes)
		}
	}
}

// checkStreams: a large scan uses both connections, and keeps the order of its rows where DuckDB does.
func (l *eventLake) checkStreams() {
	const ordered = "SELECT noise FROM events WHERE xor(id, 1) % 1000 = 0"
	want := l.text(ordered)
	l.streamRows = 1000
	kit.WantEqual(l.t, "the rows of two streams", l.text(ordered), want)

	before := l.received[1].Load()
	first := l.check("SELECT bit_xor(noise), count(*) FROM events WHERE id > 5")
	if second := l.received[1].Load() - before; min(first, second) < noiseBytes/3 {
		l.t.Errorf("the streams have sent %d and %d bytes", first, second)
	}
	l.check("SELECT count(*) FROM (" + ordered + " LIMIT 3)")
}
