package e2e

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestEngineCases runs each query in the node's engine, and with an additional reverse() in tarn-sqld. Both must give the wanted
// rows or SQLSTATE, and the same names and types.
func TestEngineCases(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	n.Tarn("table", "create", "t", "--schema", "id INTEGER, a INTEGER, tiny TINYINT, big BIGINT, r FLOAT, d DECIMAL(10,2), s VARCHAR, day DATE, ts TIMESTAMP, "+
		"z TIMESTAMPTZ('Europe/Berlin'), n TIMESTAMPTZ_NS, j JSON, device STRUCT(os VARCHAR, mobile BOOLEAN, screen STRUCT(width INTEGER))")
	n.Tarn("query", `INSERT INTO t SELECT i, 42, 100, 9223372036854775807, 0.1, 1.26, ['a_b', 'a\xb'][i], DATE '2011-12-09',
		['2023-12-31 23:00:00', 'infinity'][i]::TIMESTAMP, TIMESTAMPTZ '2023-12-31 23:30:00Z', ('2024-01-01 00:00:00.00000000' || i || 'Z')::TIMESTAMPTZ_NS,
		['{"a": 1.50, "b": {"c": ["x"]}, "a": 2}', 'null'][i], if(i = 1, {'os': 'linux', 'mobile': true, 'screen': {'width': 800}}, NULL)
		FROM (VALUES (1), (2)) v(i)`)
	c := n.Dial()

	for _, test := range []struct {
		zone, items, rest string // rest follows WHERE
		values            []any
		want, columns     string
	}{
		{"", "year(z), hour(z)", "id = 1", nil, "[[2023 23]]", `"year"(z) BIGINT, "hour"(z) BIGINT`},
		{"Europe/Berlin", "year(z), z::VARCHAR, z", "id = 1", nil, `[[2024 "2024-01-01 00:30:00+01" 2023-12-31 23:30:00]]`, ""},
		{"Asia/Tokyo", "id", "z = '2024-01-01 08:30:00' AND z > ts", nil, "[[1]]", ""},
		{"", "s", `s LIKE 'a\_b'`, nil, `[["a\\xb"]]`, ""},
		{"", "s", `s LIKE 'a\_b' ESCAPE '\'`, nil, `[["a_b"]]`, ""},
		{"", "sum(big), count(*), sum(a > 1)", "true", nil, "[[18446744073709551614 2 2]]", "sum(big) DECIMAL(38,0), count_star() BIGINT, sum((a > 1)) DECIMAL(38,0)"},
		{"", "a * 7, a, A, NULL", "id = 1", nil, "[[294 42 42 ∅]]", "(a * 7) INTEGER, a INTEGER, a_2 INTEGER, NULL VARCHAR"},
		{"", "NULL::DECIMAL(2,2) - big AS x, d * NULL::INT AS y, -NULL::DECIMAL(2,2) AS z, d + NULL AS w", "id = 1", nil, "[[∅ ∅ ∅ ∅]]",
			"x DECIMAL(22,2), y DECIMAL(18,2), z DECIMAL(2,2), w VARCHAR"},
		{"", "X'41', TIMESTAMP '2024-01-01 01:00:00+02:00'", "id = 1", nil, "[[x41 2023-12-31 23:00:00]]", ""},
		{"", "id", "ts = '2024-01-01 01:00:00+02:00'", nil, "[[1]]", ""},
		{"", "count(*)", "day >= '2011-12-09 10:00:00'", nil, "[[2]]", ""},
		{"", "id", "id = ?", []any{1.4}, "[]", ""},
		{"", "$1, tiny + $1 AS sum", "id = 1 LIMIT $2", []any{int64(100), int64(1)}, "[[100 200]]", "$1 BIGINT, sum BIGINT"},
		{"", "count(*)", "z > $1", []any{time.Date(2023, 12, 31, 23, 29, 0, 0, time.UTC)}, "[[2]]", ""},
		{"", "r = 0.1, r = 0.1e0, d = '1.255'", "id = 1", nil, "[[true false true]]", ""},
		{"", "count(DISTINCT n), max(year(n))", "true", nil, "[[2 2024]]", ""},
		{"", "id", "n > '2024-01-01 00:00:00.000000001'", nil, "[[2]]", ""},
		{"Europe/Berlin", "id", "n > TIMESTAMP '2024-01-01 01:00' AND n < TIMESTAMP_S '2024-01-01 01:00:01'", nil, "[[1] [2]]", ""},
		{"America/New_York", "n < DATE '2024-01-01', n > ts", "id = 1", nil, "[[true false]]", ""},
		{"Asia/Tokyo", "coalesce(ts, n)::VARCHAR, day::TIMESTAMPTZ_NS::VARCHAR", "id = 1", nil, `[["2023-12-31 23:00:00+09" "2011-12-09 00:00:00+09"]]`, ""},
		{"Europe/Berlin", "id", "ts < TIMESTAMPTZ '2023-12-31 22:00:00.000000001Z'", nil, "[[1]]", ""},
		{"Europe/Berlin", "id", "n = TIMESTAMP '2024-01-01 01:00:00.000000001'", nil, "[[1]]", ""},
		{"", "ts::TIME = $1, ts::TIME BETWEEN '22:00' AND $1", "id = 1", []any{"23:00:00.0000001"}, "[[false true]]", ""},
		{"America/Vancouver", "hour(TIMESTAMPTZ '2026-12-26 12:00Z')", "id = 1", nil, "[[5]]", ""},
		{"pst", "hour(z), z", "id = 1", nil, "[[15 2023-12-31 23:30:00]]", ""},
		{"Asia/Tokyo", "count(*) FILTER (id = 1), current_date = now()::DATE", "z BETWEEN now() - INTERVAL 100 YEAR AND CURRENT_TIMESTAMP", nil, "[[1 true]]", ""},
		{"Europe/Berlin", "date_trunc('month', z)::VARCHAR, round(avg(d), 1)", "true GROUP BY 1", nil, `[["2024-01-01 00:00:00+01" 1.3]]`, ""},
		{"", "Current_Date", "false", nil, "[]", "Current_Date DATE"},
		{"", strings.Repeat("time_bucket(INTERVAL 1 DAY, ", 40) + "z" + strings.Repeat(")", 40) + " AS b", "id = 1", nil, "[[2023-12-31 00:00:00]]", ""},
		{"", "year(ts)", "id = 2", nil, "[[∅]]", ""},
		{"", "a AS b, sum(a) AS a", "true GROUP BY b HAVING a = 42", nil, "[[42 84]]", ""},
		{"", "id + 1 AS x, x * 2 AS y", "x > 2", nil, "[[3 6]]", ""},
		{"", "-id AS id", "true ORDER BY t.id", nil, "[[-1] [-2]]", ""},
		{"", "id", "has_token(s, 'XB')", nil, "[[2]]", ""},
		{"", "sum(big + 1)", "big + 1 > 0", nil, "[[18446744073709551616]]", ""},
		{"", "j ->> 'a', json_extract_string(j, '$.b.c[0]'), j->>'b'", "true", nil, `[["1.5" "x" "{\"c\":[\"x\"]}"] [∅ ∅ ∅]]`, ""},
		{"", "pg_json_get_text(j, 'a'), pg_json_get_text(pg_json_get(j, 'b'), 'c')", "true", nil, `[["2" "[\"x\"]"] [∅ ∅]]`, ""},
		{"", "id", "id = 1 AND j->>'b'->>'c' LIKE '%x%'", nil, "[[1]]", ""},
		{"", "s ->> 'a'", "true", nil, "22023", ""},
		{"", "s::JSON ->> 'a'", "true", nil, "22P02", ""},
		{"", "device.OS, t.device.mobile, device.screen.width + 1", "true", nil, `[["linux" true 801] [∅ ∅ ∅]]`, ""},
		{"", "device.os, count(*)", "device.mobile GROUP BY ALL", nil, `[["linux" 1]]`, ""},
		{"", "pg_round(id + 0.5e0), pg_round(d * 2), pg_round(r * 5)", "true", nil, "[[2 3 0] [2 3 0]]", ""},
		{"Europe/Berlin", "pg_date_trunc('hour', z + INTERVAL 7201 HOUR)::VARCHAR AS h", "id = 1", nil, `[["2024-10-27 02:00:00+02"]]`, ""},
		{"", "a // (id - 1)", "true", nil, "22012", ""},
		{"", "to_timestamp(big)", "true", nil, "22003", ""},
		{"", "tiny + tiny", "true", nil, "22003", ""},
		{"", "big::INTEGER", "true", nil, "22003", ""},
		{"", "big::INTEGER = 2", "true", nil, "22003", ""},
		{"", "big::INTEGER >= -2.55", "true", nil, "22003", ""},
		{"", "big::INTEGER + 1 > 3", "true", nil, "22003", ""},
		{"", "id", "big::INTEGER >= 2", nil, "22003", ""},
		{"", "count(*)", "NOT big::INTEGER < 2", nil, "22003", ""},
		{"", "big + (CASE WHEN id > 5 THEN d END)::DECIMAL(38,30)", "true", nil, "22003", ""},
		{"", "(CASE WHEN id = 1 THEN '1e2.' END)::INTEGER", "id = 1", nil, "[[100]]", ""},
		{"", "a::DECIMAL(2,1)", "true", nil, "22003", ""},
		{"", "a % (id - 1)", "true", nil, "22012", ""},
		{"", "s::INTEGER", "true", nil, "22P02", ""},
		{"", "id", "day = '2024-02-30'", nil, "22P02", ""},
	} {
		ctx := client.WithTimeZone(t.Context(), test.zone)
		query := "SELECT " + test.items + " FROM t WHERE " + test.rest
		if plan, _ := rowsAndColumns(ctx, c, "EXPLAIN "+query, test.values); !strings.Contains(plan, "the node's engine runs") {
			t.Errorf("%s is not planned in the engine: %s", query, plan)
		}

		got, columns := rowsAndColumns(ctx, c, query, test.values)
		if got != test.want || test.columns != "" && columns != test.columns {
			t.Errorf("%s: got %s as %s; want %s as %s", query, got, columns, test.want, test.columns)
		}

		forced := "SELECT " + test.items + " FROM t WHERE reverse('') = '' AND " + test.rest
		if inDuckDB, duckColumns := rowsAndColumns(ctx, c, forced, test.values); inDuckDB != got || duckColumns != columns {
			t.Errorf("%s: got %s as %s; the engine gives %s as %s", forced, inDuckDB, duckColumns, got, columns)
		}
	}
}

