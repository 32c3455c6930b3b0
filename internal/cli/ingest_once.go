package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/source"
)

// once returns the idempotency key of one file of the run, with its hash.
func (in *ingest) once(path string, src *source.Source) client.Once {
	once := client.Once{Noncanonical: src.Noncanonical}
	if in.flags.key != "" {
		once.Key = in.keyOf(path)
		once.Hash = src.Hash
	}
	return once
}

func (in *ingest) keyOf(path string) string {
	return in.flags.key + " " + filepath.ToSlash(relative(path))
}

// relative returns a path from the current directory if it is below that, so that ./a.csv, a.csv and $PWD/a.csv are one
// file, also after the directory has moved.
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

// loadedBefore skips a file that was loaded with this key, without parsing it: the table
// may have changed since then, so that the file does not fit any more. It fails if the
// file has changed.
func (in *ingest) loadedBefore(ctx context.Context, path string) (bool, error) {
	if in.flags.key == "" || in.made != nil || readOnce(path) {
		return false, nil
	}
	once := client.Once{Key: in.keyOf(path), Hash: func() (string, error) { return source.HashFile(path) }}
	receipt, known, err := in.node.Loaded(ctx, in.flags.table, once)
	switch {
	case errors.Is(err, client.ErrOtherContent):
		return false, in.changed(path, receipt)
	case err != nil || !known:
		return false, nil // if there is an error, that of the load says more
	}
	if err := in.undone(ctx, path, receipt); err != nil {
		return false, err
	}
	in.progress.pass(path)
	in.skip(path, receipt)
	return true, nil
}

// changed returns the error about a file that was loaded before with other content.
func (in *ingest) changed(path string, before wire.Receipt) error {
	err := fault.Errorf(fault.BadInput, "%s: has changed since it was loaded with --key %s, in version %d: %w", path, in.flags.key, before.Version, client.ErrOtherContent)
	if in.flags.mode != wire.ModeAppend {
		return err.WithHint("load it with a new key: --key %s-2", in.flags.key)
	}
	return err.WithHint("with a new key, all rows of the file are added to the old ones: --key %s-2\nto replace the old rows: --key %[1]s-2 --mode upsert, by their primary key, or --mode replace, by their partition", in.flags.key)
}

// undone returns an error if the version with the rows of an earlier load was rolled back: then the table does not have
// them, and the same load does not add them again.
func (in *ingest) undone(ctx context.Context, path string, before wire.Receipt) error {
	commits, err := in.node.History(ctx, in.flags.table)
	if err != nil {
		return err
	}
	if !client.IsUndone(commits, before.Version) {
		return nil
	}
	return fault.Errorf(fault.BadInput, "%s: was loaded with --key %s in version %d, but the table was rolled back to an earlier one since", path, in.flags.key, before.Version).
		WithHint("load it with a new key: --key %s-2", in.flags.key)
}
