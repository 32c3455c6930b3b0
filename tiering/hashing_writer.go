package tiering

import (
	"errors"
	"io"

	"github.com/zeebo/xxh3"
)

// hashingWriter writes a file and computes its size and hash.
type hashingWriter struct {
	to   io.Writer
	hash *xxh3.Hasher
	size int64
}

func newHashingWriter(to io.Writer) *hashingWriter { return &hashingWriter{to: to, hash: xxh3.New()} }

func newHashingWriters(to []io.Writer) []*hashingWriter {
	out := make([]*hashingWriter, len(to))
	for i, w := range to {
		out[i] = newHashingWriter(w)
	}
	return out
}

func (w *hashingWriter) write(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	n, err := w.to.Write(b)
	w.hash.Write(b)
	w.size += int64(len(b))
	if err != nil {
		return err
	}
	if n < len(b) {
		return io.ErrShortWrite
	}
	return nil
}

func (w *hashingWriter) receipt() Receipt { return Receipt{w.size, HashText(w.hash.Sum128())} }

func receiptsOf(out []*hashingWriter) []Receipt {
	all := make([]Receipt, len(out))
	for i, s := range out {
		all[i] = s.receipt()
	}
	return all
}

// writeAll writes to all writers concurrently; bytes returns the data for writer i.
func writeAll(out []*hashingWriter, bytes func(i int) []byte) error {
	bad := make([]error, len(out))
	inParallel(slotsFrom(0, len(out)), func(i int) { bad[i] = out[i].write(bytes(i)) })
	return errors.Join(bad...)
}
