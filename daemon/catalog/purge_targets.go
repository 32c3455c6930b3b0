package catalog

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// Match says how a purge finds the rows of a table.
type Match string

// The ways to find rows.
const (
	MatchColumn  Match = "column"  // compare the columns in Target.Fields
	MatchRecords Match = "records" // decode the records of a typed topic
	MatchParts   Match = "parts"   // the parts of a bucket whose upload is gone
	MatchChunks  Match = "chunks"  // the chunks of a bucket whose object or part is gone
	MatchView    Match = "view"    // all rows: a materialized view, or its state, is computed again
)

// Target is a table that may have the rows of a purge.
type Target struct {
	Table  TableID `json:"table"`
	Match  Match   `json:"match,omitempty"` // "": the table is gone, but vaults may have its files
	Fields []int32 `json:"fields,omitempty"`

	IsDerived bool `json:"is_derived,omitempty"` // it has rows of a materialized view or a companion, but is neither

	// For records:
	Format string   `json:"format,omitempty"`
	Names  []string `json:"names,omitempty"`  // the column's names, except those that other columns have taken
	IsKey  bool     `json:"is_key,omitempty"` // the column is the whole key
}

// Relative is a table of a catalog or a backup.
type Relative struct {
	TableDefinition
	Provenance
	ID     TableID
	Parent TableID // see State.ParentOf
}

// PurgeTargets returns a purge's targets in the catalog, which include dropped tables.
func (s *State) PurgeTargets(p *Purge) []Target {
	var tables []Relative
	for t := range s.TableStore.eachTable {
		if t.options.View != nil && s.TableStore.tables.Contains(t.id) { // a restored view has not noted its inputs
			t = new(*t)
			s.noteInputs(t)
		}
		tables = append(tables, Relative{
			TableDefinition: t.definition(),
			Provenance:      Provenance{t.parent, t.sources, t.predecessors, t.inputs},
			ID:              t.id,
			Parent:          s.ParentOf(t.id),
		})
	}
	return p.TargetsIn(tables)
}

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

// TargetsIn returns e.Targets, and the tables that may have copies of their rows: earlier tables with the same name,
// clones, restored copies, the sources of both, companions, and materialized views. A view comes after the views that
// it reads.
func (e *Erasure) TargetsIn(tables []Relative) []Target {
	f := purgeTargetFinder{Erasure: e, tables: map[TableID]Relative{}, all: slices.Clone(e.Targets)}
	for _, t := range tables {
		f.tables[t.ID] = t
	}
	for _, id := range f.tables[e.Targets[0].Table].Replaces {
		f.add(id)
	}

	// A new target may have relatives of its own, so repeat until nothing changes.
	hasSameMatch := func(a, b Target) bool { return a.Match == b.Match }
	var before []Target
	for !slices.EqualFunc(before, f.all, hasSameMatch) {
		before = slices.Clone(f.all)
		for _, t := range tables {
			f.consider(t)
		}
	}

	depths := map[TableID]int{}
	for _, t := range f.all {
		f.depth(t.Table, depths)
	}
	slices.SortStableFunc(f.all[1:], func(a, b Target) int { return depths[a.Table] - depths[b.Table] })
	return f.all
}

// purgeTargetFinder collects the targets of a purge.
type purgeTargetFinder struct {
	*Erasure
	tables map[TableID]Relative
	all    []Target
}

func (f *purgeTargetFinder) find(id TableID) *Target {
	if i := slices.IndexFunc(f.all, func(t Target) bool { return t.Table == id }); i >= 0 {
		return &f.all[i]
	}
	return nil
}

func (f *purgeTargetFinder) has(id TableID) bool { return f.find(id) != nil }

func (f *purgeTargetFinder) add(id TableID) {
	if !f.has(id) {
		f.all = append(f.all, Target{Table: id})
	}
}

// sourcesOf returns the tables of the purge's cluster whose segments a table has copied.
func (f *purgeTargetFinder) sourcesOf(t Relative) []TableID {
	ids := slices.Clone(t.Sources)
	for _, o := range t.Originals {
		if o.Cluster == f.Cluster && f.Repeats == "" { // the original may have newer rows of the person
			ids = append(ids, o.Table)
		}
	}
	return ids
}

// consider adds a table if it is related to a target.
func (f *purgeTargetFinder) consider(t Relative) {
	isCopy := slices.ContainsFunc(f.sourcesOf(t), f.has)
	isDerived := slices.ContainsFunc(t.Inputs, f.has)
	isNamesake := t.Name == f.Table && t.Options.View == nil && f.Repeats == ""
	isCompanion := f.has(t.Parent) && !isLoadHistory(t.Name)
	if isCopy || isDerived || isNamesake || isCompanion {
		f.add(t.ID)
	}
	target := f.find(t.ID)
	if target == nil || target.Match != "" {
		return
	}

	*target = Target{Table: t.ID, Match: MatchColumn, Fields: f.fieldsOf(t)}
	switch parent := f.tables[t.Parent]; {
	case t.Options.View != nil:
		target.Match = MatchView
	case wire.IsCompanion(t.Name):
		f.describeCompanion(target, t.Name, parent)
	case isDerived:
		target.IsDerived = true
	default:
		for _, id := range f.sourcesOf(t) {
			f.add(id)
		}
	}
}

func isLoadHistory(name string) bool {
	_, suffix := wire.SplitCompanion(name)
	return suffix == wire.FilesSuffix
}

func (f *purgeTargetFinder) describeCompanion(target *Target, name string, parent Relative) {
	switch _, suffix := wire.SplitCompanion(name); suffix {
	case wire.FeedSuffix:
		target.IsDerived = parent.Options.View != nil
	case wire.PartsSuffix:
		target.Match = MatchParts
	case wire.ChunksSuffix:
		target.Match = MatchChunks
	case wire.StateSuffix:
		target.Match = MatchView
	case wire.LogSuffix, wire.RejectsSuffix:
		target.Match = MatchRecords
		target.Format = parent.Options.Topic.Format
		target.Names = f.recordNames(parent)
		key := parent.Options.PrimaryKey
		target.IsKey = len(key) == 1 && slices.Contains(target.Names, key[0])
	}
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
func (f *purgeTargetFinder) depth(id TableID, known map[TableID]int) int {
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
			if f.ID == e.Field {
				firstName = cmp.Or(firstName, f.Name)
			}
			if f.Name == e.Column && current.ByID(f.ID) < 0 {
				dropped = append(dropped, f.ID)
			}
		}
	}

	if firstName == e.Names[0] {
		ids = append(ids, e.Field)
	}
	for _, name := range slices.Backward(e.Names) {
		if i := current.Index(name); i >= 0 && ids == nil {
			ids = append(ids, current.Fields[i].ID)
		}
	}
	ids = append(ids, dropped...)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// formerlyNamed returns a column that is not among fields and has had a name, or "".
func (t *Snapshot) formerlyNamed(name string, fields []int32) string {
	for _, f := range t.Schema.Fields {
		for _, s := range t.Schemas {
			if i := s.ByID(f.ID); i >= 0 && s.Fields[i].Name == name && !slices.Contains(fields, f.ID) {
				return f.Name
			}
		}
	}
	return ""
}
