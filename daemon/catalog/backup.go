package catalog

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/namespace"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
)

func init() { register(&ApplyBackup{}, &NoteBackup{}) }

// ApplyBackup ends a restore, or advances a second site to a newer backup, by publishing the staged tables. It is one
// commit over all tables, views and schemas, so no reader sees a state that the backed-up cluster never had. Its size
// does not depend on the number of segments.
type ApplyBackup struct {
	Backup string  `json:"backup"`
	Follow *Follow `json:"follow,omitempty"` // the new state of a second site; nil: a restore, which only adds objects
	After  string  `json:"after,omitempty"`  // the expected Follow.Backup; "": the cluster becomes a second site

	Drop   []string     `json:"drop,omitempty"`   // the names of the tables to drop
	Tables []TableID    `json:"tables,omitempty"` // the staged tables to publish
	Holds  []wire.Hold  `json:"holds,omitempty"`  // the legal holds to set
	Purges []BeginPurge `json:"purges,omitempty"` // the purges to repeat, because the backup is older

	// The command fails with ErrRestoreChanged unless the restore and the number of purges are as they were when the
	// proposer compared the staged tables with the backup. Attempt may be zero if there are no tables.
	Attempt     RestoreAttempt `json:"attempt,omitzero"`
	Revision    int64          `json:"revision,omitempty"`
	KnownPurges int            `json:"known_purges,omitempty"`

	// Replaced has the tables of a second site that were replaced on the primary cluster, by the name of their
	// successor.
	Replaced map[string][]TableID `json:"replaced,omitempty"`

	// A second site drops the views, and the objects with BackupValue, that are not listed.
	Views   []*wire.View    `json:"views,omitempty"`
	Objects RestoredObjects `json:"objects,omitzero"`
}

func (*ApplyBackup) kind() changeKind { return changeKind{"apply_backup", onFollower} }

func (c *ApplyBackup) audit(*State, Result) audit.Entry {
	switch {
	case c.Follow == nil:
		return audit.Entry{Change: "backup restore", Object: c.Backup}
	case c.After == "":
		return audit.Entry{Change: "backup follow", Object: c.Follow.Vault}
	}
	return audit.Entry{}
}

func (c *ApplyBackup) apply(s *State) (Result, error) {
	if err := c.admit(s); err != nil {
		return Result{}, err
	}
	if c.Follow != nil {
		s.follow = s.follow.continuedBy(*c.Follow)
		c.freeNames(s)
	}
	isWholeRestore := c.Follow == nil && c.Attempt.Table == ""
	if isWholeRestore && !c.Objects.IsOwn {
		s.isSuccessor = true
	}
	if err := c.Objects.restoreBeforeTables(s); err != nil {
		return Result{}, err
	}

	restored := s.TableStore.StagedIDs(c.Attempt.Table)
	if err := c.publishTables(s); err != nil {
		return Result{}, err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Replaced)) {
		if err := s.setPredecessors(name, c.Replaced[name]); err != nil {
			return Result{}, err
		}
	}
	if err := c.setViews(s); err != nil {
		return Result{}, err
	}
	if err := c.Objects.restoreAfterTables(s, restored, isWholeRestore); err != nil {
		return Result{}, err
	}
	restoreHolds(s, c.Holds)
	if c.Follow != nil {
		s.follow.Missing = c.Objects.Inventory.MissingIn(s)
	} else {
		s.renameRestoredIndexes(c.Tables)
		s.revalidateRestoredKeys(c.Tables)
	}
	return Result{}, beginPurges(s, c.Purges)
}

// admit rejects a command that was planned for an earlier state.
func (c *ApplyBackup) admit(s *State) error {
	if slices.Contains(c.Views, nil) {
		return fault.Errorf(fault.InvalidArgument, "a view of backup %s has no definition", c.Backup)
	}
	if err := checkMayRestore(s, c.Follow != nil, c.After); err != nil {
		return err
	}
	if c.Attempt.Run == "" && len(c.Tables) == 0 {
		return nil
	}

	ts := &s.TableStore
	if err := ts.checkAttempt(c.Attempt); err != nil {
		return err
	}
	if ts.RestoreOf(c.Attempt.Table).Revision != c.Revision || len(s.purges) != c.KnownPurges {
		return ErrRestoreChanged
	}
	isUsed := func(name string) bool { return !IsUnusedTopic(s, name) }
	if c.Follow == nil && slices.ContainsFunc(c.Drop, isUsed) {
		return ErrRestoreChanged
	}
	damaged := s.damagedStagedTables()
	if slices.ContainsFunc(c.Tables, func(id TableID) bool { return damaged[id] || !ts.staged.Contains(id) }) {
		return ErrRestoreChanged
	}
	return nil
}

