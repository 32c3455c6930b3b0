package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// The catalog knows no rows, so a node checks a command against the enforced foreign keys, and adds a Validation for
// both tables of each key. The catalog finds the same keys, and rejects a command that lacks one of them. See
// docs/internals/writes.md#foreign-keys.

// Reference is an enforced foreign key, and what a change of the catalog means for it.
type Reference struct {
	Key           wire.ForeignKey
	Child, Parent TableChange

	IsNew        bool // the key is new, or no longer NOT VALID, so all children need a parent
	AddsChildren bool
	DropsParents bool // rows of the parent are deleted or replaced
}

// TableChange is a table before and after a change. Before is nil for a new table.
type TableChange struct{ Before, After *Snapshot }

// NeedsCheck reports whether the change may violate the key.
func (r Reference) NeedsCheck() bool { return r.IsNew || r.AddsChildren || r.DropsParents }

// ErrUnvalidated rejects a command whose writer has not seen a foreign key.
var ErrUnvalidated = fault.Errorf(fault.Conflict, "a table with a foreign key was altered concurrently").
	WithHint("try again")

func isEnforced(k wire.ForeignKey) bool { return k.EnforcedSince != 0 }

// HasEnforcedKeys reports whether a table has an enforced foreign key, or is referenced by one.
func (ts *TableStore) HasEnforcedKeys(id TableID, asParent bool) bool {
	t, exists := ts.tables.Get(id)
	if !exists {
		return false
	}
	if slices.ContainsFunc(t.options.ForeignKeys, isEnforced) {
		return true
	}
	if !asParent {
		return false
	}
	for _, k := range ts.ForeignKeysTo(t.name) {
		if isEnforced(k) {
			return true
		}
	}
	return false
}

// ReferencesSince returns the enforced foreign keys of the tables that have changed since an earlier state, from which
// s derives, and the keys that refer to them. An append cannot violate the latter, so it omits them.
func (s *State) ReferencesSince(before *State) (all []Reference) {
	if s.TableStore.referencing.Len() == 0 {
		return nil
	}
	add := func(child *Snapshot, k wire.ForeignKey) {
		isSame := func(r Reference) bool { return r.Child.After.ID == child.ID && r.Key.Name == k.Name }
		if !isEnforced(k) || slices.ContainsFunc(all, isSame) {
			return
		}
		parent, exists := s.findTable(k.Table) // a second site may lack it
		if exists && parent.hasKeyOn(k.Referenced) {
			all = append(all, s.reference(before, child, k))
		}
	}

	for _, id := range s.TableStore.changes.since(before.TableStore.changes) {
		t, exists := s.TableStore.tables.Get(id)
		if !exists {
			continue
		}
		for _, k := range t.options.ForeignKeys {
			add(t.newest, k)
		}
		old, existed := before.TableStore.tables.Get(id)
		if existed && !t.isAlteredAfter(old.newest.Version) && !t.hasChangedSince(old.newest, mvcc.Deletions) {
			continue
		}
		for child, k := range s.TableStore.ForeignKeysTo(t.name) {
			add(child, k)
		}
	}
	return all
}

func (s *State) reference(before *State, of *Snapshot, k wire.ForeignKey) Reference {
	child, _ := s.TableStore.tables.Get(of.ID)
	parent, _ := s.findTable(k.Table)
	r := Reference{Key: k, Child: TableChange{After: child.newest}, Parent: TableChange{After: parent.newest}}
	if old, existed := before.TableStore.tables.Get(child.id); existed {
		r.Child.Before = old.newest
	}
	if old, existed := before.TableStore.tables.Get(parent.id); existed {
		r.Parent.Before = old.newest
	}

	if old := r.earlierKey(); old == nil || (old.NotValid && !k.NotValid) {
		r.IsNew = !k.NotValid
		return r
	}
	r.AddsChildren = child.hasChangedSince(r.Child.Before, mvcc.Additions)
	r.DropsParents = parent.hasChangedSince(r.Parent.Before, mvcc.Deletions)
	return r
}

// earlierKey returns the key that has connected the same columns before the change, or nil.
func (r Reference) earlierKey() *wire.ForeignKey {
	if r.Child.Before == nil || r.Parent.Before == nil {
		return nil
	}
	for _, old := range r.Child.Before.Options.ForeignKeys {
		isSame := old.Name == r.Key.Name && old.Table == r.Parent.Before.Name && old.MatchFull == r.Key.MatchFull
		if isSame && isEnforced(old) && r.Child.keeps(old.Columns, r.Key.Columns) &&
			r.Parent.keeps(old.Referenced, r.Key.Referenced) {
			return &old
		}
	}
	return nil
}

// keeps reports whether the names before and after the change mean the same columns.
func (c TableChange) keeps(before, after []string) bool {
	return slices.EqualFunc(before, after, func(x, y string) bool {
		return c.Before.Schema.Index(x) >= 0 && fieldNamed(c.Before, x).ID == fieldNamed(c.After, y).ID
	})
}

func (t *tableState) hasChangedSince(old *Snapshot, changes mvcc.RowChanges) bool {
	return mvcc.MayHaveChanged(t.Commits(), old.Version, changes)
}

func (t *tableState) isAlteredAfter(v Version) bool {
	for _, c := range slices.Backward(t.Commits()) {
		if c.Version <= v {
			break
		}
		if c.Operation == "alter" {
			return true
		}
	}
	return false
}

// checkReferences rejects a change, which has turned before into s, if it makes a foreign key impossible to check, or
// if its writer has not checked one. Purges and restores have commands of their own, which pass.
func (s *State) checkReferences(before *State, change Change) error {
	var validations []Validation
	switch c := change.(type) {
	case *CommitSegments:
		if c.Operation == mvcc.OperationMerge {
			return nil
		}
		validations = c.Validations
	case *Transaction:
		validations = c.Validations
	case *AlterTable, *RollbackTable:
	default:
		return nil
	}

	isValidated := func(t *Snapshot) bool {
		return t == nil || slices.ContainsFunc(validations, func(v Validation) bool {
			old, _ := before.TableStore.tables.Get(t.ID)
			return v.IsOfForeignKeys && v.Table == t.ID && !old.isAlteredAfter(v.Version)
		})
	}
	_, isRows := change.(*CommitSegments)
	for _, r := range s.ReferencesSince(before) {
		if !isRows {
			if err := s.checkStaysEnforceable(before, r); err != nil {
				return err
			}
		}
		if s.isPrivate || !r.NeedsCheck() || r.Child.After.Commit.TotalRows == 0 {
			continue
		}
		if !isValidated(r.Child.Before) || !isValidated(r.Parent.Before) {
			return ErrUnvalidated
		}
	}
	return nil
}

// checkStaysEnforceable accepts a key that was impossible to check already, so that its table can be repaired.
func (s *State) checkStaysEnforceable(before *State, r Reference) error {
	err := s.checkEnforceable(r.Child.After, r.Parent.After, r.Key)
	if err == nil {
		return nil
	}
	if old := r.earlierKey(); old != nil && before.checkEnforceable(r.Child.Before, r.Parent.Before, *old) != nil {
		return nil
	}
	return err
}

// SubjectOf returns the first of a command's callers, with its current roles.
func (s *State) SubjectOf(by []audit.Caller) rights.Subject {
	if len(by) == 0 {
		return rights.Nobody
	}
	return s.subjectOf(by[0])
}
