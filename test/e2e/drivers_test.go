package e2e

import (
	"context"
	"fmt"
	"math"
	"math/big"
	"net"
	"os/exec"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// Each driver runs the same steps on a table with every type, and passes all values as parameters:
//
//  1. It inserts ordinary values (id 1), low and high edge values (2, 3) and nulls (4), and reads them back.
//  2. It finds row 1 by each of its values.
//  3. It updates row 4 to the values of row 1, and row 1 to nulls.
//  4. It deletes rows 2 and 3 by all of their values, and row 1 by its id.
//
// The test then compares row 4 with literals, to catch errors that writing and reading would cancel out. "make
// test-drivers" installs the drivers.

const (
	everyType = `(id INTEGER, bo BOOLEAN, i1 TINYINT, i2 SMALLINT, i4 INTEGER,
		i8 BIGINT, u8 UBIGINT, f4 REAL, f8 DOUBLE, n DECIMAL(38,10), s VARCHAR, b BLOB,
		d DATE, t TIME, ts TIMESTAMP, tz TIMESTAMPTZ, iv INTERVAL, u UUID, j JSON, li BIGINT[], ls VARCHAR[])`
	ordinaryRow = `bo AND i1 = 1 AND i2 = 2 AND i4 = 4 AND i8 = 9007199254740993 AND u8 = 8 AND f4 = 1.5
		AND f8 = 0.1 AND n = 19.99 AND s = 'it''s \ $1 é' AND hex(b) = '00FF105C' AND d = '2024-02-29'
		AND t = '07:08:09.5' AND ts = '2024-07-01 00:30:00.123' AND epoch_ms(tz) = 1719786600123
		AND iv::VARCHAR = '2 days 03:04:05.5' AND u = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
		AND j->>'$.a[1]' = 'x' AND li::VARCHAR = '[1, NULL]' AND ls = ['a,"b"', 'NULL']`
)

// withEveryType creates the table, runs a driver, and checks the row that it leaves.
func withEveryType(t *testing.T, n *testproc.Node, table string, run func()) {
	t.Helper()
	n.Tarn("query", "CREATE TABLE "+table+everyType)
	run()
	if !t.Failed() {
		n.WantQuery("SELECT id, "+ordinaryRow+" AS equal FROM "+table, "4,true")
	}
}

func TestDriverPython(t *testing.T) {
	t.Parallel()
	python := installed(t, "TARN_PYTHON")
	n := startSQLNode(t)
	postgres := "postgresql://ana@" + net.JoinHostPort(servePostgres(t, n)) + "/lake"
	flight := "grpc://" + net.JoinHostPort(serveClients(t, n, "Arrow Flight SQL", "--flight", "127.0.0.1:0"))
	for driver, address := range map[string]string{
		"psycopg2":        postgres,
		"psycopg_text":    postgres,
		"psycopg_binary":  postgres,
		"asyncpg":         postgres,
		"sqlalchemy":      postgres,
		"adbc_postgresql": postgres,
		"adbc_flightsql":  flight,
	} {
		t.Run(driver, func(t *testing.T) {
			withEveryType(t, n, driver, func() {
				runClient(t, python, "testdata/drivers/every_type.py", driver, address)
			})
		})
	}
}

func TestDriverNode(t *testing.T) {
	t.Parallel()
	modules := installed(t, "TARN_NODE_MODULES")
	n := startSQLNode(t)
	address := "postgresql://ana@" + net.JoinHostPort(servePostgres(t, n)) + "/lake"
	withEveryType(t, n, "node", func() {
		runClient(t, "env", "TZ=Europe/Berlin", "NODE_PATH="+modules, "node", "testdata/drivers/every_type.js", address)
	})
}

func TestDriverJDBC(t *testing.T) {
	t.Parallel()
	driver := installed(t, "TARN_PGJDBC")
	java, err := exec.LookPath("java")
	if err != nil {
		t.Skip("java is not installed: apt-get install default-jdk-headless")
	}
	n := startSQLNode(t)
	address := "jdbc:postgresql://" + net.JoinHostPort(servePostgres(t, n)) + "/lake?user=ana"
	withEveryType(t, n, "jdbc", func() {
		runClient(t, java, "-Duser.timezone=GMT+02:00", "-cp", driver, "testdata/drivers/EveryType.java", address)
	})
}

func numeric(digits string) pgtype.Numeric {
	n, _ := new(big.Int).SetString(digits, 10)
	return pgtype.Numeric{Int: n, Exp: -10, Valid: true}
}

// pgxColumns has the values of rows 1 to 3.
var pgxColumns = []struct {
	name   string
	values [3]any
}{
	{"bo", [3]any{true, false, false}},
	{"i1", [3]any{int8(1), int8(math.MinInt8), int8(math.MaxInt8)}},
	{"i2", [3]any{int16(2), int16(math.MinInt16), int16(math.MaxInt16)}},
	{"i4", [3]any{int32(4), int32(math.MinInt32), int32(math.MaxInt32)}},
	{"i8", [3]any{int64(9007199254740993), int64(math.MinInt64), int64(math.MaxInt64)}},
	{"u8", [3]any{uint64(8), uint64(0), uint64(math.MaxUint64)}},
	{"f4", [3]any{float32(1.5), float32(math.Inf(-1)), float32(math.MaxFloat32)}},
	{"f8", [3]any{0.1, math.SmallestNonzeroFloat64, math.NaN()}},
	{"n", [3]any{numeric("199900000000"), numeric("-1"), numeric(strings.Repeat("9", 38))}},
	{"s", [3]any{`it's \ $1 é`, "", "{🦆}\n"}},
	{"b", [3]any{[]byte{0, 0xff, 0x10, '\\'}, []byte{}, []byte(`\x41`)}},
	{
		"d",
		[3]any{
			time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC), time.Date(-43, 3, 15, 0, 0, 0, 0, time.UTC),
			pgtype.Date{InfinityModifier: pgtype.Infinity, Valid: true},
		},
	},
	{
		"t",
		[3]any{
			pgtype.Time{Microseconds: 25689_500000, Valid: true},
			pgtype.Time{Valid: true},
			pgtype.Time{Microseconds: 86399_999999, Valid: true},
		},
	},
	{
		"ts",
		[3]any{
			time.Date(2024, 7, 1, 0, 30, 0, 123e6, time.UTC),
			pgtype.Timestamp{InfinityModifier: pgtype.NegativeInfinity, Valid: true}, time.UnixMicro(-1).UTC(),
		},
	},
	{
		"tz",
		[3]any{
			time.UnixMilli(1719786600123), time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC),
			pgtype.Timestamptz{InfinityModifier: pgtype.Infinity, Valid: true},
		},
	},
	{
		"iv",
		[3]any{
			pgtype.Interval{Days: 2, Microseconds: 11045_500000, Valid: true},
			pgtype.Interval{Months: -14, Days: 1, Microseconds: -1, Valid: true},
			time.Hour,
		},
	},
	{
		"u",
		[3]any{
			"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000000",
			"ffffffff-ffff-ffff-ffff-ffffffffffff",
		},
	},
	{"j", [3]any{`{"a": [1, "x"]}`, `[]`, `"é"`}},
	{"li", [3]any{[]pgtype.Int8{{Int64: 1, Valid: true}, {}}, []int64{}, []int64{math.MaxInt64}}},
	{"ls", [3]any{[]string{`a,"b"`, "NULL"}, []string{}, []string{"", `\`}}},
}

// TestDriverPgx uses prepared statements and COPY in the binary format.
func TestDriverPgx(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t)
	c, err := pgx.Connect(t.Context(),
		"postgres://ana@"+net.JoinHostPort(servePostgres(t, n))+"/lake?TimeZone=Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())

	names := []string{"id"}
	var marks, pairs []string
	rows := [][]any{{1}, {2}, {3}, {4}}
	for i, column := range pgxColumns {
		names = append(names, column.name)
		marks = append(marks, fmt.Sprintf("$%d", i+2))
		pairs = append(pairs, column.name+" = "+marks[i])
		for k, v := range append(column.values[:], nil) {
			rows[k] = append(rows[k], v)
		}
	}
	affect := func(text string, values ...any) {
		t.Helper()
		if tag, err := c.Exec(t.Context(), text, values...); err != nil || tag.RowsAffected() != 1 {
			t.Errorf("%s with %v: got %s, %v; want one row", text, values, tag, err)
		}
	}

	withEveryType(t, n, "pgx", func() {
		for _, row := range rows {
			affect("INSERT INTO pgx VALUES ($1, "+strings.Join(marks, ", ")+")", row...)
		}
		wantPgxRows(t, c, "pgx", rows)
		for _, column := range pgxColumns {
			affect("SELECT id FROM pgx WHERE "+column.name+" = $1", column.values[0])
		}
		affect("UPDATE pgx SET "+strings.Join(pairs, ", ")+" WHERE id = $1", append([]any{4}, rows[0][1:]...)...)
		affect("UPDATE pgx SET "+strings.Join(pairs, ", ")+" WHERE id = $1", append([]any{1}, rows[3][1:]...)...)
		affect("DELETE FROM pgx WHERE id = $1 AND "+strings.Join(pairs, " AND "), rows[1]...)
		affect("DELETE FROM pgx WHERE id = $1 AND "+strings.Join(pairs, " AND "), rows[2]...)
		affect("DELETE FROM pgx WHERE id = ANY($1) AND bo IS NULL", []int{1, 9})
	})

	n.Tarn("query", "CREATE TABLE copied"+everyType)
	if _, err := c.CopyFrom(t.Context(), pgx.Identifier{"copied"}, names, pgx.CopyFromRows(rows)); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"text", "csv"} {
		var data strings.Builder
		_, out := c.PgConn().CopyTo(t.Context(), &data,
			"COPY (DELETE FROM copied RETURNING *) TO STDOUT (FORMAT "+format+")")
		_, in := c.PgConn().CopyFrom(t.Context(), strings.NewReader(data.String()),
			"COPY copied FROM STDIN (FORMAT "+format+")")
		if out != nil || in != nil {
			t.Errorf("COPY in format %s: %v, %v", format, out, in)
		}
	}
	wantPgxRows(t, c, "copied", rows)

	var tokyo time.Time
	var total pgtype.Numeric
	err = c.QueryRow(t.Context(), "SELECT $1 AT TIME ZONE 'Asia/Tokyo', n * $2 FROM pgx", time.Unix(0, 0), nil).
		Scan(&tokyo, &total)
	if err != nil || tokyo.Hour() != 9 || total.Valid {
		t.Errorf("got %v, %v, %v; want 09:00 and null", tokyo, total, err)
	}
}

// wantPgxRows scans each value of a table into the Go type of the expected value, and compares them.
func wantPgxRows(t *testing.T, c *pgx.Conn, table string, want [][]any) {
	t.Helper()
	for _, row := range want {
		got := make([]any, len(row))
		for i, v := range row {
			got[i] = new(any)
			if v != nil {
				got[i] = reflect.New(reflect.TypeOf(v)).Interface()
			}
		}
		if err := c.QueryRow(t.Context(), "SELECT * FROM "+table+" WHERE id = $1", row[0]).Scan(got...); err != nil {
			t.Fatalf("%s, row %d: %v", table, row[0], err)
		}

		for i, v := range row {
			read := reflect.ValueOf(got[i]).Elem().Interface()
			if at, isTime := v.(time.Time); isTime && at.Equal(read.(time.Time)) {
				continue
			}
			if fmt.Sprint(read) != fmt.Sprint(v) {
				t.Errorf("%s, row %d, column %d: got %v; want %v", table, row[0], i, read, v)
			}
		}
	}
}
