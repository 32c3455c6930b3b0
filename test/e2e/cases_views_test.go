package e2e

import (
	"strings"
	"testing"
)

// TestGrantOnViewIsEnough compares what a user without privileges on the tables reads here and in PostgreSQL.
func TestGrantOnViewIsEnough(t *testing.T) {
	t.Parallel()
	setup := strings.Split(`SET TimeZone = 'UTC'; CREATE USER bi;
		CREATE TABLE staff (id int, who char(5), code text, pay numeric(8, 2), tz timestamptz);
		INSERT INTO staff VALUES (1, 'bi', '7', 1.50, '2024-01-01 23:30+00'), (2, NULL, '8', 2, '2024-01-01 01:00+00'),
			(4, 'boss', 'secret', 99, '2024-01-02 05:00+00');
		CREATE VIEW staging AS SELECT * FROM staff;
		CREATE VIEW v1 WITH (security_barrier) AS
			SELECT *, code::int AS n, tz::date AS d FROM staging WHERE tz < '2024-01-02' ORDER BY id DESC;
		CREATE VIEW mine AS SELECT id FROM staff WHERE who = current_user;
		CREATE VIEW totals (k, total) AS SELECT tz < TIMESTAMPTZ '2024-01-02', sum(id) FROM staff GROUP BY 1;
		CREATE VIEW many AS SELECT i, i % 3 AS k FROM staff, generate_series(1, 70000) g(i) WHERE id < 3;
		CREATE VIEW invoker WITH (security_invoker = 'true') AS SELECT id FROM staff;
		CREATE VIEW over_invoker AS SELECT id FROM invoker;
		GRANT SELECT ON v1, mine, totals, many, invoker, over_invoker TO bi`, ";")
	lake := startSecuredLake(t)
	lake.connectAs(t, "admin", setup...)
	tarn := lake.connectAs(t, "bi")
	postgres := connectTo(t, startPostgreSQL(t), append(setup, "SET ROLE bi")...)

	for _, query := range []string{
		"SELECT id, code, pay, tz, n, d FROM v1", "SELECT count(*) FROM v1", "SELECT * FROM mine",
		"SELECT id FROM v1 WHERE who = 'bi '",
		"SELECT id FROM v1 WHERE code::int > 7", "SELECT id FROM v1 WHERE n > 7",
		"SELECT md5(code) FROM v1 WHERE code::int > 7 AND id > 0",
		"SELECT id FROM v1 WHERE who IS NULL OR pay < 1.505", "SELECT id FROM v1 WHERE who NOT LIKE 'x%'",
		"SELECT id FROM v1 WHERE id NOT IN (2, 5) AND id < 5000000000 AND tz > '2024-01-01 12:00'",
		"SELECT a.id, b.code FROM mine a JOIN v1 b ON b.id > a.id",
		"SELECT k, count(*), count(DISTINCT i) FROM many GROUP BY k ORDER BY k",
		"SELECT i FROM many ORDER BY i DESC LIMIT 3", "SELECT i > 0 FROM many LIMIT 2",
		"SET TimeZone = 'Asia/Tokyo'", "SELECT d, tz FROM v1", "SELECT md5(code), d, tz FROM v1",
		"SET TimeZone = 'Pacific/Honolulu'", "SELECT id FROM v1", "SELECT k, total / 2 FROM totals ORDER BY k",
		"SELECT relname, reloptions FROM pg_class WHERE relname IN ('mine', 'invoker') ORDER BY 1",
	} {
		if got, want := textAnswer(t, tarn, query), textAnswer(t, postgres, query); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
	for _, name := range []string{"staff", "staging", "invoker", "over_invoker"} {
		query := "SELECT id FROM " + name
		for _, got := range []string{textAnswer(t, tarn, query), textAnswer(t, postgres, query)} {
			if !strings.Contains(got, "SQLSTATE 42") {
				t.Errorf("%s: got %s; want a refusal", query, got)
			}
		}
	}
}
