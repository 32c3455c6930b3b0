package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/sequences"
	"github.com/tarnlake/tarn/internal/naming"
)

// summary has the totals and the reverse indexes of all tables, views and sequences, so that no command has to visit
// them all. It is a pure function of these objects. It keeps the maps from which it was computed, and follows their
// differences, so the code that changes an object need not know about it. See docs/internals/catalog.md#the-summary.
type summary struct {
	summarySources

	stored, defined counters // the fields of Usage, by schema
	owned           counters // see State.DefinitionBytesOf; by owner
	ownedByAll      int64
	feedReaders     int64    // the sources of views that are change feeds
	links           counters // by linkPrefix, followed by the object that has the link
}

type summarySources struct {
	tables    collections.Map[TableID, *tableState]
	dropped   collections.Map[TableID, *droppedTable]
	views     collections.Map[string, *wire.View]
	sequences collections.Map[string, *sequences.Sequence]
}

var emptySummary = &summary{stored: noCounters, defined: noCounters, owned: noCounters, links: noCounters}

// counters is a map without zeros.
type counters = collections.Map[string, int64]

var noCounters = collections.NewMap[string, int64]()

func addToCounter(all *counters, key string, n int64) {
	if n == 0 {
		return
	}
	if old, _ := (*all).Get(key); old+n != 0 {
		collections.Edit(all).Set(key, old+n)
	} else {
		collections.Edit(all).Delete(key)
	}
}

// linkKind says what a link leads from, and to.
type linkKind string

const (
	readerLink    linkKind = "r" // from a name to the names of the views and materialized views that read it
	unsettledLink linkKind = "u" // from "" to the names of those with a source that any change may bind
	viewIDLink    linkKind = "v" // from the id of a view to its name
	indexNameLink linkKind = "i" // from a schema and the name of an index to the ids of its tables
	defaultLink   linkKind = "d" // from the id of a sequence to the ids of the tables that use it
	ownedLink     linkKind = "o" // from the id of a table to the ids of its sequences
)

func linkPrefix(kind linkKind, from string) string {
	return string(kind) + strconv.Itoa(len(from)) + ":" + from
}

func (m *summary) link(kind linkKind, from, to string, sign int64) {
	addToCounter(&m.links, linkPrefix(kind, from)+to, sign)
}

// linked returns the targets of links, sorted.
func (m *summary) linked(kind linkKind, from string) (targets []string) {
	prefix := linkPrefix(kind, from)
	for key := range m.links.From(prefix) {
		target, isLinked := strings.CutPrefix(key, prefix)
		if !isLinked {
			break
		}
		targets = append(targets, target)
	}
	return targets
}

// linkedTables is linked for links to tables. They are ordered by id.
func (m *summary) linkedTables(kind linkKind, from string) (tables []*tableState) {
	for _, target := range m.linked(kind, from) {
		id, _ := strconv.ParseInt(target, 10, 64)
		t, _ := m.tables.Get(TableID(id))
		tables = append(tables, t)
	}
	slices.SortFunc(tables, func(a, b *tableState) int { return cmp.Compare(a.id, b.id) })
	return tables
}

// summarize brings the summary of s, an unpublished state, up to date. No stored object may change afterwards.
func (s *State) summarize() { s.summary = s.currentSummary() }

// currentSummary returns the summary of s. Its cost follows the changes since the last summarize.
func (s *State) currentSummary() *summary {
	old := cmp.Or(s.summary, emptySummary)
	if old.summarySources == s.summarySources() {
		return old
	}

	m := *old
	s.TableStore.tables.Diff(m.tables, m.replaceTable)
	s.TableStore.dropped.Diff(m.dropped, func(old, now *droppedTable) {
		m.addDropped(old, -1)
		m.addDropped(now, 1)
	})
	s.Namespace.ViewMap().Diff(m.views, func(old, now *wire.View) {
		m.addView(old, -1)
		m.addView(now, 1)
	})
	s.SequenceStore.Map().Diff(m.sequences, m.replaceSequence)
	m.summarySources = s.summarySources()
	return &m
}

func (s *State) summarySources() summarySources {
	return summarySources{s.TableStore.tables, s.TableStore.dropped, s.Namespace.ViewMap(), s.SequenceStore.Map()}
}

// In the following methods, a nil object does not exist. sign is 1 to add an object, and -1 to remove it.

func (m *summary) replaceTable(old, now *tableState) {
	if cmp.Or(old, now).isShadow() { // it uses no names and no quota
		return
	}
	if old != nil && now != nil && old.hasDefinitionOf(now) {
		addToCounter(&m.stored, QuotaSchemaOf(now.name), now.newest.Bytes()-old.newest.Bytes())
		return
	}
	m.addTable(old, -1)
	m.addTable(now, 1)
}

