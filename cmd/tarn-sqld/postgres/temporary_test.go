package postgres

import (
	"cmp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestTemporaryTables: a temporary table hides another one of its name from its session, and ends with the session.
func TestTemporaryTables(t *testing.T) {
	l := startLake(t, nil)
	c := l.dial(t, "sslmode=disable")
	other := l.dial(t, "sslmode=disable")
	for _, statement := range []string{
		"CREATE TEMP TABLE orders (id BIGINT) ON COMMIT PRESERVE ROWS",
		"INSERT INTO orders VALUES (1), (2)",
		"CREATE LOCAL TEMPORARY TABLE pg_temp.large (id BIGINT)",
		"INSERT INTO large SELECT large.id + 5 FROM orders AS large",
		"ALTER TABLE large RENAME TO larger",
	} {
		if _, err := c.Exec(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}

	for _, test := range []struct {
		query string
		mine  int64
	}{
		{"SELECT count(*) FROM orders WHERE orders.id > $1", 2},
		{"SELECT sum(id)::BIGINT FROM larger WHERE id > $1", 13},
		{"SELECT count(*) FROM public.orders WHERE id > $1", orders - 1},
	} {
		var got int64
		if err := c.QueryRow(t.Context(), test.query, 0).Scan(&got); err != nil || got != test.mine {
			t.Errorf("%s: got %d, %v; want %d", test.query, got, err, test.mine)
		}
	}
	var theirs int
	if err := other.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&theirs); err != nil || theirs != orders {
		t.Errorf("another session has %d orders, %v", theirs, err)
	}
	var schema string
	err := c.QueryRow(t.Context(), "SELECT schemaname FROM pg_tables WHERE tablename = 'larger'").Scan(&schema)
	if err != nil {
		t.Fatal(err)
	}
	_, err = other.Exec(t.Context(), "DELETE FROM "+schema+".larger")
	if err == nil || !strings.Contains(err.Error(), "42501") {
		t.Errorf("another session deletes the rows: %v", err)
	}
	err = other.QueryRow(t.Context(), "SELECT count(*) FROM pg_class WHERE relname = 'larger'").Scan(&theirs)
	if err != nil || theirs != 0 {
		t.Errorf("another session lists the table: %d, %v", theirs, err)
	}

	for _, ended := range []*pgx.Conn{c, other} {
		if err := ended.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	l.running.Wait()
	next := l.dial(t, "sslmode=disable")
	const left = "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'temp%'"
	if err := next.QueryRow(t.Context(), left).Scan(&theirs); err != nil || theirs != 0 {
		t.Errorf("%d schemas are left, %v", theirs, err)
	}
}

// TestNamesOfTemporaryTables: all statements find a temporary table where PostgreSQL does.
func TestNamesOfTemporaryTables(t *testing.T) {
	c := startLake(t, nil).dial(t, "default_query_exec_mode=exec")
	for _, statement := range []string{
		"DROP TABLE IF EXISTS pg_temp.orders", "CREATE TABLE pg_temp.orders (id BIGINT)",
	} {
		if _, err := c.Exec(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	if _, err := c.PgConn().CopyFrom(t.Context(), strings.NewReader("7\n"), "COPY orders FROM STDIN"); err != nil {
		t.Fatal(err)
	}

	for _, test := range []struct{ query, want string }{
		{"CREATE TABLE copied CLONE orders", ""},
		{"SELECT id FROM copied", "7"},
		{"CREATE VIEW v AS SELECT id FROM orders", invalidTable},
		{"CREATE OR REPLACE TEMP VIEW v AS SELECT id FROM orders", ""},
		{"SELECT id FROM v", "7"},
		{"SET search_path = public, pg_temp", ""},
		{"SELECT count(*) > 1 FROM orders", "true"},
	} {
		got, err := ask(t, c, test.query)
		if cmp.Or(codeOf(err), got) != test.want {
			t.Errorf("%s: got %s, %v; want %s", test.query, got, err, test.want)
		}
	}
}

// TestAbandonedTemporaryTables: the next session removes what a server has left when it was killed.
func TestAbandonedTemporaryTables(t *testing.T) {
	l := startLake(t, nil)
	c := l.dial(t, "sslmode=disable")
	crashed := &session{server: l.Server, ctx: t.Context()}
	crashed.newKey("")
	schema := crashed.key.Schema()
	node, err := l.cfg.Dial(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	if _, err := node.SQL(crashed.ctx, "CREATE SCHEMA "+schema); err != nil {
		t.Fatal(err)
	}
	for _, statement := range []string{"CREATE SCHEMA temp_1", "CREATE TEMP TABLE t (id BIGINT)"} {
		if _, err := c.Exec(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	var found int
	err = c.QueryRow(t.Context(), "SELECT count(*) FROM pg_namespace WHERE nspname IN ($1, 'temp_1')", schema).
		Scan(&found)
	if err != nil || found != 1 {
		t.Errorf("%d of the two schemas are left, %v; want temp_1", found, err)
	}
}
