//go:build !cgo

package engine

import (
	"context"
	"errors"
)

// errNoDuck is returned by every call in a build without cgo. Comparing two commits needs no DuckDB, and such a build is
// minutes faster.
var errNoDuck = errors.New("no DuckDB in this build: build with CGO_ENABLED=1")

func openDuck(Kind, Place) (executor, error) { return nil, errNoDuck }

// Duck is a stub for builds without DuckDB.
type Duck struct{}

// OpenDuckDB returns an error.
func OpenDuckDB(string, int) (*Duck, error) { return nil, errNoDuck }

// Exec returns an error.
func (*Duck) Exec(string) error { return errNoDuck }

// LoadExtension returns an error.
func (*Duck) LoadExtension(context.Context, string, string) error { return errNoDuck }

// Integers returns an error.
func (*Duck) Integers(string) ([]int64, error) { return nil, errNoDuck }

// Answer returns an error.
func (*Duck) Answer(context.Context, string) (Answer, error) { return nil, errNoDuck }

// Version returns no version.
func (*Duck) Version() string { return "" }

// Close returns an error.
func (*Duck) Close() error { return errNoDuck }
