package postgres

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// testLake is a node with a table, and a server for PostgreSQL's clients.
type testLake struct {
	*Server
	host string
	port int
}

const orders = 3000 // rows of the table orders

func startLake(t *testing.T, change func(*Config)) *testLake {
	t.Helper()
	n := startNode(t)
	fillOrders(t, n.Client)
	return servePort(t, dialerOf(n), change)
}

func startNode(t *testing.T) *testnode.Node {
	t.Helper()
	return testnode.Start(t, daemon.Config{SQLD: sqldPath})
}

type dialFunc = func(ctx context.Context, token string) (*rpc.Client, error)

// dialerOf returns a Config.Dial that ignores the token.
func dialerOf(n *testnode.Node, options ...rpc.Option) dialFunc {
	options = append([]rpc.Option{rpc.WithCallReuse()}, options...)
	return func(ctx context.Context, _ string) (*rpc.Client, error) {
		return rpc.Dial(ctx, n.Addr(), options...)
	}
}

// servePort starts a PostgreSQL port.
func servePort(t *testing.T, dial dialFunc, change func(*Config)) *testLake {
	t.Helper()
	cfg := Config{
		Dial:        dial,
		MaxSessions: 10,
		Memory:      budget.New(2 << 30),
		Logger:      slog.New(slog.DiscardHandler),
		Version:     "test",
	}
	if change != nil {
		change(&cfg)
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := New(cfg)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() {
		l.Close()
		s.Close()
	})
	return &testLake{s, "127.0.0.1", l.Addr().(*net.TCPAddr).Port}
}

func fillOrders(t *testing.T, c *rpc.Client) {
	t.Helper()
	fields := []arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "country", Type: arrow.BinaryTypes.String, Nullable: true},
		{Name: "total", Type: &arrow.Decimal128Type{Precision: 10, Scale: 2}, Nullable: true},
		{Name: "placed", Type: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"}, Nullable: true},
	}
	create := wire.CreateTable{Name: "orders"}
	for _, f := range fields {
		create.Fields = append(create.Fields, schema.Field{Name: f.Name, Type: f.Type, Nullable: f.Nullable})
	}
	if _, err := c.CreateTable(t.Context(), create); err != nil {
		t.Fatal(err)
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for i := range orders {
		b.Field(0).(*array.Int64Builder).Append(int64(i))
		if i%3 == 0 {
			b.Field(1).AppendNull()
		} else {
			b.Field(1).(*array.StringBuilder).Append([]string{"IT", "DE"}[i%2])
		}
		if err := b.Field(2).(*array.Decimal128Builder).AppendValueFromString(fmt.Sprintf("%d.50", i)); err != nil {
			t.Fatal(err)
		}
		b.Field(3).(*array.TimestampBuilder).Append(arrow.Timestamp(int64(i) * 1e6))
	}
	if _, err := c.Append(t.Context(), "orders", b.NewRecordBatch()); err != nil {
		t.Fatal(err)
	}
}

func (l *testLake) url(options string) string {
	return fmt.Sprintf("postgres://ana@%s:%d/shop?%s", l.host, l.port, options)
}

func (l *testLake) dial(t *testing.T, options string) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), l.url(options))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// ask returns the rows of a statement, with the values separated by | and the rows by ;.
func ask(t *testing.T, c *pgx.Conn, text string, args ...any) (string, error) {
	t.Helper()
	rows, err := c.Query(t.Context(), text, args...)
	if err != nil {
		return "", err
	}
	lines, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (string, error) {
		values, err := row.Values()
		var cells []string
		for _, v := range values {
			if at, ok := v.(time.Time); ok {
				v = at.UTC().Format(time.RFC3339Nano)
			}
			if n, ok := v.(driver.Valuer); ok {
				v, _ = n.Value()
			}
			cells = append(cells, fmt.Sprint(v))
		}
		return strings.Join(cells, "|"), err
	})
	return strings.Join(lines, ";"), err
}

// modes are the ways in which pgx sends statements: as text, unnamed, and prepared with binary results.
var modes = []string{"simple_protocol", "exec", "describe_exec", "cache_describe", "cache_statement"}

