package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/filemap"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

func init() {
	register(&AddVault{}, &RemoveVault{}, &NoteLostFiles{})
	declare(ObjectKind{
		Name:          vaultObject,
		Backup:        BackupValue,
		NotRestored:   "the cluster has dropped it, or has another with its name",
		Purge:         PurgeSearch,
		Dump:          DumpIgnores,
		fields:        []string{"Vaults.byName"},
		list:          func(s *State) []Object { return describeEach(s.Vaults.byName.Values(), describeVault) },
		snapshot:      storeEach(func(s *State) []Vault { return s.Vaults.byName.Values() }, takeVault),
		removeSecrets: removeVaultKeys,
		restore:       restoreIn(beforeTables, restoreVaults),
		staysDropped:  true,
		advise:        adviseWith(adviseVault),
	})
}

// Vaults has the backup and archive targets, and the progress of copies to them and restores from them.
type Vaults struct {
	byName collections.Map[string, Vault]
	copies filemap.Map[[]string]                 // vaults with a copy of a segment that is still on disks
	wanted collections.Map[SegmentID, time.Time] // archived segments to restore, and until when

	backups   []NoteBackup         // oldest first
	schedules []wire.ScheduleState // oldest first
	verified  *wire.LastBackup     // nil: none
}

func newVaults() Vaults {
	return Vaults{
		byName: collections.NewMap[string, Vault](),
		copies: filemap.New(func(names *[]string, c *manifest.Codec) { c.Strings(names) }),
		wanted: collections.NewMap[SegmentID, time.Time](),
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

// NoteLostFiles records how many files with archived rows the last verification of a vault could not repair.
type NoteLostFiles struct {
	Vault string `json:"vault"`
	Count int    `json:"count"`
}

func (*NoteLostFiles) kind() changeKind {
	return changeKind{"note_lost_files", routine | onFollower | onFullDisk}
}

func (*NoteLostFiles) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *NoteLostFiles) apply(s *State) (Result, error) {
	v, err := s.Vaults.Named(c.Vault)
	if err != nil {
		return Result{}, err
	}
	v.LostFiles = c.Count
	collections.Edit(&s.Vaults.byName).Set(v.Name, v)
	return Result{}, nil
}

// AddVault adds a vault, or records the new location or key of a known vault.
type AddVault Vault

func (*AddVault) kind() changeKind { return changeKind{"add_vault", onFollower} }

func (c *AddVault) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "vault create", Object: c.Name, Detail: c.Place}
}

func (c *AddVault) apply(s *State) (Result, error) {
	v := Vault(*c)
	if !base.IsPlainName(v.Name) {
		return Result{}, fault.Errorf(fault.InvalidArgument,
			"%q cannot be the name of a vault: want letters, digits, '_', '-' or '.'", v.Name)
	}
	if err := base.CheckText("vault location", v.Place, base.MaxKeyBytes); err != nil {
		return Result{}, err
	}

	old, exists := s.Vaults.byName.Get(v.Name)
	matchesByID := v.ID != "" && old.ID == v.ID
	matchesByPlace := v.ID == "" && old.Place == v.Place
	isSame := exists && (matchesByID || matchesByPlace)
	restoresKey := old.Encrypted && old.Key == "" && v.Key != ""
	switch {
	case !exists || (isSame && old.Removed):
	case old.Removed:
		if table := s.TableStore.refersTo(v.Name); table != "" {
			return Result{}, fault.Errorf(fault.Conflict,
				"old or dropped versions of table %q have rows in a removed vault that was also named %q",
				table, v.Name).
				WithHint("choose another name")
		}
	case !isSame:
		return Result{}, fault.Errorf(fault.Conflict, "a different vault named %q exists at %s", old.Name, old.Place).
			WithHint("choose another name; tarn vault list")
	case old.Place == v.Place && !restoresKey:
		return Result{}, fault.Errorf(fault.Conflict, "vault %q already exists at %s", old.Name, old.Place).
			WithHint("tarn vault list")
	}
	for _, other := range s.Vaults.All() {
		if other.Name != v.Name && v.ID != "" && other.ID == v.ID {
			return Result{}, fault.Errorf(fault.Conflict, "vault %q already uses the location %s", other.Name, v.Place).
				WithHint("use its name; or another disk, directory or bucket")
		}
	}

	if isSame && v.Key == "" { // it has moved
		v.Key = old.Key
		v.Encrypted = old.Encrypted
	}
	v.Added = s.time
	v.Durable = v.Durable || (isSame && old.Durable)
	v.Encrypted = v.Encrypted || v.Key != ""
	collections.Edit(&s.Vaults.byName).Set(v.Name, v)
	return Result{}, nil
}

