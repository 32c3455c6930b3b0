package syncstate

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

// Reads decides whether a subject may take the newest rows of replicas for current. A stopped replica is refused. A
// replica that waits for its new copy is a past state of the source, so it is refused only together with a following
// table of its schema. Reads is not safe for concurrent use.
type Reads struct {
	view  *catalog.State
	who   rights.Subject
	stale map[string]map[string]objdef.SyncTable // by schema and name; filled on demand
}

// NewReads returns the Reads of a subject in a catalog state.
func NewReads(view *catalog.State, who rights.Subject) *Reads { return &Reads{view: view, who: who} }

// Check rejects a statement that reads the current rows of some tables and views.
func (r *Reads) Check(names ...string) error {
	replicas := r.replicasOf(names)
	for _, name := range replicas {
		if stopped := r.Stopped(name); stopped != nil {
			return stopped
		}
	}
	for _, name := range replicas {
		t, isStale := r.staleTable(name)
		if !isStale {
			continue
		}
		for _, other := range replicas {
			if _, isStale := r.staleTable(other); !isStale && rights.SchemaOf(other) == rights.SchemaOf(name) {
				return r.refusal(t, "is being copied again, and cannot be read together with a following table")
			}
		}
	}
	return nil
}

// Stopped returns the refusal of a read if a name belongs to a stopped replica, and otherwise nil.
func (r *Reads) Stopped(name string) *fault.Error {
	if !catalog.IsReplica(r.view, name) {
		return nil
	}
	t, _ := r.staleTable(name)
	if t.State != objdef.SyncStopped {
		return nil
	}
	if !r.view.AccessTo(r.who, naming.SyncStateName(rights.SchemaOf(name))).Manages() {
		return r.refusal(t, "is stopped: the owner of the replication sees the reason")
	}
	return r.refusal(t, "is stopped: "+t.Error)
}

// HasStale reports whether a table or view reads a replica that is not following.
func (r *Reads) HasStale(name string) bool {
	for _, replica := range r.replicasOf([]string{name}) {
		if _, isStale := r.staleTable(replica); isStale {
			return true
		}
	}
	return false
}

// refusal has a code that keeps tarn-sqld from trying again.
func (r *Reads) refusal(t objdef.SyncTable, problem string) *fault.Error {
	if !r.view.AccessTo(r.who, t.Name).IsVisible() {
		return fault.Errorf(fault.SchemaMismatch, "a view reads a replica that is stopped, or is being copied again").
			WithState(fault.NotInPrerequisiteState).
			WithHint("its owner can run: tarn sync status")
	}
	table, _ := r.view.Table(t.Name) // it is a replica
	return fault.Errorf(fault.SchemaMismatch, "replica %q %s", t.Name, problem).
		WithState(fault.NotInPrerequisiteState).
		WithHint("tarn sync status; for its rows of %s: SELECT * FROM %s AS OF VERSION %d",
			t.StaleSince.Format(time.RFC3339), naming.SQLName(t.Name), table.Version)
}

// replicasOf returns the replicas whose current rows some tables and views stand for.
func (r *Reads) replicasOf(names []string) (replicas []string) {
	visited := map[string]bool{}
	var visit func(name string)
	visit = func(name string) {
		if visited[name] {
			return
		}
		visited[name] = true
		if catalog.IsReplica(r.view, name) {
			replicas = append(replicas, name)
		}
		for _, source := range CurrentSources(r.liveSources(name)) {
			visit(source)
		}
	}
	for _, name := range names {
		visit(name)
	}
	return replicas
}

// liveSources returns the sources of a view. It omits those of a materialized view that only a statement refreshes,
// because its rows do not claim to be current.
func (r *Reads) liveSources(name string) wire.ViewSources {
	if v, isView := r.view.Namespace.View(name); isView {
		return v.Sources
	}
	t, err := r.view.Table(name)
	if err != nil || t.Options.View == nil {
		return nil
	}
	if v := t.Options.View; v.Mode != wire.Full || v.Every != 0 {
		return v.Sources
	}
	return nil
}

// CurrentSources returns the names of the sources that a view reads without AS OF.
func CurrentSources(sources wire.ViewSources) (names []string) {
	for _, source := range sources {
		if !source.IsPinned && !source.IsMissing {
			names = append(names, source.Current)
		}
	}
	return names
}

// staleTable returns the state of a replica, if its rows no longer follow the source.
func (r *Reads) staleTable(name string) (_ objdef.SyncTable, isStale bool) {
	schema := rights.SchemaOf(name)
	if r.stale == nil {
		r.stale = map[string]map[string]objdef.SyncTable{}
	}
	if r.stale[schema] == nil {
		r.stale[schema] = staleTables(r.view, schema)
	}
	t, isStale := r.stale[schema][name]
	return t, isStale
}

func staleTables(view *catalog.State, schema string) map[string]objdef.SyncTable {
	stale := map[string]objdef.SyncTable{}
	state, err := view.Table(naming.SyncStateName(schema))
	if err != nil { // it was dropped
		return stale
	}
	for _, p := range view.TableStore.PositionsWith(state.ID, naming.SyncTablePrefix) {
		if !strings.Contains(p.Value, `"stale_since"`) { // each query of a replica would decode all its schema's tables
			continue
		}
		var t objdef.SyncTable
		if json.Unmarshal([]byte(p.Value), &t) == nil && !t.StaleSince.IsZero() {
			stale[t.Name] = t
		}
	}
	return stale
}

// ChangedAfter returns the tables whose state has changed after a Raft index. Such a change adds no version to them.
func ChangedAfter(view *catalog.State, index uint64) (ids []catalog.TableID) {
	for _, p := range view.TableStore.SyncTablesMovedAfter(index) {
		var t objdef.SyncTable
		if json.Unmarshal([]byte(p.Value), &t) != nil {
			continue
		}
		if table, err := view.Table(t.Name); err == nil {
			ids = append(ids, table.ID)
		}
	}
	return ids
}

// HasReplicas reports whether the lake has any replicated schema.
func HasReplicas(view *catalog.State) bool { return len(view.TableStore.SyncStates()) > 0 }