// freeNames removes the names that a step of a second site may assign to other objects, as when two tables have swapped
// names.
func (c *ApplyBackup) freeNames(s *State) {
	for _, id := range c.Tables {
		if t, ok := s.TableStore.tables.Get(id); ok && t.name != s.TableStore.Staged(id).Name {
			s.Namespace = s.Namespace.WithoutTable(t.name)
		}
	}

	for _, q := range s.Sequences() {
		s.Namespace = s.Namespace.WithoutSequence(q.Name, q.ID)
	}

	kept := map[string]bool{}
	for _, v := range c.Views {
		kept[v.Name] = true
	}
	for _, name := range s.Namespace.ViewNames() {
		if !kept[name] {
			s.Namespace = s.Namespace.WithoutView(name)
		}
	}
}

// publishTables drops and publishes tables, and ends the restore.
func (c *ApplyBackup) publishTables(s *State) error {
	for _, name := range c.Drop {
		if err := s.applyNested(&DropTable{Name: name, copied: true}); err != nil {
			return err
		}
	}
	staged := s.TableStore.staged
	for _, id := range c.Tables {
		t, _ := staged.Get(id)
		if err := s.applyNested(publication{t, c.Backup}); err != nil {
			return err
		}
	}
	for _, id := range c.Tables {
		if err := linkRestored(s, s.TableStore.Definition(id)); err != nil {
			return err
		}
	}
	if c.Follow == nil && !c.Objects.IsOwn { // the other cluster may have continued after the backup
		for _, id := range c.Tables {
			copied, _ := staged.Get(id)
			s.skipVersionsUpTo(s.TableStore.tableEvenDropped(id), copied.Newest.Version+reservedVersions)
		}
	}
	if c.Attempt.Run != "" && len(s.TableStore.stagedBy(c.Attempt.Table)) == 0 {
		s.endRestore(c.Attempt.Table)
	}
	return nil
}

// nestedChange is a Change that need not be in the Raft log by itself.
type nestedChange interface {
	apply(s *State) (Result, error)
	audit(before *State, r Result) audit.Entry
}

// applyNested applies a change that is part of another, and records it in the audit log.
func (s *State) applyNested(c nestedChange) error {
	before := *s
	r, err := c.apply(s)
	if err != nil {
		return err
	}
	r.Index = s.index
	s.recordAudit(c, &before, r)
	return nil
}

// setViews stores the backup's views.
func (c *ApplyBackup) setViews(s *State) error {
	var changed []*wire.View
	for _, from := range c.Views {
		v := *from
		if c.Follow != nil {
			v.Sources = v.Sources.WithoutIDs()
		}
		v.Rules = s.Rights.WithKnownRoles(v.Rules)
		old, exists := s.Namespace.View(v.Name)
		if exists && c.Follow != nil {
			v.ID = old.ID
		} else {
			if err := s.Namespace.CheckFree(v.Name); err != nil {
				return err
			}
			s.TableStore.lastID++
			v.ID = fmt.Sprint(s.TableStore.lastID)
		}
		if !reflect.DeepEqual(old, &v) {
			s.Namespace = s.Namespace.WithView(&v)
			changed = append(changed, &v)
		}
	}

	for _, v := range changed {
		if err := namespace.CheckView(v); err != nil {
			return err
		}
	}
	return s.Namespace.CheckCycles(changed...)
}

// restoreHolds sets the legal holds of a backup. It skips a hold that cannot be set, because that must not prevent a
// failover; the proposer reports it.
func restoreHolds(s *State, holds []wire.Hold) {
	for _, h := range holds {
		again := SetHold(h.Again())
		again.Vaults = s.Vaults.OnlyRegistered(again.Vaults)
		_ = s.applyNested(&again) // after an error it has changed nothing
	}
}

// NoteBackup records the last backup that this cluster has written to a vault. Pruning relies on it, because anyone who
// can write to an unencrypted vault can forge a newer manifest.
type NoteBackup vaults.BackupNote

func (*NoteBackup) kind() changeKind { return changeKind{"note_backup", onFollower | onFullDisk} }

func (c *NoteBackup) audit(*State, Result) audit.Entry {
	if c.Replaces != "" {
		return audit.Entry{}
	}
	return audit.Entry{Change: "backup create", Object: c.Backup.Name, Detail: "vault id " + c.Vault}
}

func (c *NoteBackup) apply(s *State) (_ Result, err error) {
	s.Vaults, err = s.Vaults.NoteBackup(vaults.BackupNote(*c))
	return Result{}, err
}
