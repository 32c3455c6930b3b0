package daemon_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// TestReturning returns columns of rows that statements change. Without tarn-sqld, other lists are refused.
func TestReturning(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT NOT NULL, country VARCHAR, price DECIMAL(10,2), at timestamp[ns, UTC]) WITH (partition_by = 'country')")
	for _, s := range []struct{ text, want string }{
		{"INSERT INTO t VALUES (1, 'IT', 1.5, '2024-01-01T00:00:00.123456789Z'), (2, 'FR', '2', NULL) RETURNING *", "1|IT|1.5|2024-01-01T00:00:00.123456789Z, 2|FR|2|(null)"},
		{"INSERT INTO t (price, id) VALUES (3, 3) RETURNING id, t.country, price AS p, ID", "3|(null)|3|3"},
		{"INSERT INTO t SELECT id + 10, country, price, at FROM t WHERE id < 3 RETURNING id", "11, 12"},
		{"INSERT INTO t (id) SELECT id FROM t WHERE id > 100 RETURNING *", ""},
		{"UPDATE t x SET price = price * 2 WHERE id = 1 RETURNING x.*, price", "1|IT|3|2024-01-01T00:00:00.123456789Z|3"},
		{"DELETE FROM t WHERE id = 1 RETURNING at, id", "2024-01-01T00:00:00.123456789Z|1"},
		{"DELETE FROM t WHERE id > 10 RETURNING country", "FR, IT"},
		{"DELETE FROM t WHERE id > 10 RETURNING country", ""},
	} {
		list := rows(t, c, s.text)
		slices.Sort(list) // partitions come in any order
		if got := strings.Join(list, ", "); got != s.want {
			t.Errorf("%s\n got %s\nwant %s", s.text, got, s.want)
		}
	}

	for text, code := range map[string]fault.Code{
		"DELETE FROM t RETURNING id + 1": fault.Unsupported, "UPDATE t SET id = 5 RETURNING nosuch": fault.ColumnNotFound, "INSERT INTO t VALUES (7, 'a', 1e9, NULL) RETURNING *": fault.SchemaMismatch,
	} {
		if _, err := c.SQL(t.Context(), text); !fault.IsCode(err, code) {
			t.Errorf("%s: %v; want %s", text, err, code)
		}
	}
	wantRows(t, c, "SELECT id, price FROM t ORDER BY id", "2|2", "3|3")
}

// TestReturningAgain sends statements again, as after a lost answer. They have one effect, and no wrong answer.
func TestReturningAgain(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT)")

	for range 2 {
		if got := strings.Join(rowsWithID(t, c, "a", "INSERT INTO t VALUES (1), (2) RETURNING *"), ", "); got != "1, 2" {
			t.Errorf("INSERT returns %s; want 1, 2", got)
		}
	}

	update := wire.Statement{ID: "b", SQL: "UPDATE t SET id = id + 1 RETURNING id"}
	rowsWithID(t, c, update.ID, update.SQL)
	_, err := c.Execute(t.Context(), update)
	if !fault.IsCode(err, fault.OutcomeUnknown) || !strings.Contains(err.Error(), "committed, as version 3") {
		t.Errorf("UPDATE again: %v; want its version", err)
	}
	wantRows(t, c, "SELECT id FROM t ORDER BY id", "2", "3")
}

// TestReturningTooMuch: a statement whose answer needs more memory than the node has for it changes nothing.
func TestReturningTooMuch(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT, note VARCHAR)")
	rows(t, c, "INSERT INTO t VALUES (1, '"+strings.Repeat("x", 500_000)+"')")
	for range 7 {
		rows(t, c, "INSERT INTO t SELECT id + 1, note FROM t")
	}
	if _, err := c.SQL(t.Context(), "DELETE FROM t RETURNING *"); !fault.IsCode(err, fault.LimitExceeded) || !strings.Contains(err.Error(), "nothing was changed") {
		t.Errorf("DELETE of 64 MB: %v; want LIMIT_EXCEEDED", err)
	}
	wantRows(t, c, "SELECT count(*) FROM t", "128")
	if got := rows(t, c, "DELETE FROM t RETURNING id"); len(got) != 128 {
		t.Errorf("DELETE returns %d rows; want 128", len(got))
	}
}

// TestUpsertValues replaces and leaves out rows by their primary key, without tarn-sqld.
func TestUpsertValues(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT, country VARCHAR, price INT, PRIMARY KEY (country, id)) WITH (partition_by = 'country')")
	for _, s := range []struct{ text, want string }{
		{"INSERT INTO t VALUES (1, 'IT', 1), (2, 'IT', 2), (1, 'FR', 3)", "3"},
		{"INSERT OR REPLACE INTO t VALUES (1, 'IT', 10), (3, 'IT', 30)", "2"},
		{"INSERT OR IGNORE INTO t VALUES (1, 'IT', 100), (4, 'IT', 40), (4, 'IT', 41) RETURNING *", "4|IT|40"},
		{"INSERT INTO t (country, id) VALUES ('FR', 1), ('DE', 1) ON CONFLICT (id, country) DO NOTHING", "1"},
		{"INSERT INTO t VALUES (3, 'IT', 0) ON CONFLICT DO UPDATE SET id = 3.2 RETURNING price", "30"},
		{"INSERT INTO t VALUES (2, 'IT', 20) ON CONFLICT (country, id) DO UPDATE SET price = EXCLUDED.price", "1"},
	} {
		if got := strings.Join(rows(t, c, s.text), ", "); got != s.want {
			t.Errorf("%s: %s; want %s", s.text, got, s.want)
		}
	}

	rows(t, c, "CREATE TABLE plain (id BIGINT)")
	for text, code := range map[string]fault.Code{
		"INSERT INTO t VALUES (2, 'IT', 0)": fault.KeyExists, "INSERT OR REPLACE INTO t VALUES (2, 'IT', 0), (2, 'IT', 1)": fault.KeyExists,
		"INSERT OR REPLACE INTO t VALUES (9, 'IT', 0), (9, 'IT', 1)": fault.KeyExists, "INSERT INTO t VALUES (2, 'IT', 0) ON CONFLICT (id) DO NOTHING": fault.InvalidArgument,
		"INSERT INTO t VALUES (2, 'IT', 5) ON CONFLICT DO UPDATE SET price = price + 1": fault.Unsupported, "INSERT OR IGNORE INTO plain VALUES (1)": fault.InvalidArgument,
		"INSERT OR IGNORE INTO t (id) VALUES (1)": fault.NotNullViolation,
	} {
		if _, err := c.SQL(t.Context(), text); !fault.IsCode(err, code) {
			t.Errorf("%s: %v; want %s", text, err, code)
		}
	}
	wantRows(t, c, "SELECT * FROM t ORDER BY country, id", "1|DE|(null)", "1|FR|3", "1|IT|10", "2|IT|20", "3|IT|30", "4|IT|40")
}

// TestParametersInValues assigns typed parameters, the time and casts of constants without tarn-sqld.
func TestParametersInValues(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (price DECIMAL(10,2), tags INT[], at TIMESTAMP)")
	for text, values := range map[string][]any{
		"INSERT INTO t VALUES ($1, $2, now()), ($3::BIGINT, $4, now())": {19.99, []float64{1.5}, 5, "[3]"},
		"UPDATE t SET tags = ?, at = current_date WHERE price = 0":      {[]string{"7"}},
	} {
		if _, err := c.SQL(t.Context(), text, values...); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	wantRows(t, c, "SELECT price, tags FROM t WHERE at > '2020-01-01'", "19.99|[2]", "5|[3]")
}
