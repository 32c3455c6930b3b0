package iceberg

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
)

// snapshot is a snapshot that an engine adds.
type snapshot struct {
	ID      int64           `json:"snapshot-id"`
	Parent  int64           `json:"parent-snapshot-id"`
	List    string          `json:"manifest-list"`
	Summary wire.Properties `json:"summary"`
}

// writes returns the difference between each new snapshot and its parent.
func (o *outcome) writes(read ReadFile) (all []wire.IcebergWrite, _ error) {
	if o.snapshots == nil {
		return nil, nil
	}
	if err := o.checkSnapshots(); err != nil {
		return nil, err
	}
	common := wire.IcebergWrite{Columns: o.columnNames()}
	parentList, err := o.setParent(&common)
	if err != nil {
		return nil, err
	}

	// A later snapshot could refer to the files of a compaction.
	onlyCompacts := !slices.ContainsFunc(o.snapshots, func(s snapshot) bool { return s.operation() != "replace" })
	isOrdered := false
	d := difference{read: read}
	for _, s := range o.snapshots {
		w := common
		w.Snapshot = wire.IcebergSnapshot{ID: s.ID, Operation: s.operation(), Summary: maps.Clone(s.Summary)}
		w.Snapshot.IsRoot = parentList == ""
		w.Snapshot.IsCompaction = onlyCompacts && !w.Snapshot.IsRoot
		maps.DeleteFunc(w.Snapshot.Summary, func(name, _ string) bool { return isCount(name) })
		w.Checkpoint = checkpointOf(s.Summary)

		d.bytes += columnBytes * len(w.Columns)
		if err := d.compare(parentList, s.List); err != nil {
			return nil, err
		}
		d.addTo(&w)
		if slices.ContainsFunc(w.Files, func(f wire.IcebergFile) bool { return generated.MatchString(f.URL) }) {
			return nil, unsupported("adding the files of an earlier snapshot again, as a cherry-pick does; " +
				"use INSERT INTO … SELECT … VERSION AS OF")
		}
		changesRows := s.operation() == "delete" || s.operation() == "overwrite" || w.Undeleted != nil
		isOrdered = isOrdered || changesRows || w.Checkpoint != nil
		all = append(all, w)
		parentList = s.List
	}
	all[0].IsOrdered = isOrdered // the others follow it atomically
	return all, nil
}

// columnBytes estimates the size of an element of wire.IcebergWrite.Columns in a request.
const columnBytes = 64

// operation returns a valid operation. Format version 1 needs none.
func (s snapshot) operation() string {
	if name := s.Summary["operation"]; name == "append" || name == "replace" || name == "delete" {
		return name
	}
	return "overwrite"
}

// checkSnapshots rejects new snapshots unless they are a chain that ends at the branch main, and have unused ids.
func (o *outcome) checkSnapshots() error {
	isUsed := map[int64]bool{}
	if o.table != nil {
		for _, id := range o.table.SnapshotIDs {
			isUsed[id] = true
		}
	}
	for i, s := range o.snapshots {
		switch {
		case o.main != o.snapshots[len(o.snapshots)-1].ID || (i > 0 && s.Parent != o.snapshots[i-1].ID):
			return unsupported("snapshots outside the branch main, as for write-audit-publish")
		case s.ID > 0 && s.ID < minSnapshotID:
			return invalid("the snapshot id %d is too small: ids below %d are table versions", s.ID, minSnapshotID)
		case isUsed[s.ID]:
			return invalid("the snapshot id %d is already in use", s.ID)
		}
		isUsed[s.ID] = true
	}
	return nil
}

