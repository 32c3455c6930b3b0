//go:build !cgo || !duckdb_arrow

package engine

import (
	"context"
	"errors"
)

// errNoDuck is returned by every call in a build without cgo. The unit tests use such a build.
var errNoDuck = errors.New("no DuckDB in this build: build with CGO_ENABLED=1 and -tags duckdb_arrow")

func openDuck(Kind, Place) (executor, error) { return nil, errNoDuck }

// Duck is a stub for builds without DuckDB.
type Duck struct{}

// OpenDuckDB always fails, because this build has no DuckDB.
func OpenDuckDB(string, int) (*Duck, error) { return nil, errNoDuck }

// Exec always fails, because this build has no DuckDB.
func (*Duck) Exec(string) error { return errNoDuck }

// Integers always fails, because this build has no DuckDB.
func (*Duck) Integers(string) ([]int64, error) { return nil, errNoDuck }

// Answer always fails, because this build has no DuckDB.
func (*Duck) Answer(context.Context, string) (Answer, error) { return nil, errNoDuck }

// Version returns "", because this build has no DuckDB.
func (*Duck) Version() string { return "" }

// Close always fails, because this build has no DuckDB.
func (*Duck) Close() error { return errNoDuck }
