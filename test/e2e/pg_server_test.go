package e2e

import (
	"bufio"
	"context"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
)

// postgresProgram returns the path of a program of PostgreSQL 15, or skips the test.
func postgresProgram(t *testing.T, name string) string {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if path, err := exec.LookPath("postgres"); err == nil {
		found = append(found, path)
	}
	if len(found) == 0 {
		t.Skip("PostgreSQL is not installed: apt-get install postgresql")
	}
	return filepath.Join(filepath.Dir(found[0]), name)
}

// startPostgreSQL starts a private PostgreSQL server on a Unix socket, and returns its connection string. It sorts text by code
// point, as Tarn does.
func startPostgreSQL(t *testing.T) string {
	t.Helper()
	initdb := postgresProgram(t, "initdb")
	dir, err := os.MkdirTemp("", "tarn-pg") // another user cannot enter t.TempDir, and socket paths are short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	attributes := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT, Credential: unprivilegedOwner(t, dir)}

	cmd := exec.Command(initdb, "--no-sync", "-D", dir, "-A", "trust", "-U", "ana", "-E", "UTF8", "--locale", "C.UTF-8")
	cmd.SysProcAttr = attributes
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}

	cmd = exec.Command(postgresProgram(t, "postgres"), "-D", dir, "-k", dir, "-h", "", "-F", "-c", "timezone=UTC", "-c", "jit=off", "-c", "log_min_messages=log")
	cmd.SysProcAttr = attributes
	cmd.Dir = dir
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGQUIT)
		_ = cmd.Wait() // the signal is an immediate shutdown
	})

	for lines := bufio.NewScanner(log); lines.Scan(); {
		if strings.Contains(lines.Text(), "ready to accept connections") {
			return "host=" + dir + " user=ana dbname=postgres"
		}
	}
	t.Fatal("PostgreSQL has not started")
	return ""
}

// unprivilegedOwner gives dir to the user nobody if the test runs as root, because PostgreSQL refuses root. Otherwise it returns nil.
func unprivilegedOwner(t *testing.T, dir string) *syscall.Credential {
	t.Helper()
	if os.Getuid() != 0 {
		return nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	gid, _ := strconv.Atoi(nobody.Gid)
	if err := os.Chown(dir, uid, gid); err != nil {
		t.Fatal(err)
	}
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}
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
