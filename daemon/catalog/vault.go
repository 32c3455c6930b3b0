package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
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
		list:          func(s *State) []Object { return describeEach(s.Vaults.WithRemoved(), describeVault) },
		snapshot:      storeEach(func(s *State) []vaults.Vault { return s.Vaults.WithRemoved() }, takeVault),
		removeSecrets: func(s *State) { s.Vaults = s.Vaults.WithoutKeys() },
		restore:       restoreIn(beforeTables, restoreVaults),
		staysDropped:  true,
		advise:        adviseWith(adviseVault),
	})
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

func (c *NoteLostFiles) apply(s *State) (_ Result, err error) {
	s.Vaults, err = s.Vaults.NoteLostFiles(c.Vault, c.Count)
	return Result{}, err
}

// AddVault adds a vault, or records the new location or key of a known vault.
type AddVault vaults.Vault

func (*AddVault) kind() changeKind { return changeKind{"add_vault", onFollower} }

func (c *AddVault) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "vault create", Object: c.Name, Detail: c.Place}
}

func (c *AddVault) apply(s *State) (_ Result, err error) {
	s.Vaults, err = s.Vaults.Add(vaults.Vault(*c), s.TableStore.refersTo, s.time)
	return Result{}, err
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
	if next, hadBackups := s.Vaults.ForgetBackupsAt(c.Name); hadBackups && !s.Vaults.HasSchedule(c.Name) {
		s.Vaults = next
		return Result{}, nil
	}
	if _, err := s.Vaults.Named(c.Name); err != nil {
		return Result{}, err
	}
	if err := c.check(s); err != nil {
		return Result{}, err
	}

	s.TableStore.forgetVault(c.Name)
	s.Vaults = s.Vaults.Remove(c.Name)
	return Result{}, nil
}

// check rejects the removal of a vault that a schedule or a storage policy names, or that has archived rows.
func (c *RemoveVault) check(s *State) error {
	if s.Vaults.HasSchedule(c.Name) {
		return fault.Errorf(fault.Conflict, "vault %q has a schedule", c.Name).
			WithHint("tarn backup schedule drop %s", c.Name)
	}

	for _, t := range s.TableStore.tables.Scan {
		if by := tablerules.PolicyOf(t.newest.Options); by != nil && slices.Contains(by.Vaults, c.Name) {
			return fault.Errorf(fault.Conflict, "the storage policy of table %q names vault %q",
				t.newest.ReportedName(), c.Name).
				WithHint("give it another policy first: tarn tier set %s POLICY; or tarn tier set %[1]s auto",
					fault.ShellWord(t.newest.ReportedName()))
		}
		if err := checkVaultIsNotHeld(s, t, c.Name); err != nil {
			return err
		}
		if err := t.checkRowsIn(&s.Vaults, c.Name); err != nil {
			return err
		}
	}

	for _, d := range s.TableStore.dropped.Scan {
		if d.checkRowsIn(&s.Vaults, c.Name) != nil {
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
		for seg := range t.Entries().InVaults() {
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
func (t *tableState) checkRowsIn(vs *vaults.Vaults, vault string) error {
	for seg := range t.Entries().InVaults() {
		if !seg.IsArchived() || !slices.Contains(seg.Archived.Vaults, vault) {
			continue
		}
		others := base.WithoutName(seg.Archived.Vaults, vault)
		switch {
		case len(others) > 0 && vs.CheckSafe(others) == nil:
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
		ts.editArchived(seg, func(a *mvcc.Archived) {
			a.Vaults = base.WithoutName(a.Vaults, vault)
			a.Intact = base.WithoutName(a.Intact, vault)
		})
	}
}

func describeVault(v vaults.Vault) Object {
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

func takeVault(s *State, v vaults.Vault) error { return s.Vaults.LoadVault(v) }
