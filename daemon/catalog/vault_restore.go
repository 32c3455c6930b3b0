package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
)

// restoreVaults registers vaults, which still belong to the backed-up cluster. A conflict with a known vault is only an
// error if a table needs the vault.
func restoreVaults(r *restoration, all []decodedObject[vaults.Vault]) error {
	r.removeFormerVaults() // other vaults may have their names or ids now
	for _, o := range all {
		v := o.value
		v.Key = o.Secret
		v.Removed = false
		err := restoreVault(r, v)
		isSkipped := fault.IsCode(err, fault.Conflict) && !slices.Contains(r.NeededVaults, v.Name)
		if err != nil && !isSkipped {
			return err
		}
	}
	return nil
}

// restoreVault changes nothing if it fails.
func restoreVault(r *restoration, v vaults.Vault) error {
	if name := r.Vaults.NameOfID(v.ID); name != "" && name != v.Name {
		return fault.Errorf(fault.Conflict, "the backup refers to vault %q, which has the name %q in this cluster",
			v.Name, name).
			WithHint("tarn vault drop %s; then add it under the name %q", name, v.Name)
	}

	known, unknown := r.Vaults.Named(v.Name)
	switch {
	case unknown != nil:
		return r.registerVault(v)
	case known.ID != v.ID:
		return fault.Errorf(fault.Conflict,
			"the backup refers to vault %q at %q, and the cluster has another vault with this name", v.Name, v.Place).
			WithHint("restore the backup in an empty cluster")
	case v.ID != "" && known.Place != v.Place && r.followsPrimary(known):
		return r.registerVault(v)
	}
	return nil
}

// registerVault adds or moves a vault.
func (r *restoration) registerVault(v vaults.Vault) error {
	if err := r.applyNested((*AddVault)(&v)); err != nil {
		return err
	}
	r.settings = append(r.settings, vaultSetting(v))
	if !r.isSecondSite() {
		return nil
	}
	if r.follow.Copied.Vaults == nil {
		r.follow.Copied.Vaults = map[string]string{}
	}
	r.follow.Copied.Vaults[v.Name] = v.Place
	return nil
}

// followsPrimary reports whether a second site moves and removes a vault when its primary does. It keeps the vault from
// which it reads the backups.
func (r *restoration) followsPrimary(v vaults.Vault) bool {
	return r.isSecondSite() && r.follow.Copied.Vaults[v.Name] == v.Place && v.Name != r.follow.Vault
}

// removeFormerVaults removes the vaults of a second site that its primary has removed. If a version, a storage policy
// or a schedule of the site still needs one, a later step tries again.
func (r *restoration) removeFormerVaults() {
	saved := r.Inventory.ofKind(vaultObject)
	for _, v := range r.Vaults.All() {
		isInBackup := slices.ContainsFunc(saved, func(o SavedObject) bool {
			other, err := decodeSaved[vaults.Vault](o)
			return err == nil && other.value.Name == v.Name && other.value.ID == v.ID
		})
		if isInBackup || !r.followsPrimary(v) || r.TableStore.refersTo(v.Name) != "" {
			continue
		}
		if err := r.applyNested(&RemoveVault{Name: v.Name}); err == nil {
			delete(r.follow.Copied.Vaults, v.Name)
		}
	}
}

func vaultSetting(v vaults.Vault) string {
	text := fmt.Sprintf("vault %+q at %+q", v.Name, v.Place)
	if v.Encrypted {
		text += ", encrypted"
	}
	if v.Durable {
		text += ", durable: it may hold the only copy of rows"
	}
	return text
}

func adviseVault(m *missingObject, v vaults.Vault) {
	arguments := []string{v.Name, v.Place}
	if v.Durable {
		arguments = append(arguments, "--durable")
	}
	if v.Encrypted {
		arguments = append(arguments, "--key-file", v.Name+".key")
	}

	switch name := m.state.Vaults.NameOfID(v.ID); {
	case name == v.Name:
		m.Reason = secretOmitted
	case name != "":
		m.Reason = "it has the name " + name + " here"
		m.Next = "tarn vault list"
		return
	case m.state.Vaults.IsRegistered(v.Name):
		arguments[0] += "-restored"
	}
	m.Next = fault.Command("tarn vault create", arguments...)
}
