package e2e

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// sequenceState has queries for the definitions and counters of all sequences.
var sequenceState = []string{
	`SELECT schemaname, sequencename, data_type, start_value, min_value, max_value, increment_by, cycle, last_value
		FROM pg_sequences ORDER BY 1, 2`,
	`SELECT table_name, column_name, column_default, identity_generation, identity_start FROM information_schema.columns
		WHERE is_identity = 'YES' OR column_default LIKE 'nextval%' ORDER BY 1, 2`,
}

// TestPostgresSequences runs testdata/sequences.txt on the port and on PostgreSQL, and then restores a dump of each
// into the other kind of server.
func TestPostgresSequences(t *testing.T) {
	t.Parallel()
	postgresURL := startPostgreSQL(t)
	tarnURL := startPostgresPort(t)
	postgres := connectTo(t, postgresURL)
	tarn := connectTo(t, tarnURL)
	for line := range strings.SplitSeq(string(kit.Must(os.ReadFile("testdata/sequences.txt"))), "\n") {
		switch script, mustFail := strings.CutPrefix(line, "! "); {
		case line == "" || strings.HasPrefix(line, "--"):
		case mustFail:
			_, state, hasFailed := strings.Cut(textAnswer(t, postgres, script), "SQLSTATE")
			if got := textAnswer(t, tarn, script); !hasFailed || !strings.HasSuffix(got, state) {
				t.Errorf("%s\n got %s\nwant (SQLSTATE%s", script, got, state)
			}
		default:
			wantSameAnswers(t, tarn, postgres, script)
		}
	}

	const copyNotes = "COPY t (note) FROM STDIN"
	kit.Must(postgres.PgConn().CopyFrom(t.Context(), strings.NewReader("h\ni\n"), copyNotes))
	kit.Must(tarn.PgConn().CopyFrom(t.Context(), strings.NewReader("h\ni\n"), copyNotes))
	buffered := strings.Repeat("INSERT INTO t (note) VALUES ('j'); ", 20) + "SELECT currval('t_id_seq')"
	wantSameAnswers(t, tarn, postgres, "SELECT currval('t_id_seq')", buffered, "SELECT * FROM t ORDER BY id")
	wantSameAnswers(t, tarn, postgres, sequenceState...)

	for _, misfit := range []string{"0.1234567890123456789", "'1e-19'", "1e-19::float8", "10000000000000000000"} {
		if got := textAnswer(t, tarn, "INSERT INTO n VALUES ("+misfit+")"); !strings.Contains(got, "SQLSTATE 22") {
			t.Errorf("%s as numeric: %q; want an error", misfit, got)
		}
	}

	for from, to := range map[string]string{tarnURL: startPostgreSQL(t), postgresURL: startPostgresPort(t)} {
		restored := connectTo(t, to, "CREATE ROLE clerk")
		restoreDump(t, from, to, "--no-owner")
		wantSameAnswers(t, restored, postgres, sequenceState...)
		wantSameAnswers(t, restored, postgres, "SELECT * FROM i ORDER BY n", "SELECT * FROM n ORDER BY x",
			"SELECT has_sequence_privilege('clerk', 's', 'USAGE'), pg_get_serial_sequence('t', 'later')")
	}
}

// TestDriverDjangoDump restores the dump of a migrated Django project, and continues to use it.
func TestDriverDjangoDump(t *testing.T) {
	t.Parallel()
	python := installed(t, "TARN_PYTHON")
	postgresURL := startPostgreSQL(t)
	tarnURL := startPostgresPort(t)
	runClient(t, python, "testdata/django_project.py", "create", postgresURL)
	postgres := connectTo(t, postgresURL, "SET TimeZone = 'UTC'")
	tarn := connectTo(t, tarnURL, "CREATE ROLE "+textAnswer(t, postgres, "SELECT current_user"))

	restoreDump(t, postgresURL, tarnURL)
	const tables = "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1"
	for table := range strings.FieldsSeq(textAnswer(t, postgres, tables)) {
		wantSameAnswers(t, tarn, postgres, "SELECT * FROM "+table+" ORDER BY 1")
	}
	wantSameAnswers(t, tarn, postgres, sequenceState...)
	runClient(t, python, "testdata/django_project.py", "continue", tarnURL)
}

// restoreDump copies a database with pg_dump and psql.
func restoreDump(t *testing.T, from, to string, flags ...string) {
	t.Helper()
	var problems bytes.Buffer
	cmd := exec.CommandContext(t.Context(), postgresProgram(t, "pg_dump"), append(flags, from)...)
	cmd.Stderr = &problems
	dump, err := cmd.Output()
	if err != nil || problems.Len() > 0 {
		t.Fatalf("pg_dump: %v\n%s", err, &problems)
	}
	cmd = exec.CommandContext(t.Context(), postgresProgram(t, "psql"), "-X", "-q", "-b", "-v", "ON_ERROR_STOP=1", to)
	cmd.Stdin = bytes.NewReader(dump)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("psql: %v\n%s", err, out)
	}
}
