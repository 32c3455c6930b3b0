package catalog

import (
	"maps"
	"reflect"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// A companion table has the name of its parent with a suffix, and exists while the parent's options ask for it:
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

// companionSuffixes returns the suffixes of the companions that a table, which may be nil, must have.
func (t *tableState) companionSuffixes() (suffixes []string) {
	if t == nil {
		return nil
	}
	if t.options.IsTypedTopic() {
		suffixes = append(suffixes, wire.LogSuffix, wire.RejectsSuffix)
	}
	if t.options.Bucket != nil {
		suffixes = append(suffixes, bucketSuffixes...)
	}
	if t.options.Changes != "" {
		suffixes = append(suffixes, wire.FeedSuffix)
	}
	if t.options.View != nil && t.options.View.State != nil {
		suffixes = append(suffixes, wire.StateSuffix)
	}
	if t.positions.Contains(FilesPosition) {
		suffixes = append(suffixes, wire.FilesSuffix)
	}
	return suffixes
}

// parentChange is a table before and after a command. nil means that it did not exist, or was dropped.
type parentChange struct{ old, now *tableState }

func (c parentChange) affectsCompanions() bool {
	old := c.old.companionSuffixes()
	now := c.now.companionSuffixes()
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

// companionOf identifies a companion regardless of its parent's name.
type companionOf struct {
	parent TableID
	suffix string
}

// companionSync is one run of syncCompanions.
type companionSync struct {
	*State
	before   *State
	detached map[companionOf]*tableState // companions without a name, so that two parents can swap their names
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
		c := parentChange{old, now}
		if c.affectsCompanions() {
			changes = append(changes, c)
		}
	}
	if changes == nil {
		return nil
	}

	sync := companionSync{State: s, before: before, detached: map[companionOf]*tableState{}}
	for _, c := range changes {
		sync.detach(c.old)
	}
	for _, c := range changes {
		for _, suffix := range c.now.companionSuffixes() {
			if err := sync.attach(c.now.id, suffix); err != nil {
				return err
			}
		}
	}
	return sync.dropDetached(changes)
}

func (s companionSync) detach(parent *tableState) {
	for _, suffix := range parent.companionSuffixes() {
		if c, ok := s.findTable(parent.name + suffix); ok {
			edit(&s.Namespace.tables).Delete(c.name)
			s.detached[companionOf{parent.id, suffix}] = c
		}
	}
}

// attach gives a table a companion: its earlier companion if there is one, or else an empty table.
func (s companionSync) attach(id TableID, suffix string) error {
	parent, _ := s.TableStore.tables.Get(id)
	if err := parent.checkParentName(); err != nil {
		return err
	}
	if len(parent.name+suffix) > schema.MaxNameBytes {
		return fault.Errorf(fault.InvalidArgument, "table name %.80q is too long for the suffix %s",
			parent.name, suffix)
	}
	want, err := parent.companion(suffix)
	if err != nil {
		return err
	}

	want.parent = id
	old := s.find(parent, suffix)
	if old == nil {
		s.TableStore.lastID++
		want.id = s.TableStore.lastID
		s.TableStore.set(s.beginCompanion(*parent, want))
		edit(&s.Namespace.tables).Set(want.name, want.id)
		s.commitTo(want, Commit{Operation: "create", SchemaID: 1})
		return nil
	}
	edit(&s.Namespace.tables).Set(want.name, old.id)
	if suffix == wire.FeedSuffix {
		old, err = s.replaySchemas(parent, old)
		if err != nil {
			return err
		}
	}
	return s.mirrorCompanion(old, want)
}

// replaySchemas gives a feed the intermediate schemas of a transaction on its parent, because old values are converted
// step by step.
func (s companionSync) replaySchemas(parent, feed *tableState) (*tableState, error) {
	oldParent, _ := s.before.TableStore.tables.Get(parent.id)
	oldFeed, _ := s.before.TableStore.tables.Get(feed.id)
	if oldParent == nil || oldFeed == nil || oldFeed.newest.Schema != feed.newest.Schema { // undropped or restored
		return feed, nil
	}
	for id := oldParent.newest.Schema.ID + 1; id < parent.newest.Schema.ID; id++ {
		step := *parent
		step.newest = parent.snapshot(Commit{SchemaID: id}, nil)
		want, err := step.companion(wire.FeedSuffix)
		if err != nil {
			return nil, err
		}
		want.parent = parent.id
		if err := s.mirrorCompanion(feed, want); err != nil {
			return nil, err
		}
		feed, _ = s.TableStore.tables.Get(feed.id)
	}
	return feed, nil
}

// checkParentName rejects the name of a table with companions.
func (t *tableState) checkParentName() error {
	if wire.IsUploads(t.name) {
		return nil
	}
	if err := checkTopicName(t.name); err != nil {
		return err
	}
	if t.options.Bucket == nil {
		return nil
	}
	if err := CheckBucketName(wire.BucketOf(t.name)); err != nil {
		return fault.Errorf(fault.InvalidArgument,
			"table %q is a bucket, so its name must have the form BUCKET.objects: %w", t.name, err)
	}
	return nil
}

// beginCompanion sets the positions of a new companion, and returns its parent with the matching positions.
func (s companionSync) beginCompanion(parent tableState, c *tableState) *tableState {
	switch _, suffix := wire.SplitCompanion(c.name); suffix {
	case wire.LogSuffix:
		parent.dropPositions(AppliedPrefix)
	case wire.FeedSuffix:
		s.beginFeed(&parent, c)
	}
	return &parent
}

// find returns the existing table that becomes a companion, or nil.
func (s companionSync) find(parent *tableState, suffix string) *tableState {
	if c := s.takeDetached(companionOf{parent.id, suffix}); c != nil {
		return c
	}
	if c, restored := s.findTable(parent.name + suffix); restored {
		return c
	}
	if _, existed := s.before.TableStore.tables.Get(parent.id); existed {
		return nil
	}
	if d, undropped := s.before.TableStore.dropped.Get(parent.id); undropped {
		for _, c := range s.TableStore.dropped.Values() {
			if c.name == d.name+suffix && c.at.Equal(d.at) {
				return s.undrop(c)
			}
		}
	}
	if suffix == wire.LogSuffix {
		return s.inheritedLog(parent)
	}
	return nil
}

// inheritedLog returns the records of the topic that a new typed topic has just replaced, or nil.
func (s companionSync) inheritedLog(parent *tableState) *tableState {
	for _, id := range slices.Backward(parent.predecessors) { // a transaction may replace a table several times
		if _, existed := s.before.TableStore.tables.Get(id); !existed {
			continue
		}
		if d, ok := s.TableStore.dropped.Get(id); ok && d.options.IsTopic() {
			return s.undrop(d)
		}
		return s.takeDetached(companionOf{id, wire.LogSuffix})
	}
	return nil
}

func (s companionSync) takeDetached(of companionOf) *tableState {
	defer delete(s.detached, of)
	return s.detached[of]
}

func (s companionSync) undrop(d *droppedTable) *tableState {
	edit(&s.TableStore.dropped).Delete(d.id)
	s.TableStore.set(d.tableState)
	return d.tableState
}

// dropDetached drops the companions that no table needs any more.
func (s companionSync) dropDetached(changes []parentChange) error {
	for _, change := range changes {
		for _, suffix := range change.old.companionSuffixes() {
			c := s.takeDetached(companionOf{change.old.id, suffix})
			if c == nil {
				continue
			}
			c = c.withRules(rights.OwnerOnly(c.rules, c.rules)) // later rules of the parent will not reach it
			c = new(*c)
			c.inputs = []TableID{change.old.id}
			if err := s.endCompanion(change, c); err != nil {
				return err
			}
			if err := s.drop(c, false /* replaced */, false /* purge */); err != nil {
				return err
			}
		}
	}
	return nil
}

// endCompanion removes the positions that a parent had for a companion.
func (s *State) endCompanion(change parentChange, c *tableState) error {
	_, isNameTaken := s.findTable(change.old.name)
	parentContinues := change.now != nil || isNameTaken
	if len(c.webhooks) > 0 && parentContinues {
		// A transaction has dropped the table and reused its name, which is a replacement too.
		webhook := webhookDependent(s.caller(), change.old.name, c.webhooks[0])
		return (&definitionChange{old: change.old}).refusal([]dependent{webhook})
	}
	if change.now == nil {
		return nil
	}

	now, _ := s.TableStore.tables.Get(change.now.id)
	parent := *now
	switch _, suffix := wire.SplitCompanion(c.name); suffix {
	case wire.FeedSuffix:
		parent.dropPositions(feedPosition)
	case wire.LogSuffix, wire.RejectsSuffix:
		parent.dropPositions(AppliedPrefix)
	}
	s.TableStore.set(&parent)
	return parent.checkLegalHolds(s.time, c.removalRefusal(), anyHold)
}

// companion returns the definition that a companion of t must have, as an unpublished table without an id.
func (t *tableState) companion(suffix string) (*tableState, error) {
	o := t.options
	c := wire.CreateTable{Name: t.name + suffix, Options: wire.TableOptions{Scheme: o.Scheme, Tier: o.Tier}}
	rules := rights.ForRawRecords(t.rules)
	switch suffix {
	case wire.FeedSuffix:
		return t.feed(c)
	case wire.LogSuffix:
		c.Options.FlushInterval = o.FlushInterval
		c.Options.Topic = o.Topic
		c.Options.Topic.Format = wire.TopicRaw
		c.Options.Topic.NewFields = ""
	case wire.RejectsSuffix:
		c.Fields = wire.RejectFields()
		c.SortBy = []string{c.Fields[0].Name, c.Fields[1].Name}
		c.Options.RetainFor = topicRetainFor
	case wire.StateSuffix:
		c.Fields = o.View.State
		c.SortBy = o.View.StateSortBy
		c.Options.RetainFor = topicRetainFor
		rules = rights.OwnerOnly(t.rules, nil) // it has groups that the view omits
	case wire.FilesSuffix:
		c.Fields = wire.FileFields()
		c.SortBy = []string{c.Fields[0].Name, c.Fields[1].Name}
		c.Options.PrimaryKey = c.SortBy
		c.Options.RetainFor = topicRetainFor
	default:
		t.bucketCompanion(&c, suffix)
	}

	companion, err := newTable(c)
	if err != nil {
		return nil, err
	}
	companion.rules = rules
	return companion, nil
}

// mirrorCompanion gives a companion the definition of want.
func (s *State) mirrorCompanion(old, want *tableState) error {
	t := *old
	t.name = want.name
	t.kind = want.kind
	t.parent = want.parent
	t.options = want.options
	t.rules = want.rules
	t.lastField = max(t.lastField, want.lastField)
	fields := want.schemas[1].Fields
	isSame := func(a, b schema.Field) bool {
		return a.ID == b.ID && a.Name == b.Name && arrow.TypeEqual(a.Type, b.Type)
	}

	switch {
	case !slices.EqualFunc(old.newest.Schema.Fields, fields, isSame):
		if err := old.checkFeedColumns(fields); err != nil {
			return err
		}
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

// checkNotCompanion rejects an operation, such as "dropped", on a companion whose parent exists.
func (s *State) checkNotCompanion(name, operation string) error {
	parent, suffix := wire.SplitCompanion(name)
	if _, exists := s.findTable(parent); suffix == "" || !exists {
		return nil
	}
	if slices.Contains(bucketSuffixes, suffix) {
		return fault.Errorf(fault.Unsupported, "table %q cannot be %s, because it belongs to a bucket",
			name, operation).
			WithHint("change %s instead", parent)
	}
	if suffix == wire.StateSuffix {
		return fault.Errorf(fault.Unsupported,
			"table %q cannot be %s, because it is maintained by materialized view %q", name, operation, parent).
			WithHint("change or drop %s instead", parent)
	}
	if suffix == wire.FilesSuffix {
		return fault.Errorf(fault.Unsupported, "table %q cannot be %s, because it is the load history of table %q",
			name, operation, parent).
			WithHint("change %s instead; to drop the history: tarn position drop %[1]s '%s'", parent, FilesPosition)
	}
	return fault.Errorf(fault.Unsupported, "table %q cannot be %s, because it is maintained by table %q",
		name, operation, parent).
		WithHint("change %s instead; ALTER TABLE %[1]s RESET (topic) or RESET (changes) drops its companion tables",
			parent)
}

// checkParentHolds rejects a commit that deletes rows of a companion whose parent has a legal hold.
func (s *State) checkParentHolds(t *tableState) error {
	name, suffix := wire.SplitCompanion(t.name)
	parent, exists := s.findTable(name)
	hasUnfinishedUploads := suffix == wire.UploadsSuffix || suffix == wire.PartsSuffix
	if exists && suffix != "" && !hasUnfinishedUploads {
		return parent.checkLegalHolds(s.time, t.removalRefusal(), anyHold)
	}
	return nil
}

// linkRestored gives the companions that were copied from a backup the id that their parent has in this cluster.
func linkRestored(s *State, name string) {
	name, _ = wire.SplitCompanion(name)
	parent, _ := s.findTable(name)
	for _, suffix := range parent.companionSuffixes() {
		if c, ok := s.findTable(name + suffix); ok && c.parent != parent.id {
			c = new(*c)
			c.parent = parent.id
			s.TableStore.set(c.publish())
		}
	}
}

func anyHold(legalHold) bool { return true }
