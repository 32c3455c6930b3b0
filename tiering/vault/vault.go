package vault

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/longlock"
	"golang.org/x/sys/unix"
)

// Store is the storage backend of a vault. Names are relative paths with slashes. An object appears atomically when it
// is committed, and is immutable. A Store is safe for concurrent use.
type Store interface {
	// Create begins an object. The error wraps fs.ErrExist if it exists.
	Create(name string) (Object, error)
	// Open opens an object for reading. The error wraps fs.ErrNotExist if there is none.
	Open(name string) (Source, error)
	// List returns the names of the objects in a folder, sorted.
	List(folder string) ([]string, error)
	Remove(name string) error
	// Lock locks the vault until unlock is called or the process ends. An exclusive lock prevents all changes by other
	// processes; a shared lock only prevents the removal of volumes. If another process holds a conflicting lock, the
	// error wraps ErrInUse.
	Lock(shared bool) (unlock func(), err error)
}

// ErrInUse means that another process holds a conflicting lock on the vault.
var ErrInUse = errors.New("the vault is in use")

// IsReadOnly reports whether a call failed because the vault is write-protected.
func IsReadOnly(err error) bool {
	return !IsUnreadable(err) && (errors.Is(err, unix.EROFS) || errors.Is(err, fs.ErrPermission))
}

// Object is a vault object that is being written. It ends with Commit or Abort; Abort after Commit does nothing.
type Object interface {
	io.Writer
	Commit() error
	Abort() error
}

// Ref identifies a file in a vault by its base name and hash. The hash is needed because a cluster that was restored to
// an earlier state may reuse a name.
type Ref struct{ Base, Hash string }

// Source is a vault object that is open for reading.
type Source interface {
	io.ReaderAt
	io.Closer
	Size() int64
}

// File describes a file within a volume (one of the vault's tar archives).
type File struct {
	Name   string `json:"name"`
	Offset int64  `json:"offset"` // position of the file's first byte in the volume
	Size   int64  `json:"size"`
	Hash   string `json:"hash"` // xxh3-128, hexadecimal

	Damaged bool `json:"damaged,omitempty"` // verification failed, possibly only temporarily
}

// Ref returns the base name and hash that identify the file in a vault.
func (f File) Ref() Ref { return Ref{path.Base(f.Name), f.Hash} }

const (
	volumes    = "volumes"
	tarSuffix  = ".tar"
	jsonSuffix = ".json"
)

// dataFolders have the objects that may contain values of rows.
var dataFolders = append([]string{volumes, "backups"}, pageFolders...)

// Vault is an open vault. Its methods are safe for concurrent use, but only one goroutine at a time may change it.
type Vault struct {
	store  Store
	folder string // has the volumes

	mu       longlock.Mutex // guards the fields below, and is held while the index is loaded
	volumes  map[string]*volumeState
	index    fileIndex
	baseline Baseline // the result of the last ReadBaseline
	mirrors  []*Vault // see pageMirrors
}

// volumeState is what a Vault knows about one volume.
type volumeState struct {
	name      string
	size      int64          // 0: not measured yet; -1: it cannot be opened; see also archivedSize
	isIndexed bool           // the index has its readable files
	marks     map[int64]bool // overrides File.Damaged by offset, because a write-protected vault cannot store it

	isDamaged bool // a verification found its list of files damaged, so they count as damaged
}

// Open opens a vault. It only lists the volumes: their catalogues are read by the first search for a file.
func Open(s Store) (*Vault, error) { return openFolder(s, volumes) }

func openFolder(s Store, folder string) (*Vault, error) {
	names, err := s.List(folder)
	if err != nil {
		return nil, err
	}
	v := &Vault{store: s, folder: folder, volumes: map[string]*volumeState{}}
	for _, name := range names {
		isHidden := strings.HasPrefix(name, ".") // macOS adds ._NAME when it copies a vault
		if volume, isTar := strings.CutSuffix(name, tarSuffix); isTar && !isHidden {
			v.volumes[volume] = &volumeState{name: volume}
		}
	}
	return v, nil
}

func (v *Vault) tarOf(volume string) string { return path.Join(v.folder, volume+tarSuffix) }

func (v *Vault) jsonOf(volume string) string { return path.Join(v.folder, volume+jsonSuffix) }

// sortedVolumes returns the volumes, oldest first.
func (v *Vault) sortedVolumes() []*volumeState {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.SortedFunc(maps.Values(v.volumes), func(a, b *volumeState) int { return cmp.Compare(a.name, b.name) })
}

// IsEmpty reports whether the vault has no volumes.
func (v *Vault) IsEmpty() bool { return len(v.sortedVolumes()) == 0 }

// Lock locks the vault; see Store.Lock.
func (v *Vault) Lock(shared bool) (unlock func(), err error) { return v.store.Lock(shared) }

// Read returns the content of a small metadata object, such as a backup manifest.
func (v *Vault) Read(name string) ([]byte, error) {
	src, err := v.open(name)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	if src.Size() > maxSmall {
		return nil, fmt.Errorf("%s has %d bytes; the limit is %d", name, src.Size(), int64(maxSmall))
	}
	text := make([]byte, src.Size())
	_, err = io.ReadFull(io.NewSectionReader(src, 0, src.Size()), text)
	return text, err
}

// maxSmall limits the objects that are read into memory.
const maxSmall = 512 << 20

// Write stores a small metadata object, such as a backup manifest.
func (v *Vault) Write(name string, text []byte) error {
	if len(text) > maxSmall { // Read would refuse it
		return fmt.Errorf("%s would have %d bytes; the limit is %d", name, len(text), maxSmall)
	}
	o, err := v.store.Create(name)
	if err != nil {
		return err
	}
	if _, err := o.Write(text); err != nil {
		return errors.Join(err, o.Abort())
	}
	return o.Commit()
}

// List returns the names of the objects in a folder, sorted.
func (v *Vault) List(folder string) ([]string, error) {
	names, err := v.store.List(folder)
	return names, classify(err)
}

// Remove removes an object other than a volume.
func (v *Vault) Remove(name string) error { return v.store.Remove(name) }

func (v *Vault) removeIfExists(name string) error {
	if err := v.store.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
