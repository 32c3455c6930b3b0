package catalog

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/fault"
)

func init() { register(&AddVault{}, &RemoveVault{}) }

// Vault is a place outside of the disks of the cluster. It is part of the disk format as JSON: names may be added but never changed.
type Vault struct {
	Name    string `json:"name"`
	Place   string `json:"place"`             // a directory, or s3://BUCKET/PREFIX
	Durable bool   `json:"durable,omitempty"` // rows may be in this vault alone
	Key     string `json:"key,omitempty"`     // of the encryption; "": none, or a recovery has lost it

	Encrypted bool      `json:"encrypted,omitempty"`
	Added     time.Time `json:"added"`
	ID        string    `json:"id,omitempty"`      // that the vault itself has, so that no other one is taken for it; "": unknown
	Removed   bool      `json:"removed,omitempty"` // only old versions and dropped tables may name it
}

// AddVault adds a vault, or records the new location or key of a known vault.
type AddVault Vault

func (*AddVault) kind() kind { return kind{"add_vault", onFollower} }

func (c *AddVault) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "vault add", Object: c.Name, Detail: c.Place}
}

func (c *AddVault) apply(s *State) (Result, error) {
	v := Vault(*c)
	if err := checkTableName(v.Name); err != nil {
		return Result{}, fault.Errorf(fault.InvalidArgument, "%q cannot be the name of a vault: %w", v.Name, err)
	}
	if err := CheckText("place of the vault", v.Place, maxKeyBytes); err != nil {
		return Result{}, err
	}
	old, exists := s.vaults.Get(v.Name)
	isSame := exists && (v.ID != "" && old.ID == v.ID || v.ID == "" && old.Place == v.Place)
	switch {
	case !exists || isSame && old.Removed:
	case old.Removed:
		if table := s.refersTo(v.Name); table != "" {
			return Result{}, fault.Errorf(fault.Conflict, "old versions of table %q, or the dropped table, have rows in another vault with the name %q, which was removed", table, v.Name).WithHint("choose another name")
		}
	case !isSame:
		return Result{}, fault.Errorf(fault.Conflict, "there is another vault %q: it is at %s", old.Name, old.Place).WithHint("choose another name; tarn vault list")
	case old.Place == v.Place && (!old.Encrypted || old.Key != "" || v.Key == ""):
		return Result{}, fault.Errorf(fault.Conflict, "vault %q exists: it is at %s", old.Name, old.Place).WithHint("tarn vault list")
	}
	for _, other := range s.Vaults() {
		if other.Name != v.Name && v.ID != "" && other.ID == v.ID {
			return Result{}, fault.Errorf(fault.Conflict, "vault %q is at %s already, which is the same place", other.Name, v.Place).WithHint("use its name; or another disk, directory or bucket")
		}
	}
	if exists && v.Key == "" && isSame { // it has moved
		v.Key = old.Key
		v.Encrypted = old.Encrypted
	}
	v.Added = s.time
	v.Durable = v.Durable || old.Durable
	v.Encrypted = v.Encrypted || v.Key != ""
	edit(&s.vaults).Set(v.Name, v)
	return Result{}, nil
}

// RemoveVault removes a vault that no archived segment needs.
type RemoveVault struct {
	Name string `json:"name"`
}

func (*RemoveVault) kind() kind { return kind{"remove_vault", onFollower} }

func (c *RemoveVault) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "vault remove", Object: c.Name}
}

func (c *RemoveVault) apply(s *State) (Result, error) {
	v, err := s.VaultNamed(c.Name)
	if err != nil {
		return Result{}, err
	}
	if err := s.checkUnneeded(c.Name); err != nil {
		return Result{}, err
	}
	s.forgetVault(c.Name)
	v.Removed = true
	edit(&s.vaults).Set(v.Name, v)
	copies := edit(&s.copies)
	for _, id := range copies.Keys() {
		names, _ := copies.Get(id)
		if slices.Contains(names, c.Name) {
			copies.Set(id, without(names, c.Name))
		}
	}
	return Result{}, nil
}

// Vaults returns all vaults, ordered by name.
func (s *State) Vaults() []Vault {
	return slices.DeleteFunc(s.vaults.Values(), func(v Vault) bool { return v.Removed })
}