func TestStatements(t *testing.T) {
	l := startLake(t, nil)
	for _, mode := range kit.Size([]string{"simple_protocol", "exec", "cache_statement"}, modes) {
		c := l.dial(t, "default_query_exec_mode="+mode)
		for _, test := range []struct {
			text string
			args []any
			want string
		}{
			{"SELECT count(*), max(id) FROM orders", nil, "3000|2999"},
			{"SELECT * FROM orders WHERE id = $1", []any{int64(5)}, "5|DE|5.50|1970-01-01T00:00:05Z"},
			{
				"SELECT id, country FROM public.orders WHERE id >= $1 AND country = $2 ORDER BY 1 LIMIT $3",
				[]any{int64(10), "IT", int64(2)}, "10|IT;14|IT",
			},
			{`SELECT "orders".id FROM "shop"."public"."orders" WHERE "orders".country IS NULL AND id < 4`, nil, "0;3"},
			{
				"SELECT count(*) FROM orders WHERE country = ANY($1) AND id = ANY($2)",
				[]any{[]string{"IT", "FR"}, []int64{4, 5, 10}}, "2",
			},
			{"SELECT placed FROM orders WHERE placed = $1", []any{time.Unix(7, 0)}, "1970-01-01T00:00:07Z"},
			{
				"SELECT relname FROM pg_class WHERE oid = 'orders'::regclass AND relkind = ANY($1)",
				[]any{[]string{"r", "v"}}, "orders",
			},
			{
				"SELECT relname FROM pg_class WHERE relnatts = ANY ($1) OR relnatts <> ALL($2)",
				[]any{[]int16{4}, []int16{4}}, "orders",
			},
			{
				"SELECT a.attname, a.atttypid FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid WHERE " +
					"c.relname = $1 AND attnum = $2", []any{"orders", int16(1)}, "id|20",
			},
			{
				"SELECT quote_ident(table_name) FROM information_schema.tables WHERE table_schema IN (SELECT " +
					"trim(p[i]) FROM generate_series(1, 2) i, string_to_array(current_setting('search_path'), ',') p)",
				nil, "orders",
			},
			{
				"SELECT c.relname::name, i.indexrelid FROM pg_class c LEFT JOIN pg_index i ON i.indrelid = c.oid " +
					"LEFT JOIN pg_attribute a ON a.attnum = ANY(i.indkey)", nil, "orders|<nil>",
			},
			{
				"SELECT a.attname FROM (SELECT conkey, generate_series(array_lower(conkey, 1), array_upper(conkey, " +
					"1)) AS i FROM pg_constraint) c JOIN pg_attribute a ON a.attnum = conkey[i]", nil, "",
			},
			{
				"SELECT oid::regclass, pg_relation_size(oid) > 0 FROM pg_class WHERE pg_table_is_visible(oid)", nil,
				"orders|true",
			},
			{"SELECT oid::regtype, format_type(oid, NULL) FROM pg_type WHERE typname = 'int8'", nil, "bigint|bigint"},
			{
				"SELECT relname FROM pg_class WHERE oid = CAST($1 AS regclass) AND relnatts = $2",
				[]any{"orders", int16(4)}, "orders",
			},
			{"ANALYZE orders", nil, ""},
			{"SELECT 1 + $1::int", []any{int32(2)}, "3"},
			{"SELECT current_user, current_database(), current_schema()", nil, "admin|shop|public"},
			{"SHOW standard_conforming_strings", nil, "on"},
		} {
			got, err := ask(t, c, test.text, test.args...)
			if got != test.want || err != nil {
				t.Errorf("%s: %s: got %s, %v; want %s", mode, test.text, got, err, test.want)
			}
		}
	}
}

// TestInsertParameters: the values of an INSERT have the types of the columns, also if the client leaves that open.
func TestInsertParameters(t *testing.T) {
	l := startLake(t, nil)
	placed := time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	for i, mode := range modes {
		c := l.dial(t, "default_query_exec_mode="+mode)
		id := int64(-i - 1)
		_, err := c.Exec(t.Context(),
			"INSERT INTO public.orders (country, id, total, placed) VALUES ($1, $2, $3, $4), ('FR', $2, NULL, NULL)",
			"IT", id, 9.5, placed)
		if err != nil {
			t.Errorf("%s: %v", mode, err)
			continue
		}
		got, err := ask(t, c, "SELECT * FROM orders WHERE id = $1 AND country = 'IT'", id)
		if got != fmt.Sprintf("%d|IT|9.50|2024-05-06T07:08:09Z", id) || err != nil {
			t.Errorf("%s: got %s, %v", mode, got, err)
		}
	}
}

