package vaultcopy

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

type countedFile struct {
	*bytes.Reader
	io.Closer
	read int
}

func (f *countedFile) ReadAt(p []byte, offset int64) (int, error) {
	f.read += len(p)
	return f.Reader.ReadAt(p, offset)
}

// TestHashedSource reads a file as a copy does: the footer, and then the pages without their padding.
func TestHashedSource(t *testing.T) {
	text := bytes.Repeat([]byte("0123456"), 100_000)
	want := tiering.HashText(xxh3.Hash128(text))
	for _, wantErr := range []error{nil, format.ErrCorrupt} {
		file := &countedFile{Reader: bytes.NewReader(text)}
		src := &hashedSource{Source: file, want: want, hash: xxh3.New()}
		for _, offset := range []int64{600_000, 8, 100_016, 150_000, 250_000, 350_008, 450_008} {
			if _, err := src.ReadAt(make([]byte, 100_000), offset); err != nil {
				t.Fatal(err)
			}
		}
		if err := src.verify(); !errors.Is(err, wantErr) || file.read > len(text)+200_000 {
			t.Errorf("%v after reading %d bytes; want %v", err, file.read, wantErr)
		}
		text[3]++ // in a gap
	}
}
