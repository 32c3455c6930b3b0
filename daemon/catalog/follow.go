package catalog

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/fault"
)

func init() { register(&SetFollow{}) }

// Follow is the replication state of a second site, whose tables are copied from the backups of a primary cluster. The tables
// are read-only until the site is promoted. Its JSON is part of the disk format.
type Follow struct {
	Vault  string    `json:"vault"`          // name or location of the vault with the backups
	Backup string    `json:"backup"`         // last backup applied to all tables; "": none yet
	Time   time.Time `json:"time"`           // when Backup was taken
	Next   string    `json:"next,omitempty"` // backup being applied; "": none
	Since  time.Time `json:"since,omitzero"` // when the tables began to differ from Backup; set by SetFollow

	Promoting bool `json:"promoting,omitempty"` // tables are being rolled back to Backup, and no further backup is applied

	Cluster string      `json:"cluster,omitempty"` // id of the primary cluster
	Holds   []wire.Hold `json:"holds,omitempty"`   // legal holds of the primary, which take effect here at promotion
}

// SetFollow starts following a primary cluster, records the progress, or promotes this cluster.
type SetFollow struct {
	To *Follow `json:"to,omitempty"` // nil: the cluster is promoted
}

func (*SetFollow) kind() kind { return kind{"set_follow", onFollower} }

func (c *SetFollow) audit(*State, Result) audit.Entry {
	if c.To != nil {
		return audit.Entry{}
	}
	return audit.Entry{Change: "backup promote"}
}

func (c *SetFollow) apply(s *State) (Result, error) {
	if c.To == nil {
		s.promote()
		return Result{}, nil
	}
	if s.follow == nil && s.TableStore.tables.Len() > 0 {
		return Result{}, fault.Errorf(fault.Conflict, "the cluster is not empty, so it cannot follow another cluster").
			WithHint("use an empty cluster; or restore single tables: tarn backup restore VAULT --table NAME")
	}
	if s.follow != nil && s.follow.Promoting && !c.To.Promoting {
		return Result{}, fault.Errorf(fault.Conflict, "the cluster is being promoted, so it applies no further backup").WithHint("tarn backup promote")
	}
	if s.follow != nil && s.follow.Next != "" && c.To.Next == "" && c.To.Backup != s.follow.Next {
		return Result{}, fault.Errorf(fault.Conflict, "another replication run is applying backup %s", s.follow.Next)
	}
	next := *c.To
	switch {
	case next.Next == "":
		next.Since = time.Time{}
	case s.follow != nil && s.follow.Next != "":
		next.Since = s.follow.Since
	default:
		next.Since = s.time
	}
	s.follow = &next
	return Result{}, nil
}

// Following returns the replication state of a second site, or nil. Do not change it, because it is shared.
func (s *State) Following() *Follow { return s.follow }

// Detail returns the history text (Commit.Detail) for the commits that replicate the current backup to a second site.
func (f Follow) Detail() string { return "backup " + f.Next }

// promote makes a second site writable and atomically sets the primary cluster's legal holds. The caller checks afterwards which holds
// could not be set.
func (s *State) promote() {
	if s.follow == nil {
		return
	}
	holds := s.follow.Holds
	s.follow = nil
	s.restoreHolds(holds)
}

// restoreHolds sets the legal holds of another cluster, where the held rows exist. Holds on versions are skipped, because
// versions are not restored.
func (s *State) restoreHolds(holds []wire.Hold) {
	for _, h := range holds {
		if in, _ := s.TableStore.legalHoldNamed(s.time, h.Name); h.Version == 0 && in == nil {
			again := SetHold(h.Again())
			again.Vaults = s.Vaults.known(again.Vaults)
			_, _ = again.apply(s) // after an error it has changed nothing
		}
	}
}

// checkFollowing rejects writes on a second site, unless they are replicated from the primary.
func (s *State) checkFollowing(cmd Command) error {
	if s.follow == nil || cmd.Copied || cmd.has(onFollower) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the cluster is a read-only second site: it follows the backups in vault %s", s.follow.Vault).
		WithHint("write to the primary cluster, or promote this cluster: tarn backup promote")
}

// Source identifies the primary cluster's segment from which a second site's segment was copied.
type Source struct {
	File    SegmentID `json:"file"`
	Hash    string    `json:"hash"`
	Deleted SegmentID `json:"deleted,omitempty"` // its deletion file; 0: none
}

// checkStep rejects a replicated commit on a second site if it is not for the backup being applied, or the site is being promoted.
func (f Follow) checkStep(c *CommitSegments) error {
	if f.Promoting || c.Detail != f.Detail() {
		return fault.Errorf(fault.Conflict, "another replication run is applying a newer backup or promoting the cluster")
	}
	return nil
}

// checkCopiedOnce rejects segments that a concurrent replication run has already copied from the primary cluster.
func (t *table) checkCopiedOnce(c *CommitSegments) error {
	removed := map[SegmentID]bool{}
	for _, id := range c.Remove {
		removed[id] = true
	}
	have := map[Source]bool{}
	for seg := range t.live.All() {
		if seg.Source != nil && !removed[seg.ID] {
			have[*seg.Source] = true
		}
	}
	for _, seg := range c.Segments {
		if seg.Source != nil && have[*seg.Source] {
			return fault.Errorf(fault.Conflict, "table %q was copied concurrently by another replication run", t.name)
		}
	}
	return nil
}

// Continues reports whether a backup's definition d describes the table with this id, now or at a later version, and not a different
// table with the same name.
func (ts *TableStore) Continues(id TableID, d TableDefinition) bool {
	t, ok := ts.tables.Get(id)
	if !ok || len(d.Schemas) == 0 {
		return false
	}
	for _, later := range d.Schemas {
		if old := t.schemas[later.ID]; old != nil && !reflect.DeepEqual(old.Fields, later.Fields) {
			return false
		}
	}
	newest := d.Schemas[len(d.Schemas)-1].ID
	return newest >= t.newest.Schema.ID && reflect.DeepEqual(t.partition, d.PartitionBy)
}

// has reports whether the table matches a backup's definition, ignoring old schemas that the primary cluster no longer needs.
func (t *table) has(d TableDefinition) bool {
	now := t.definition()
	now.Schemas = slices.DeleteFunc(now.Schemas, func(s wire.SchemaInfo) bool {
		return !slices.ContainsFunc(d.Schemas, func(needed wire.SchemaInfo) bool { return needed.ID == s.ID })
	})
	return reflect.DeepEqual(now, d)
}

// redefine gives a replicated table the primary's current definition.
func (s *State) redefine(old *table, d TableDefinition) error {
	if old.has(d) {
		return nil
	}
	next, created, err := d.restored(old.id)
	if err != nil {
		return err
	}
	t := *old
	t.options = next.options
	t.lastField = next.lastField
	t.schemas = maps.Clone(t.schemas) // its older versions need them
	maps.Copy(t.schemas, next.schemas)
	t.partition = next.partition
	t.sort = next.sort
	s.commitTo(&t, Commit{Operation: "alter", Detail: "as in the other cluster", SchemaID: created.SchemaID})
	return nil
}
