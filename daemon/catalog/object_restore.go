package catalog

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// restorePhase orders the kinds in a restore, so that each object finds those that it depends on.
type restorePhase int

const (
	rolesPhase restorePhase = iota
	beforeTables
	afterTables
)

// objectRestorer restores the objects of a kind.
type objectRestorer struct {
	phase restorePhase
	check func(SavedObject) error
	apply func(*restoration, Inventory) error
}

// restoreIn returns a restorer whose function adds the objects with free names. On a second site, it replaces the
// objects of the previous backup. It must not trust the values, and skips an object that lacks a dependency.
func restoreIn[T any](phase restorePhase, restore func(*restoration, []decodedObject[T]) error) *objectRestorer {
	check := func(o SavedObject) error {
		_, err := decodeSaved[T](o)
		return err
	}
	apply := func(r *restoration, all Inventory) (err error) {
		decoded := make([]decodedObject[T], len(all))
		for i, o := range all {
			decoded[i], err = decodeSaved[T](o)
			if err != nil {
				return err
			}
		}
		return restore(r, decoded)
	}
	return &objectRestorer{phase, check, apply}
}

// ObjectSelection describes the tables of a restore, from which its other objects follow.
type ObjectSelection struct {
	IsOwn   bool // the backup is of this cluster
	IsWhole bool // the restore is not limited to one table
	Follows bool // it is a step of a second site, which takes all objects

	Tables    []string // that are restored under their own names
	HasTopics bool
	Vaults    []string // that the tables and their legal holds need
}

func (sel ObjectSelection) includes(s *State, o SavedObject) bool {
	k := ObjectKindNamed(o.Kind)
	switch {
	case sel.Follows, o.Kind == sequenceObject: // restoreSequences selects them by the restored columns
		return true
	case k == nil || k.restore == nil:
		return false
	case o.Table != "":
		return slices.Contains(sel.Tables, o.Table)
	case o.Kind == subjectObject: // a record may have any schema id
		return sel.HasTopics || (sel.IsWhole && !sel.IsOwn && len(s.Registry.Subjects) == 0)
	case o.Kind == vaultObject && slices.Contains(sel.Vaults, o.Name):
		return true
	case sel.IsOwn && k.staysDropped:
		return false
	}
	return sel.IsWhole || o.Kind == maskObject // a single table's tags need their masks
}

// RestoredObjects is the part of a command that restores the kinds with BackupValue.
type RestoredObjects struct {
	Inventory    Inventory `json:"inventory,omitempty"`
	IsOwn        bool      `json:"is_own,omitempty"`
	NeededVaults []string  `json:"needed_vaults,omitempty"` // see ObjectSelection.Vaults
	Seed         string    `json:"seed,omitempty"`          // random; for the keys that the backup lacks
}

// restoration is an unpublished state that receives the objects of a backup.
type restoration struct {
	*State
	*RestoredObjects
	formerRights *rights.State

	// These are set after the tables.
	tables  map[TableID]TableID // the ids of the restored tables, by their ids in the backup
	isWhole bool

	// settings has a line for each restored object that an administrator must confirm. Only the phases before the
	// tables add lines. They quote all texts of the backup.
	settings []string
}

func (r *restoration) isSecondSite() bool { return r.follow != nil }

// PlanObjects selects objects from a backup, and reports their conflicts with s. It also returns a printable line for
// each setting that an administrator must confirm.
func PlanObjects(s *State, all Inventory, sel ObjectSelection) (_ RestoredObjects, settings []string, _ error) {
	planned := RestoredObjects{IsOwn: sel.IsOwn && !sel.Follows, NeededVaults: sel.Vaults, Seed: rand.Text()}
	for _, o := range all {
		if o.Kind == viewObject {
			o.Value = nil // the command has the views with the ids of this cluster
		}
		if sel.includes(s, o) {
			planned.Inventory = append(planned.Inventory, o)
		}
	}

	trial := &restoration{State: s.settingsOnly(), RestoredObjects: &planned}
	if sel.Follows {
		trial.follow = s.follow.continuedBy(*cmp.Or(s.follow, &Follow{}))
	}
	err := trial.restoreSettings()
	return planned, trial.settings, err
}

