package iceberg

import (
	"cmp"
	"maps"
	"slices"
	"strings"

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

// write returns the difference between the last new snapshot and the parent of the first, or nil if there are no new
// snapshots. So a commit is one table version, with the id of its last snapshot.
func (o *outcome) write(read ReadFile) (*wire.IcebergWrite, error) {
	if o.snapshots == nil {
		return nil, nil
	}
	last := o.snapshots[len(o.snapshots)-1]
	w := &wire.IcebergWrite{
		Snapshot: wire.IcebergSnapshot{ID: last.ID, Summary: wire.Properties{}, IsCompaction: true},
		Columns:  o.columnNames(),
	}
	for i, s := range o.snapshots {
		if o.main != last.ID || (i > 0 && s.Parent != o.snapshots[i-1].ID) {
			return nil, unsupported("snapshots outside the branch main, as for write-audit-publish")
		}
		w.Snapshot.IsCompaction = w.Snapshot.IsCompaction && s.Summary["operation"] == "replace"
		w.IsOrdered = w.IsOrdered || (s.Summary["operation"] != "append" && s.Summary["operation"] != "replace")
		maps.Copy(w.Snapshot.Summary, s.Summary)
	}
	maps.DeleteFunc(w.Snapshot.Summary, func(name, _ string) bool { return isCount(name) })
	w.Checkpoint = checkpointOf(w.Snapshot.Summary)
	w.IsOrdered = w.IsOrdered || w.Checkpoint != nil

	parentList, err := o.setParent(w)
	if err != nil {
		return nil, err
	}
	d := difference{read: read}
	if err := d.compare(parentList, last.List); err != nil {
		return nil, err
	}
	d.addTo(w)
	return w, nil
}

// isCount reports whether a summary property describes the engine's files, which Tarn does not keep.
func isCount(name string) bool {
	prefixes := []string{
		"operation", "added-", "removed-", "deleted-", "total-", "changed-partition-", "partition-summaries",
		"partitions.", "manifests-", "entries-",
	}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// setParent sets the fields that refer to the table, and returns the URL of the parent's manifest list, or "" for a new
// table.
func (o *outcome) setParent(w *wire.IcebergWrite) (string, error) {
	t := o.table
	parent := o.snapshots[0].Parent
	switch {
	case t == nil:
		return "", nil
	case parent == 0:
		return "", errReplace
	case w.Snapshot.ID > 0 && w.Snapshot.ID < minSnapshotID:
		return "", invalid("the snapshot id %d is too small: ids below %d are table versions",
			w.Snapshot.ID, minSnapshotID)
	}
	version, err := t.baseVersion(parent)
	if err != nil {
		return "", err
	}
	s, err := t.SchemaAt(version)
	w.Parent = version
	w.SegmentPrefix, w.SegmentSuffixes = t.segmentURLs()
	return t.Location() + "/" + t.ListName(version, s), err
}

// minSnapshotID keeps the ids of engines apart from version numbers. Engines draw 63 random bits.
const minSnapshotID int64 = 1 << 32

// difference compares the files of two snapshots. It reads only the manifests that are not in both, and does not rely
// on the status of their entries.
type difference struct {
	read          ReadFile
	before, after map[fileID]wire.IcebergFile
	bytes         int // of both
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
			w.IsOrdered = true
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
