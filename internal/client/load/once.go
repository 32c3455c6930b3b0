package load

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// A table without a load history remembers each file as an idempotency key; see wire.CheckedFiles.HasHistory.

// keyOf returns the idempotency key of a file.
func (o Options) keyOf(path string) string {
	return o.historyKey() + " " + filepath.ToSlash(relative(path))
}

// relative normalizes a path below the current directory to a relative path, so that ./a.csv, a.csv and $PWD/a.csv get
// the same key, even after the directory moves.
func relative(path string) string {
	path = filepath.Clean(path)
	here, err := os.Getwd()
	if err != nil {
		return path
	}
	full := path
	if !filepath.IsAbs(path) {
		full = filepath.Join(here, path)
	}
	below, err := filepath.Rel(here, full)
	if err != nil || !filepath.IsLocal(below) {
		return path
	}
	return below
}

// loadedBefore skips a file that was already loaded with this key. It fails if the file has changed or its commit was
// rolled back.
func (l *Loader) loadedBefore(ctx context.Context, path string) (bool, error) {
	if l.opts.Key == "" || l.created != nil || readOnce(path) {
		return false, nil
	}
	// The file is not parsed, because it may no longer fit the table.
	once := rpc.Once{Key: l.opts.keyOf(path), Hash: func() (string, error) { return l.opts.hash(ctx, path) }}
	receipt, known, err := l.lake.Loaded(ctx, l.opts.Table, once)
	if refused := l.refused(path, receipt, err); refused != nil || err != nil || !known {
		return false, refused // for other errors, the load itself will report a better one
	}
	receipt.Duplicate = true
	l.reading(path, nil)
	l.committed(Commit{Receipt: receipt, Path: path, Files: 1})
	return true, nil
}

// changed returns the error for a file whose content differs from its earlier load.
func (l *Loader) changed(path string, before wire.Receipt) error {
	err := fault.Errorf(fault.BadInput, "%s: has changed since it was loaded with --key %s, in version %d: %w",
		path, l.opts.Key, before.Version, rpc.ErrOtherContent)
	if l.opts.Mode != wire.ModeAppend {
		return err.WithHint("load it with a new key: --key %s-2", l.opts.Key)
	}
	// --mode replace would also delete the rows that other files have added to the same partitions.
	return err.WithHint("to append all rows of the file again, use a new key: --key %s-2\n"+
		"to replace the old rows by primary key: --key %[1]s-2 --mode upsert", l.opts.Key)
}

// refused explains an error that is caused by a file's earlier load. It returns nil for other errors.
func (l *Loader) refused(path string, before wire.Receipt, err error) error {
	switch {
	case errors.Is(err, rpc.ErrOtherContent):
		return l.changed(path, before)
	case errors.Is(err, rpc.ErrUndone):
		return fault.Errorf(fault.BadInput,
			"%s: was loaded with --key %s in version %d, but that version was rolled back",
			path, l.opts.Key, before.Version).
			WithHint("load it with a new key: --key %s-2", l.opts.Key)
	}
	return nil
}
