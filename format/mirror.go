package format

import (
	"errors"
	"io"

	"github.com/zeebo/xxh3"
)

// Mirrored is a segment file with several replicas (copies). When a checksum does not match, a Reader continues with
// another copy and reports the damaged copy. The methods are safe for concurrent use.
type Mirrored interface {
	io.ReaderAt // reads from any copy

	// Copies returns the largest possible number of copies. They are numbered
	// from 0.
	Copies() int
	// ReadCopy is like ReadAt, but reads one copy. It fails if that copy does
	// not exist.
	ReadCopy(n int, p []byte, off int64) (int, error)
	// Damaged reports that copy n returned wrong bytes, and the error that
	// revealed it.
	Damaged(n int, err error)
}

// oneCopy is an io.ReaderAt for a single replica of a replicated segment file.
type oneCopy struct {
	Mirrored
	n int
}

func (c oneCopy) ReadAt(p []byte, off int64) (int, error) { return c.ReadCopy(c.n, p, off) }

// openCopies opens a replicated segment, using the first copy whose footer is intact.
func openCopies(cache cachedSegment, m Mirrored, size int64) (*Reader, error) {
	var errs []error
	for n := range m.Copies() {
		r, err := openFrom(cache, oneCopy{m, n}, size)
		if err == nil {
			r.file = m
			r.index = indexesOf(m)
			return r, nil
		}
		if errors.Is(err, ErrCorrupt) {
			m.Damaged(n, err)
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// reread replaces the corrupt bytes in b with bytes from the first replica that passes isIntact, and reports whether
// it found such a replica. It reports damaged replicas to the file, with the error cause.
func reread(file io.ReaderAt, b []byte, off int64, cause error, isIntact func([]byte) bool) bool {
	m, ok := file.(Mirrored)
	if !ok {
		return false
	}
	for n := range m.Copies() {
		if err := readFull(oneCopy{m, n}, b, off); err != nil {
			continue
		}
		if isIntact(b) {
			return true
		}
		m.Damaged(n, cause)
	}
	return false
}

func (s fileSpan) matchesChecksum(b []byte) bool { return xxh3.Hash(b) == s.sum }

// check verifies the checksum of bytes that were read from byte range s. On a mismatch it refills b from an intact
// replica, if the file has one.
func (s fileSpan) check(file io.ReaderAt, part string, b []byte) error {
	if s.matchesChecksum(b) {
		return nil
	}
	err := corrupt(part, int64(s.off), "checksum does not match")
	if reread(file, b, int64(s.off), err, s.matchesChecksum) {
		return nil
	}
	return err
}