// rowsAndColumns returns a query's rows, and its names and types, as text. For an error it returns the SQLSTATE or the message.
func rowsAndColumns(ctx context.Context, c *client.Client, query string, values []any) (rows, columns string) {
	failure := func(err error) (string, string) { return cmp.Or(string(fault.FromError(err).State), err.Error()), "" }
	r, err := c.SQL(ctx, query, values...)
	if err != nil {
		return failure(err)
	}

	var fields []string
	for _, f := range r.Schema().Fields() {
		fields = append(fields, f.Name+" "+schema.TypeText(f.Type))
	}
	all := []cells{}
	for b, err := range r.Batches() {
		if err != nil {
			return failure(err)
		}
		all = appendRows(all, b)
	}
	return fmt.Sprint(all), strings.Join(fields, ", ")
}

// TestLargeGroupsSpill runs a query that exceeds the engine's memory limit. As SQL, it is run again in tarn-sqld.
func TestLargeGroupsSpill(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--memory-limit", "128MiB")
	n.Tarn("query", "CREATE TABLE t AS SELECT i, md5(i::VARCHAR) AS s FROM range(600000) r(i)")
	const query = "SELECT min(i), count(*) FROM t GROUP BY substr(s, 2), i + 1 ORDER BY 1 DESC LIMIT 1"
	c := n.Dial()

	q, err := sql.Parse(query)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := textRows(c.Scan(t.Context(), q)); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("in the engine: got %v; want LIMIT_EXCEEDED", err)
	}
	if got, _ := rowsAndColumns(t.Context(), c, query, nil); got != "[[599999 1]]" {
		t.Errorf("got %s; want [[599999 1]]", got)
	}

	other, err := flight.NewClientWithMiddleware(n.Addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	info, err := other.GetFlightInfo(t.Context(), &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: []byte(query)})
	if err != nil {
		t.Fatal(err)
	}
	stream, err := other.DoGet(t.Context(), info.Endpoint[0].Ticket)
	for err == nil {
		_, err = stream.Recv()
	}
	if err != io.EOF {
		t.Errorf("with a ticket: %v", err)
	}
}
