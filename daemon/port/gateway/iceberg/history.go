package iceberg

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Engines compute time travel from the snapshot log, and everything else from parents. They take whatever is listed
// for the whole history. If retention has left the versions 40 and 97 to 99, the table therefore has these snapshots:
//
//	gap ◀─ 40                               a scan of the gap fails; see gap.go
//	root ◀─ base ◀─ 97 ◀─ 98 ◀─ 99          the root is empty, and the base adds all rows that precede 97
//	log: gap, 40, gap, 97, 98, 99
//
// A new stream begins at the root, whose id stays when the base moves on. A stream at 40 fails, because that is not an
// ancestor. See docs/internals/gateway.md#iceberg-history.

// Ids that are neither versions nor the ids of engines.
const (
	missingSnapshot = minSnapshotID - 1 - iota // no snapshot has it
	gapSnapshot
	rootSnapshot
)

// findCommit returns the index of a version in t.Commits, or where it would be inserted.
func (t *Table) findCommit(version int64) (i int, isListed bool) {
	return slices.BinarySearchFunc(t.Commits, version, func(c wire.ListedCommit, v int64) int {
		return cmp.Compare(c.Version, v)
	})
}

func (t *Table) isListed(version int64) bool {
	_, found := t.findCommit(version)
	return found
}

func (t *Table) isExpired(version int64) bool {
	_, found := wire.FindRange(t.Expired, version)
	return found
}

// headAt returns the version whose snapshot is current at a version, or 0 if there is none yet. As in any catalog, an
// engine's DDL or rollback is no snapshot, unless the earlier snapshot cannot stand for it.
func (t *Table) headAt(version int64) int64 {
	if head, found := t.heads[version]; found {
		return head
	}
	return version
}

// findHeads sets t.heads.
func (t *Table) findHeads() {
	t.heads = map[int64]int64{}
	for _, c := range t.Commits {
		if !c.AddsNoSnapshot || c.HasUnknownChanges {
			continue
		}
		same := cmp.Or(c.RollbackTo, t.versionBefore(c.Version))
		i, isListed := t.findCommit(same)
		hasSameFormat := t.Schema(t.Commits[i].SchemaID).Format == t.Schema(c.SchemaID).Format
		if c.Operation == "create" {
			t.heads[c.Version] = 0
		} else if isListed && hasSameFormat && t.fitsCurrentSchema(same) {
			t.heads[c.Version] = t.headAt(same)
		}
	}
}

// currentID returns the id of the snapshot that is current at a version, or 0.
func (t *Table) currentID(version int64) int64 {
	if head := t.headAt(version); head != 0 {
		return t.SnapshotID(head)
	}
	return 0
}

// lastRowChange returns the newest listed version after which there were only merges and changes of the definition.
func (t *Table) lastRowChange() int64 {
	for i, c := range slices.Backward(t.Commits) {
		keepsRows := c.Snapshot == nil && (c.Operation == "merge" || c.Operation == "alter")
		if i == 0 || !keepsRows || t.Commits[i-1].Version != t.versionBefore(c.Version) {
			return c.Version
		}
	}
	panic("BUG: iceberg: a table has no commit")
}

// operations maps Tarn's commit operations to Iceberg's. The default is "overwrite". The parent of a rollback is its
// target, which has the same rows.
var operations = map[string]string{
	"create":   "append",
	"append":   "append",
	"alter":    "append",
	"undrop":   "append",
	"merge":    "replace",
	"rollback": "replace",
	"delete":   "delete",
}

// operation returns the Iceberg operation of a snapshot with the totals n.
func (t *Table) operation(c wire.ListedCommit, n totals) string {
	operation := cmp.Or(operations[c.Operation], "overwrite")
	if own := c.Snapshot; own != nil && (own.Operation != "append" || own.IsRoot) {
		operation = cmp.Or(own.Operation, operation)
	}
	replacesFiles := operation == "delete" && t.Restriction != ""
	deletesOwnRows := operation == "append" && n.addedDeleted > 0 // incremental append scans ignore delete files
	if replacesFiles || deletesOwnRows {
		return "overwrite"
	}
	return operation
}

