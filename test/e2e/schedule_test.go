package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/test/kit"
)

func untilAnswerContains(t *testing.T, c *pgx.Conn, query, want string) {
	t.Helper()
	kit.Until(t, func() error {
		if got := textAnswer(t, c, query); !strings.Contains(got, want) {
			return fmt.Errorf("%s = %q, want %q", query, got, want)
		}
		return nil
	})
}

// Windows need tarn-sqld, which calls the node back as the owner.
func TestTasksAndViewsRunAsTheirOwners(t *testing.T) {
	t.Parallel()
	lake := startSecuredLake(t)
	admin := lake.connectAs(t, "admin", `CREATE TABLE pay (x INTEGER);
		INSERT INTO pay VALUES (1), (2); CREATE TABLE log (step TEXT, place BIGINT);
		CREATE USER ana; GRANT SELECT, INSERT ON pay, log TO ana; GRANT CREATE ON SCHEMA public TO ana`)
	etl := lake.connectAs(t, "writer")
	for name, c := range map[string]*pgx.Conn{"a": admin, "b": lake.connectAs(t, "ana"), "c": etl} {
		script := `CREATE TASK task_# SCHEDULE '@yearly'
				AS INSERT INTO log SELECT '#', rank() OVER (ORDER BY x) FROM pay;
			EXECUTE TASK task_#;
			CREATE MATERIALIZED VIEW view_# REFRESH EVERY 1 SECOND AS SELECT *, rank() OVER (ORDER BY place) FROM log;
			CREATE MATERIALIZED VIEW manual_# AS SELECT *, rank() OVER (ORDER BY x) FROM pay; SELECT 'done'`
		untilAnswerContains(t, c, strings.ReplaceAll(script, "#", name), "done")
	}
	untilAnswerContains(t, admin, "SELECT count(*) FROM view_a, view_b, view_c", "216")

	untilAnswerContains(t, etl, "CREATE VIEW plain AS SELECT x FROM pay; SELECT 'done'", "done")
	untilAnswerContains(t, admin, "CREATE MATERIALIZED VIEW leak AS SELECT * FROM plain", "could replace it")
	untilAnswerContains(t, admin, "ALTER TABLE pay ALTER x TYPE BIGINT; SELECT 'done'", "done")
	untilAnswerContains(t, etl, "REFRESH MATERIALIZED VIEW manual_a; SELECT 'done'", "done")
	untilAnswerContains(t, admin, "SELECT 'owners: ' || count(DISTINCT owner) FROM system.materialized_views "+
		"WHERE name IN ('manual_a', 'view_a')", "owners: 1")
	lake.Tarn("token", "revoke", "token-writer")
	untilAnswerContains(t, admin, "EXECUTE TASK task_c; SELECT 'done'", "done")
	untilAnswerContains(t, admin, "SELECT error FROM system.task_history WHERE task = 'task_c'", "revoked")
}
