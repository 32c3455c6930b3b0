// Package vaultcopy moves segments between the disks of a cluster and vaults, which are directories and buckets outside
// of it. Backups and archives are built on it:
//
//	v, leave, err := vaultcopy.Places(roots.Store).Open(ctx, view, "shelf", false)
//	c := &vaultcopy.Copier{Engine: e, Vault: v, View: view}
//	err = c.Copy(ctx, seg.ID, "orders/country=DE")
//	err = c.End()
//	f := vaultcopy.NewFetcher(e, v)
//	next, err := f.Fetch(ctx, table, vaultcopy.SourceOf(seg))
package vaultcopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
)

// Places maps a vault to its storage backend. A node uses Roots.Store; tests substitute their own.
type Places func(context.Context, vaults.Vault) (vault.Store, error)

// Open opens and locks a vault by name or location. A shared lock is for read-only use. The caller must call leave to
// unlock, before ctx ends.
func (p Places) Open(
	ctx context.Context, view *catalog.State, name string, shared bool,
) (v *vault.Vault, leave func(), err error) {
	at, err := find(view, name)
	if err != nil {
		return nil, nil, err
	}
	return p.OpenPlace(ctx, at, shared)
}

// OpenToVerify is Open for a caller that repairs damaged files. It also accepts a write-protected vault, which stays
// unchanged.
func (p Places) OpenToVerify(
	ctx context.Context, view *catalog.State, name string,
) (v *vault.Vault, leave func(), err error) {
	at, err := find(view, name)
	if err != nil {
		return nil, nil, err
	}
	if isReachable, _ := p.Reachable(ctx, at); !isReachable {
		_, err := p.Read(ctx, view, name) // may return a more specific error
		return nil, nil, cmp.Or(err,
			error(fault.Errorf(fault.Unavailable, "there is no vault at %s: it has no %s", at.Place, OwnerFile).
				WithHint("is the right disk mounted?")))
	}
	v, leave, err = p.Open(ctx, view, name, false)
	if vault.IsReadOnly(err) {
		return p.Open(ctx, view, name, true)
	}
	return v, leave, err
}

// Read opens a vault without a lock. Another call may remove volumes while they are read.
func (p Places) Read(ctx context.Context, view *catalog.State, name string) (*vault.Vault, error) {
	at, err := find(view, name)
	if err != nil {
		return nil, err
	}
	store, err := p.store(ctx, at)
	if err != nil {
		return nil, explained(name, err)
	}
	v, err := open(store, at)
	return v, explained(name, err)
}

// IDFile is the vault object that stores the vault's own id.
const IDFile = "id.txt"

// Identify returns the id of a vault, and assigns an id if there is none. It returns "" for a write-protected vault
// without an id.
func Identify(v *vault.Vault) (string, error) {
	id, err := readID(v, IDFile)
	if !errors.Is(err, fs.ErrNotExist) {
		return id, err
	}
	fresh := rand.Text()
	err = v.Write(IDFile, []byte(fresh))
	if vault.IsReadOnly(err) {
		return "", nil
	}
	return fresh, err
}