// link is the relation of a snapshot to its parent.
type link struct {
	parent    int64 // the id; 0: none
	operation string
	list      List
}

// linkOf returns the link of a commit with the totals n. A snapshot whose parent an engine has expired keeps it, as in
// any catalog.
func (t *Table) linkOf(c wire.ListedCommit, n totals) link {
	l := link{operation: t.operation(c, n), list: List{Version: c.Version}}
	before := t.versionBefore(c.Version)
	isRoot := c.Snapshot != nil && c.Snapshot.IsRoot
	isFirst := isRoot || c.Operation == "create" || (before == 0 && l.operation == "append")
	if isFirst && n.addedFiles >= n.files && t.fitsCurrentSchema(c.Version) {
		return l
	}

	parent := cmp.Or(c.RollbackTo, before)
	hasParent := t.isListed(parent) || (c.RollbackTo == 0 && t.isExpired(parent))
	continuesParent := hasParent && !c.HasUnknownChanges && t.fitsCurrentSchema(parent)
	if isFirst || !continuesParent {
		l.parent = gapSnapshot
		if l.operation != "append" { // its changes are unknown, so they count as part of the gap
			l.operation = "replace"
		}
		return l
	}

	l.parent = t.currentID(parent)
	// A merge lists no deleted files. They would fail the validation of a concurrent MERGE, which Tarn can apply.
	if l.operation == "delete" || l.operation == "overwrite" {
		l.list.kind = removingList
	}
	return l
}

// fitsCurrentSchema reports whether the files of a version have the current field ids of their columns. Incremental
// scans use the current schema, and would read null for a column whose change of type has given it a new id.
func (t *Table) fitsCurrentSchema(version int64) bool {
	then, err := t.SchemaAt(version)
	if err != nil || then == t.current() {
		return err == nil
	}
	isConverted := func(f schema.Field) bool {
		return then.Stored.ByID(f.ID) < 0 && then.Stored.ByIdentity(f.Identity()) >= 0
	}
	return t.current().fileSchema(then) == then.ID && !slices.ContainsFunc(t.current().Stored.Fields, isConverted)
}

// ListAt returns the manifest list of the snapshot that is current at a version. It fails with fault.VersionNotFound
// unless the version is a retained snapshot.
func (t *Table) ListAt(version int64) (List, error) {
	if t.headAt(version) == 0 {
		return List{kind: emptyList}, nil
	}
	commits, err := t.commitsUpTo(t.headAt(version))
	if err != nil {
		return List{}, err
	}
	last := commits[len(commits)-1:]
	return t.linkOf(last[0], t.totalsOf(last)[0]).list, nil
}

// snapshotJSON and its parts are structs, unlike the rest of the metadata, because a table has thousands of them.
type snapshotJSON struct {
	List       string `json:"manifest-list"`
	Parent     int64  `json:"parent-snapshot-id,omitempty"`
	Schema     int    `json:"schema-id"`
	Sequence   int64  `json:"sequence-number,omitempty"` // the version; format version 1 has none
	ID         int64  `json:"snapshot-id"`
	Summary    any    `json:"summary"` // a summaryJSON, or wire.Properties
	TimeMillis int64  `json:"timestamp-ms"`
}

type summaryJSON struct {
	AddedFiles      int64  `json:"added-data-files,string"`
	AddedRows       int64  `json:"added-records,string"`
	DeletedRows     int64  `json:"deleted-records,string,omitzero"`
	Operation       string `json:"operation"`
	Files           int64  `json:"total-data-files,string"`
	DeleteFiles     int64  `json:"total-delete-files,string"`
	EqualityDeletes int64  `json:"total-equality-deletes,string"`
	Deleted         int64  `json:"total-position-deletes,string"`
	Rows            int64  `json:"total-records,string"`
}

