package vaultcopy

import (
	"context"
	"errors"
	"io/fs"
	"regexp"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/tiering/vault"
	"golang.org/x/sys/unix"
)

// A location becomes a vault when a cluster claims it, by writing its id there. Before that, Tarn creates and removes
// nothing else.

// OwnerFile is the vault object that stores the owning cluster's id.
const OwnerFile = "cluster.txt"

// ErrForeign is wrapped by the error of CheckOwner if the vault belongs to another cluster.
var ErrForeign = errors.New("the vault has backups of another cluster")

var errUnclaimed = fault.Errorf(fault.Conflict, "the location is not a vault of this cluster: it has no %s", OwnerFile).
	WithHint("is the right disk mounted? for the first backup in an empty directory: tarn backup create VAULT --new")

// Claim makes an empty location a vault of a cluster. It leaves an existing vault unchanged, whichever cluster owns it.
func (p Places) Claim(ctx context.Context, at vaults.Vault, cluster string) error {
	store, err := p.store(ctx, at)
	if err == nil {
		err = checkClaimed(store)
	}
	if !errors.Is(err, errUnclaimed) {
		return explained(at.Place, err)
	}

	v, err := vault.Open(store)
	if err == nil {
		err = p.checkEmpty(ctx, at, v)
	}
	if err == nil {
		err = v.Write(OwnerFile, []byte(cluster))
	}
	if err == nil {
		err = v.WriteFormat()
	}
	return explained(at.Place, err)
}

// ClaimNamed is Claim for a vault's name or location.
func (p Places) ClaimNamed(ctx context.Context, view *catalog.State, name, cluster string) error {
	at, err := find(view, name)
	if err != nil || at.ID != "" { // a registered vault is claimed already, so an empty directory is the wrong disk
		return err
	}
	if !view.Vaults.HasSchedule(name) {
		return p.Claim(ctx, at, cluster)
	}
	if isReachable, err := p.Reachable(ctx, at); isReachable || (err != nil && !errors.Is(err, errUnclaimed)) {
		return err
	}
	return fault.Errorf(fault.Conflict,
		"%s has a schedule, so it is a vault already, but this node does not find that vault", name).
		WithHint("mount the same storage on every node; or start anew: tarn backup schedule drop %s", name)
}

func (p Places) checkEmpty(ctx context.Context, at vaults.Vault, v *vault.Vault) error {
	plain, err := p(ctx, vaults.Vault{Place: at.Place})
	if dir, ok := plain.(vault.Dir); ok {
		err = dir.CheckEmpty(OwnerFile)
	}
	if errors.Is(err, unix.ENOTEMPTY) || !v.IsEmpty() {
		return fault.Errorf(fault.Conflict, "%s is not a vault, because it has no %s, and it is not empty",
			at.Place, OwnerFile).
			WithHint("use an empty directory; the existing files were left unchanged")
	}
	return err
}

func checkClaimed(store vault.Store) error {
	src, err := store.Open(OwnerFile)
	if err == nil {
		return src.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := store.List(""); err != nil { // the directory or bucket itself is missing
		return err
	}
	return errUnclaimed
}

// CheckOwner ensures that a vault holds backups of this cluster only, because segment ids are not unique across
// clusters.
func CheckOwner(v *vault.Vault, cluster string) error {
	owner, err := readID(v, OwnerFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return errUnclaimed
	case err == nil && owner != cluster:
		return fault.Errorf(fault.Conflict, "%w, %s", ErrForeign, owner).
			WithHint("use a separate directory for each cluster; tarn backup schedule list shows those in use")
	}
	return err
}

var validID = regexp.MustCompile(`^[\w-]{1,36}$`)

// readID reads the id of a cluster or vault. Errors do not quote other content, which may be a hard link to a private
// file.
func readID(v *vault.Vault, name string) (string, error) {
	id, err := v.Read(name)
	if err == nil && !validID.Match(id) {
		return "", fault.Errorf(fault.Corrupt, "%s in the vault does not contain an id", name).
			WithHint("is the right disk mounted?")
	}
	return string(id), err
}

// IDs returns the id of a vault's cluster, and the vault's own id. Each is "" if it is missing or damaged.
func IDs(v *vault.Vault) (cluster, id string, err error) {
	ids := map[string]string{}
	for _, name := range []string{OwnerFile, IDFile} {
		ids[name], err = readID(v, name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !fault.IsCode(err, fault.Corrupt) {
			return "", "", err
		}
	}
	return ids[OwnerFile], ids[IDFile], nil
}