func codeOf(err error) string {
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

func TestErrorNamesItsConstraint(t *testing.T) {
	c := startLake(t, nil).dial(t, "")
	kit.Must(c.Exec(t.Context(), "CREATE TABLE u (id int PRIMARY KEY, n int UNIQUE); INSERT INTO u VALUES (1, 1)"))
	for want, row := range map[string][]any{"u_pkey": {1, 2}, "u_n_key": {2, 1}} {
		_, err := c.Exec(t.Context(), "INSERT INTO u VALUES ($1, $2)", row...)
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "23505" || e.ConstraintName != want {
			t.Errorf("got %#v; want a violation of %s", err, want)
		}
	}
}

func TestCursor(t *testing.T) {
	c := startLake(t, nil).dial(t, "default_query_exec_mode=exec")
	run := func(text string) {
		t.Helper()
		if _, err := c.Exec(t.Context(), text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	run("BEGIN")
	run(`DECLARE "my cursor" NO SCROLL CURSOR FOR SELECT id FROM orders WHERE id < 10 ORDER BY id`)
	for _, test := range []struct{ text, want string }{
		{`FETCH FORWARD 3 FROM "my cursor"`, "0;1;2"},
		{`FETCH "my cursor"`, "3"},
		{`MOVE 2 FROM "my cursor"`, ""},
		{`FETCH ALL FROM "my cursor"`, "6;7;8;9"},
		{`FETCH 1 FROM "my cursor"`, ""},
	} {
		if got, err := ask(t, c, test.text); got != test.want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", test.text, got, err, test.want)
		}
	}

	run("DECLARE large CURSOR FOR SELECT a.id FROM orders a")
	for i := range orders / 100 {
		if got, err := ask(t, c, "FETCH 100 FROM large"); strings.Count(got, ";") != 99 || err != nil {
			t.Fatalf("part %d: got %.20s, %v; want 100 rows", i, got, err)
		}
	}
	run("COMMIT")
	if _, err := c.Exec(t.Context(), `FETCH "my cursor"`); codeOf(err) != "34000" {
		t.Errorf("after COMMIT: got %v; want no cursor", err)
	}
}

func TestCopy(t *testing.T) {
	c := startLake(t, nil).dial(t, "").PgConn()
	for _, test := range []struct{ text, want string }{
		{"COPY orders AS OF VERSION 1 (id) TO STDOUT CSV HEADER", "id\n"},
		{"COPY (SELECT id, country FROM orders WHERE id < 2 ORDER BY id) TO STDOUT", "0\t\\N\n1\tDE\n"},
		{
			"COPY (SELECT id, country FROM orders WHERE id < 2 ORDER BY id) TO STDOUT WITH (FORMAT csv, HEADER, " +
				"DELIMITER ';')", "id;country\n0;\n1;DE\n",
		},
		{`COPY (SELECT 'a"b,' || chr(10) AS x) TO STDOUT CSV`, "\"a\"\"b,\n\"\n"},
		{
			`COPY (SELECT 'a''b' AS x, 1 AS y, NULL AS z) TO STDOUT (FORMAT csv, QUOTE '''', ESCAPE '\', ` +
				`FORCE_QUOTE (y, z))`, `'a\'b','1',` + "\n",
		},
		{`COPY (SELECT 'a\b' || chr(9) AS x) TO STDOUT`, "a\\\\b\\t\n"},
	} {
		var b strings.Builder
		tag, err := c.CopyTo(t.Context(), &b, test.text)
		if b.String() != test.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", test.text, b.String(), err, test.want)
		}
		if rows := int64(strings.Count(test.want, "\n")); tag.RowsAffected() > rows {
			t.Errorf("%s: got %s for %d lines", test.text, tag, rows)
		}
	}
	var b strings.Builder
	_, err := c.CopyTo(t.Context(), &b, "COPY orders (id) TO STDOUT")
	if strings.Count(b.String(), "\n") != orders || err != nil {
		t.Errorf("COPY orders: got %d bytes, %v", b.Len(), err)
	}
}

// endless is a statement that the server itself answers, in years.
const endless = "SELECT count(*) FROM range(100000000) a, range(100000000) b, pg_class"

func TestCancel(t *testing.T) {
	c := startLake(t, nil).dial(t, "").PgConn()
	ran := c.Exec(t.Context(), "SET statement_timeout = 50; "+endless)
	if _, err := ran.ReadAll(); codeOf(err) != "57014" {
		t.Errorf("with a timeout: got %v; want code 57014", err)
	}

	done := make(chan error)
	go func() {
		_, err := c.Exec(t.Context(), "SET statement_timeout = 0; "+endless).ReadAll()
		done <- err
	}()
	for {
		if err := c.CancelRequest(t.Context()); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-done:
			if codeOf(err) != "57014" {
				t.Errorf("got %v; want code 57014", err)
			}
			return
		case <-time.After(10 * time.Millisecond): // it may not have begun
		}
	}
}

// TestGone: the statement of a client that goes away ends.
func TestGone(t *testing.T) {
	l := startLake(t, func(c *Config) { c.MaxSessions = 1 })
	c := l.dial(t, "").PgConn()
	c.Exec(t.Context(), endless)
	c.Conn().Close()
	for {
		again, err := pgx.Connect(t.Context(), l.url(""))
		if err == nil {
			again.Close(t.Context())
			return
		}
		if codeOf(err) != "53300" {
			t.Fatal(err)
		}
	}
}