// RemoveVault removes a vault that no archived segment needs. Given a location, it forgets the backups there, so that
// purges do not wait for it.
type RemoveVault struct {
	Name string `json:"name"`
}

func (*RemoveVault) kind() changeKind { return changeKind{"remove_vault", onFollower} }

func (c *RemoveVault) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "vault drop", Object: c.Name}
}

func (c *RemoveVault) apply(s *State) (Result, error) {
	v, err := s.Vaults.Named(c.Name)
	others := base.Omit(s.Vaults.backups, func(last NoteBackup) bool { return last.Place == c.Name })
	if len(others) < len(s.Vaults.backups) && s.Vaults.scheduleOf(c.Name) < 0 {
		s.Vaults.backups = others
		return Result{}, nil
	}
	if err != nil {
		return Result{}, err
	}
	if err := c.check(s); err != nil {
		return Result{}, err
	}
	s.TableStore.forgetVault(c.Name)
	v.Removed = true
	collections.Edit(&s.Vaults.byName).Set(v.Name, v)
	for id, names := range s.Vaults.copies.Scan {
		if slices.Contains(names, c.Name) {
			collections.Edit(&s.Vaults.copies).Set(id, base.WithoutName(names, c.Name))
		}
	}
	return Result{}, nil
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

// CopiesOf returns the vaults that already have a copy of a segment awaiting archiving. Do not change the slice,
// because it is shared.
func (vs *Vaults) CopiesOf(id SegmentID) []string {
	names, _ := vs.copies.Get(id)
	return names
}

// Wanted returns the archived segments that await a restore, and until when they should stay on disk.
func (vs *Vaults) Wanted() map[SegmentID]time.Time {
	all := map[SegmentID]time.Time{}
	vs.wanted.Scan(func(id SegmentID, until time.Time) bool {
		all[id] = until
		return true
	})
	return all
}

// check rejects the removal of a vault that a schedule or a storage policy names, or that has archived rows.
func (c *RemoveVault) check(s *State) error {
	if s.Vaults.scheduleOf(c.Name) >= 0 {
		return fault.Errorf(fault.Conflict, "vault %q has a schedule", c.Name).
			WithHint("tarn backup schedule drop %s", c.Name)
	}

	for _, t := range s.TableStore.tables.Scan {
		if by := PolicyOf(t.newest.Options); by != nil && slices.Contains(by.Vaults, c.Name) {
			return fault.Errorf(fault.Conflict, "the storage policy of table %q names vault %q",
				t.newest.ReportedName(), c.Name).
				WithHint("give it another policy first: tarn tier set %s POLICY; or tarn tier set %[1]s auto",
					fault.ShellWord(t.newest.ReportedName()))
		}
		if err := checkVaultIsNotHeld(s, t, c.Name); err != nil {
			return err
		}
		if err := s.Vaults.checkRowsIn(t, c.Name); err != nil {
			return err
		}
	}

	for _, d := range s.TableStore.dropped.Scan {
		if s.Vaults.checkRowsIn(d.tableState, c.Name) != nil {
			return fault.Errorf(fault.Conflict, "table %q was dropped and has rows in vault %q; it is kept until %s",
				d.name, c.Name, d.until().Format(time.DateTime)).
				WithHint("remove the vault after that")
		}
	}
	return nil
}

// refersTo returns a table, dropped or not, with a version that references a vault, or "".
func (ts *TableStore) refersTo(vault string) (name string) {
	ts.eachTable(func(t *tableState) bool {
		for seg := range t.all.inVaults() {
			if seg.Archived != nil && slices.Contains(seg.Archived.Vaults, vault) {
				name = t.name
				return false
			}
		}
		return true
	})
	return name
}

// checkRowsIn rejects the removal of a vault with rows of a table, unless enough other vaults have them.
func (vs *Vaults) checkRowsIn(t *tableState, vault string) error {
	for seg := range t.all.inVaults() {
		if !seg.IsArchived() || !slices.Contains(seg.Archived.Vaults, vault) {
			continue
		}
		others := base.WithoutName(seg.Archived.Vaults, vault)
		switch {
		case len(others) > 0 && vs.checkSafe(others) == nil:
		case seg.Removed == 0:
			return fault.Errorf(fault.Conflict, "table %q has rows in vault %q", t.name, vault).
				WithHint("restore them first: tarn tier restore %s --for 30d", fault.ShellWord(t.name))
		case t.isHeldEntry(seg):
			return fault.Errorf(fault.Held, "a legal hold keeps a version of table %q with rows in vault %q",
				t.name, vault).
				WithHint("tarn hold list")
		}
	}
	return nil
}

// forgetVault removes a vault from the archive locations of all live segments, because its name may be reused.
func (ts *TableStore) forgetVault(vault string) {
	var in []*Segment
	ts.tables.Scan(func(_ TableID, t *tableState) bool {
		for seg := range t.newest.InVaults() {
			if seg.Archived != nil && slices.Contains(seg.Archived.Vaults, vault) {
				in = append(in, seg)
			}
		}
		return true
	})
	for _, seg := range in {
		ts.editArchived(seg, func(a *Archived) {
			a.Vaults = base.WithoutName(a.Vaults, vault)
			a.Intact = base.WithoutName(a.Intact, vault)
		})
	}
}

// checkSafe requires that archived rows be in two locations, or in one vault that is declared durable.
func (vs *Vaults) checkSafe(names []string) error {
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

// forget removes the vault copy records and the restore request of a segment that no table references.
func (vs *Vaults) forget(id SegmentID) {
	collections.Edit(&vs.copies).Delete(id)
	collections.Edit(&vs.wanted).Delete(id)
}

func describeVault(v Vault) Object {
	o := Object{Name: v.Name, Detail: "id " + v.ID, IsInternal: v.Removed, secret: v.Key}
	if v.Key != "" {
		o.Detail += ", with its key"
	}
	v.Key = ""
	o.Value = v
	if v.Removed {
		return o
	}

	o.saved = v
	if v.Encrypted {
		o.Secrets = append(o.Secrets, wire.ExposedSecret{
			Secret: "the encryption key of vault " + v.Name,
			Replace: "tarn vault create NEW PLACE --encrypt; tarn backup create NEW; when it has no archived rows: " +
				"tarn vault drop " + v.Name,
		})
	}
	if strings.HasPrefix(v.Place, "s3://") {
		o.Secrets = append(o.Secrets, wire.ExposedSecret{
			Secret: "the bucket credentials of vault " + v.Name,
			Replace: "revoke them at the provider, and restart each node with a new AWS_ACCESS_KEY_ID and " +
				"AWS_SECRET_ACCESS_KEY",
		})
	}
	return o
}

func takeVault(s *State, v Vault) error {
	if _, twice := s.Vaults.byName.Set(v.Name, v); twice || v.Name == "" {
		return fmt.Errorf("vault %q is invalid or a duplicate", v.Name)
	}
	return nil
}

// removeVaultKeys builds a new map, because it runs concurrently with Apply, which may clone the old map.
func removeVaultKeys(s *State) {
	all := s.Vaults.byName.Values()
	s.Vaults.byName = collections.NewMap[string, Vault]()
	for _, v := range all {
		v.Key = ""
		s.Vaults.byName.Set(v.Name, v)
	}
}
