package mvcc

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
)

// A job may record its progress in the summary of its Iceberg snapshot, and resume from that of the current snapshot.
// So a version that changes no row, such as a merge, inherits the custom properties of its parent.

// InheritedProperties returns the summary properties that each version of a table's History inherits.
func InheritedProperties(commits []Commit) []wire.Properties {
	all := make([]wire.Properties, len(commits))
	for i := range commits {
		all[i] = commits[i].Inherited
		if all[i] != nil {
			continue
		}
		if parent, ok := commits[i].parentWithSameRows(commits[:i]); ok { // protocol 1 stores none
			all[i] = commits[parent].customProperties(all[parent])
		}
	}
	return all
}

// InheritedFrom returns Commit.Inherited for a new version.
func (c *Commit) InheritedFrom(earlier []Commit) wire.Properties {
	parent, ok := c.parentWithSameRows(earlier)
	if !ok {
		return nil
	}
	return earlier[parent].customProperties(earlier[parent].Inherited)
}

// parentWithSameRows returns the index of the parent among the earlier versions, if it is retained and has the same
// rows. The parent of a rollback is its target.
func (c *Commit) parentWithSameRows(earlier []Commit) (index int, ok bool) {
	parent := c.Previous()
	operation := cmp.Or(c.SnapshotOperation, c.Operation)
	if c.Snapshot != nil {
		operation = c.Snapshot.Operation
	}
	switch operation {
	case OperationMerge, "replace", "alter", "undrop":
	case OperationRollback:
		target, _ := wire.Commit{Operation: c.Operation, Detail: c.Detail}.RolledBackTo()
		parent = base.Version(target)
	default:
		return 0, false
	}
	return slices.BinarySearchFunc(earlier, parent, func(c Commit, v base.Version) int {
		return cmp.Compare(c.Version, v)
	})
}

// customProperties returns the properties that a version passes on: those that it has inherited, and its own.
func (c *Commit) customProperties(inherited wire.Properties) wire.Properties {
	if c.Snapshot == nil {
		return inherited
	}
	all := wire.Properties{}
	maps.Copy(all, inherited)
	maps.Copy(all, c.Snapshot.Summary)
	maps.DeleteFunc(all, func(name, _ string) bool { return isEngineProperty(name) })
	if len(all) == 0 {
		return nil
	}
	return all
}

// isEngineProperty reports whether engines set a summary property to describe their own commit.
func isEngineProperty(name string) bool {
	switch name {
	case "app-id", "app-name", "engine-name", "engine-version", "iceberg-version", "replace-partitions", "wap.id",
		"published-wap-id", "source-snapshot-id", "trino_query_id", "trino_user":
		return true
	}
	return strings.HasPrefix(name, "spark.") || strings.HasPrefix(name, "flink.")
}

// ContinueSnapshot joins the commit to the Iceberg snapshot of the previous commit, if both belong to one transaction.
// An engine's version and a rollback end a snapshot, because the engine knows these states.
func (c *Commit) ContinueSnapshot(previous Commit) {
	if !c.IsAtomicWith(previous) || previous.Snapshot != nil || previous.Operation == OperationRollback {
		return
	}
	c.SnapshotFrom = cmp.Or(previous.SnapshotFrom, previous.Version)
	switch earlier := cmp.Or(previous.SnapshotOperation, previous.Operation); {
	case c.Operation == "alter":
		c.SnapshotOperation = earlier
	case earlier != "alter" && earlier != "create" && earlier != c.Operation:
		c.SnapshotOperation = "overwrite"
	}
}

// IsByEngine reports whether the version is a snapshot or a rollback of an Iceberg engine.
func (c *Commit) IsByEngine() bool { return c.LastSnapshot == c.Version }
