package vault

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/internal/contain"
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

// Remote is a vault storage backend that benefits from concurrent requests, such as S3. Disks and tapes do not, because
// they seek.
type Remote interface {
	Store
	Parallel() int // the best number of concurrent requests
}

// ErrInUse means that another process holds a conflicting lock on the vault.
var ErrInUse = errors.New("the vault is in use")

// IsReadOnly reports whether a call failed because the vault is write-protected.
func IsReadOnly(err error) bool {
	return errors.Is(err, unix.EROFS) || errors.Is(err, fs.ErrPermission)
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

// Vault is an open vault. Its methods are safe for concurrent use, but only one volume may be written at a time.
type Vault struct {
	store Store

	mu      sync.Mutex          // guards changes of the fields below
	files   map[Ref]volumeEntry // the preferred copy of each file
	damaged map[Ref]volumeEntry // copies that failed verification
	live    map[string]bool     // volumes that can be read
	bad     []Damage            // volumes that cannot be read
}

// volumeEntry is a vault file and the volume (tar archive) that contains it.
type volumeEntry struct {
	volume string
	File
}

// Open opens a vault and reads the file list of each volume (tar archive). Unreadable volumes are skipped; Verify
// reports them.
func Open(s Store) (*Vault, error) {
	v := &Vault{store: s, files: map[Ref]volumeEntry{}, damaged: map[Ref]volumeEntry{}, live: map[string]bool{}}
	names, err := s.List(volumes)
	if err != nil {
		return nil, err
	}

	calls := contain.NewGroup()
	calls.SetLimit(parallelismOf(s))
	for _, name := range names {
		if volume, isTar := strings.CutSuffix(name, tarSuffix); isTar {
			calls.Go(func() error {
				v.load(volume)
				return nil
			})
		}
	}
	return v, calls.Wait()
}

// load adds the files of a volume (tar archive) to the vault's in-memory index, or records the volume as unreadable.
func (v *Vault) load(volume string) {
	files, err := v.catalogueOf(volume)
	if err == nil {
		v.add(volume, files)
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.bad = append(v.bad, Damage{Volume: volume, Err: err})
}

// parallelismOf returns the number of concurrent requests to use for a store.
func parallelismOf(s Store) int {
	if remote, ok := s.(Remote); ok {
		return remote.Parallel()
	}
	return 1
}

func (v *Vault) add(volume string, files []File) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.live[volume] = true
	for _, f := range files {
		switch {
		case f.Damaged:
			v.damaged[f.Ref()] = volumeEntry{volume, f}
		case isArchive(volume) || !isArchive(v.files[f.Ref()].volume): // prefer archive volumes, which Prune keeps
			v.files[f.Ref()] = volumeEntry{volume, f}
		}
	}
}

// catalogueOf lists the files in a volume (tar archive), omitting files that lie beyond the end of a truncated volume.
func (v *Vault) catalogueOf(volume string) ([]File, error) {
	src, err := v.store.Open(path.Join(volumes, volume+tarSuffix))
	if err != nil {
		return nil, err
	}
	defer src.Close()

	files, err := v.readCatalogue(volume)
	if err != nil {
		files, err = scanTarHeaders(src)
	}
	return slices.DeleteFunc(files, func(f File) bool { return f.Offset+f.Size > src.Size() }), err
}

// readCatalogue reads the file list that is stored beside a volume.
func (v *Vault) readCatalogue(volume string) ([]File, error) {
	text, err := v.Read(path.Join(volumes, volume+jsonSuffix))
	if err != nil {
		return nil, err
	}
	return parseCatalogue(text)
}

// IsEmpty reports whether the vault has no volumes.
func (v *Vault) IsEmpty() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.live)+len(v.bad) == 0
}

// Has reports whether the vault has the file, and the file is not marked as damaged.
func (v *Vault) Has(f Ref) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	_, ok := v.files[f]
	return ok
}

// HasArchived reports whether the vault has an intact copy of the file in a volume for archived rows, which pruning
// backups does not remove.
func (v *Vault) HasArchived(f Ref) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return isArchive(v.files[f].volume)
}