// with adds the properties that a commit has inherited, or got from an engine.
func (s summaryJSON) with(c wire.ListedCommit) any {
	if c.Snapshot == nil && c.Inherited == nil {
		return s
	}
	all := wire.Properties{}
	if c.Inherited != nil {
		maps.Copy(all, *c.Inherited)
	}
	if c.Snapshot != nil {
		maps.Copy(all, c.Snapshot.Summary)
	}
	all["operation"] = s.Operation
	if s.DeletedRows != 0 {
		all["deleted-records"] = strconv.FormatInt(s.DeletedRows, 10)
	}
	for name, n := range map[string]int64{
		"added-data-files":       s.AddedFiles,
		"added-records":          s.AddedRows,
		"total-data-files":       s.Files,
		"total-delete-files":     s.DeleteFiles,
		"total-equality-deletes": s.EqualityDeletes,
		"total-position-deletes": s.Deleted,
		"total-records":          s.Rows,
	} {
		all[name] = strconv.FormatInt(n, 10)
	}
	return all
}

// snapshots returns the snapshots of commits, with the ancestors that the last commit needs, but without the gap.
func (t *Table) snapshots(commits []wire.ListedCommit) []snapshotJSON {
	all := []snapshotJSON{}
	var ancestors []snapshotJSON // of the last commit, newest first
	wanted := t.currentID(commits[len(commits)-1].Version)
	totals := t.totalsOf(commits)
	times := snapshotTimes(commits)
	for i, c := range slices.Backward(commits) {
		c.Time = times[i]
		if t.headAt(c.Version) != c.Version {
			continue
		}
		l := t.linkOf(c, totals[i])
		s := t.snapshotOf(c, l, totals[i])
		if t.Restriction != "" {
			all = append(all, t.aliasOf(s, l.list))
		}
		if s.ID != wanted {
			all = append(all, s)
			continue
		}
		wanted = s.Parent
		ancestors = append(ancestors, s)
		if s.Parent == gapSnapshot {
			base := t.baseOf(c, l, s)
			ancestors[len(ancestors)-1].Parent = base.ID
			ancestors = append(ancestors, base)
			wanted = missingSnapshot
		}
	}

	ancestors = t.withCheckpoints(ancestors)
	if wanted == missingSnapshot {
		root := t.rootOf(ancestors[len(ancestors)-1])
		all = slices.DeleteFunc(all, func(s snapshotJSON) bool { return s.ID == root.ID })
		ancestors = append(ancestors, root)
	}
	all = append(all, ancestors...)
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b snapshotJSON) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return all
}

// snapshotTimes moves the earlier snapshots of one commit a millisecond apart, because users sort snapshots by time.
func snapshotTimes(commits []wire.ListedCommit) []time.Time {
	times := make([]time.Time, len(commits))
	for i, c := range slices.Backward(commits) {
		times[i] = c.Time
		if c.Snapshot != nil && i+1 < len(commits) && commits[i+1].Time.Equal(c.Time) {
			times[i] = times[i+1].Add(-time.Millisecond)
		}
	}
	return times
}

func (t *Table) snapshotOf(c wire.ListedCommit, l link, n totals) snapshotJSON {
	summary := summaryJSON{
		Operation: l.operation, AddedFiles: n.addedFiles, AddedRows: n.addedRows,
		Files: n.files, Rows: n.rows, DeleteFiles: n.deleteFiles, Deleted: n.deleted,
	}
	hasKnownChanges := c.RollbackTo == 0 && !c.HasUnknownChanges && t.isListed(t.versionBefore(c.Version))
	if hasKnownChanges {
		summary.DeletedRows = n.lostRows
	}
	return snapshotJSON{
		ID:         t.SnapshotID(c.Version),
		Parent:     l.parent,
		Sequence:   c.Version,
		TimeMillis: c.Time.UnixMilli(),
		Schema:     icebergID(c.SchemaID),
		List:       t.listURL(l.list),
		Summary:    summary.with(c),
	}
}