func TestLimits(t *testing.T) {
	l := startLake(t, func(c *Config) {
		c.MaxSessions = 2
		c.Memory = budget.New(48 << 20)
	})
	first := l.dial(t, "")
	second := l.dial(t, "")
	if _, err := pgx.Connect(t.Context(), l.url("")); codeOf(err) != "53300" {
		t.Errorf("a third session: got %v; want code 53300", err)
	}
	if _, err := first.Exec(t.Context(), "SELECT '"+strings.Repeat("x", maxMessage)+"'"); codeOf(err) != "54000" {
		t.Errorf("a large message: got %v; want code 54000", err)
	}
	for _, costly := range []string{strings.Repeat("<", 1<<20), "{" + strings.Repeat("1,", 100_000) + "1}"} {
		if _, err := first.Exec(t.Context(), "SELECT '"+costly+"'"); codeOf(err) != "54000" {
			t.Errorf("%.10s: got %v; want code 54000", costly, err)
		}
	}
	wantAnswer(t, first.PgConn(), "SELECT 1", "1")
	var err error
	for i := 0; err == nil && i < 100; i++ {
		_, err = second.PgConn().Prepare(t.Context(), fmt.Sprint("s", i),
			"SELECT '"+strings.Repeat("x", shortMessage/2)+"'", nil)
	}
	if codeOf(err) != "54000" {
		t.Errorf("many prepared statements: got %v; want code 54000", err)
	}
}

// TestLongText: the text of a small value can be too large for the server, because it repeats the field names.
func TestLongText(t *testing.T) {
	c := startLake(t, func(c *Config) { c.Memory = budget.New(48 << 20) }).dial(t, "")
	query := "SELECT list_transform(range(%d), lambda x: {" + strings.Repeat("a", 250) + ": true}) FROM range(%d)"
	_, err := c.Exec(t.Context(), fmt.Sprintf(query, 40_000, 1))
	if err == nil || !strings.Contains(err.Error(), "no memory for") {
		t.Errorf("one long value: %v", err)
	}
	if _, err := c.Exec(t.Context(), fmt.Sprintf(query, 40, 1000)); err != nil {
		t.Errorf("many short values: %v", err)
	}
}

// TestPsql runs the commands of psql that describe tables.
func TestPsql(t *testing.T) {
	psql, err := exec.LookPath("psql")
	if err != nil {
		t.Skip("psql is not installed: apt-get install postgresql-client")
	}
	l := startLake(t, nil)
	for _, test := range []struct {
		command string
		want    []string // lines of the output
	}{
		{"SELECT id, country FROM orders WHERE id < 3 ORDER BY id", []string{"0|", "1|DE", "2|IT"}},
		{`\d`, []string{"public|orders|table|admin"}},
		{`\dt`, []string{"public|orders|table|admin"}},
		{`\dt ord*`, []string{"public|orders|table|admin"}},
		{
			`\d orders`,
			[]string{
				"id|bigint||not null|", "country|text|||", "total|numeric(10,2)|||",
				"placed|timestamp with time zone|||",
			},
		},
		{`\d+ orders`, []string{"id|bigint||not null||plain|||", "country|text||||extended|||"}},
		{`\l`, []string{"shop|admin|UTF8|C|C||libc|"}},
		{`\dn`, []string{"public|admin"}},
		{`\du`, []string{"admin|Superuser, Create role, Bypass RLS|{writer}"}},
		{`\df`, nil},
		{`\di`, nil},
		{`\dv`, nil},
		{`\dp`, []string{"public|orders|table|||"}},
		{`\dT`, nil},
		{`\dx`, nil},
		{`\dO`, nil},
		{`\dd`, nil},
		{`\dL`, nil},
		{`\conninfo`, nil},
	} {
		cmd := exec.CommandContext(
			t.Context(), psql, "-X", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-c", test.command, l.url("sslmode=disable"),
		)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", test.command, err, out)
			continue
		}
		lines := strings.Split(string(out), "\n")
		for _, want := range test.want {
			if !slices.Contains(lines, want) {
				t.Errorf("%s: the line %q is missing in\n%s", test.command, want, out)
			}
		}
	}
}

// TestDiscard: a pool of connections keeps prepared statements with DISCARD TEMP, and no temporary tables.
func TestDiscard(t *testing.T) {
	c := startLake(t, nil).dial(t, "").PgConn()
	if _, err := c.Prepare(t.Context(), "s", "SELECT id FROM orders WHERE id = 7", nil); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ text, code string }{{"DISCARD TEMP", ""}, {"DISCARD ALL", "26000"}} {
		_, err := c.Exec(t.Context(), "CREATE TEMP TABLE lines (id BIGINT); COMMIT; "+test.text).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		if r := c.ExecPrepared(t.Context(), "s", nil, nil, nil).Read(); codeOf(r.Err) != test.code {
			t.Errorf("after %s: got %v; want code %q", test.text, r.Err, test.code)
		}
	}
}
