package e2e

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/test/kit"
)

// untilAnswer repeats a query until it has the wanted result.
func untilAnswer(t *testing.T, c *pgx.Conn, query, want string) {
	t.Helper()
	kit.Until(t, func() error {
		if got := textAnswer(t, c, query); got != want {
			return fmt.Errorf("%s = %q, want %q", query, got, want)
		}
		return nil
	})
}

func TestSystemTablesOnPostgresPort(t *testing.T) {
	t.Parallel()
	server := startPostgresPort(t)
	operator := connectTo(t, server, "CREATE TABLE t (n BIGINT)", "INSERT INTO t VALUES (1), (2)")
	victim := connectTo(t, server+"&application_name=report")
	pid := fmt.Sprint(victim.PgConn().PID())
	want := func(query, want string) {
		t.Helper()
		if got := textAnswer(t, operator, query); !strings.Contains(got, want) || (len(want) < 5 && got != want) {
			t.Errorf("%s = %q, want %q", query, got, want)
		}
	}

	untilAnswer(t, victim, "SELECT pg_backend_pid()", pid)
	want("SELECT state, usename FROM pg_stat_activity WHERE pid = pg_backend_pid()", "active|admin")
	want("SELECT t.name, p.row_count FROM system.tables t JOIN system.partitions p ON p.table_name = t.name", "t|2")
	want("SELECT count(*) FROM system.nodes, system.sessions", "2")
	want("SELECT l.plan FROM system.query_log l JOIN system.nodes n ON n.name = l.node WHERE l.query LIKE 'INSERT%'",
		"write")
	want("SELECT result_rows FROM system.query_log WHERE query LIKE '%system.partitions%' AND plan = 'tarn-sqld' AND "+
		"error_code IS NULL", "1")
	want("SELECT DISTINCT label FROM system.query_log WHERE label IS NOT NULL", "report")
	want("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity", "only as a whole column")
	want("SELECT DISTINCT pg_cancel_backend(0) canceled", "f")
	textAnswer(t, operator, "CREATE VIEW trap AS SELECT {'pg_terminate_backend': "+pid+"::BIGINT} AS x")
	want("SELECT x FROM trap, pg_stat_activity", `{"pg_terminate_backend":`) // only data: the victim lives on
	want("SELECT x, pg_cancel_backend(0) FROM trap", "only as whole columns")

	state := "SELECT state FROM pg_catalog.pg_stat_activity WHERE application_name = 'report'"
	for _, stop := range []func(){
		func() { want("SELECT pg_cancel_backend("+pid+")", "t") },
		func() {
			want("KILL QUERY '"+textAnswer(t, operator, "SELECT id FROM system.queries WHERE session_id = "+pid)+"'",
				"1")
		},
	} {
		untilAnswer(t, operator, state, "idle")
		ended := make(chan string)
		go func() { ended <- textAnswer(t, victim, "SELECT max(hash(range)) FROM range(1000000000000)") }()
		untilAnswer(t, operator, "SELECT state FROM system.sessions WHERE id = "+pid, "active")
		stop()
		if got := <-ended; !strings.Contains(got, "57014") {
			t.Errorf("the query ended with %q", got)
		}
	}

	rows, sender := io.Pipe()
	copied := make(chan error)
	go func() {
		_, err := victim.PgConn().CopyFrom(t.Context(), rows, "COPY t FROM STDIN")
		copied <- err
	}()
	fmt.Fprintln(sender, 3)
	untilAnswer(t, operator, "SELECT state, query FROM system.sessions WHERE id = "+pid, "active|COPY t FROM STDIN")
	want("KILL QUERY '"+textAnswer(t, operator, "SELECT id FROM system.queries WHERE session_id = "+pid)+"'", "1")
	// although its client has stalled
	untilAnswer(t, operator, "SELECT count(*) FROM system.queries WHERE session_id = "+pid, "0")
	sender.Close()
	if err := <-copied; err == nil || !strings.Contains(err.Error(), "57014") {
		t.Errorf("the killed COPY ended with %v", err)
	}
	want("SELECT count(*) FROM t", "2")

	textAnswer(t, victim, "BEGIN")
	untilAnswer(t, operator, state, "idle in transaction")
	want("SELECT xact_start > query_start AND state_change >= xact_start FROM pg_stat_activity WHERE pid = "+pid, "t")
	var found bool
	err := operator.QueryRow(t.Context(),
		"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = $1", "report").Scan(&found)
	if err != nil || !found {
		t.Fatalf("pg_terminate_backend = %v, %v", found, err)
	}
	if _, err := victim.WaitForNotification(t.Context()); err == nil || !strings.Contains(err.Error(), "57P01") {
		t.Errorf("the session ended with %v", err)
	}
	untilAnswer(t, operator, state, "")
}
