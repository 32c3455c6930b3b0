package postgres

import (
	"cmp"
	"strconv"
	"testing"
)

// TestSearchPath: a session finds tables in the schemas of search_path, and creates them in the first one.
func TestSearchPath(t *testing.T) {
	c := startLake(t, nil).dial(t, "default_query_exec_mode=exec")
	for _, test := range []struct{ path, query, want string }{
		{"", "CREATE SCHEMA shop", ""},
		{`"$user", shop, public`, "CREATE TABLE lines AS SELECT id FROM orders WHERE id = 7", ""},
		{"shop, public", "SELECT lines.id, current_schema() FROM lines", "7|shop"},
		{"shop, public", "SELECT count(*) FROM orders", strconv.Itoa(orders)},
		{"public, shop", "SELECT id FROM lines WHERE id = 7", "7"},
		{"public, shop", "CREATE TABLE lines AS SELECT id FROM orders WHERE id = 8", ""},
		{"public, shop", "SELECT id FROM lines", "8"},
		{"shop", "SELECT relname FROM pg_class WHERE pg_table_is_visible(oid)", "lines"},
		{"shop, public", "SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'lines'::regclass", "shop"},
		{"shop, public", "SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'public.lines'::regclass", "public"},
		{"shop", "SELECT count(*) FROM orders", "42P01"},
		{"nosuch", "SELECT count(*) FROM orders", "42P01"},
		{"shop, public", "CREATE TABLE copied CLONE lines", ""},
		{"shop, public", "DROP TABLE copied", ""},
		{"shop, public", "UNDROP TABLE copied AS back", ""},
		{"", "SELECT id FROM shop.back", "7"},
		{"shop, public", "SELECT id FROM query_table('lines')", "7"},
		{"shop, public", "TRUNCATE lines", ""},
		{"shop, public", "SELECT id FROM lines", ""},
		{"public, shop", "SELECT id FROM lines", "8"},
		{"shop", "TRUNCATE orders", "42P01"},
	} {
		if _, err := c.Exec(t.Context(), "SET search_path = "+cmp.Or(test.path, "default")); err != nil {
			t.Fatal(err)
		}
		got, err := ask(t, c, test.query)
		if code := codeOf(err); code != "" {
			got = code
		}
		if got != test.want {
			t.Errorf("%s: %s: got %s, %v; want %s", test.path, test.query, got, err, test.want)
		}
	}
}
