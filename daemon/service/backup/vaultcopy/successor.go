package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/tiering/vault"
)

// successorsFolder has a file with the name of each successor's folder, because a vault.Store lists no folders.
const successorsFolder = "successors"

// Successor is a vault in a folder of another vault; see Places.ClaimSuccessor.
type Successor struct {
	Folder string // relative to the outermost vault
	Marker string // the file that lists it, likewise
}

// Place returns the location of a successor, given the name or location of the outermost vault.
func (s Successor) Place(view *catalog.State, name string) string {
	return placeOfFolder(vaults.Vault{Place: PlaceOf(view, name)}, s.Folder)
}

// ReadSuccessor is Read for a successor of the vault with a name or location.
func (p Places) ReadSuccessor(
	ctx context.Context, view *catalog.State, name string, s Successor,
) (*vault.Vault, error) {
	at, err := find(view, name)
	if err != nil {
		return nil, err
	}
	at.Place = placeOfFolder(at, s.Folder)
	store, err := p.store(ctx, at)
	if err != nil {
		return nil, err
	}
	return vault.Open(store)
}

// Successors returns the successors of a vault, and theirs in turn.
func Successors(v *vault.Vault) ([]Successor, error) {
	all := []Successor{{}} // begins with v itself
	for i := 0; i < len(all); i++ {
		markers := path.Join(all[i].Folder, successorsFolder)
		names, err := v.List(markers)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if validID.MatchString(name) {
				all = append(all, Successor{path.Join(all[i].Folder, name), path.Join(markers, name)})
			}
		}
	}
	return all[1:], nil
}

// ClaimSuccessor returns a vault of a cluster in a folder of another cluster's vault, with the same key. It can be
// repeated. The successor of tape at /mnt/tape is tape-1f0c2a9e at /mnt/tape/cluster-1f0c2a9e.
func (p Places) ClaimSuccessor(ctx context.Context, view *catalog.State, name, cluster string) (vaults.Vault, error) {
	at, err := find(view, name)
	if err != nil {
		return at, err
	}
	old, err := p.Read(ctx, view, name)
	if err != nil {
		return at, err
	}
	suffix := fmt.Sprintf("-%.8s", cluster)
	folder := "cluster" + suffix
	for _, file := range []string{path.Join(successorsFolder, folder), path.Join(folder, OwnerFile)} {
		if err := old.Write(file, []byte(cluster)); err != nil && !errors.Is(err, fs.ErrExist) {
			return at, explained(name, err)
		}
	}

	at.ID = ""
	at.Place = placeOfFolder(at, folder)
	if at.Name != "" {
		at.Name += suffix
	}
	v, leave, err := p.OpenPlace(ctx, at, false)
	if err != nil {
		return at, err
	}
	defer leave()
	if err := CheckOwner(v, cluster); err != nil {
		return at, err
	}
	if err := v.WriteFormat(); err != nil && !errors.Is(err, fs.ErrExist) {
		return at, explained(name, err)
	}
	at.ID, err = Identify(v)
	return at, err
}

func placeOfFolder(at vaults.Vault, folder string) string {
	end := len(at.Place)
	if i := strings.IndexByte(at.Place, '?'); i >= 0 && IsBucket(at) {
		end = i
	}
	return strings.TrimSuffix(at.Place[:end], "/") + "/" + folder + at.Place[end:]
}
