package purges

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// Target is a table that may have the rows of a purge.
type Target struct {
	Table  base.TableID `json:"table"`
	Match  Match        `json:"match,omitempty"` // "": the table is gone, but vaults may have its files
	Fields []int32      `json:"fields,omitempty"`

	// Problem says why Match may miss rows. The purge then stays open, unless the table is empty.
	Problem string `json:"problem,omitempty"`

	IsSuspect bool `json:"-"` // see Erasure.SuspectsIn

	// ErasesByKey marks the tables to whose versions Erasure.Keys refers: the purged table, and its change feed.
	ErasesByKey bool `json:"erases_by_key,omitzero"`

	// NeedsRebuild is set in a repeated purge if the backed-up cluster has failed to rebuild this view.
	NeedsRebuild bool `json:"needs_rebuild,omitempty"`

	// For records:
	Format string `json:"format,omitempty"` // "": the table is no longer a topic

	EpochUnit string   `json:"epoch_unit,omitempty"` // see wire.TopicOptions
	Names     []string `json:"names,omitempty"`      // the column's names, except those that other columns have taken
	Others    []string `json:"others,omitempty"`     // the names of the other columns, in lower case
	IsKey     bool     `json:"is_key,omitempty"`     // the column is the whole key
}

// Relative is a table of a catalog or a backup.
type Relative struct {
	tabledef.TableDefinition
	tabledef.Provenance
	ID        base.TableID
	IsDropped bool

	originals       []base.TableID // set by withOriginals
	originalParents []base.TableID // likewise
}

// HasHadName reports whether a name is the table's current name or a former name.
func (t Relative) HasHadName(name string) bool {
	return t.Name == name || slices.Contains(t.FormerNames, name)
}

// withOriginals returns a restored table with the provenance of its originals, for a purge in a cluster.
func (t Relative) withOriginals(cluster string) Relative {
	for _, o := range slices.Backward(t.Originals) {
		if len(t.Sources) == 0 { // a clone has the originals of its source, but not its predecessors
			t.Replaces = slices.Concat(t.Replaces, o.IDsIn(cluster, o.Provenance.Replaces...))
		}
		t.Sources = slices.Concat(t.Sources, o.IDsIn(cluster, o.Provenance.Sources...))
		t.Inputs = slices.Concat(t.Inputs, o.IDsIn(cluster, o.Provenance.Inputs...))
		t.originals = append(t.originals, o.IDsIn(cluster, o.Table)...)
		if parent := o.Provenance.Parent; parent != 0 {
			t.originalParents = append(t.originalParents, o.IDsIn(cluster, parent)...)
		}
	}
	return t
}

// copiedTables returns the tables whose segments a table has copied.
func (t Relative) copiedTables() []base.TableID { return slices.Concat(t.Sources, t.originals) }

func (t Relative) isUploadsBucket() bool { return t.Name == naming.BucketTable(naming.UploadsBucket) }

// Of returns the purge as it applies to the backups of a cluster. ok is false if no target was copied from that
// cluster.
func (e Erasure) Of(cluster string) (_ Erasure, ok bool) {
	if cluster == e.Cluster {
		return e, true
	}
	e.Cluster = cluster
	e.Targets = nil
	for _, o := range e.Originals {
		if o.Cluster == cluster {
			e.Targets = append(e.Targets, Target{Table: o.Table})
		}
	}
	return e, e.Targets != nil
}

// TargetsIn returns e.Targets, and the tables that may have copies of their rows: dropped tables that have had the same
// name, clones, restored copies, the sources of both, companions, materialized views, and the uploads of Iceberg
// writers. A view comes after the views that it reads.
func (e *Erasure) TargetsIn(tables []Relative) []Target {
	f := newPurgeTargetFinder(e, tables)
	depths := map[base.TableID]int{}
	for _, t := range f.all {
		f.depth(t.Table, depths)
	}
	slices.SortStableFunc(f.all[1:], func(a, b Target) int { return depths[a.Table] - depths[b.Table] })
	return f.all
}

// SuspectsIn returns the other tables that may have the values. A purge inspects them, but erases nothing in them,
// because they may be unrelated: tables that share only a former name with the purged table, the tables that other
// targets have replaced, the relatives of both, and the tables of shared kinds, such as the audit log.
func (e *Erasure) SuspectsIn(tables []Relative) []Target {
	f := newPurgeTargetFinder(e, tables)
	targets := len(f.all)
	for _, target := range f.all {
		f.add(f.tables[target.Table].Replaces...)
	}
	for _, t := range tables {
		isLinkedTo := func(name string) bool { return t.HasHadName(name) || slices.Contains(t.SourceNames, name) }
		sharesName := isLinkedTo(e.Table) || slices.ContainsFunc(e.FormerNames, isLinkedTo)
		if sharesName && (e.Repeats == "" || t.IsDropped) {
			f.add(t.ID)
		}
	}
	f.addRelatives(tables)

	for _, t := range tables {
		if rule := purgeRuleOf(t.Kind); rule.isShared && !f.has(t.ID) && e.Repeats == "" {
			f.all = append(f.all, Target{Table: t.ID, Match: MatchNone, Problem: rule.unsearchable})
		}
	}
	suspects := f.all[targets:]
	for i := range suspects {
		suspects[i].IsSuspect = true
	}
	return suspects
}

