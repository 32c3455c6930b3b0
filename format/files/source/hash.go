package source

import (
	"fmt"
	"io"
	"os"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/zeebo/xxh3"
)

// The hash of a file is the XXH3-128 of its bytes on disk, in hexadecimal. It detects a changed file, but
// does not protect against an attacker.

// hashingReader hashes the bytes that are read through it, unless sum is nil.
type hashingReader struct {
	r   io.Reader
	sum *xxh3.Hasher
}

func (h *hashingReader) Read(p []byte) (int, error) {
	n, err := h.r.Read(p)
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

// HashFile returns the hash of a file without parsing it.
func HashFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", fault.Errorf(fault.BadInput, "%w", err)
	}
	defer f.Close()
	sum := xxh3.New()
	if _, err := io.Copy(sum, f); err != nil {
		return "", fault.Errorf(fault.BadInput, "%w", err)
	}
	return sumText(sum), nil
}

func sumText(sum *xxh3.Hasher) string {
	b := sum.Sum128().Bytes()
	return fmt.Sprintf("%x", b)
}
