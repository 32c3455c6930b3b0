// Package tpc gives DuckDB the generators of TPC-H and TPC-DS. DuckDB's Go module has their code as
// static libraries, but does not register it.
//
//	err := tpc.Load(ctx, db, "tpch", dir)
//	_, err = db.ExecContext(ctx, "CALL dbgen(sf = 1)")
//
// It needs g++ and the go command, and runs in a module that requires DuckDB. Only benchmarks and tests use it.
package tpc

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// Conn is a *sql.DB or a *sql.Conn.
type Conn interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// Load loads an extension such as tpch, after writing its library file into dir. DuckDB must have been opened with
// allow_unsigned_extensions=true.
func Load(ctx context.Context, duck Conn, name, dir string) error {
	path := filepath.Join(dir, name+".duckdb_extension")
	if err := link(name, path); err != nil {
		return err
	}

	end, err := footer(ctx, duck)
	if err != nil {
		return err
	}
	code, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := os.WriteFile(path, append(code, end...), 0o600); err != nil {
		return err
	}

	_, err = duck.ExecContext(ctx, fmt.Sprintf("LOAD '%s'", path))
	return err
}

// link uses g++ to turn a DuckDB extension's static library into a shared library at path.
func link(name, path string) error {
	module := "github.com/duckdb/duckdb-go-bindings/lib/" + runtime.GOOS + "-" + runtime.GOARCH
	dir, err := output("go", "list", "-m", "-f", "{{.Dir}}", module)
	if err != nil {
		return err
	}
	library := filepath.Join(dir, "lib"+name+"_extension.a")
	_, err = output("g++", "-shared", "-o", path, "-Wl,--whole-archive", library, "-Wl,--no-whole-archive")
	return err
}

// output runs a program and returns its output, errors included.
func output(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// footer returns the metadata that DuckDB expects at the end of an extension file: eight fields of 32 bytes in reverse order,
// and an empty signature of 256 bytes.
func footer(ctx context.Context, duck Conn) ([]byte, error) {
	var version, platform string
	if err := duck.QueryRowContext(ctx, "SELECT library_version FROM pragma_version()").Scan(&version); err != nil {
		return nil, err
	}
	if err := duck.QueryRowContext(ctx, "PRAGMA platform").Scan(&platform); err != nil {
		return nil, err
	}

	var b bytes.Buffer
	for _, field := range []string{"", "", "", "CPP", version, version, platform, "4"} {
		b.WriteString(field + strings.Repeat("\x00", 32-len(field)))
	}
	b.Write(make([]byte, 256))
	return b.Bytes(), nil
}