// purgeTargetFinder collects the targets of a purge.
type purgeTargetFinder struct {
	*Erasure
	tables map[base.TableID]Relative
	all    []Target
}

// newPurgeTargetFinder returns a finder that has collected the targets.
func newPurgeTargetFinder(e *Erasure, tables []Relative) *purgeTargetFinder {
	f := &purgeTargetFinder{Erasure: e, tables: map[base.TableID]Relative{}, all: slices.Clone(e.Targets)}
	for _, t := range tables {
		if e.Repeats == "" { // otherwise the original may have newer rows of the person
			t = t.withOriginals(e.Cluster)
		}
		f.tables[t.ID] = t
	}
	f.add(f.tables[e.Targets[0].Table].Replaces...)
	sharesSegments := f.copiesAndSources()
	for _, t := range tables {
		// A former name is too little evidence to erase rows in the copies of a table, which may be in use.
		wasSwapped := t.IsDropped && t.HasHadName(e.Table) && !sharesSegments[t.ID]
		isNextCopy := t.Name == naming.SyncCopyName(e.Table) // tarn sync will give it the name
		hasName := t.Name == e.Table || wasSwapped || isNextCopy
		isNamesake := hasName && MatchOf(t.Kind) == MatchColumn
		if (isNamesake || t.isUploadsBucket()) && e.Repeats == "" {
			f.add(t.ID)
		}
	}
	f.addRelatives(tables)
	return f
}

// copiesAndSources returns the set of all clones and restored tables, and of the tables that they come from. It omits
// the only copy of another cluster's table.
func (f *purgeTargetFinder) copiesAndSources() map[base.TableID]bool {
	copies := map[base.TableID][]base.TableID{}
	for _, t := range f.tables {
		for _, source := range t.copiedTables() {
			copies[source] = append(copies[source], t.ID)
		}
	}

	found := map[base.TableID]bool{}
	for source, ids := range copies {
		if source < 0 && len(ids) == 1 {
			continue
		}
		for _, id := range append(ids, source) {
			found[id] = true
		}
	}
	return found
}

// addRelatives repeats until nothing changes, because a new target may have relatives of its own.
func (f *purgeTargetFinder) addRelatives(tables []Relative) {
	hasSameMatch := func(a, b Target) bool { return a.Match == b.Match }
	var before []Target
	for !slices.EqualFunc(before, f.all, hasSameMatch) {
		before = slices.Clone(f.all)
		for _, t := range tables {
			f.consider(f.tables[t.ID])
		}
	}
}

func (f *purgeTargetFinder) find(id base.TableID) *Target {
	if i := slices.IndexFunc(f.all, func(t Target) bool { return t.Table == id }); i >= 0 {
		return &f.all[i]
	}
	return nil
}

func (f *purgeTargetFinder) has(id base.TableID) bool { return f.find(id) != nil }

func (f *purgeTargetFinder) add(ids ...base.TableID) {
	for _, id := range ids {
		if !f.has(id) {
			f.all = append(f.all, Target{Table: id})
		}
	}
}

// consider adds a table if it is related to a target.
func (f *purgeTargetFinder) consider(t Relative) {
	isCopy := slices.ContainsFunc(t.copiedTables(), f.has)
	isDerived := slices.ContainsFunc(t.Inputs, f.has)
	isCompanion := f.has(t.Parent) || slices.ContainsFunc(t.originalParents, f.has)
	if isCopy || isDerived || isCompanion {
		f.add(t.ID)
	}
	target := f.find(t.ID)
	if target == nil || target.Match != "" {
		return
	}

	erasesByKey := target.ErasesByKey
	if parent := f.find(t.Parent); parent != nil && t.Kind == wire.KindFeed {
		erasesByKey = parent.ErasesByKey
	}
	*target = f.describe(t, isDerived)
	target.ErasesByKey = erasesByKey
	if target.Match == MatchColumn && t.Parent == 0 && !isDerived {
		f.add(t.Sources...)
	}
	f.add(t.originals...)
}