// isCount reports whether a summary property describes the engine's files, which Tarn does not keep.
func isCount(name string) bool {
	prefixes := []string{
		"operation", "added-", "removed-", "deleted-", "total-", "changed-partition-", "partition-summaries",
		"partitions.", "manifests-", "entries-",
	}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// setParent sets the fields that refer to the table, and returns the URL of the first parent's manifest list, or "" if
// the commit creates or replaces the table.
func (o *outcome) setParent(w *wire.IcebergWrite) (_ string, err error) {
	t := o.table
	parent := o.snapshots[0].Parent
	switch {
	case t == nil || (parent == 0 && o.isReplace):
		return "", nil
	case parent == 0 && t.headAt(t.Newest()) == 0:
		w.Parent = t.Newest()
		w.SegmentPrefix, w.SegmentSuffixes = t.segmentURLs()
		return t.listURL(List{kind: emptyList}), nil
	case parent == 0:
		return "", invalid("the snapshot has no parent; to replace table %q, remove its branch main first", t.Name)
	}
	w.Parent, err = t.baseVersion(parent)
	if err != nil {
		return "", err
	}
	w.SegmentPrefix, w.SegmentSuffixes = t.segmentURLs()
	list, err := t.ListAt(w.Parent)
	if err != nil {
		return "", fault.Errorf(fault.Conflict, "Requirement failed: branch main has changed: %v", err)
	}
	return t.listURL(list), nil
}

// minSnapshotID keeps the ids of engines apart from version numbers. Engines draw 63 random bits.
const minSnapshotID int64 = 1 << 32

// difference compares the files of two snapshots. It reads only the manifests that are not in both, and does not rely
// on the status of their entries.
type difference struct {
	read          ReadFile
	before, after map[fileID]wire.IcebergFile
	bytes         int // of all comparisons so far
}

// fileID identifies a manifest entry. A Puffin file has a deletion vector for each of several data files.
type fileID struct {
	url    string
	offset int64
}

// maxManifests limits the changed manifests of a snapshot.
const maxManifests = 20_000

func (d *difference) compare(oldList, newList string) (err error) {
	var old, next []icebergfile.Manifest
	if oldList != "" {
		old, err = icebergfile.Decode(d.read, oldList, icebergfile.ReadList)
	}
	if err == nil {
		next, err = icebergfile.Decode(d.read, newList, icebergfile.ReadList)
	}
	if err == nil {
		d.before, err = d.filesOnlyIn(old, next)
	}
	if err == nil {
		d.after, err = d.filesOnlyIn(next, old)
	}
	return err
}

func (d *difference) filesOnlyIn(manifests, other []icebergfile.Manifest) (map[fileID]wire.IcebergFile, error) {
	skipped := map[string]bool{}
	for _, m := range other {
		skipped[m.URL] = true
	}
	all := map[fileID]wire.IcebergFile{}
	for _, m := range manifests {
		if skipped[m.URL] {
			continue
		}
		skipped[m.URL] = true
		files, err := icebergfile.Decode(d.read, m.URL, func(file []byte) ([]wire.IcebergFile, error) {
			return icebergfile.ReadManifest(file, m)
		})
		if err != nil {
			return nil, err
		}
		d.bytes += icebergfile.MaxEntryBytes / maxManifests
		for _, f := range files {
			all[fileID{f.URL, f.Offset}] = f
			d.bytes += icebergfile.EntryBytes(f)
		}
		if d.bytes > icebergfile.MaxEntryBytes {
			return nil, invalid("the commit changes too many manifests or files; change fewer partitions at a time")
		}
	}
	return all, nil
}

// addTo sets the added and removed files.
func (d *difference) addTo(w *wire.IcebergWrite) {
	for id, f := range d.after {
		if _, existed := d.before[id]; !existed {
			w.Files = append(w.Files, f)
		}
	}
	for id, f := range d.before {
		_, remains := d.after[id]
		switch {
		case remains || w.Snapshot.IsCompaction:
		case f.Content == wire.IcebergData:
			w.Removed = append(w.Removed, f.URL)
		case !d.isRemoved(f.DataFile):
			w.Undeleted = append(w.Undeleted, f.DataFile)
		}
	}
	slices.Sort(w.Removed)
	slices.Sort(w.Undeleted)
	slices.SortFunc(w.Files, func(a, b wire.IcebergFile) int {
		return cmp.Or(strings.Compare(a.URL, b.URL), cmp.Compare(a.Offset, b.Offset))
	})
}

func (d *difference) isRemoved(url string) bool {
	_, existed := d.before[fileID{url: url}]
	_, remains := d.after[fileID{url: url}]
	return existed && !remains
}
