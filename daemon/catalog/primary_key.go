package catalog

import (
	"maps"
	"math"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// The catalog does not know the keys of a table's rows. A node looks for the keys of new rows in the newest version
// that it knows, and the commit names that version:
//
//	version 7   append              node A has looked at version 6
//	version 8   append              node B has looked at version 6, too: rejected, because its keys may collide
//	version 8   merge
//	version 9   append              node B has looked at version 7
//
// So every version has each key at most once.

// ArrivalField is the id of a hidden column with each row's position in the input. Segments of some loads have it until
// they are merged. It identifies the last of several rows with the same key, because a load sorts and splits its rows.
const ArrivalField = math.MaxInt32

// IsHiddenField reports whether a field of a segment's file is ArrivalField, SourceField or mvcc.LoadField.
func IsHiddenField(id int32) bool { return id >= mvcc.LoadField }

// WithoutHidden returns a segment's schema without its hidden columns.
func WithoutHidden(s *schema.Schema) *schema.Schema {
	isHidden := func(f schema.Field) bool { return IsHiddenField(f.ID) }
	return &schema.Schema{ID: s.ID, Fields: slices.DeleteFunc(slices.Clone(s.Fields), isHidden)}
}

// KeysKept is the CommitSegments.KeysAt value that skips the uniqueness check: the commit's new rows have the same
// primary and unique keys as its deleted rows.
const KeysKept Version = -1

// checkKeysAt rejects new rows whose primary and unique keys were not checked against all current rows of the table.
func (t *tableState) checkKeysAt(c *CommitSegments) error {
	hasKey := t.options.HasKeys() || c.KeysAt != 0
	addsKeys := len(c.Segments) > 0 && c.Operation != mvcc.OperationMerge && c.KeysAt != KeysKept
	if !hasKey || !addsKeys {
		return nil
	}
	if c.KeysAt > 0 && !t.mayHaveNewKeys(c.KeysAt) {
		return nil
	}
	return fault.Errorf(fault.Conflict, "write conflict in table %q: rows were added or restored concurrently", t.name).
		WithHint("try again")
}

// mayHaveNewKeys reports whether a table version after v may have added rows, and so primary keys. An expired version
// counts as yes.
func (t *tableState) mayHaveNewKeys(v Version) bool {
	return mvcc.MayHaveChanged(t.Commits(), v, mvcc.Additions)
}

// MayHaveNewKeys reports whether rows may have been added to a table after version v.
func (ts *TableStore) MayHaveNewKeys(id TableID, v Version) bool {
	t, ok := ts.tables.Get(id)
	return ok && t.mayHaveNewKeys(v)
}

// alterKey applies a changed primary key to t, a copy of the table, and makes the key columns NOT NULL. at is the table
// version in which a node has verified that the keys are unique and not null.
func (t *tableState) alterKey(at Version) error {
	hasKey := len(t.options.PrimaryKey) > 0
	hasFeed := t.options.Changes != "" || t.positions.Contains(feedPosition) // it outlives a RESET within a transaction
	if !hasKey && !hasFeed {
		return nil // with a change feed, it would need a new schema for its changes without a key
	}
	if hasKey && t.newest.Commit.TotalRows > 0 && t.mayHaveNewKeys(at) {
		return fault.Errorf(fault.Conflict,
			"write conflict in table %q: concurrently added rows may have the same primary keys", t.name).
			WithHint("try again")
	}

	current := t.newest.Schema
	next := &schema.Schema{ID: t.lastSchema() + 1, Fields: slices.Clone(current.Fields)}
	tablerules.RequireValues(next, t.options.PrimaryKey)
	t.schemas = maps.Clone(t.schemas)
	t.schemas[next.ID] = next
	t.keyedSince = next.ID
	return nil
}

// lastSchema returns the id of the newest schema.
func (t *tableState) lastSchema() int { return slices.Max(slices.Collect(maps.Keys(t.schemas))) }

// checkRollbackKey rejects a rollback to a version that may have duplicate primary keys.
func (t *tableState) checkRollbackKey(to *Snapshot) error {
	if len(t.options.PrimaryKey) == 0 || to.Schema.ID >= t.keyedSince {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"table %q had a different or no primary key in version %d, so that version may have duplicate keys",
		t.name, to.Version).
		WithHint("first remove the key: tarn table alter %s set primary-key=", fault.ShellWord(t.name))
}

// CheckSequence rejects a column that cannot be a table's sequence column (SequenceBy), which orders rows with the same
// primary key.
func CheckSequence(t *Snapshot, column string) error {
	_, err := tablerules.ResolveIndexes(t.Schema, wire.TableOptions{
		PrimaryKey: t.Options.PrimaryKey,
		SequenceBy: column,
	})
	return err
}
