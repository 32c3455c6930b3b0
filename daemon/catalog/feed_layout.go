package catalog

import (
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A change is stored and read with the columns and the key that its table had at its commit:
//
//	offsets 0 to 6   schema 1   id VARCHAR, qty INTEGER
//	offsets 7 to 9   schema 2   id VARCHAR, quantity INTEGER
//	offsets 10 on    schema 5   id UUID, quantity INTEGER
//
// Merges keep the schema of a feed's segments, and a later offset never has an earlier schema.

// layoutOf returns the layout of a table's next changes, given the schema of its feed.
func (s companionSync) layoutOf(source *tableState, feedSchema int) tabledef.FeedLayout {
	l := tabledef.FeedLayout{Schema: feedSchema, Source: source.newest.Schema.ID, Index: s.index}
	l.Key = append(l.Key, source.options.RowKey()...)
	return l
}

// replaySchemas returns a feed with a schema for each new schema of its table. It includes the intermediate schemas of
// a transaction, because SQL converts old values step by step.
func (s companionSync) replaySchemas(parent, old *tableState) (*tableState, error) {
	newest := parent.newest.Schema.ID
	first := newest
	if n := len(old.layouts); n > 0 {
		first = old.layouts[n-1].Source + 1
	}
	if first > newest {
		return old, nil
	}

	feed := *old
	feed.schemas = maps.Clone(feed.schemas)
	last := feed.lastSchema()
	for id := first; id <= newest; id++ {
		step := *parent
		step.newest = parent.snapshot(Commit{SchemaID: id})
		want, err := step.companion(feed.traits())
		if err != nil {
			return nil, err
		}
		last++
		feed.schemas[last] = &schema.Schema{ID: last, Fields: want.schemas[1].Fields}
	}
	feed.layouts = append(slices.Clip(feed.layouts), s.layoutOf(parent, last))
	s.commitTo(&feed, Commit{Operation: "alter", Detail: "follows its parent table", SchemaID: last})
	return &feed, nil
}

// LayoutsOf returns the layouts for the rows that a commit of the feed's table removes and adds. They differ if its
// transaction has given a column a type to which the removed rows do not convert.
func (f *Feed) LayoutsOf(c Commit) (removed, added tabledef.FeedLayout) {
	i := f.layoutIndex(c.SchemaID)
	added = f.layouts[i]
	if i == 0 || added.Index != c.Index {
		return added, added
	}

	before := f.Table.Schemas[f.layouts[i-1].Schema]
	for _, field := range f.Table.Schemas[added.Schema].Fields {
		if mvcc.IsRefilled(before, field) {
			return f.layouts[i-1], added
		}
	}
	return added, added
}

// layoutIndex returns the position of the layout for a schema of the feed's table.
func (f *Feed) layoutIndex(sourceSchema int) int {
	i := len(f.layouts) - 1
	for i > 0 && f.layouts[i].Source > sourceSchema {
		i--
	}
	return i
}

// KeyNames returns a name for each column of a layout's key: the one that it had when the feed got this key. So a
// rename keeps the text of the keys.
func (f *Feed) KeyNames(l tabledef.FeedLayout) []string {
	i := f.layoutIndex(l.Source)
	for i > 0 && slices.EqualFunc(f.keyFields(f.layouts[i-1]), f.keyFields(l), hasSameIdentity) {
		i--
	}
	return f.layouts[i].Key
}

func (f *Feed) keyFields(l tabledef.FeedLayout) (key []schema.Field) {
	columns := f.Table.Schemas[l.Schema]
	for _, name := range l.Key {
		key = append(key, columns.Fields[columns.Index(name)])
	}
	return key
}

func hasSameIdentity(a, b schema.Field) bool { return a.Identity() == b.Identity() }

// Rekeying is a commit that gives the rows of a table other keys: the key gains or loses columns, or a new type changes
// its text, as from 1 to "1" or from 1.5 to 1.50. A sink compares keys as text, so the feed must delete each old key
// and insert each new one, even if the commit has written no row.
type Rekeying struct {
	Before, After        *Snapshot // all rows
	OldLayout, NewLayout tabledef.FeedLayout
}

// RekeyingBy returns nil unless the versions of a commit change the text of the feed's keys.
func (f *Feed) RekeyingBy(versions []Commit) (*Rekeying, error) {
	last := versions[len(versions)-1]
	next := f.layouts[f.layoutIndex(last.SchemaID)]
	if next.Index != last.Index { // the commit has kept the schema
		return nil, nil
	}
	before, after, err := f.state.snapshotsAround(f.Source.Name, versions)
	if err != nil {
		return nil, err
	}

	old := f.layouts[f.layoutIndex(before.Schema.ID)]
	isKept := func(from, to schema.Field) bool { return hasSameIdentity(from, to) && keepsText(from.Type, to.Type) }
	if slices.EqualFunc(f.keyFields(old), f.keyFields(next), isKept) {
		return nil, nil
	}
	return &Rekeying{
		Before:    f.state.TableStore.WithRestored(before.WithSchema(old.Source)),
		After:     f.state.TableStore.WithRestored(after),
		OldLayout: old,
		NewLayout: next,
	}, nil
}

// keepsText reports whether each value is certain to have the same text in two types. A wider float has more digits.
func keepsText(from, to arrow.DataType) bool {
	bothAre := func(is func(arrow.Type) bool) bool { return is(from.ID()) && is(to.ID()) }
	return arrow.TypeEqual(from, to) || bothAre(arrow.IsInteger) ||
		(bothAre(arrow.IsDecimal) && schema.Widens(from, to))
}

// LayoutAt returns the layout of the change at an offset, and the offset at which another layout begins, or f.End.
func (f *Feed) LayoutAt(offset int64) (_ tabledef.FeedLayout, end int64) {
	offsetField := f.Table.Schema.Fields[f.Table.Schema.Index(naming.ChangeOffsetColumn)].ID
	found := 0
	end = f.End
	for _, bounds := range f.Table.Bounds() {
		if bounds.Rows == 0 { // after a purge
			continue
		}
		if first := index.IntOfKey(mvcc.ZoneOf(bounds, offsetField).Min); first > offset {
			end = min(end, first)
		} else {
			found = max(found, bounds.SchemaID)
		}
	}
	for _, l := range f.layouts {
		if l.Schema == found {
			return l, end
		}
	}
	return f.layouts[len(f.layouts)-1], end // a purge has removed the changes before end
}

// recordedWith implements expr.At.Schema. newest is the schema for which the rules were written.
func recordedWith(t *Snapshot, id int, newest *schema.Schema) (*Snapshot, error) {
	if !t.Traits().KeepsSchemas || t.Schemas[id] == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "table %q is not a change feed with the schema %d", t.Name, id)
	}
	hasOtherSchema := func(seg *Segment) bool { return seg.SchemaID != id }
	if slices.ContainsFunc(t.Bounds(), hasOtherSchema) {
		t = t.WithSegments(slices.DeleteFunc(t.Segments(), hasOtherSchema))
	}
	recorded := t.WithSchema(id)
	recorded.Rules = withoutMisfitPolicies(recorded.Rules, recorded.Schema, newest)
	return recorded, nil
}

// withoutMisfitPolicies returns the rules, which may be nil, for the changes of an earlier schema. A policy denies them
// if its condition meant something else in their types.
func withoutMisfitPolicies(rules *wire.Rules, then, now *schema.Schema) *wire.Rules {
	if rules == nil {
		return nil
	}
	history := func(field int32) (before, after *schema.Field) {
		i := then.ByID(field)
		if i < 0 {
			return nil, nil // rights.Access makes the policy false
		}
		if j := now.ByIdentity(then.Fields[i].Identity()); j >= 0 {
			after = &now.Fields[j]
		}
		return &then.Fields[i], after
	}
	for i, p := range rules.Policies {
		if problem := tablerules.ConditionProblem(history, p.Using); problem != "" {
			rules = rights.StopPolicy(rules, i, then, problem)
		}
	}
	return rules
}
