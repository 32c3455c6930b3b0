package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/test/kit"
)

var (
	errorWithState = regexp.MustCompile(`(?s)^ERROR: .*\(SQLSTATE (\w+)\)$`)
	dumpRemark     = regexp.MustCompile(`(?m)^(--.*|\\.*|SELECT pg_catalog.set_config.*|)\n`)
)

// TestPostgresDDL runs testdata/postgres_ddl.txt on the PostgreSQL port and on PostgreSQL. Afterwards psql and pg_dump
// must describe the same tables.
func TestPostgresDDL(t *testing.T) {
	t.Parallel()
	oracle := startPostgreSQL(t)
	port := startPostgresPort(t)
	postgres := connectTo(t, oracle)
	tarn := connectTo(t, port)
	for line := range strings.Lines(string(kit.Must(os.ReadFile("testdata/postgres_ddl.txt")))) {
		if !strings.HasSuffix(line, ";\n") {
			continue
		}
		got := textAnswer(t, tarn, line)
		want := textAnswer(t, postgres, line)
		if errorWithState.ReplaceAllString(got, "$1") != errorWithState.ReplaceAllString(want, "$1") {
			t.Errorf("%s got %s\nwant %s", line, got, want)
		}
	}

	for program, args := range map[string][]string{
		"psql": {
			"-X", "-c", `\d author`, "-c", `\d store.edge`, "-c", "COPY author (doc) TO STDOUT (FORMAT binary)",
		},
		"pg_dump": {"--schema-only", "--no-owner", "--no-acl"},
	} {
		got := outputOfPostgresTool(t, program, port, args...)
		if want := outputOfPostgresTool(t, program, oracle, args...); got != want {
			t.Errorf("%s\n got %s\nwant %s", program, got, want)
		}
	}

	documents := tarn.PgConn().ExecParams(t.Context(), "SELECT doc FROM author", nil, nil, nil, nil).Read()
	kit.WantEqual(t, "the type of a jsonb column", documents.FieldDescriptions[0].DataTypeOID, pgtype.JSONBOID)

	out := outputOfPostgresTool(t, "psql", port, "-X", "-v", "ON_ERROR_STOP=1",
		"-c", "CREATE TABLE store.w (a int UNIQUE)",
		"-c", "CREATE UNIQUE INDEX ON store.w (a)",
		"-c", "CREATE INDEX ON store.w (a)",
		"-c", "ALTER TABLE store.w ADD FOREIGN KEY (a) REFERENCES author",
		"-c", "CREATE INDEX ON store.w (a) WHERE a > 0",
		"-c", "COMMENT ON SCHEMA store IS 'lost'",
		"-c", "COMMENT ON COLUMN lake.store.w.a IS 'with a database'")
	kit.WantEqual(t, "warnings in "+out, strings.Count(out, "WARNING:  UNIQUE and FOREIGN KEY"), 0)
	kit.WantEqual(t, "skipped statements in "+out, strings.Count(out, "WARNING:  the "), 2)

	for _, lock := range []string{"FOR UPDATE", "FOR NO KEY UPDATE", "FOR SHARE", "FOR KEY SHARE NOWAIT"} {
		if got := textAnswer(t, tarn, "SELECT id FROM author "+lock); !strings.Contains(got, lock+" is not supported") {
			t.Errorf("%s: got %s", lock, got)
		}
	}
}

// outputOfPostgresTool runs psql or pg_dump, and returns its output without comments and session settings.
func outputOfPostgresTool(t *testing.T, program, server string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), postgresProgram(t, program), append(args, server)...).CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", program, err, out)
	}
	return dumpRemark.ReplaceAllString(string(out), "")
}
