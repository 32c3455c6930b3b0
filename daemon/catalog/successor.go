package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/external"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/schema"
)

// GRANT, REVOKE and CREATE POLICY cannot name a table that CREATE OR REPLACE has dropped. So the current rules of its
// successor apply to it, as to an old version. The successor is the last table in the chain of replacements, and may be
// renamed or dropped.

// maxPredecessors limits the replaced tables that a table remembers. Backups keep them longer than the catalog does.
const maxPredecessors = 10_000

// lineageAfter returns the predecessors of the table that replaces t.
func (t *tableState) lineageAfter() []TableID {
	kept := base.LastN(t.predecessors, maxPredecessors-1)
	return append(slices.Clip(kept), t.id)
}

// LeftBehind names the parts of a table that stay with it when it is replaced by a definition.
func (s *State) LeftBehind(old *Snapshot, next wire.CreateTable) (parts []string) {
	t, _ := s.TableStore.tables.Get(old.ID)
	note := func(part string, isLeft bool) {
		if isLeft {
			parts = append(parts, part)
		}
	}
	note("its primary key", len(t.options.PrimaryKey) > 0 && len(next.Options.PrimaryKey) == 0)
	note("its unique keys", t.options.UniqueKeys() != nil && len(next.Options.Indexes) == 0)
	loadsTable := func(j external.CopyJob) bool { return j.Table == t.id }
	note("its copy jobs", slices.ContainsFunc(s.External.Jobs, loadsTable))
	note("its topic", t.options.Topic.Format != "" && !t.passesLogTo(next))
	note("its change feed", t.options.Changes != "")
	note("its load history, so files will load again", t.remembersLoads())
	return parts
}

// Predecessors returns the ids of the tables that a table has replaced. The table must exist or be dropped. Do not
// change the result.
func (ts *TableStore) Predecessors(id TableID) []TableID {
	return ts.tableEvenDropped(id).predecessors
}

// setPredecessors records on a second site which of its dropped tables a table has replaced on the primary cluster.
func (s *State) setPredecessors(name string, ids []TableID) error {
	t, err := s.tableNamed(name)
	if err != nil {
		return err
	}
	for _, id := range ids {
		if d, ok := s.TableStore.dropped.Get(id); ok && !d.replaced {
			old := *d.tableState
			old.predecessors = nil
			replaced := &droppedTable{tableState: &old, at: d.at, by: d.by, replaced: true}
			collections.Edit(&s.TableStore.dropped).Set(id, replaced)
		}
	}
	next := *t
	next.predecessors = ids
	s.TableStore.set(next.publish())
	return nil
}

// successorMap maps the ids of replaced tables to their successors.
type successorMap map[TableID]*tableState

func (ts *TableStore) successors() successorMap {
	all := successorMap{}
	ts.eachTable(func(t *tableState) bool {
		for _, id := range t.predecessors {
			all[id] = t
		}
		return true
	})
	return all
}

// rulesOf returns the current rules of a replaced table, which had rules and columns of its own.
func (all successorMap) rulesOf(s *State, id TableID, own *wire.Rules, columns *schema.Schema) *wire.Rules {
	t := all[id]
	if t == nil {
		return rights.OwnerOnly(own, own)
	}
	return s.Rights.CarryBack(t.rules, own, t.newest.Schema, columns)
}

// newestOf returns the newest snapshot of a table, which may be dropped, with its current rules.
func (all successorMap) newestOf(s *State, t *Snapshot) *Snapshot {
	if !s.TableStore.isReplaced(t.ID) {
		return t
	}
	current := *t
	current.Rules = all.rulesOf(s, t.ID, t.Rules, t.Schema)
	return &current
}

func (ts *TableStore) isReplaced(id TableID) bool {
	d, ok := ts.dropped.Get(id)
	return ok && d.replaced
}

// EvenDropped is like TableStore.EvenDropped, but a replaced table has the rules of its successor.
func (s *State) EvenDropped(id TableID) *Snapshot {
	t := s.TableStore.EvenDropped(id)
	if !s.TableStore.isReplaced(id) {
		return t
	}
	return s.TableStore.successors().newestOf(s, t)
}

// Dropped is like TableStore.Dropped, but a replaced table has the rules of its successor.
func (s *State) Dropped() []Dropped {
	dropped := s.TableStore.Dropped()
	all := s.TableStore.successors()
	for i, d := range dropped {
		dropped[i].Table = all.newestOf(s, d.Table)
	}
	return dropped
}
