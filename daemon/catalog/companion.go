package catalog

import (
	"maps"
	"reflect"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A companion table stores the id of its parent, and exists while the parent's kind and options ask for it:
//
//	orders           WITH (topic = 'json', changes = '7 days')
//	orders$log       the topic's records
//	orders$rejects   the records that did not become rows
//	orders$changes   the change feed
//	orders$files     the load history, which depends on FilesPosition instead of an option
//	totals$state     the partial aggregates of a materialized view
//
// No command alters a companion directly. After each command, syncCompanions derives its name, columns, options and
// rules from the parent. Otherwise it is an ordinary table, so merges, repair and backups need no special case. See
// docs/internals/streams.md.

// companionKinds returns the kinds of the companions that a table, which may be nil, must have.
func (t *tableState) companionKinds() []*tablekind.Traits {
	if t == nil {
		return nil
	}
	return t.traits().Companions(t.options, t.positions.Contains(FilesPosition))
}

// parentChange is a table before and after a command. nil means that it did not exist, or was dropped.
type parentChange struct {
	id       TableID
	old, now *tableState
}

func (c parentChange) affectsCompanions() bool {
	old := c.old.companionKinds()
	now := c.now.companionKinds()
	if old == nil && now == nil {
		return false
	}
	if !slices.Equal(old, now) {
		return true
	}
	return c.old.name != c.now.name ||
		c.old.rules != c.now.rules ||
		c.old.newest.Schema != c.now.newest.Schema ||
		!reflect.DeepEqual(c.old.options, c.now.options)
}

// companionSync is one run of syncCompanions.
type companionSync struct {
	*State
	before   *State
	reserved TableID // the id of a new companion; 0: the next id
}

// syncCompanions updates the companions of the tables that have changed since an earlier state. A second site copies
// them instead.
func (s *State) syncCompanions(before *State, changed []TableID) error {
	if s.follow != nil {
		return nil
	}
	var changes []parentChange
	for _, id := range changed {
		old, _ := before.TableStore.tables.Get(id)
		now, _ := s.TableStore.tables.Get(id)
		c := parentChange{id, old, now}
		if c.affectsCompanions() {
			changes = append(changes, c)
		}
	}
	if changes == nil {
		return nil
	}

	sync := companionSync{State: s, before: before}
	for _, c := range changes { // all names are freed first, so that two parents can swap their names
		for _, companion := range s.TableStore.companionsOf(c.id) {
			s.Namespace = s.Namespace.WithoutTable(companion.name)
		}
	}
	for _, c := range changes {
		for _, kind := range c.now.companionKinds() {
			if err := sync.attach(c.id, kind); err != nil {
				return err
			}
		}
	}
	for _, c := range changes {
		if err := sync.dropUnneeded(c); err != nil {
			return err
		}
	}
	return nil
}

// attach gives a table a companion: its earlier companion if there is one, or else an empty table.
func (s companionSync) attach(id TableID, kind *tablekind.Traits) error {
	parent, _ := s.TableStore.tables.Get(id)
	if len(parent.name+kind.Suffix) > schema.MaxNameBytes {
		return fault.Errorf(fault.InvalidArgument, "table name %.80q is too long for the suffix %s",
			parent.name, kind.Suffix)
	}
	want, err := parent.companion(kind)
	if err != nil {
		return err
	}

	old := s.find(parent, kind.Kind)
	if s.hasOwnReaders(want) {
		want.rules = rights.WithReadersOf(want.rules, s.formerReaders(parent, kind.Kind, old))
	}
	isViewState := old != nil && old.kind == wire.KindViewState
	if isViewState && !slices.EqualFunc(old.newest.Schema.Fields, want.schemas[1].Fields, isSameColumn) {
		// Its values may not convert to the new types, and the next refresh computes them again.
		if err := s.dropCompanion(old); err != nil {
			return err
		}
		old = nil
	}
	if old == nil {
		want.id = s.reserved
		if want.id == 0 {
			s.TableStore.lastID++
			want.id = s.TableStore.lastID
		}
		s.TableStore.set(s.beginCompanion(*parent, want))
		s.Namespace = s.Namespace.WithTable(want.name, want.id)
		s.commitTo(want, Commit{Operation: "create", SchemaID: 1})
		return nil
	}
	s.Namespace = s.Namespace.WithTable(want.name, old.id)
	if old.kind == wire.KindFeed {
		old, err = s.replaySchemas(parent, s.skipFormerOffsets(parent, old))
		if err != nil {
			return err
		}
	}
	return s.mirrorCompanion(old, want)
}

// beginCompanion sets the positions of a new companion, and returns its parent with the matching positions.
func (s companionSync) beginCompanion(parent tableState, c *tableState) *tableState {
	parent.dropPositionsOf(c)
	if c.kind == wire.KindFeed {
		s.beginFeed(&parent, c)
	} else if s.mayHaveLostTopics() {
		c.skipOffsets(s.State)
	}
	return &parent
}

// dropPositionsOf removes the positions that t, a copy of a table, has for a companion.
func (t *tableState) dropPositionsOf(companion *tableState) {
	if prefix := companion.traits().ParentPositions; prefix != "" {
		t.dropPositions(prefix)
	}
}

// find returns the existing table that becomes a companion, or nil.
func (s companionSync) find(parent *tableState, kind wire.TableKind) *tableState {
	if c := s.TableStore.companion(parent.id, kind); c != nil {
		return c
	}
	if s.before.TableStore.tables.Contains(parent.id) {
		return nil
	}
	if d, undropped := s.before.TableStore.dropped.Get(parent.id); undropped {
		for _, c := range slices.Backward(s.TableStore.dropped.Values()) {
			if c.parent == parent.id && c.kind == kind && c.at.Equal(d.at) {
				return s.undrop(c)
			}
		}
		return nil
	}
	if kind == wire.KindTopicLog {
		return s.inheritedLog(parent)
	}
	return nil
}

func (s companionSync) undrop(d *droppedTable) *tableState {
	collections.Edit(&s.TableStore.dropped).Delete(d.id)
	s.TableStore.set(d.tableState)
	return d.tableState
}

// dropUnneeded drops the companions that a table no longer needs.
func (s companionSync) dropUnneeded(change parentChange) error {
	for _, c := range s.TableStore.companionsOf(change.id) {
		if slices.Contains(change.now.companionKinds(), c.traits()) {
			continue
		}
		if err := s.endCompanion(change, c); err != nil {
			return err
		}
		if err := s.dropCompanion(c); err != nil {
			return err
		}
	}
	return nil
}

func (s companionSync) dropCompanion(c *tableState) error {
	rules := rights.OwnerOnly(c.rules, c.rules) // later rules of the parent will not reach it
	if s.returnsWithParent(c) {
		rules = rights.WithReadersOf(rules, c.rules)
	}
	c = new(*c.withRules(rules))
	c.inputs = []TableID{c.parent}
	return s.drop(c, false /* replaced */, false /* purge */)
}

// endCompanion removes the positions that a parent had for a companion.
func (s companionSync) endCompanion(change parentChange, c *tableState) error {
	_, isNameTaken := s.findTable(change.old.name)
	parentContinues := change.now != nil || isNameTaken
	if len(c.webhooks) > 0 && parentContinues {
		// A transaction has dropped the table and reused its name, which is a replacement too.
		webhook := webhookDependent(s.caller(), change.old.name, c.webhooks[0])
		return tableRefusal(change.old, true /* isReplaced */, []dependent{webhook})
	}
	if change.now == nil {
		return nil
	}

	now, _ := s.TableStore.tables.Get(change.now.id)
	parent := *now
	parent.dropPositionsOf(c)
	s.TableStore.set(&parent)
	return parent.checkLegalHolds(s.ExpiryTime(), c.removalRefusal(), anyHold)
}

// companion returns the definition that a companion of t must have, as an unpublished table without an id.
func (t *tableState) companion(kind *tablekind.Traits) (*tableState, error) {
	definition := kind.Define(t.name, t.options)
	if kind.Kind == wire.KindLoadHistory && t.positions.Contains(LoadsPosition) {
		if err := t.checkLoadColumn(); err != nil {
			return nil, err
		}
		definition.Fields = append(definition.Fields, naming.LoadFields()...)
	}
	c, err := newTableOfKind(kind, definition)
	if err != nil {
		return nil, err
	}
	c.parent = t.id
	c.rules = kind.Rules(t.rules)
	if c.kind == wire.KindFeed {
		return t.feed(c)
	}
	return c, nil
}

func isSameColumn(a, b schema.Field) bool {
	return a.ID == b.ID && a.Name == b.Name && arrow.TypeEqual(a.Type, b.Type)
}

// mirrorCompanion gives a companion the definition of want.
func (s companionSync) mirrorCompanion(old, want *tableState) error {
	t := *old
	t.name = want.name
	t.kind = want.kind
	t.parent = want.parent
	t.options = want.options
	t.rules = want.rules
	t.lastField = max(t.lastField, want.lastField)
	fields := want.schemas[1].Fields

	switch {
	case !slices.EqualFunc(old.newest.Schema.Fields, fields, isSameColumn):
		next := &schema.Schema{ID: old.lastSchema() + 1, Fields: fields}
		t.schemas = maps.Clone(t.schemas)
		t.schemas[next.ID] = next
	case t.name == old.name && reflect.DeepEqual(t.options, old.options):
		s.TableStore.set(t.publish())
		return nil
	}
	s.commitTo(&t, Commit{Operation: "alter", Detail: "follows its parent table", SchemaID: t.lastSchema()})
	return nil
}

// checkParentHolds rejects a commit that deletes rows of a companion whose parent has a legal hold.
func (s *State) checkParentHolds(t *tableState) error {
	parent, exists := s.TableStore.tables.Get(t.parent)
	if !exists || t.traits().IgnoresParentHolds {
		return nil
	}
	return parent.checkLegalHolds(s.ExpiryTime(), t.removalRefusal(), anyHold)
}

// linkRestored links a table that was copied from a backup to its parent or to its companions. It goes by their names,
// which are consistent in a backup, because the backup's ids belong to another cluster.
func linkRestored(s *State, d tabledef.TableDefinition) error {
	kind := tablekind.Of(d.Kind)
	parent, _ := s.findTable(kind.ParentName(d.Name))
	needed := parent.companionKinds()
	if kind.IsCompanion() && !slices.Contains(needed, kind) {
		return fault.Errorf(fault.InvalidArgument, "table %q cannot be restored without its parent table", d.Name)
	}
	for _, kind := range needed {
		if c, ok := s.findTable(parent.name + kind.Suffix); ok && c.parent != parent.id {
			c = new(*c)
			c.parent = parent.id
			s.TableStore.set(c.publish())
		}
	}
	return nil
}

func anyHold(legalHold) bool { return true }

// HasParent reports whether a name is that of a companion table.
func (s *State) HasParent(name string) bool {
	t, err := s.Table(name)
	return err == nil && t.Parent != 0
}