// settingsOnly returns a state for a trial of the phases before the tables. It shares no tree with s, because only
// Apply may clone those.
func (s *State) settingsOnly() *State {
	trial := NewState()
	trial.Rights = s.Rights
	trial.Registry = s.Registry
	trial.External = s.External
	trial.trust = s.trust
	for _, v := range s.Vaults.WithRemoved() {
		_ = trial.Vaults.LoadVault(v) // it is valid
	}
	return trial
}

// restoreBeforeTables restores the objects that tables need. On a second site, s.follow must be unpublished.
func (c *RestoredObjects) restoreBeforeTables(s *State) error {
	r := restoration{State: s, RestoredObjects: c}
	return r.restoreSettings()
}

// restoreAfterTables restores the other objects.
func (c *RestoredObjects) restoreAfterTables(s *State, tables map[TableID]TableID, isWhole bool) error {
	r := restoration{State: s, RestoredObjects: c, tables: tables, isWhole: isWhole}
	r.removeFormerVaults() // the previous tables may have needed them
	return r.run(afterTables)
}

// restoreSettings runs the phases before the tables. They change r.Rights directly.
func (r *restoration) restoreSettings() error {
	r.formerRights = r.Rights
	r.Rights = new(*r.Rights)
	if r.isSecondSite() {
		r.Rights = &rights.State{}
	}
	if err := r.run(rolesPhase); err != nil {
		return err
	}
	if err := r.run(beforeTables); err != nil {
		return err
	}

	known := r.formerRights.Admins()
	for _, user := range r.Rights.Admins() {
		if !slices.Contains(known, user) {
			r.settings = append(r.settings, fmt.Sprintf("user %+q has the role admin", user))
		}
	}

	restored := r.Rights
	r.Rights = r.formerRights
	if !reflect.DeepEqual(restored, r.formerRights) { // a change resets all watchers
		*r.editRights() = *restored
	}
	return nil
}

func (r *restoration) run(phase restorePhase) error {
	for _, k := range objectKinds {
		if k.restore == nil || k.restore.phase != phase {
			continue
		}
		if err := k.restore.apply(r, r.Inventory.ofKind(k.Name)); err != nil {
			return err
		}
	}
	return nil
}

// continueAfterRestore prepares t, an unpublished copy of a backup's table, for a history of its own. Clients may know
// the ids and offsets that the original has assigned since, and the original may still call its webhooks.
func (t *tableState) continueAfterRestore(s *State) {
	t.skipSequences()
	t.skipOffsets(s)
	t.suspendWebhooks(s)
}

// continueAfterPromotion is continueAfterRestore for a former second site. It also restores the primary's schedules.
func continueAfterPromotion(s *State, last *Follow) error {
	s.skipLostSequenceValues()
	s.editTables(func(t *tableState) { t.continueAfterRestore(s) })
	r := &restoration{State: s, RestoredObjects: &RestoredObjects{}}
	return ObjectKindNamed(ScheduleObject).restore.apply(r, last.Missing.ofKind(ScheduleObject))
}

// editTables calls change for a copy of each table, dropped or not. A change must set a position, or it is ignored.
func (s *State) editTables(change func(*tableState)) {
	for _, old := range s.TableStore.tables.Values() {
		t := *old
		change(&t)
		if t.positions != old.positions {
			s.TableStore.set(&t)
		}
	}
	for _, old := range s.TableStore.dropped.Values() {
		d := *old
		d.tableState = new(*old.tableState)
		change(d.tableState)
		collections.Edit(&s.TableStore.dropped).Set(d.id, &d)
	}
}
