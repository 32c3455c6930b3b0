package node_test

import (
	"fmt"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// TestChangeRows deletes and changes rows with SQL. Old versions keep theirs.
func TestChangeRows(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	for _, s := range []struct{ text, count string }{
		{
			"CREATE TABLE t (id BIGINT NOT NULL, country VARCHAR, " +
				"price DECIMAL(10,2)) WITH (partition_by = 'country', sort_by = 'id')", "",
		},
		{"INSERT INTO t VALUES (1, 'IT', 1), (2, 'FR', 2), (3, 'IT', 3), (4, NULL, 4), (5, 'FR', NULL)", "5"},
		{"DELETE FROM t WHERE id = 3", "1"},
		{"DELETE FROM t WHERE id = 3", "0"},
		{"UPDATE t SET price = price * 2 + 0.5, country = 'DE' WHERE t.country = 'FR'", "2"},
		{"UPDATE t x SET price = NULL WHERE x.country IS NULL", "1"},
		{"DELETE FROM t AS x WHERE x.price > 1000", "0"},
	} {
		if got := fmt.Sprint(rows(t, c, s.text)); got != "["+s.count+"]" {
			t.Errorf("%s: count %s; want %q", s.text, got, s.count)
		}
	}

	wantRows(t, c, "SELECT * FROM t ORDER BY id", "1|IT|1", "2|DE|4.5", "4|(null)|(null)", "5|DE|(null)")
	wantRows(t, c, "SELECT count(*), min(id), max(id), count(DISTINCT country) FROM t", "4|1|5|2")
	wantRows(t, c, "SELECT country, count(*) FROM t GROUP BY country ORDER BY country", "DE|2", "IT|1", "(null)|1")
	wantRows(t, c, "SELECT count(*), min(price) FROM t AS OF VERSION 2", "5|1")

	counted, err := c.SQL(rpc.DryRun(t.Context()), "DELETE FROM t WHERE id < 4")
	if err != nil {
		t.Fatal(err)
	}
	for batch, err := range counted.Batches() {
		if err != nil || batch.Column(0).ValueStr(0) != "2" {
			t.Errorf("a dry run counts %v, %v; want 2", batch, err)
		}
	}
	wantRows(t, c, "SELECT count(*) FROM t", "4")

	rows(t, c, "CREATE TABLE ids (\"Tarn.RowID\" BIGINT)")
	rows(t, c, "INSERT INTO ids VALUES (1), (0)")
	rows(t, c, "CREATE TABLE marked (d BIGINT, \"tarn.kept.d\" BIGINT)")
	rows(t, c, "TRUNCATE t")
	wantRows(t, c, "SELECT count(*) FROM t", "0")
	for text, code := range map[string]fault.Code{
		"UPDATE t SET nosuch = 1":                fault.ColumnNotFound,
		"UPDATE t SET id = 1, ID = 2":            fault.InvalidArgument,
		"DELETE FROM nosuch":                     fault.TableNotFound,
		"UPDATE t SET id = NULL":                 "",
		"DELETE FROM t WHERE nosuch":             fault.ColumnNotFound,
		"UPDATE marked SET d = 1":                fault.Unsupported,
		`DELETE FROM ids WHERE "Tarn.RowID" = 1`: fault.Unsupported,
	} {
		result, err := c.SQL(t.Context(), text)
		if err == nil {
			for _, failed := range result.Batches() {
				err = failed
			}
		}
		if !fault.IsCode(err, code) && (code != "" || err != nil) {
			t.Errorf("%s: %v; want %s", text, err, code)
		}
	}
}
