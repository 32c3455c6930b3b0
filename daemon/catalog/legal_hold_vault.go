package catalog

import (
	"fmt"
	"slices"
	"strings"
)

// An administrator can add any vault, and destroy it afterwards. So held rows leave the disks only for the vaults that
// their hold names, at the locations that these vaults had when they were named.

// CheckMayArchive returns fault.Held if a legal hold keeps a table's segment from being archived to the named vaults.
func CheckMayArchive(s *State, table TableID, seg *Segment, vaults []string) error {
	t, ok := s.TableStore.tables.Get(table)
	if !ok || len(t.legalHolds) == 0 {
		return nil
	}
	change := fmt.Sprintf("rows of table %q cannot be archived to vault %s", t.name, strings.Join(vaults, " and "))
	return t.checkLegalHolds(s.ExpiryTime(), change, func(h legalHold) bool {
		isUnapproved := func(name string) bool {
			v, err := s.Vaults.Named(name)
			return err != nil || h.Vaults[name] != v.Place
		}
		return h.Covers(seg.Partition) && slices.ContainsFunc(vaults, isUnapproved)
	})
}

// vaultsOf returns the vaults that have archived rows under a legal hold. A new hold names them.
func (t *tableState) vaultsOf(h legalHold) (names []string) {
	for seg := range t.Entries().InVaults() {
		isHeld := seg.Removed == 0 && h.Covers(seg.Partition)
		if h.Commit != nil {
			isHeld = seg.IsIn(h.Commit.Version)
		}
		if isHeld && seg.IsArchived() {
			names = append(names, seg.Archived.Vaults...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// checkVaultIsNotHeld rejects the removal of a vault that a legal hold names, while the vault has held rows.
func checkVaultIsNotHeld(s *State, t *tableState, vault string) error {
	change := fmt.Sprintf("vault %q has rows of table %q and cannot be removed", vault, t.name)
	return t.checkLegalHolds(s.ExpiryTime(), change, func(h legalHold) bool {
		return h.Vaults[vault] != "" && slices.Contains(t.vaultsOf(h), vault)
	})
}
