// Package syncstate reads the state that tarn-sync records in positions, for system.replication, metrics and health
// warnings. A client writes these positions, so any value may be invalid. See docs/internals/streams.md.
package syncstate

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

// downAfter is the time without a heartbeat after which tarn-sync counts as not running.
const downAfter = 5 * objdef.SyncHeartbeat

// Replication is the state of a replicated schema.
type Replication struct {
	objdef.SyncStatus // Lag includes the time for which tarn-sync has been down

	Schema    string
	Heartbeat time.Time // zero: none yet
	IsDown    bool      // tarn-sync should be running, but is not
	Tables    []objdef.SyncTable

	state *catalog.Snapshot
}

// HasLag reports whether the replication follows a log, so that Lag has a meaning.
func (r *Replication) HasLag() bool { return !r.IsOnce && !r.Heartbeat.IsZero() }

// HasOldHeldBytes reports whether tarn-sync has stopped measuring HeldBytes. The source then usually retains more.
func (r *Replication) HasOldHeldBytes() bool { return r.IsDown || r.Error != "" }

// StaleTables returns the number of tables that are stopped or stale.
func (r *Replication) StaleTables() (n int) {
	for _, t := range r.Tables {
		if t.State == objdef.SyncStopped || !t.StaleSince.IsZero() {
			n++
		}
	}
	return n
}

// Monitored returns the replications for which metrics and health warnings apply. A second site has only copies of
// their states.
func Monitored(view *catalog.State, now time.Time) []*Replication {
	if view.Following() != nil {
		return nil
	}
	return list(view, now)
}

func list(view *catalog.State, now time.Time) (all []*Replication) {
	for _, state := range view.TableStore.SyncStates() {
		if naming.IsTemporary(state.Name) {
			continue
		}
		r := &Replication{Schema: rights.SchemaOf(state.Name), state: state}
		r.readLog(view.TableStore.Position(state.ID, naming.SyncLog), now)
		for _, p := range view.TableStore.PositionsWith(state.ID, naming.SyncTablePrefix) {
			r.Tables = append(r.Tables, r.readTable(view, p))
		}
		all = append(all, r)
	}
	return all
}

func (r *Replication) readLog(p wire.Position, now time.Time) {
	if p.Value == "" {
		return
	}
	r.Heartbeat = p.Moved
	if err := json.Unmarshal([]byte(p.Value), &r.SyncStatus); err != nil {
		r.SyncStatus = objdef.SyncStatus{Error: r.invalid(p)}
	}
	if silence := now.Sub(p.Moved); silence > downAfter && !r.IsOnce {
		r.IsDown = true
		r.Lag += silence
	}
}

func (r *Replication) readTable(view *catalog.State, p wire.Position) (t objdef.SyncTable) {
	if err := json.Unmarshal([]byte(p.Value), &t); err != nil || rights.SchemaOf(t.Name) != r.Schema {
		return objdef.SyncTable{
			Source: strings.TrimPrefix(p.Name, naming.SyncTablePrefix),
			State:  objdef.SyncStopped,
			Error:  r.invalid(p),
		}
	}
	wasReplica := t.State == objdef.SyncFollowing || !t.StaleSince.IsZero()
	if t.State == objdef.SyncDetached || (wasReplica && !catalog.IsReplica(view, t.Name)) {
		// tarn-sync may not have noticed yet
		return objdef.SyncTable{Name: t.Name, Source: t.Source, State: objdef.SyncDetached}
	}
	return t
}

func (r *Replication) invalid(p wire.Position) string {
	return fmt.Sprintf("position %q has an invalid value; see: tarn position list %s",
		p.Name, fault.ShellWord(r.state.Name))
}