// File opens a file. The caller closes it. The error wraps fs.ErrNotExist if there is none.
func (v *Vault) File(f Ref) (Source, error) {
	v.mu.Lock()
	at, ok := v.files[f]
	if !ok {
		at, ok = v.damaged[f] // perhaps it can be read again
	}
	v.mu.Unlock()
	if !ok {
		return nil, fmt.Errorf("file %s is in no volume: %w", f.Base, fs.ErrNotExist)
	}

	src, err := v.store.Open(path.Join(volumes, at.volume+tarSuffix))
	if err != nil {
		return nil, err
	}
	return &memberReader{io.NewSectionReader(src, at.Offset, at.Size), src}, nil
}

// memberReader reads one file within an open tar volume.
type memberReader struct {
	*io.SectionReader
	io.Closer
}

// Damage is a vault file that cannot be read back, or a whole volume (tar archive) if File is empty.
type Damage struct {
	Volume string
	File
	Err error
}

// Verify reads back all files for which want returns true, and returns the damaged files and unreadable volumes. It
// marks damaged files in the catalogues, so that the next backup copies them again; on a write-protected vault, that
// error satisfies IsReadOnly. A marked file that is intact again loses its mark. progress is called after each file.
func (v *Vault) Verify(want func(Ref) bool, progress func(File) error) (damaged []Damage, err error) {
	damaged = slices.Clone(v.bad)
	v.mu.Lock()
	for ref, at := range v.damaged { // the file may have been repaired
		if _, copied := v.files[ref]; !copied && want(ref) {
			v.files[ref] = at
			delete(v.damaged, ref)
		}
	}
	v.mu.Unlock()

	var recovered []volumeEntry
	for _, at := range v.sortedEntries(want) {
		if err := v.verify(at); err != nil {
			damaged = append(damaged, Damage{at.volume, at.File, err})
		} else if at.Damaged {
			recovered = append(recovered, at)
		}
		if err := progress(at.File); err != nil {
			return damaged, err
		}
	}

	err = v.noteDamage(damaged, recovered)
	if len(damaged) == 0 && IsReadOnly(err) {
		return nil, nil // an outdated mark only costs another copy
	}
	return damaged, err
}

// sortedEntries returns the vault files that want selects, ordered by volume and offset for sequential reading.
func (v *Vault) sortedEntries(want func(Ref) bool) (all []volumeEntry) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for f, at := range v.files {
		if want(f) {
			all = append(all, at)
		}
	}
	slices.SortFunc(all, func(a, b volumeEntry) int {
		return cmp.Or(cmp.Compare(a.volume, b.volume), cmp.Compare(a.Offset, b.Offset))
	})
	return all
}

func (v *Vault) verify(at volumeEntry) error {
	src, err := v.File(at.Ref())
	if err != nil {
		return err
	}
	defer src.Close()
	hash, err := hashOf(io.NewSectionReader(src, 0, at.Size))
	if err != nil {
		return err
	}
	if hash != at.Hash {
		return fmt.Errorf("the file's hash is %s, expected %s", hash, at.Hash)
	}
	return nil
}

// noteDamage marks files as damaged in their volumes' JSON file lists, so that the next backup copies them again.
// It clears the marks of the recovered files.
func (v *Vault) noteDamage(damaged []Damage, recovered []volumeEntry) error {
	affected := map[string]bool{}
	v.mu.Lock()
	for _, at := range recovered {
		affected[at.volume] = true
		at.Damaged = false
		v.files[at.Ref()] = at
	}
	for _, d := range damaged {
		if d.Name != "" {
			affected[d.Volume] = true
			delete(v.files, d.Ref())
			d.Damaged = true
			v.damaged[d.Ref()] = volumeEntry{d.Volume, d.File}
		}
	}
	v.mu.Unlock()

	for volume := range affected {
		text, err := json.Marshal(volumeCatalogue{Files: v.filesIn(volume)})
		if err != nil {
			return err
		}
		name := path.Join(volumes, volume+jsonSuffix)
		if err := v.store.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := v.Write(name, text); err != nil {
			return err
		}
	}
	return nil
}

// filesIn returns the files of a volume, including damaged files.
func (v *Vault) filesIn(volume string) []File {
	v.mu.Lock()
	defer v.mu.Unlock()
	files := []File{}
	for _, all := range []map[Ref]volumeEntry{v.files, v.damaged} {
		for _, at := range all {
			if at.volume == volume {
				files = append(files, at.File)
			}
		}
	}
	slices.SortFunc(files, func(a, b File) int { return cmp.Compare(a.Offset, b.Offset) })
	return files
}