// checkID verifies the identity of a vault, because another disk may be mounted at the same path.
func checkID(v *vault.Vault, wanted vaults.Vault) error {
	if wanted.ID == "" {
		return nil
	}
	id, err := v.Read(IDFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if string(id) != wanted.ID {
		return fault.Errorf(fault.Unavailable, "the storage at %s is not vault %s", wanted.Place, wanted.Name).
			WithHint("is the right disk mounted? if the vault has moved: tarn vault create %s NEWPLACE", wanted.Name)
	}
	return nil
}

// checkKey rejects a key for an unencrypted vault, and a missing key for an encrypted vault.
func (p Places) checkKey(ctx context.Context, at vaults.Vault) error {
	plain := at
	plain.Key = ""
	store, err := p(ctx, plain)
	if err != nil {
		return err
	}
	other := OwnerFile
	if at.Key == "" {
		other += encrypted.Suffix
	}
	src, err := store.Open(other)
	switch {
	case err != nil: // expected, or the next call reports the same error
		return nil
	case at.Key == "":
		err = fault.Errorf(fault.InvalidArgument, "the vault at %s is encrypted", at.Place).
			WithHint("tarn vault create NAME %s --key-file FILE; then use its name", at.Place)
	default:
		err = fault.Errorf(fault.InvalidArgument, "the vault at %s is not encrypted", at.Place).
			WithHint("omit the key, or use another directory")
	}
	src.Close()
	return err
}

// find returns the vault with a name, or an unregistered vault for a location.
func find(view *catalog.State, name string) (vaults.Vault, error) {
	if isPlace(name) {
		return vaults.Vault{Place: name}, nil
	}
	v, err := view.Vaults.Named(name)
	if err != nil {
		return v, fault.FromError(err).WithHint("name a vault from tarn vault list, %s", placeHint)
	}
	return v, nil
}

// PlaceOf returns the location of a vault, given its name or location.
func PlaceOf(view *catalog.State, name string) string {
	at, _ := find(view, name) // "" for an unknown name
	return at.Place
}

func explained(name string, err error) error {
	if _, is := errors.AsType[*fault.Error](err); err == nil || is {
		return err
	}
	if errors.Is(err, vault.ErrNotRegular) {
		return fault.Errorf(fault.InvalidArgument, "vault %s: %w", name, err).
			WithHint("replace it with a regular file or directory, or choose another vault")
	}
	if errors.Is(err, fs.ErrPermission) {
		return fault.Errorf(fault.Unavailable, "vault %s: %w", name, err).
			WithHint("give the vault to the node's user, as in: sudo chown tarn: DIR")
	}
	return fault.Errorf(fault.Unavailable, "vault %s: %w", name, err).
		WithHint("mount the vault, or create the directory on the node")
}

// OpenPlace is Open for a vault that may not be registered in the catalog. It changes nothing in a location that is not
// a vault yet.
func (p Places) OpenPlace(
	ctx context.Context, at vaults.Vault, shared bool,
) (v *vault.Vault, leave func(), err error) {
	name := cmp.Or(at.Name, at.Place)
	store, err := p.store(ctx, at)
	if err != nil {
		return nil, nil, explained(name, err)
	}

	err = checkClaimed(store)
	if errors.Is(err, errUnclaimed) {
		return openUnclaimed(store, at, shared)
	}
	if err == nil {
		leave, err = store.Lock(shared)
	}
	if errors.Is(err, vault.ErrInUse) {
		return nil, nil, fault.Errorf(fault.Conflict, "vault %s is in use by another backup, restore or prune", name).
			WithHint("retry when that operation has finished; a frozen node keeps its lock until its process ends")
	}
	if err != nil {
		return nil, nil, explained(name, err)
	}

	v, err = open(store, at)
	if err != nil {
		leave()
	}
	return v, leave, explained(name, err)
}

// openUnclaimed opens a location without an owner for reading only, so that the backups in a damaged vault can be
// restored.
func openUnclaimed(store vault.Store, at vaults.Vault, shared bool) (v *vault.Vault, leave func(), err error) {
	v, err = open(store, at)
	if err == nil && !shared {
		err = errUnclaimed
	}
	return v, func() {}, explained(cmp.Or(at.Name, at.Place), err)
}

// store returns the storage backend of a vault, after checking its key and its format version.
func (p Places) store(ctx context.Context, at vaults.Vault) (vault.Store, error) {
	store, err := p(ctx, at)
	if err != nil {
		return nil, err
	}
	if err := p.checkKey(ctx, at); err != nil {
		return nil, err
	}
	return store, vault.CheckFormat(store)
}

func open(store vault.Store, at vaults.Vault) (*vault.Vault, error) {
	v, err := vault.Open(store)
	if err != nil {
		return nil, err
	}
	return v, checkID(v, at)
}

// isPlace reports whether text is a vault location rather than a vault name.
func isPlace(text string) bool { return filepath.IsAbs(text) || strings.HasPrefix(text, bucketPrefix) }

const bucketPrefix = "s3://"

// IsBucket reports whether a vault is a bucket, which all nodes reach.
func IsBucket(v vaults.Vault) bool { return strings.HasPrefix(v.Place, bucketPrefix) }

// Reachable reports whether this node can access a vault. It is false without an error for a directory that is
// disconnected, or connected to another node.
func (p Places) Reachable(ctx context.Context, v vaults.Vault) (bool, error) {
	store, err := p(ctx, v)
	if err == nil {
		err = checkClaimed(store)
	}
	isOutsideRoots := fault.IsCode(err, fault.PermissionDenied)
	isElsewhere := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errUnclaimed) || isOutsideRoots
	if isElsewhere && !IsBucket(v) {
		return false, nil
	}
	return err == nil, explained(cmp.Or(v.Name, v.Place), err)
}
