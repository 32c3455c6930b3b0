package vaults

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// Vaults has the backup and archive targets, and the progress of copies to them and restores from them.
type Vaults struct {
	byName collections.Map[string, Vault]
	copies filemap.Map[[]string]                      // vaults with a copy of a segment that is still on disks
	wanted collections.Map[base.SegmentID, time.Time] // archived segments to restore, and until when

	backups   []BackupNote         // oldest first
	schedules []wire.ScheduleState // oldest first
	verified  *wire.LastBackup     // nil: none
}

// New returns the state of a cluster without vaults.
func New() Vaults {
	return Vaults{
		byName: collections.NewMap[string, Vault](),
		copies: filemap.New(func(names *[]string, c *manifest.Codec) { c.Strings(names) }),
		wanted: collections.NewMap[base.SegmentID, time.Time](),
	}
}

// Vault is a backup or archive target outside the cluster's disks. Its JSON is part of the disk format.
type Vault struct {
	Name    string `json:"name"`
	Place   string `json:"place"`             // a directory, or s3://BUCKET/PREFIX
	Durable bool   `json:"durable,omitempty"` // a single copy in this vault is enough
	Key     string `json:"key,omitempty"`     // encryption key; "": none, or lost in a recovery

	Encrypted bool      `json:"encrypted,omitempty"`
	Added     time.Time `json:"added"`

	// ID is also stored in the vault itself, to detect a different vault at the same location. It is "" if unknown.
	ID      string `json:"id,omitempty"`
	Removed bool   `json:"removed,omitempty"` // only old versions and dropped tables may name it

	LostFiles int `json:"lost_files,omitempty"` // see NoteLostFiles
}

// All returns all vaults, ordered by name.
func (vs *Vaults) All() []Vault {
	return slices.DeleteFunc(vs.byName.Values(), func(v Vault) bool { return v.Removed })
}

// Named returns a vault, or fault.InvalidArgument.
func (vs *Vaults) Named(name string) (Vault, error) {
	v, ok := vs.byName.Get(name)
	if !ok || v.Removed {
		return v, fault.Errorf(fault.InvalidArgument, "vault %q does not exist", name).WithHint("tarn vault list")
	}
	return v, nil
}

// WithRemoved is All with the removed vaults, which old versions and dropped tables may still name.
func (vs *Vaults) WithRemoved() []Vault { return vs.byName.Values() }

// EvenRemoved returns a vault, which may be removed, or the zero value.
func (vs *Vaults) EvenRemoved(name string) Vault {
	v, _ := vs.byName.Get(name)
	return v
}

// IsRegistered reports whether a vault exists and was not removed.
func (vs *Vaults) IsRegistered(name string) bool {
	_, err := vs.Named(name)
	return err == nil
}

// OnlyRegistered returns the names that are registered vaults.
func (vs *Vaults) OnlyRegistered(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !vs.IsRegistered(name) })
}

// PlacesOf maps the names of vaults to their locations. It returns nil for no names.
func (vs *Vaults) PlacesOf(names []string) (map[string]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	places := map[string]string{}
	for _, name := range names {
		v, err := vs.Named(name)
		if err != nil {
			return nil, err
		}
		places[name] = v.Place
	}
	return places, nil
}

// NameOfID returns the name of the vault with an id, or "".
func (vs *Vaults) NameOfID(id string) string {
	for _, v := range vs.All() {
		if v.ID == id && id != "" {
			return v.Name
		}
	}
	return ""
}

// CheckSafe requires that archived rows be in two locations, or in one vault that is declared durable.
func (vs *Vaults) CheckSafe(names []string) error {
	durable := false
	places := map[string]bool{}
	for _, name := range names {
		v, err := vs.Named(name)
		if err != nil {
			return err
		}
		durable = durable || v.Durable
		places[v.Place] = true
	}
	if len(places) < 2 && !durable {
		return fault.Errorf(fault.InvalidArgument,
			"the only copy of the rows would be in vault %s, which is not declared durable",
			strings.Join(names, " and ")).
			WithHint("name two vaults in different places: then vault %s and ANOTHER; "+
				"or remove it and declare it durable: tarn vault create %[1]s PLACE --durable", names[0])
	}
	return nil
}

// Add adds a vault, or records the new location or key of a known vault. tableWithRowsIn returns a table with a version
// that refers to a vault, or "".
func (vs Vaults) Add(v Vault, tableWithRowsIn func(vault string) string, now time.Time) (Vaults, error) {
	if !base.IsPlainName(v.Name) {
		return vs, fault.Errorf(fault.InvalidArgument,
			"%q cannot be the name of a vault: want letters, digits, '_', '-' or '.'", v.Name)
	}
	if err := base.CheckText("vault location", v.Place, base.MaxKeyBytes); err != nil {
		return vs, err
	}

	old, exists := vs.byName.Get(v.Name)
	matchesByID := v.ID != "" && old.ID == v.ID
	matchesByPlace := v.ID == "" && old.Place == v.Place
	isSame := exists && (matchesByID || matchesByPlace)
	restoresKey := old.Encrypted && old.Key == "" && v.Key != ""
	switch {
	case !exists || (isSame && old.Removed):
	case old.Removed:
		if table := tableWithRowsIn(v.Name); table != "" {
			return vs, fault.Errorf(fault.Conflict,
				"old or dropped versions of table %q have rows in a removed vault that was also named %q",
				table, v.Name).
				WithHint("choose another name")
		}
	case !isSame:
		return vs, fault.Errorf(fault.Conflict, "a different vault named %q exists at %s", old.Name, old.Place).
			WithHint("choose another name; tarn vault list")
	case old.Place == v.Place && !restoresKey:
		return vs, fault.Errorf(fault.Conflict, "vault %q already exists at %s", old.Name, old.Place).
			WithHint("tarn vault list")
	}
	for _, other := range vs.All() {
		if other.Name != v.Name && v.ID != "" && other.ID == v.ID {
			return vs, fault.Errorf(fault.Conflict, "vault %q already uses the location %s", other.Name, v.Place).
				WithHint("use its name; or another disk, directory or bucket")
		}
	}

	if isSame && v.Key == "" { // it has moved
		v.Key = old.Key
		v.Encrypted = old.Encrypted
	}
	v.Added = now
	v.Durable = v.Durable || (isSame && old.Durable)
	v.Encrypted = v.Encrypted || v.Key != ""
	collections.Edit(&vs.byName).Set(v.Name, v)
	return vs, nil
}

// Remove marks a registered vault as removed, and forgets its copies. The caller has checked that no rows need it.
func (vs Vaults) Remove(name string) Vaults {
	v := vs.EvenRemoved(name)
	v.Removed = true
	collections.Edit(&vs.byName).Set(name, v)

	for id, names := range vs.copies.Scan {
		if slices.Contains(names, name) {
			collections.Edit(&vs.copies).Set(id, base.WithoutName(names, name))
		}
	}
	return vs
}

// NoteLostFiles sets Vault.LostFiles.
func (vs Vaults) NoteLostFiles(name string, count int) (Vaults, error) {
	v, err := vs.Named(name)
	if err != nil {
		return vs, err
	}
	v.LostFiles = count
	collections.Edit(&vs.byName).Set(name, v)
	return vs, nil
}

// WithoutKeys removes the encryption keys. It builds a new map, because it runs concurrently with Apply, which may
// clone the old map.
func (vs Vaults) WithoutKeys() Vaults {
	all := vs.WithRemoved()
	vs.byName = collections.NewMap[string, Vault]()
	for _, v := range all {
		v.Key = ""
		vs.byName.Set(v.Name, v)
	}
	return vs
}