// hasDefinitionOf is fast for two states of a table that differ only in rows, because they share their memory.
func (t *tableState) hasDefinitionOf(other *tableState) bool {
	return t.name == other.name && t.parent == other.parent && t.rules == other.rules &&
		t.newest.Schema == other.newest.Schema && reflect.DeepEqual(t.schemas, other.schemas) &&
		reflect.DeepEqual(&t.options, &other.options)
}

func (m *summary) addTable(t *tableState, sign int64) {
	if t == nil {
		return
	}
	addToCounter(&m.stored, QuotaSchemaOf(t.name), sign*t.newest.Bytes())
	addToCounter(&m.defined, QuotaSchemaOf(t.name), sign*t.currentDefinitionBytes())
	m.addOwned(t.rules, sign*t.definitionBytes())

	id := fmt.Sprint(t.id)
	for _, name := range t.keyInfo().IndexNames() {
		m.link(indexNameLink, indexKey(t.name, name), id, sign)
	}
	for _, f := range t.newest.Schema.Fields {
		if f.HasSequence() && t.parent == 0 {
			m.link(defaultLink, f.Default.Sequence, id, sign)
		}
	}
	if v := t.options.View; v != nil {
		m.addReader(t.name, v.Dependencies, v.Sources, sign)
	}
}

func (m *summary) addDropped(d *droppedTable, sign int64) {
	if d != nil {
		m.addOwned(d.rules, sign*d.definitionBytes())
	}
}

func (m *summary) addView(v *wire.View, sign int64) {
	if v == nil {
		return
	}
	texts := int64(len(v.Comment)) + rulesBytes(v.Rules)
	for _, comment := range v.ColumnComments {
		texts += int64(len(comment))
	}
	addToCounter(&m.defined, QuotaSchemaOf(v.Name), sign*(texts+declaredViewBytes(v.Query, v.Sources, v.Output)))
	m.addOwned(v.Rules, sign*(texts+ViewBytes(v.Query, v.Sources, v.Output)))
	for _, source := range v.Sources {
		if strings.HasSuffix(source.Current, naming.FeedSuffix) {
			m.feedReaders += sign
		}
	}
	m.link(viewIDLink, v.ID, v.Name, sign)
	m.addReader(v.Name, v.Dependencies, v.Sources, sign)
}

func (m *summary) addReader(view string, dependencies []string, sources wire.ViewSources, sign int64) {
	inputs := map[string]bool{}
	for _, name := range dependencies {
		inputs[cmp.Or(naming.TableOfURL(name), name)] = true
	}
	for _, source := range sources {
		inputs[source.Current] = true
		inputs[cmp.Or(source.Former, source.Current)] = true
		if source.IsMissing || source.Types == 0 || source.RejectedTypes != 0 {
			m.link(unsettledLink, "", view, sign)
		}
	}
	for name := range inputs {
		m.link(readerLink, name, view, sign)
	}
}

func (m *summary) replaceSequence(old, now *sequences.Sequence) {
	if old != nil && now != nil && old.Name == now.Name && old.Table == now.Table && old.Rules == now.Rules {
		return
	}
	m.addSequence(old, -1)
	m.addSequence(now, 1)
}

func (m *summary) addSequence(q *sequences.Sequence, sign int64) {
	switch {
	case q == nil:
	case q.Table != 0: // it counts as a part of its table
		m.link(ownedLink, fmt.Sprint(q.Table), q.ID, sign)
	default:
		addToCounter(&m.defined, QuotaSchemaOf(q.Name), sign*SequenceBytes)
		m.addOwned(q.Rules, sign*SequenceBytes)
	}
}

func (m *summary) addOwned(rules *wire.Rules, bytes int64) {
	addToCounter(&m.owned, ownerIn(rules), bytes)
	m.ownedByAll += bytes
}

// HasViewOfFeed reports whether any view reads a change feed.
func (s *State) HasViewOfFeed() bool { return s.currentSummary().feedReaders > 0 }

// readersOf returns some names, and those of the views, materialized views and companions that are derived from them
// at any depth, sorted.
func (s *State) readersOf(names ...string) []string {
	m := s.currentSummary()
	found := map[string]bool{}
	for queue := slices.Clone(names); len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		if found[name] {
			continue
		}
		found[name] = true
		queue = append(queue, m.linked(readerLink, name)...)
		for _, c := range s.TableStore.companionsOf(s.Namespace.TableID(name)) {
			queue = append(queue, c.name)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// changedNames returns the old and new names of the tables and views that differ from those of an earlier state.
func (s *State) changedNames(before *State) (names []string) {
	s.TableStore.tables.Diff(before.TableStore.tables, func(old, now *tableState) {
		names = append(names, cmp.Or(old, now).name, cmp.Or(now, old).name)
	})
	s.Namespace.ViewMap().Diff(before.Namespace.ViewMap(), func(old, now *wire.View) {
		names = append(names, cmp.Or(old, now).Name)
	})
	return names
}
