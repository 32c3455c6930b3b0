package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/schema"
)

// Match says how a purge finds the rows of a table.
type Match string

// The ways to find rows.
const (
	MatchColumn  Match = "column"  // by Target.Fields
	MatchRecords Match = "records" // by decoding the records of a typed topic
	MatchParts   Match = "parts"   // the parts of a bucket whose upload is gone
	MatchChunks  Match = "chunks"  // the chunks of a bucket whose object or part is gone
	MatchView    Match = "view"    // all rows: a materialized view, or its state, is computed again
)

// Target is a table that may have the rows of a purge.
type Target struct {
	Table  TableID `json:"table"`
	Name   string  `json:"name"`
	Match  Match   `json:"match,omitempty"` // "": the table is gone, but vaults may have its files
	Fields []int32 `json:"fields,omitempty"`

	Format    string `json:"format,omitempty"`     // of the records
	IsKey     bool   `json:"is_key,omitempty"`     // the column is the records' whole key
	IsDerived bool   `json:"is_derived,omitempty"` // a clone or the change feed of a materialized view
}

// Relative is a table of a catalog or a backup, with its lineage.
type Relative struct {
	TableDefinition
	ID      TableID
	Related []TableID // the tables from which it was cloned, and the tables that it has replaced
}

// Sources returns the tables from which a table was cloned, directly or not. Do not change the slice, because it is shared.
func (ts *TableStore) Sources(id TableID) []TableID { return ts.tableEvenDropped(id).sources }

// PurgeTargets returns a purge's targets in the catalog, which include dropped tables.
func (s *State) PurgeTargets(p *Purge) []Target {
	var tables []Relative
	for t := range s.TableStore.eachTable {
		tables = append(tables, Relative{t.definition(), t.id, slices.Concat(t.sources, t.predecessors)})
	}
	return p.TargetsIn(tables, s.Namespace.Views())
}

// TargetsIn returns e.Targets, and the tables that may have copies of their rows: tables with the same name, clones and their sources,
// replaced tables, companions, and materialized views. A view comes after the views that it reads.
func (e *Erasure) TargetsIn(tables []Relative, views []*wire.View) []Target {
	f := family{Erasure: e, tables: tables, views: views, all: slices.Clone(e.Targets)}
	for _, t := range tables {
		if known := f.find(t.ID); known != nil {
			known.Name = t.Name
		}
	}
	for size := -1; size != len(f.all); {
		size = len(f.all)
		for _, t := range tables {
			f.consider(t)
		}
	}
	depths := map[TableID]int{}
	for _, t := range tables {
		if t.Options.View != nil && f.find(t.ID) != nil {
			depths[t.ID] = f.depth(t.Name, 0)
		}
	}
	slices.SortStableFunc(f.all, func(a, b Target) int { return depths[a.Table] - depths[b.Table] })
	return f.all
}

// family collects the targets of a purge.
type family struct {
	*Erasure
	tables []Relative
	views  []*wire.View
	all    []Target
}

func (f *family) find(id TableID) *Target {
	if i := slices.IndexFunc(f.all, func(t Target) bool { return t.Table == id }); i >= 0 {
		return &f.all[i]
	}
	return nil
}

// consider adds a table if it is related to a target.
func (f *family) consider(t Relative) {
	known := f.find(t.ID)
	next, ok := f.targetOf(t, known != nil)
	switch {
	case known != nil && known.Match == "":
		*known = next
	case known == nil && ok:
		f.all = append(f.all, next)
	case known == nil:
		return
	}

	for _, id := range t.Related {
		if f.find(id) == nil && next.Match == MatchColumn && !next.IsDerived {
			f.all = append(f.all, Target{Table: id})
		}
	}
}

func (f *family) targetOf(t Relative, isKnown bool) (_ Target, ok bool) {
	target := Target{Table: t.ID, Name: t.Name, Match: MatchColumn, Fields: f.fieldsOf(t)}
	if name, suffix := wire.SplitCompanion(t.Name); suffix != "" {
		return f.companionOf(target, name, suffix)
	}
	for _, id := range t.Related {
		if related := f.find(id); related != nil {
			ok = true
			target.IsDerived = target.IsDerived || related.Match == MatchView || related.IsDerived
		}
	}
	if t.Options.View != nil {
		return Target{Table: t.ID, Name: t.Name, Match: MatchView}, ok || f.reads(t.Options.View.Dependencies, 0)
	}
	return target, ok || isKnown || t.Name == f.Table && f.Repeats == ""
}

func (f *family) companionOf(target Target, parent, suffix string) (_ Target, ok bool) {
	for _, t := range f.tables {
		of := f.find(t.ID)
		if t.Name != parent || of == nil || of.Match == "" {
			continue
		}
		ok = suffix != wire.FilesSuffix
		target.IsDerived = of.IsDerived || of.Match == MatchView && suffix == wire.FeedSuffix
		if t.Options.IsTypedTopic() && target.Format == "" {
			target.Format = t.Options.Topic.Format
			target.IsKey = len(t.Options.PrimaryKey) == 1 && slices.Contains(f.Names, t.Options.PrimaryKey[0])
		}
	}

	switch suffix {
	case wire.LogSuffix, wire.RejectsSuffix:
		target.Match = MatchRecords
	case wire.PartsSuffix:
		target.Match = MatchParts
	case wire.ChunksSuffix:
		target.Match = MatchChunks
	case wire.StateSuffix:
		target.Match = MatchView
	}
	return target, ok
}

// maxViewDepth ends a cycle of views, as between a dropped view and its successor.
const maxViewDepth = 32

// dependencies returns the names that the views with a name read.
func (f *family) dependencies(name string) (names []string) {
	for _, v := range f.views {
		if strings.EqualFold(v.Name, name) {
			names = append(names, v.Dependencies...)
		}
	}
	for _, t := range f.tables {
		if t.Options.View != nil && strings.EqualFold(t.Name, name) {
			names = append(names, t.Options.View.Dependencies...)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// reads reports whether any of the names is a target, or a view that reads a target.
func (f *family) reads(names []string, depth int) bool {
	return depth < maxViewDepth && slices.ContainsFunc(names, func(name string) bool {
		isTarget := slices.ContainsFunc(f.all, func(t Target) bool { return strings.EqualFold(t.Name, name) })
		return isTarget || f.reads(f.dependencies(name), depth+1)
	})
}

// depth returns the length of the longest chain of views below a name.
func (f *family) depth(name string, above int) (most int) {
	for _, source := range f.dependencies(name) {
		if above < maxViewDepth {
			most = max(most, 1+f.depth(source, above+1))
		}
	}
	return most
}

// fieldsOf returns the ids that the purged column has in a table. A clone shares the id and the first name, whereas a replaced table has
// only the name in common. A dropped column with that name counts too, because older segments still have its values.
func (e *Erasure) fieldsOf(t Relative) (ids []int32) {
	first := map[int32]string{}
	last := map[int32]string{}
	var current schema.Schema
	for _, s := range t.Schemas {
		current.Fields = s.Fields
		for _, f := range s.Fields {
			first[f.ID] = cmp.Or(first[f.ID], f.Name)
			last[f.ID] = f.Name
		}
	}

	if first[e.Field] == e.Names[0] {
		ids = append(ids, e.Field)
	}
	for _, name := range slices.Backward(e.Names) {
		if i := current.Index(name); i >= 0 && ids == nil {
			ids = append(ids, current.Fields[i].ID)
		}
	}
	for id, name := range last {
		if name == e.Column && current.ByID(id) < 0 {
			ids = append(ids, id)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}