// VaultNamed returns a vault, or fault.InvalidArgument.
func (s *State) VaultNamed(name string) (Vault, error) {
	v, ok := s.vaults.Get(name)
	if !ok || v.Removed {
		return v, fault.Errorf(fault.InvalidArgument, "there is no vault %q", name).WithHint("tarn vault list")
	}
	return v, nil
}

// CopiesOf returns the vaults that have a segment which is still on the disks. Do not change the slice, because it is shared.
func (s *State) CopiesOf(id SegmentID) []string {
	names, _ := s.copies.Get(id)
	return names
}

// Wanted returns until when archived segments are to be restored, for those that still are in vaults only.
func (s *State) Wanted() map[SegmentID]time.Time {
	all := map[SegmentID]time.Time{}
	s.wanted.Scan(func(id SegmentID, until time.Time) bool {
		all[id] = until
		return true
	})
	return all
}

// checkUnneeded rejects the removal of a vault that a storage policy names, or that has archived rows.
func (s *State) checkUnneeded(name string) (err error) {
	s.tables.Scan(func(_ TableID, t *table) bool {
		if by := PolicyOf(t.newest.Options); by != nil && slices.Contains(by.Vaults, name) {
			err = fault.Errorf(fault.Conflict, "the storage policy of table %q names vault %q", t.name, name).
				WithHint("give it another policy first: tarn tier set %s POLICY; or tarn tier set %[1]s auto", t.name)
			return false
		}
		err = s.checkRowsIn(t, name)
		return err == nil
	})
	s.dropped.Scan(func(_ TableID, d *droppedTable) bool {
		if err == nil && s.checkRowsIn(d.table, name) != nil {
			err = fault.Errorf(fault.Conflict, "table %q was dropped and has rows in vault %q; it is kept until %s", d.name, name, d.at.Add(KeepDropped).Format(time.DateTime)).
				WithHint("remove the vault after that")
		}
		return err == nil
	})
	return err
}

// refersTo returns a table of which any version names a vault, also a dropped one, or "".
func (s *State) refersTo(vault string) (name string) {
	s.eachTable(func(t *table) bool {
		for seg := range t.all.All() {
			if seg.Archived != nil && slices.Contains(seg.Archived.Vaults, vault) {
				name = t.name
				return false
			}
		}
		return true
	})
	return name
}

// checkRowsIn rejects the removal of a vault with rows of a table, unless enough others have them.
func (s *State) checkRowsIn(t *table, vault string) error {
	for seg := range t.all.All() {
		if !seg.IsArchived() || !slices.Contains(seg.Archived.Vaults, vault) {
			continue
		}
		others := without(seg.Archived.Vaults, vault)
		switch {
		case len(others) > 0 && s.checkSafe(others) == nil:
		case seg.Removed == 0:
			return fault.Errorf(fault.Conflict, "table %q has rows in vault %q", t.name, vault).
				WithHint("bring them back first: tarn tier restore %s --for 30d; or drop the table", t.name)
		case t.isHeldEntry(seg):
			return fault.Errorf(fault.Held, "a legal hold keeps a version of table %q with rows in vault %q", t.name, vault).WithHint("tarn hold list")
		}
	}
	return nil
}

// forgetVault makes segments forget a vault, because another one may get its name.
func (s *State) forgetVault(vault string) {
	var in []*Segment
	s.tables.Scan(func(_ TableID, t *table) bool {
		for seg := range t.live.All() {
			if seg.Archived != nil && slices.Contains(seg.Archived.Vaults, vault) {
				in = append(in, seg)
			}
		}
		return true
	})
	for _, seg := range in {
		s.editArchived(seg, func(a *Archived) {
			a.Vaults = without(a.Vaults, vault)
			a.Intact = without(a.Intact, vault)
		})
	}
}

// without returns a copy of names without one of them.
func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}

// checkSafe rejects vaults that are not enough for rows that are nowhere else: two, or one that is declared durable.
func (s *State) checkSafe(names []string) error {
	durable := false
	places := map[string]bool{}
	for _, name := range names {
		v, err := s.VaultNamed(name)
		if err != nil {
			return err
		}
		durable = durable || v.Durable
		places[v.Place] = true
	}
	if len(places) < 2 && !durable {
		return fault.Errorf(fault.InvalidArgument, "rows would be in one place alone, in vault %s, which is not declared durable", strings.Join(names, " and ")).
			WithHint("name two vaults in different places: then vault %s and ANOTHER; or remove it and declare it durable: tarn vault add %[1]s PLACE --durable", names[0])
	}
	return nil
}
