package source

import (
	"context"
	"fmt"
	"io"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/zeebo/xxh3"
)

// The hash of a file is the XXH3-128 of its bytes on disk, in hexadecimal. It detects a changed file, but
// does not protect against an attacker.

// TableHash is Source.Hash for Options.Table, which reads no bytes of its own.
var TableHash = sumText(xxh3.New())

// hashingReader hashes the bytes that are read through it, unless sum is nil. The first end of the file is final.
// Otherwise the hash of a growing file would include rows that were not read.
type hashingReader struct {
	r        io.Reader
	sum      *xxh3.Hasher
	hasEnded bool
}

func (h *hashingReader) Read(p []byte) (int, error) {
	if h.hasEnded {
		return 0, io.EOF
	}
	n, err := h.r.Read(p)
	h.hasEnded = err == io.EOF
	if h.sum != nil {
		h.sum.Write(p[:n])
	}
	return n, err
}

// Hash returns the hash of the whole file. It reads the rest of the file, so call it after the last batch. It
// needs Options.Hash.
func (s *Source) Hash() (string, error) {
	if s.in.raw.sum == nil {
		return "", fault.Errorf(fault.Internal, "%s was opened without Options.Hash", s.name)
	}
	if _, err := io.Copy(io.Discard, s.in.raw); err != nil {
		return "", fault.Errorf(fault.BadInput, "%s: %w", s.name, err)
	}
	return sumText(s.in.raw.sum), nil
}

// HashFile returns the hash of a file without parsing it. Of opts, only Spooled applies.
func HashFile(ctx context.Context, path string, opts Options) (string, error) {
	in, err := openFile(ctx, path, Options{Name: nameOf(path), Spooled: opts.Spooled})
	if err != nil {
		return "", err
	}
	defer in.close()

	sum := xxh3.New()
	buffer := make([]byte, bufferBytes(in.size, 1<<20)) // large, because each read of an upload is a round trip
	if _, err := io.CopyBuffer(sum, in.raw, buffer); err != nil {
		return "", err
	}
	return sumText(sum), nil
}

func sumText(sum *xxh3.Hasher) string {
	b := sum.Sum128().Bytes()
	return fmt.Sprintf("%x", b)
}
