package vault

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/tiering"
	"github.com/zeebo/xxh3"
)

// ErrWrongBytes is wrapped by the error of Add if a file's content does not match its hash.
var ErrWrongBytes = errors.New("content mismatch")

const (
	catalogueName = "catalogue.json" // name of the last file in a volume
	hashRecord    = "comment"        // the header record with a file's hash; tar warns of unknown records
	hashPrefix    = "xxh3-128 "
)

// Volume is a tar archive that is being written to a vault. It ends with Close or Abort. It is not safe for concurrent
// use.
type Volume struct {
	vault  *Vault
	name   string
	object Object
	out    *tar.Writer
	size   int64
	files  []File
	ended  bool

	keepsDamaged bool // Add marks a file with another hash as damaged, instead of failing
}

// archiveSuffix marks volumes that may hold the only copy of their rows. A backup in another vault may depend on them,
// so Prune keeps them.
const archiveSuffix = "-archive"

func isArchive(volume string) bool { return strings.HasSuffix(volume, archiveSuffix) }

const volumeLayout = "20060102T150405.000000000Z"

var lastVolumeNanos atomic.Int64

// uniqueTime returns the current time, but never the same time twice, however coarse the clock is.
func uniqueTime() time.Time {
	for {
		last := lastVolumeNanos.Load()
		now := max(time.Now().UnixNano(), last+1)
		if lastVolumeNanos.CompareAndSwap(last, now) {
			return time.Unix(0, now)
		}
	}
}

// Begin starts a new volume (tar archive) for backup files or, if archive is set, for archived rows. The volume is
// named after the current time, so that its name cannot collide with an offline volume.
func (v *Vault) Begin(archive bool) (*Volume, error) {
	name := uniqueTime().UTC().Format(volumeLayout)
	if archive {
		name += archiveSuffix
	}
	o, err := v.store.Create(v.tarOf(name))
	if err != nil {
		return nil, err
	}
	w := &Volume{vault: v, name: name, object: o}
	w.out = tar.NewWriter(w)
	return w, nil
}

// Write receives the tar writer's output, and appends it to the volume's vault object.
func (w *Volume) Write(p []byte) (int, error) {
	n, err := w.object.Write(p)
	w.size += int64(n)
	return n, err
}

// The limits of a volume. The number of files bounds the memory for its catalogue.
const (
	volumeBytes = 4 << 30
	volumeFiles = 1 << 14
)

// IsFull reports whether the next file should go to a new volume.
func (w *Volume) IsFull() bool { return w.size >= volumeBytes || len(w.files) >= volumeFiles }

// Add appends a file; f.Offset is ignored. If r fails or its content does not match the hash, the error wraps
// ErrWrongBytes or satisfies IsUnreadable, and the file can be added again from another source. After other errors only
// Abort may be called.
func (w *Volume) Add(f File, r io.Reader) error {
	head := &tar.Header{
		Name:       f.Name,
		Size:       f.Size,
		Mode:       0o444,
		ModTime:    time.Unix(0, 0),
		PAXRecords: map[string]string{hashRecord: hashPrefix + f.Hash},
	}
	if err := w.out.WriteHeader(head); err != nil {
		return err
	}

	f.Offset = w.size
	f.Damaged = false
	hash := xxh3.New()
	readErr, err := w.copyPadded(f.Size, io.TeeReader(r, hash))
	if err != nil {
		return err
	}
	if IsUnreadable(readErr) {
		return readErr
	}
	if readErr != nil {
		return fmt.Errorf("%w: file %s cannot be read: %v", ErrWrongBytes, f.Name, readErr)
	}
	if got := tiering.HashText(hash.Sum128()); got != f.Hash {
		if !w.keepsDamaged {
			return fmt.Errorf("%w: file %s has hash %s, expected %s", ErrWrongBytes, f.Name, got, f.Hash)
		}
		f.Damaged = true
		if err := w.vault.DiscardBaseline(); err != nil {
			return err
		}
	}
	w.files = append(w.files, f)
	return nil
}

// copyPadded copies size bytes from r into the tar archive, padding with zeros if r ends early or fails. readErr is r's
// error.
func (w *Volume) copyPadded(size int64, r io.Reader) (readErr, err error) {
	buf := make([]byte, min(size, 1<<20))
	for size > 0 {
		n := min(size, int64(len(buf)))
		if readErr == nil {
			_, readErr = io.ReadFull(r, buf[:n])
		}
		if readErr != nil {
			clear(buf)
		}
		if _, err := w.out.Write(buf[:n]); err != nil {
			return readErr, err
		}
		size -= n
	}
	return readErr, nil
}

// Close finishes the volume and makes it durable. An empty volume is discarded.
func (w *Volume) Close() error {
	if len(w.files) == 0 {
		return w.Abort()
	}
	text, err := encodeCatalogue(w.files)
	if err != nil {
		return err
	}
	if err := w.finishTar(text); err != nil {
		return errors.Join(err, w.Abort())
	}

	w.ended = true
	if err := w.object.Commit(); err != nil {
		return err
	}
	w.vault.addVolume(&volumeState{name: w.name, size: w.size, isIndexed: true}, w.files)
	return w.vault.Write(w.vault.jsonOf(w.name), text)
}

// finishTar appends the volume's catalogue as its last file, and ends the tar archive.
func (w *Volume) finishTar(catalogueJSON []byte) error {
	head := &tar.Header{
		Name:    catalogueName,
		Size:    int64(len(catalogueJSON)),
		Mode:    0o444,
		ModTime: time.Unix(0, 0),
	}
	if err := w.out.WriteHeader(head); err != nil {
		return err
	}
	if _, err := w.out.Write(catalogueJSON); err != nil {
		return err
	}
	return w.out.Close()
}

// Abort discards the volume. After Close it does nothing.
func (w *Volume) Abort() error {
	if w.ended {
		return nil
	}
	w.ended = true
	return w.object.Abort()
}

// sizedReader is a reader that knows its total size.
type sizedReader interface {
	io.Reader
	Size() int64
}

func hashOf(r sizedReader) (string, error) {
	h := xxh3.New()
	_, err := io.CopyBuffer(struct{ io.Writer }{h}, r, make([]byte, 1+min(r.Size(), 1<<20)))
	return tiering.HashText(h.Sum128()), err
}
