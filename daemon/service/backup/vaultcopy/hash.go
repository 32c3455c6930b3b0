package vaultcopy

import (
	"fmt"
	"io"

	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

// hashedSource hashes a vault file while it is copied, so that a slow vault is read only once. A segment's own
// checksums do not detect that an intact segment was substituted for another.
type hashedSource struct {
	vault.Source
	want string

	mu   longlock.Mutex
	hash *xxh3.Hasher
	end  int64 // of the hashed prefix
}

// maxGap is the number of bytes that a sequential read may skip, such as padding.
const maxGap = 64 << 10

// ReadAt implements io.ReaderAt.
func (s *hashedSource) ReadAt(p []byte, offset int64) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset-s.end <= maxGap {
		if err := s.hashUpTo(offset); err != nil {
			return 0, err
		}
	}

	n, err := s.Source.ReadAt(p, offset)
	if offset <= s.end && s.end < offset+int64(n) {
		_, _ = s.hash.Write(p[s.end-offset : n]) // it never fails
		s.end = offset + int64(n)
	}
	return n, err
}

func (s *hashedSource) hashUpTo(end int64) error {
	if end <= s.end {
		return nil
	}
	n, err := io.Copy(s.hash, io.NewSectionReader(s.Source, s.end, end-s.end))
	s.end += n
	return err
}

// verify reads the rest of the file. The error wraps format.ErrCorrupt if the file has another hash.
func (s *hashedSource) verify() error {
	if err := s.hashUpTo(s.Size()); err != nil {
		return err
	}
	if got := tiering.HashText(s.hash.Sum128()); got != s.want {
		return fmt.Errorf("%w: the file's hash is %s, expected %s", format.ErrCorrupt, got, s.want)
	}
	return nil
}
