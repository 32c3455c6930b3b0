package e2e

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/test/kit/pgserver"
)

// postgresProgram returns the path of a PostgreSQL program, or skips the test.
func postgresProgram(t *testing.T, name string) string {
	t.Helper()
	path, err := pgserver.Program(name)
	if err != nil {
		t.Skip(err)
	}
	return path
}

// startPostgreSQL starts a private PostgreSQL server and returns its connection string, or skips the test.
func startPostgreSQL(t *testing.T) string {
	t.Helper()
	server, err := pgserver.Start()
	if errors.Is(err, pgserver.ErrNotInstalled) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Stop)
	return server.ConnString()
}

// startPostgresPort starts an empty lake, and returns the connection string of its PostgreSQL port.
func startPostgresPort(t *testing.T) string {
	t.Helper()
	return "postgres://ana@" + net.JoinHostPort(servePostgres(t, startSQLNode(t))) + "/lake?sslmode=disable"
}

// connectTo opens a session and runs statements in it.
func connectTo(t *testing.T, server string, statements ...string) *pgx.Conn {
	t.Helper()
	c, err := pgx.Connect(t.Context(), server)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	for _, statement := range statements {
		if _, err := c.PgConn().Exec(t.Context(), statement).ReadAll(); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	return c
}

// textAnswer returns the rows of a script's last statement as psql -At prints them, or its error.
func textAnswer(t *testing.T, c *pgx.Conn, script string) string {
	t.Helper()
	results, err := c.PgConn().Exec(t.Context(), script).ReadAll()
	if err != nil {
		return err.Error()
	}
	var lines []string
	for _, row := range results[len(results)-1].Rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, string(cell))
		}
		lines = append(lines, strings.Join(cells, "|"))
	}
	return strings.Join(lines, "\n")
}