// Prune removes the volumes (tar archives) that contain no file that the caller wants, and returns their count. A
// volume with less than one third wanted bytes is compacted, unless a wanted file in it is damaged. Volumes with
// archived rows are kept, unless archives is set.
func (v *Vault) Prune(wanted func(Ref) bool, archives bool) (removed int, err error) {
	total := map[string]int64{}
	used := map[string]int64{}
	keep := map[string][]volumeEntry{}
	for volume := range v.live {
		total[volume] = 0
	}
	for _, at := range v.sortedEntries(func(Ref) bool { return true }) {
		total[at.volume] += at.Size
		if wanted(at.Ref()) {
			used[at.volume] += at.Size
			keep[at.volume] = append(keep[at.volume], at)
		}
	}

	needed := v.onlyDamaged(wanted)
	for volume, bytes := range total {
		archive := isArchive(volume)
		isWellUsed := 3*used[volume] >= bytes && len(keep[volume]) > 0
		isKeptArchive := archive && !archives
		if isWellUsed || isKeptArchive || needed[volume] {
			continue
		}
		err := v.rewrite(keep[volume], archive)
		if errors.Is(err, ErrWrongBytes) {
			continue
		}
		if err != nil {
			return removed, err
		}
		if err := v.removeVolume(volume); err != nil {
			return removed, err
		}
		removed++
	}
	return removed, nil
}

// onlyDamaged returns the volumes that pruning must keep because they hold the vault's only, though damaged, copy of a
// needed file.
func (v *Vault) onlyDamaged(wanted func(Ref) bool) map[string]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	in := map[string]bool{}
	for ref, at := range v.damaged {
		if _, copied := v.files[ref]; !copied && wanted(ref) {
			in[at.volume] = true
		}
	}
	return in
}

// rewrite copies files to a new volume.
func (v *Vault) rewrite(files []volumeEntry, archive bool) error {
	if len(files) == 0 {
		return nil
	}
	w, err := v.Begin(archive)
	if err != nil {
		return err
	}
	defer w.Abort()

	for _, at := range files {
		src, err := v.File(at.Ref())
		if err != nil {
			return err
		}
		err = w.Add(at.File, io.NewSectionReader(src, 0, at.Size))
		src.Close()
		if err != nil {
			return err
		}
	}
	return w.Close()
}

// removeVolume removes a volume's tar archive and then its JSON file list, which is harmless if it is left behind.
func (v *Vault) removeVolume(volume string) error {
	v.mu.Lock()
	delete(v.live, volume)
	gone := func(_ Ref, at volumeEntry) bool { return at.volume == volume }
	maps.DeleteFunc(v.files, gone)
	maps.DeleteFunc(v.damaged, gone)
	v.mu.Unlock()
	err := v.store.Remove(path.Join(volumes, volume+tarSuffix))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err = v.store.Remove(path.Join(volumes, volume+jsonSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Lock locks the vault; see Store.Lock.
func (v *Vault) Lock(shared bool) (unlock func(), err error) { return v.store.Lock(shared) }

// Read returns the content of a small metadata object, such as a backup manifest.
func (v *Vault) Read(name string) ([]byte, error) {
	src, err := v.store.Open(name)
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

// maxSmall limits the objects that are read into memory. Tarn never writes larger metadata objects.
const maxSmall = 512 << 20

// Write stores a small metadata object, such as a backup manifest.
func (v *Vault) Write(name string, text []byte) error {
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
func (v *Vault) List(folder string) ([]string, error) { return v.store.List(folder) }

// Remove removes an object other than a volume.
func (v *Vault) Remove(name string) error { return v.store.Remove(name) }

// volumeCatalogue is a volume's file list, stored both at the end of the volume and in a separate JSON object.
type volumeCatalogue struct {
	Files []File `json:"files"`
}

func parseCatalogue(text []byte) ([]File, error) {
	var c volumeCatalogue
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, err
	}
	if c.Files == nil {
		return nil, errors.New("the volume's catalogue has no file list")
	}
	for _, f := range c.Files {
		if f.Offset < 0 || f.Size < 0 || f.Name == "" {
			return nil, fmt.Errorf("file %q has an invalid extent: %d bytes at offset %d", f.Name, f.Size, f.Offset)
		}
	}
	return c.Files, nil
}
