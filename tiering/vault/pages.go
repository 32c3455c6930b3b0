package vault

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"time"
)

// pageFolders each have volumes with all pages. Many backups share a page, and the lake cannot write an old page again,
// so there are two copies, like the ditto blocks of ZFS.
var pageFolders = []string{"pages", "pages-copy"}

// Page refers to a small file with the metadata of backups. Whoever trusts the reference can trust the content. Its
// JSON is part of the vault format.
type Page struct {
	Sum  []byte `json:"sha256"`
	Hash string `json:"hash"` // see File.Hash
	Size int64  `json:"size"`

	// Volume and Offset locate the first copy without the index, until its volume is compacted.
	Volume string `json:"volume"`
	Offset int64  `json:"offset"`
}

// Ref identifies the page in a Set.
func (p Page) Ref() Ref { return Ref{fmt.Sprintf("%x.page", p.Sum), p.Hash} }

// pageMirrors returns a Vault for each of pageFolders.
func (v *Vault) pageMirrors() ([]*Vault, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, folder := range pageFolders[len(v.mirrors):] {
		mirror, err := openFolder(v.store, folder)
		if err != nil {
			return nil, err
		}
		v.mirrors = append(v.mirrors, mirror)
	}
	return v.mirrors, nil
}

func (v *Vault) allFolders() ([]*Vault, error) {
	mirrors, err := v.pageMirrors()
	return append([]*Vault{v}, mirrors...), err
}

// ReadPage returns the verified content of a page, from any copy. The error wraps ErrWrongBytes if the copies are
// missing or damaged.
func (v *Vault) ReadPage(p Page) ([]byte, error) {
	isValidExtent := 0 <= p.Size && p.Size <= maxSmall && 0 <= p.Offset && p.Offset <= 2*volumeBytes
	if _, err := time.Parse(volumeLayout, p.Volume); err != nil || !isValidExtent {
		return nil, fmt.Errorf("%w: the reference to page %.8x is invalid", ErrWrongBytes, p.Sum)
	}
	first := path.Join(pageFolders[0], p.Volume+tarSuffix)
	content, firstErr := p.readFrom(v.openMember(first, p.Offset, p.Size))
	if firstErr == nil {
		return content, nil
	}

	mirrors, err := v.pageMirrors()
	if err != nil {
		return nil, err
	}
	for _, mirror := range mirrors {
		content, err := p.readFrom(mirror.File(p.Ref()))
		if err == nil {
			return content, nil
		}
		if IsUnreadable(err) {
			firstErr = err
		}
	}
	if IsUnreadable(firstErr) {
		return nil, firstErr
	}
	isMissing := errors.Is(firstErr, fs.ErrNotExist)
	if isMissing {
		firstErr = ErrWrongBytes
	}
	isUnmarked := isMissing || slices.ContainsFunc(mirrors, func(m *Vault) bool { return m.Has(p.Ref()) })
	if IsDamaged(firstErr) && isUnmarked {
		v.Suspect(p.Ref())
	}
	return nil, fmt.Errorf("page %.8x has no intact copy: %w", p.Sum, firstErr)
}

// readFrom reads and closes a copy of the page, unless opening it has failed.
func (p Page) readFrom(src Source, openErr error) ([]byte, error) {
	if openErr != nil {
		return nil, openErr
	}
	defer src.Close()
	content := make([]byte, p.Size)
	if _, err := src.ReadAt(content, 0); err != nil && err != io.EOF {
		return nil, err
	}
	if sum := sha256.Sum256(content); !bytes.Equal(sum[:], p.Sum) {
		return nil, ErrWrongBytes
	}
	return content, nil
}

// PageWriter adds pages to a vault. Call Abort when it is no longer needed. It is not safe for concurrent use.
type PageWriter struct {
	Vault *Vault

	volumes []*Volume // one for each mirror; nil: none has begun
}

// Add writes a page, which can be read after Flush. After an error only Abort may be called.
func (w *PageWriter) Add(content []byte) (Page, error) {
	if err := w.beginVolumes(); err != nil {
		return Page{}, err
	}
	sum := sha256.Sum256(content)
	p := Page{Sum: sum[:], Hash: hashOfBytes(content), Size: int64(len(content))}
	file := File{Name: p.Ref().Base, Size: p.Size, Hash: p.Hash}
	for _, volume := range w.volumes {
		if err := volume.Add(file, bytes.NewReader(content)); err != nil {
			return Page{}, err
		}
	}

	first := w.volumes[0]
	p.Volume = first.name
	p.Offset = first.files[len(first.files)-1].Offset
	if first.IsFull() {
		return p, w.Flush()
	}
	return p, nil
}

func (w *PageWriter) beginVolumes() error {
	mirrors, err := w.Vault.pageMirrors()
	if err != nil {
		return err
	}
	for _, mirror := range mirrors[len(w.volumes):] {
		volume, err := mirror.Begin(false /* archive */)
		if err != nil {
			return err
		}
		w.volumes = append(w.volumes, volume)
	}
	return nil
}

// Flush makes the added pages durable. More pages may follow.
func (w *PageWriter) Flush() error {
	for _, volume := range w.volumes {
		if err := volume.Close(); err != nil {
			return err
		}
	}
	w.volumes = nil
	return nil
}

// Abort discards the pages since the last Flush.
func (w *PageWriter) Abort() {
	for _, volume := range w.volumes {
		_ = volume.Abort() // the next exclusive lock holder removes leftovers
	}
}

// eachMirror calls do for both copies of the pages, even after an error.
func (v *Vault) eachMirror(do func(mirror, other *Vault) error) error {
	mirrors, err := v.pageMirrors()
	if err != nil {
		return err
	}
	return errors.Join(do(mirrors[0], mirrors[1]), do(mirrors[1], mirrors[0]))
}

// RepairPages reads back both copies of some pages, and replaces each missing or damaged copy with the other copy. It
// ignores a page that has no intact copy. progress is called after each read.
func (v *Vault) RepairPages(wanted Set, progress func(File) error) error {
	err := v.eachMirror(func(mirror, _ *Vault) error {
		_, err := mirror.Verify(wanted.Has, progress)
		return err
	})
	if err != nil {
		return err
	}
	return v.eachMirror(func(mirror, other *Vault) error {
		for _, volume := range other.sortedVolumes() {
			files, err := other.filesOf(volume)
			if err != nil { // its pages were not verified
				continue
			}
			files = other.filesToKeep(volume, files, wanted.Has)
			files = slices.DeleteFunc(files, func(f File) bool { return f.Damaged || mirror.Has(f.Ref()) })
			if err := mirror.copyFrom(other, volume, files, false /* keepDamaged */); err != nil {
				return err
			}
		}
		return nil
	})
}

// PrunePages is Prune for the volumes of pages.
func (v *Vault) PrunePages(wanted Set) error {
	return v.eachMirror(func(mirror, _ *Vault) error {
		_, err := mirror.Prune(wanted.Has, false /* archives */)
		return err
	})
}

// ErasePages is Erase for all pages except the wanted pages.
func (v *Vault) ErasePages(wanted Set) error {
	return v.eachMirror(func(mirror, _ *Vault) error {
		return mirror.Erase(func(f Ref) bool { return !wanted.Has(f) })
	})
}
