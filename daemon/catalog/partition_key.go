package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// A new partition key begins with a new schema, in an empty table or with the commit of a Rewrite. So all segments of a
// version have one key, and a segment's schema id tells which. See docs/internals/catalog.md#a-new-partition-key.

// partitionAt returns the partition key of the versions and segments that have a schema.
func (t *tableState) partitionAt(schemaID int) []schema.Transform {
	return t.formerPartitions.At(schemaID, t.partition)
}

// alterPartition sets the partition key of t, an unpublished copy.
func (s *State) alterPartition(t *tableState, texts []string) error {
	current := t.newest.Schema
	key, err := tablerules.ParsePartition(current, texts)
	if err != nil {
		return err
	}
	if slices.Equal(key, t.partition) {
		return nil
	}
	if err := s.checkNewPartition(t, key); err != nil {
		return err
	}

	t.replacePartition(key)
	t.repeatSchema()
	return nil
}

// replacePartition gives t, an unpublished copy, a partition key from its next schema on.
func (t *tableState) replacePartition(key []schema.Transform) {
	onlyAdds := len(key) > len(t.partition) && slices.Equal(key[:len(t.partition)], t.partition)
	if !onlyAdds {
		t.leaveFormatVersion1()
	}
	former := schema.FormerPartitioning{LastSchema: t.newest.Schema.ID, By: t.partition}
	t.formerPartitions = append(slices.Clip(t.formerPartitions), former)
	t.partition = key
}

// checkNewPartition rejects a new partition key while anything depends on the current one.
func (s *State) checkNewPartition(t *tableState, key []schema.Transform) error {
	refuse := func(reason string) *fault.Error {
		return fault.Errorf(fault.Unsupported, "the partition key of table %q cannot be changed: %s", t.name, reason)
	}
	holdsPartition := func(h legalHold) bool { return h.Active(s.ExpiryTime()) && len(h.Partition) > 0 }
	policy := tablerules.PolicyOf(t.options)

	switch {
	case t.newest.Commit.TotalRows > 0: // a transaction commits its definitions before its deletions
		return refuse("the table has rows, or their deletion is not yet committed").
			WithHint("%s", s.rewriteHint())
	case !s.TableStore.isEmpty(t.newest):
		return refuse("the table still stores deleted rows or their keys").
			WithHint("first run TRUNCATE %s", sqlTableName(t.name))
	case slices.ContainsFunc(t.legalHolds, holdsPartition):
		return refuse("a partition is under a legal hold")
	case len(key) == 0 && policy != nil && len(policy.Keep) > 0:
		return refuse("its storage policy counts reads by partition").
			WithHint("first remove from the policy: keep %s while read …", policy.Keep[0].Tier)
	}
	return nil
}

func sqlName(name string) string { return expr.Col(name).String() }

func sqlTableName(name string) string {
	if in, relation, isQualified := strings.Cut(name, "."); isQualified {
		return sqlName(in) + "." + sqlName(relation)
	}
	return sqlName(name)
}

// isEmpty reports whether a version needs no segment, not even for tombstones.
func (ts *TableStore) isEmpty(t *Snapshot) bool {
	return t.SegmentCount() == 0 && len(ts.RemovedTombstones(t)) == 0
}

// checkRollbackPartition rejects a rollback to segments of a former partition key.
func (ts *TableStore) checkRollbackPartition(t *tableState, to *Snapshot) error {
	if !t.formerPartitions.ChangesBetween(to.Schema.ID, t.newest.Schema.ID) || ts.isEmpty(to) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"table %q cannot be rolled back to version %d, which is older than its partition key", t.name, to.Version).
		WithHint("tarn table clone %s NEW --at %d", fault.ShellWord(t.name), to.Version)
}
