package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/tarnlake/tarn/api/fault"
)

// Spool copies an input that can be read only once, such as standard input for "-", to an unlinked temporary file for
// Options.Spooled. The caller must close the copy. Of opts, only OnWait applies.
func Spool(ctx context.Context, path string, opts Options) (File, error) {
	in, err := openFile(ctx, path, Options{Name: nameOf(path), OnWait: opts.OnWait})
	if err != nil {
		return nil, err
	}
	defer in.close()
	return in.spool(in.head)
}

// spoolFile is an unlinked temporary file.
type spoolFile struct {
	*os.File
	size int64
}

func (f spoolFile) Size() int64 { return f.size }

// spool copies the rest of the input, which r reads.
func (in *inputStream) spool(r io.Reader) (File, error) {
	f, err := os.CreateTemp("", "tarn-spool-*")
	if err != nil {
		return nil, in.spoolError(err)
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, in.spoolError(err)
	}
	size, err := io.Copy(f, r)
	if err != nil {
		f.Close()
		return nil, in.spoolError(err)
	}
	return spoolFile{f, size}, nil
}

// spoolError explains a failure to write the temporary copy, such as a full or missing directory. Input errors are
// returned unchanged.
func (in *inputStream) spoolError(err error) error {
	var ofFile *fs.PathError
	if !errors.As(err, &ofFile) {
		return fmt.Errorf("spool: %w", err)
	}
	code := fault.FromError(err).Code
	if code == fault.Internal {
		code = fault.Unavailable
	}
	return fault.Errorf(code, "%s: a temporary copy cannot be written: %w", in.name, err).
		WithHint("set TMPDIR to a directory with more space, or read the file uncompressed from a disk")
}
