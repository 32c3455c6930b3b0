// Package staging holds the contents of files while programs write them through a mount.
//
//	area, err := staging.NewArea(dir, 10<<30)
//	f := area.NewFile()
//	defer f.Close()
//	_, err = f.WriteAt(data, 0)
//
// A file keeps one block in memory, so a small file never reaches the disk. Its other blocks are in an unlinked
// temporary file, encrypted with a key that exists only in memory. Nothing survives the process, and nothing is synced.
package staging

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/tarnlake/tarn/api/fault"
)

// Area is a directory with a limit for the total size of its files. It is safe for concurrent use.
type Area struct {
	dir        string
	limitBytes int64
	cipher     cipher.AEAD
	lastNonce  atomic.Uint64

	mu        sync.Mutex
	usedBytes int64
}

// NewArea returns an empty area. It fails if it cannot create files in dir.
func NewArea(dir string, limitBytes int64) (*Area, error) {
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	a := &Area{dir: dir, limitBytes: limitBytes}
	a.cipher, err = cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}

	trial, err := a.createUnlinked()
	if err != nil {
		return nil, err
	}
	return a, trial.Close()
}

// NewFile returns an empty file, which the caller must close.
func (a *Area) NewFile() *File { return &File{area: a} }

// UsedBytes returns the total size of the open files, including their holes.
func (a *Area) UsedBytes() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.usedBytes
}

// reserve accounts for a change in a file's size. It cannot fail if the file shrinks.
func (a *Area) reserve(bytes int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if bytes > a.limitBytes-a.usedBytes {
		return fault.Errorf(fault.DiskFull, "the files that are being written exceed the staging limit of %d bytes",
			a.limitBytes).
			WithHint("mount with a higher --staging-limit")
	}
	a.usedBytes += bytes
	return nil
}

func (a *Area) createUnlinked() (*os.File, error) {
	f, err := os.CreateTemp(a.dir, "")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (a *Area) diskError(err error) error {
	code := fault.Internal
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		code = fault.DiskFull
	}
	return fault.Errorf(code, "cannot stage the file in %s: %v", a.dir, err).
		WithHint("mount with --cache-dir DIR, on a local disk with free space")
}