// describe says how to search a table. isDerived means that a target is among its inputs.
func (f *purgeTargetFinder) describe(t Relative, isDerived bool) Target {
	rule := purgeRuleOf(t.Kind)
	parent := f.tables[t.Parent]
	target := Target{Table: t.ID, Match: rule.match}
	switch rule.match {
	case MatchNone:
		target.Problem = rule.unsearchable
	case MatchView:
		target.Fields = f.fieldsOf(t)
	case MatchRecords:
		f.describeRecords(&target, parent)
	case MatchColumn:
		if t.isUploadsBucket() || parent.isUploadsBucket() {
			return Target{Table: t.ID, Match: MatchUploads}
		}
		target.Fields = f.fieldsOf(t)
		target.Problem = f.columnProblem(t, target.Fields)
		if (isDerived && t.Parent == 0) || MatchOf(parent.Kind) == MatchView {
			target.Problem = "it has rows of a materialized view or a companion table, which may have derived values"
		}
	}
	return target
}

// IdentifiesRows reports whether a purge can compare the values of a column. An inferred DOUBLE may have ids, because
// one record with a fraction gives that type to a column of integers.
func IdentifiesRows(f schema.Field) bool {
	isFormerInteger := f.IsInferred && f.Type.ID() == arrow.FLOAT64
	return !arrow.IsNested(f.Type.ID()) && (!arrow.IsFloating(f.Type.ID()) || isFormerInteger)
}

// columnProblem returns Target.Problem for a table in which some fields are compared with the values.
func (e *Erasure) columnProblem(t Relative, fields []int32) string {
	if len(fields) == 0 {
		return fmt.Sprintf("it has no column %s, so it was not searched; purge it by the column that has the values",
			e.Column)
	}
	current := t.current()
	for _, s := range t.Schemas {
		for _, f := range s.Fields {
			isCompared := slices.Contains(fields, f.ID)
			isInexact := !IdentifiesRows(f) || schema.IsJSON(f.Type)
			if isCompared && isInexact {
				return fmt.Sprintf("its column %s has the type %s, whose values cannot be compared exactly",
					f.Name, schema.TypeText(f.Type))
			}
			if !isCompared && f.Name == e.Column { // fieldsOf includes it if it is dropped
				return fmt.Sprintf("its column %s is or was named %s, but is another column; purge it too",
					current.Fields[current.ByIdentity(f.Identity())].Name, e.Column)
			}
		}
	}
	return ""
}

func (e *Erasure) describeRecords(target *Target, topic Relative) {
	target.Format = topic.Options.Topic.Format
	target.EpochUnit = topic.Options.Topic.EpochUnit
	target.Names = e.recordNames(topic)
	key := topic.Options.PrimaryKey
	target.IsKey = len(key) == 1 && slices.Contains(target.Names, key[0])

	others := map[string]bool{}
	for _, s := range topic.Schemas {
		for _, f := range s.Fields {
			if !slices.Contains(target.Names, f.Name) {
				others[ident.Fold(f.Name)] = true
			}
		}
	}
	target.Others = slices.Sorted(maps.Keys(others))
}

// recordNames returns Target.Names for the records of a topic.
func (e *Erasure) recordNames(topic Relative) []string {
	fields := e.fieldsOf(topic)
	names := slices.Clone(e.Names)
	for _, s := range topic.Schemas {
		for _, f := range s.Fields {
			if slices.Contains(fields, f.ID) && !slices.Contains(names, f.Name) {
				names = append(names, f.Name)
			}
		}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		i := topic.current().Index(name)
		return i >= 0 && !slices.Contains(fields, topic.current().Fields[i].ID)
	})
}

func (t Relative) current() *schema.Schema {
	if len(t.Schemas) == 0 {
		return &schema.Schema{}
	}
	return t.Schemas[len(t.Schemas)-1].Schema()
}

// depth returns the length of the longest chain of views that ends with a table.
func (f *purgeTargetFinder) depth(id base.TableID, known map[base.TableID]int) int {
	if _, isKnown := known[id]; !isKnown {
		known[id] = 0 // ends a cycle
		for _, input := range f.tables[id].Inputs {
			known[id] = max(known[id], 1+f.depth(input, known))
		}
	}
	return known[id]
}

// fieldsOf returns the ids that the purged column has in a table. A clone shares the id and the first name, whereas a
// replaced table has only the name in common. A dropped column that ever had the name counts too, because older
// segments still have its values.
func (e *Erasure) fieldsOf(t Relative) (ids []int32) {
	current := t.current()
	firstName := ""
	var dropped []int32
	for _, s := range t.Schemas {
		for _, f := range s.Fields {
			if f.Identity() == e.Field {
				firstName = cmp.Or(firstName, f.Name)
			}
			if f.Name == e.Column && current.ByIdentity(f.Identity()) < 0 {
				dropped = append(dropped, f.Identity())
			}
		}
	}

	var identities []int32
	if firstName == e.Names[0] {
		identities = append(identities, e.Field)
	}
	for _, name := range slices.Backward(e.Names) {
		if i := current.Index(name); i >= 0 && identities == nil {
			identities = append(identities, current.Fields[i].Identity())
		}
	}
	identities = append(identities, dropped...)

	for _, s := range t.Schemas {
		for _, f := range s.Fields {
			if slices.Contains(identities, f.Identity()) {
				ids = append(ids, f.ID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
