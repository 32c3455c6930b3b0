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

// Follow says that the tables are copies of those of another cluster, as its backups have them. Clients cannot change them until the
// cluster is promoted. It is part of the disk format as JSON: names may be added but never changed.
type Follow struct {
	Vault  string    `json:"vault"`          // with the backups: a name or a place
	Backup string    `json:"backup"`         // that all tables have; "": none yet
	Time   time.Time `json:"time"`           // of that backup
	Next   string    `json:"next,omitempty"` // the backup that some tables have already; "": none
	Since  time.Time `json:"since,omitzero"` // when the tables began to differ from Backup; set by SetFollow

	Promoting bool `json:"promoting,omitempty"` // the tables go back to Backup, and no backup is copied any more

	Cluster string      `json:"cluster,omitempty"` // the id of the other one
	Holds   []wire.Hold `json:"holds,omitempty"`   // its legal holds, which begin here with the promotion
}

// SetFollow begins to follow, says how far the copies are, or ends it.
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
		return Result{}, fault.Errorf(fault.Conflict, "the cluster has tables of its own, so it cannot follow another one").
			WithHint("use an empty cluster; or take single tables: tarn backup restore VAULT --table NAME")
	}
	if s.follow != nil && s.follow.Promoting && !c.To.Promoting {
		return Result{}, fault.Errorf(fault.Conflict, "the cluster is being promoted, so it copies no further backup").WithHint("tarn backup promote")
	}
	if s.follow != nil && s.follow.Next != "" && c.To.Next == "" && c.To.Backup != s.follow.Next {
		return Result{}, fault.Errorf(fault.Conflict, "another call copies the tables from backup %s", s.follow.Next)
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

// Following returns which cluster this one follows, or nil. Do not change it, because it is shared.
func (s *State) Following() *Follow { return s.follow }

// Detail is that of the commits which give tables what they have in a backup.
func (f Follow) Detail() string { return "backup " + f.Next }

// promote ends the following, and sets the legal holds of the other cluster in the same moment. Who asked for it sees afterwards which ones
// cannot be set.
func (s *State) promote() {
	if s.follow == nil {
		return
	}
	holds := s.follow.Holds
	s.follow = nil
	s.restoreHolds(holds)
}

// restoreHolds sets legal holds as another cluster had them, as far as their tables have the rows. Those of versions end, because the versions do.
func (s *State) restoreHolds(holds []wire.Hold) {
	for _, h := range holds {
		if in, _ := s.TableStore.legalHoldNamed(s.time, h.Name); h.Version == 0 && in == nil {
			again := SetHold(h.Again())
			_, _ = again.apply(s) // after an error it has changed nothing
		}
	}
}

// checkFollowing rejects changes of tables that are copies, unless they come from the other cluster.
func (s *State) checkFollowing(cmd Command) error {
	if s.follow == nil || cmd.Copied || cmd.has(onFollower) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "the tables are copies of another cluster, which this one follows by the backups in vault %s", s.follow.Vault).
		WithHint("change them there; or end that: tarn backup promote")
}

// Source is the segment of another cluster of which one is a copy.
type Source struct {
	File    SegmentID `json:"file"`
	Hash    string    `json:"hash"`
	Deleted SegmentID `json:"deleted,omitempty"` // the file with its deleted rows; 0: none
}

// checkStep rejects a commit of a step that is over, because another call copies a newer backup.
func (f Follow) checkStep(c *CommitSegments) error {
	if f.Promoting || c.Detail != f.Detail() {
		return fault.Errorf(fault.Conflict, "another call copies the tables from a newer backup, or promotes the cluster")
	}
	return nil
}

// checkCopiedOnce rejects segments that another step has copied meanwhile.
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
			return fault.Errorf(fault.Conflict, "table %q was copied by another call meanwhile", t.name)
		}
	}
	return nil
}

// Continues reports whether a definition is that of a table or of a later version of it, and not of another table with its name.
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

// has reports whether a table has a definition, and perhaps schemas that the other cluster does not need any more.
func (t *table) has(d TableDefinition) bool {
	now := t.definition()
	now.Schemas = slices.DeleteFunc(now.Schemas, func(s wire.SchemaInfo) bool {
		return !slices.ContainsFunc(d.Schemas, func(needed wire.SchemaInfo) bool { return needed.ID == s.ID })
	})
	return reflect.DeepEqual(now, d)
}

// redefine gives a copied table the definition that the other cluster has now.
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
