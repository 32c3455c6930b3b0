package catalog

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// Entries returns a table's newest snapshot, its retained versions and their segment entries, in order. The table is
// found by id, or by name if the id is "". Do not change the results, because they are shared.
func (s *State) Entries(name, id string) (*Snapshot, []Commit, *mvcc.Tree, error) {
	t, err := s.tableOf(name, id)
	if err != nil {
		return nil, nil, nil, err
	}
	return t.newest, t.Commits(), t.Entries(), nil
}

// EntriesOf returns a segment's catalog entries in a table, oldest first: each row deletion or rollback adds an entry.
// It fails with fault.VersionNotFound if there are none.
func (ts *TableStore) EntriesOf(table *Snapshot, segment string) (found []*Segment, _ error) {
	id, _ := base.ParseSegmentID(segment) // no segment has id 0
	if t, ok := ts.tables.Get(table.ID); ok {
		found = slices.Collect(ts.entriesOf(t, id))
	}
	if found == nil {
		return nil, fault.Errorf(fault.VersionNotFound, "no retained version of table %q has segment %.40q",
			table.Name, segment).
			WithHint("read a newer version; to keep versions longer: tarn table alter %s set retain-for=TIME",
				fault.ShellWord(table.Name))
	}
	return found, nil
}

// Stored returns a table snapshot with the given schema and all rows of the given segments, including deleted rows. Its
// version is the newest that contains the last segment. The table is found by id, or by name if the id is "". See
// expr.Query.Stored.
func (s *State) Stored(name, id string, schemaID int, segments []string) (*Snapshot, error) {
	t, err := s.tableOf(name, id)
	if err != nil {
		return nil, err
	}
	if t.schemas[schemaID] == nil || len(segments) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument,
			"reading stored rows of table %q requires segments and a valid schema id", t.name)
	}

	whole := make([]*Segment, len(segments))
	for i, id := range segments {
		entries, err := s.TableStore.EntriesOf(t.newest, id)
		if err != nil {
			return nil, err
		}
		seg := *entries[len(entries)-1]
		if seg.SchemaID > schemaID {
			return nil, fault.Errorf(fault.InvalidArgument, "segment %s of table %q is newer than schema %d",
				id, t.name, schemaID)
		}
		seg.Deleted = nil
		whole[i] = &seg
	}

	commit := t.LastCommit()
	if i, _ := mvcc.FindVersion(t.Commits(), whole[len(whole)-1].Removed); i > 0 {
		commit = t.Commits()[i-1]
	}
	commit.SchemaID = schemaID
	stored := t.snapshot(commit).WithSegments(whole)
	stored.Stored = true
	return stored, nil
}

// OldestSchemaOfCopy returns the schema id of the oldest retained version of a clone or a restored table, and 0 for any
// other table.
func (ts *TableStore) OldestSchemaOfCopy(id TableID) int {
	t := ts.tableEvenDropped(id)
	if t == nil || len(t.sources)+len(t.originals) == 0 {
		return 0
	}
	return t.Commits()[0].SchemaID
}

// Queried returns the table snapshot that a query reads: one version, the difference of two versions, or given segments
// with their deleted rows.
func (s *State) Queried(name string, q *expr.Query) (*Snapshot, error) {
	if q.Stored != 0 {
		return s.Stored(name, q.At.Table, q.Stored, q.Segments)
	}
	t, err := s.Snapshot(name, q.At)
	if err != nil || q.Except == (expr.At{}) {
		return t, err
	}
	except := q.Except
	except.Table = fmt.Sprint(t.ID)
	if q.Except.Table != "" && q.Except.Table != except.Table {
		return nil, fault.Errorf(fault.InvalidArgument, `"except" must be a version of table %q, which has the id %s`,
			t.Name, except.Table).
			WithHint("give only the version or the time")
	}
	other, err := s.Snapshot(name, except)
	if err != nil {
		return nil, err
	}
	return t.Except(other), nil
}
