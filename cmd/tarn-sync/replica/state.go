package replica

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// status is the value of the position naming.SyncLog. Every commit moves it, so two programs cannot both write.
type status struct {
	compat.Mark // of the whole state
	objdef.SyncStatus
	Owner    string `json:"owner"`
	Commits  int64  `json:"commits"`  // so that no value repeats
	Name     string `json:"name"`     // see cdc.Options
	Identity string `json:"identity"` // see cdc.Catalog

	Timeline string `json:"timeline,omitempty"` // of all positions in the state; see cdc.Checkpoint

	// CurrentAt is the time up to which the following tables have all changes of the source.
	CurrentAt time.Time `json:"current_at,omitzero"`

	// CopyPosition is Position for the tables that are copying or catching up, or "". The source keeps its log from
	// there.
	CopyPosition string `json:"copy_position,omitempty"`
}

func (s *status) setError(err error) {
	s.Error = storedText(err)
	if !s.CurrentAt.IsZero() {
		s.Lag = time.Since(s.CurrentAt)
	}
}

// table is a row of the state table.
type table struct {
	objdef.SyncTable
	Definition cdc.Table `json:"definition"` // with the user's choices
	// the lake has a table with this name and with naming.SyncLock
	IsPublished bool      `json:"published,omitempty"`
	LakeID      string    `json:"lake_id,omitempty"`         // of the published table
	Published   cdc.Table `json:"stale_definition,omitzero"` // of the published table, while it is stale
	// the columns of the published table whose names belong to other columns now
	Reassigned []string `json:"reassigned,omitempty"`
	// it has stopped until the source's definition is replicable again
	HasProblem bool `json:"has_problem,omitempty"`
	// it has stopped at status.Position, and follows again if the source's log continues from there
	AwaitsLog bool       `json:"awaits_log,omitempty"`
	Copy      *tableCopy `json:"copy,omitempty"` // set while the hidden table exists
}

// tableCopy describes the rows of a hidden table.
type tableCopy struct {
	ID     string   `json:"id"`
	Chunks []string `json:"chunks"`

	// First and Last are the positions of the first and the last snapshot. If an interrupted copy has made them differ,
	// the rows are consistent only after the changes up to Last.
	First string `json:"first"`
	Last  string `json:"last"`

	MayLackCascade bool `json:"may_lack_cascade,omitempty"` // see follower.cascade
}

// isActive reports whether the table needs the source's log.
func (t *table) isActive() bool {
	return t.State != objdef.SyncStopped && t.State != objdef.SyncDetached
}

// target returns the lake's table that receives the rows.
func (t *table) target() string {
	if t.Copy != nil {
		return naming.SyncCopyName(t.Name)
	}
	return t.Name
}

var stateFields = []schema.Field{
	{Name: "source", Type: arrow.BinaryTypes.String},
	{Name: "state", Type: arrow.BinaryTypes.String, Nullable: true},
}

// state is a replication's state in the lake.
type state struct {
	lake   *rpc.Client
	schema string

	mu        sync.Mutex // held by the open commit
	isInvalid bool       // a commit has changed the fields below, and then failed
	status    status
	tables    []*table          // sorted by source name
	positions map[string]string // of the state table; empty if it does not exist
}

func (s *state) name() string { return naming.SyncStateName(s.schema) }

func (s *state) exists() bool { return s.positions[naming.SyncLog] != "" }

// loadState reads the state of a schema's replication, or returns a new state.
func loadState(ctx context.Context, lake *rpc.Client, schema string) (*state, error) {
	s := &state{lake: lake, schema: schema, positions: map[string]string{}}
	s.status.Mark = compat.ReplicationState.Mark()
	s.status.Name = fmt.Sprintf("tarn_%.30s_%.8s", strings.ToLower(plainName(schema)), strings.ToLower(rand.Text()))
	tx, err := lake.Begin(ctx)
	if err != nil {
		return nil, err
	}
	defer rollBack(ctx, tx)
	ctx = tx.In(ctx)

	positions, err := lake.Positions(ctx, s.name())
	if fault.IsCode(err, fault.TableNotFound) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	for _, p := range positions {
		s.positions[p.Name] = p.Value
	}
	if err := s.decodeStatus(s.positions[naming.SyncLog]); err != nil {
		return nil, err
	}
	return s, s.loadTables(ctx)
}

func (s *state) decodeStatus(text string) error {
	err := json.Unmarshal([]byte(text), &s.status)
	if err := compat.ReplicationState.Check(s.status.FormatVersion); err != nil {
		return compat.In(fmt.Sprintf("table %q", s.name()), err)
	}
	if err != nil {
		return s.damaged(err)
	}
	return nil
}

func (s *state) loadTables(ctx context.Context) error {
	for batch, err := range s.lake.Scan(ctx, &expr.Query{Table: s.name()}) {
		if err != nil {
			return err
		}
		for i := range int(batch.NumRows()) {
			var t table
			if err := json.Unmarshal(schema.BytesAt(batch.Column(1), i), &t); err != nil {
				return s.damaged(err)
			}
			s.add(&t)
		}
	}
	return nil
}

func (s *state) damaged(err error) error {
	return fault.Errorf(fault.InvalidArgument, "table %q is not the state of a replication: %w", s.name(), err).
		WithHint("tarn table drop %s", fault.ShellWord(s.name()))
}

func (s *state) search(source string) (int, bool) {
	return slices.BinarySearchFunc(s.tables, source, func(t *table, source string) int {
		return cmp.Compare(t.Source, source)
	})
}

func (s *state) add(t *table) {
	i, _ := s.search(t.Source)
	s.tables = slices.Insert(s.tables, i, t)
}

// table returns the table with a source name, or nil.
func (s *state) table(source string) *table {
	if i, found := s.search(source); found {
		return s.tables[i]
	}
	return nil
}

// in returns the tables in some states.
func (s *state) in(states ...objdef.SyncState) []*table {
	return slices.DeleteFunc(slices.Clone(s.tables), func(t *table) bool { return !slices.Contains(states, t.State) })
}

func sourceNames(tables []*table) (names []string) {
	for _, t := range tables {
		names = append(names, t.Source)
	}
	return names
}

// replicaIDs returns the ids of the lake's tables with one call. A missing or detached table has the id "".
func (s *state) replicaIDs(ctx context.Context, tables []*table) (map[*table]string, error) {
	var names []string
	for _, t := range tables {
		names = append(names, t.Name)
	}
	found, err := s.lake.Find(ctx, names...)
	byName := map[string]string{}
	for _, info := range found.Tables {
		if info.Replica {
			byName[info.Name] = info.ID
		}
	}
	ids := map[*table]string{}
	for _, t := range tables {
		ids[t] = byName[t.Name]
	}
	return ids, err
}

// plainName replaces other letters and digits than ASCII's by their code points, as in u00f6, and all other characters
// by underscores.
func plainName(name string) string {
	var plain strings.Builder
	for _, r := range name {
		switch {
		case !unicode.IsLetter(r) && !unicode.IsDigit(r):
			plain.WriteByte('_')
		case r <= unicode.MaxASCII:
			plain.WriteRune(r)
		default:
			fmt.Fprintf(&plain, "u%04x", r)
		}
	}
	return plain.String()
}