// derived returns a snapshot that nobody has committed, with the time and the schema of another. role is for people who
// look at the history.
func (t *Table) derived(s snapshotJSON, l List, role string) snapshotJSON {
	s.ID = t.idOf(l)
	s.Parent = missingSnapshot
	s.List = t.listURL(l)
	s.Summary = wire.Properties{"operation": "append", "tarn.role": role}
	return s
}

// aliasOf returns a snapshot with the same rows as s, and the id that unrestricted users know; see Table.idMask.
func (t *Table) aliasOf(s snapshotJSON, l List) snapshotJSON {
	alias := t.derived(s, l, "alias")
	alias.ID ^= t.idMask()
	alias.Parent = s.ID
	alias.Summary.(wire.Properties)["operation"] = "replace"
	return alias
}

// baseOf returns the base for the snapshot s of a commit. If the base is exactly what was appended since the table's
// creation, the root is version 1, and the streams that began there go on.
func (t *Table) baseOf(c wire.ListedCommit, l link, s snapshotJSON) snapshotJSON {
	list := List{c.Version, allRowsList}
	if l.operation == "append" {
		list.kind = olderRowsList
	}
	base := t.derived(s, list, "base")
	base.Parent = rootSnapshot
	if c.IsAppendOnly && c.Version > 1 && !t.isExpired(1) {
		base.Parent = t.SnapshotID(1)
	}
	return base
}

// rootOf returns the root for its child. It has the time of the base and a missing parent, so that a rollback or a
// change scan that names an earlier time fails.
func (t *Table) rootOf(child snapshotJSON) snapshotJSON {
	root := t.derived(child, List{kind: emptyList}, "root")
	root.ID = child.Parent
	root.Schema = icebergID(t.schemas[0].ID)
	return root
}

// gapOf returns the gap snapshot. ok is false if nothing refers to it.
func (t *Table) gapOf(snapshots []snapshotJSON, log []logEntryJSON) (_ snapshotJSON, ok bool) {
	isParent := slices.ContainsFunc(snapshots, func(s snapshotJSON) bool { return s.Parent == gapSnapshot })
	isLogged := slices.ContainsFunc(log, func(e logEntryJSON) bool { return e.ID == gapSnapshot })
	if !isParent && !isLogged {
		return snapshotJSON{}, false
	}
	like := snapshotJSON{Sequence: 1, TimeMillis: log[0].TimeMillis, Schema: snapshots[len(snapshots)-1].Schema}
	return t.derived(like, List{kind: gapList}, "gap"), true
}

type logEntryJSON struct {
	ID         int64 `json:"snapshot-id"`
	TimeMillis int64 `json:"timestamp-ms"`
}

// snapshotLog has only the last entry of each millisecond, because engines break ties differently. It begins at the
// table's creation, since DuckDB reads an empty table at any earlier time.
func (t *Table) snapshotLog(commits []wire.ListedCommit) (log []logEntryJSON) {
	add := func(id int64, at time.Time) {
		if last := len(log) - 1; last >= 0 && log[last].TimeMillis >= at.UnixMilli() {
			log[last].ID = id
		} else if last < 0 || log[last].ID != id {
			log = append(log, logEntryJSON{id, at.UnixMilli()})
		}
	}
	wasCutByEngine := t.isExpired(t.versionBefore(commits[0].Version))
	if !t.Created.IsZero() && !wasCutByEngine {
		add(gapSnapshot, t.Created)
	}
	for i, c := range commits {
		add(t.currentID(c.Version), cmp.Or(c.Since, c.Time))
		if !c.Until.IsZero() && i < len(commits)-1 {
			add(gapSnapshot, c.Until)
		}
	}
	return slices.DeleteFunc(log, func(e logEntryJSON) bool { return e.ID == 0 })
}
