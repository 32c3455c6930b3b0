package iceberg

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/zeebo/xxh3"
)

// manifestFiles is the maximum number of files in a manifest. Each commit causes one manifest to be rendered again.
const manifestFiles = 1000

// Manifest lists the files of an Iceberg manifest. The files that a snapshot adds or deletes get their own manifests,
// so that an incremental scan finds each file once. All other manifests are shared by the versions with their files.
type Manifest struct {
	ManifestRef
	Files []File // ordered by segment
}

// ManifestRef describes a manifest without its files. It determines the manifest's name and its counts in a manifest
// list.
type ManifestRef struct {
	group
	first, last    uint64 // segments
	oldest, newest int64  // sequence numbers
	files, rows    int64
	hash           uint64
}

// with returns the manifest of one file.
func (g group) with(f File) ManifestRef {
	return ManifestRef{
		group:  g,
		first:  f.Entry.Segment,
		last:   f.Entry.Segment,
		oldest: f.sequence(),
		newest: f.sequence(),
		files:  1,
		rows:   f.records(),
		hash:   f.hash(),
	}
}

// extend adds the files of next, which have higher segment ids.
func (m *ManifestRef) extend(next ManifestRef) {
	if m.files == 0 {
		*m = next
		return
	}
	m.last = next.last
	m.oldest = min(m.oldest, next.oldest)
	m.newest = max(m.newest, next.newest)
	m.files += next.files
	m.rows += next.rows
	m.hash += next.hash
}

// group holds the attributes shared by all files of a manifest.
type group struct {
	kind   Kind
	format int
	schema int // of the data files
	status entryStatus
	list   List // the only list that has the manifest; zero: it is shared
}

// entryStatus is the status of a manifest entry, with the values of the specification.
type entryStatus int

const (
	existing entryStatus = iota
	added
	deleted
)

// sequence returns a file's Iceberg sequence number: the table version that created it.
func (f File) sequence() int64 {
	if f.Kind == Data {
		return f.Entry.Added
	}
	return f.Entry.Since
}

// hash identifies a file within a manifest. A manifest's hash is the sum of its file hashes, so that FindManifest can
// update it incrementally from version to version.
func (f File) hash() uint64 {
	return xxh3.Hash(le.AppendUint64(
		le.AppendUint64(make([]byte, 0, 16), f.Entry.Segment), uint64(f.sequence()^f.Entry.State),
	))
}

const manifestName = "metadata/manifest-%d-%d-%d-%d-%d-%d-%x-%x-%x-%s"

// ManifestName returns a manifest's file name, relative to the table's location. The name encodes the files' kind and
// schema, the segment id range and a hash, so that FindManifest can rebuild the manifest from it.
func (t *Table) ManifestName(m ManifestRef) string {
	return fmt.Sprintf(manifestName, m.kind, m.format, m.schema, m.status, m.list.Version, m.list.kind,
		m.first, m.last, m.hash, t.Schema(m.schema).seal()+".avro")
}

func has(e wire.Entry, version int64) bool {
	return e.Since <= version && (e.Until == 0 || version < e.Until)
}

// member is a data or delete file with the table versions [since, until) in which a manifest lists it.
type member struct {
	File
	since, until int64
}

// FindManifest rebuilds a manifest from its file name. It returns false unless the table still retains all its files.
func (t *Table) FindManifest(name string) (m Manifest, ok bool) {
	var ref ManifestRef
	_, err := fmt.Sscanf(name, manifestName, &ref.kind, &ref.format, &ref.schema, &ref.status,
		&ref.list.Version, &ref.list.kind, &ref.first, &ref.last, &ref.hash, new(string))
	if err != nil || !ref.isValid() || t.Schema(ref.schema) == nil {
		return m, false
	}

	if ref.list == (List{}) {
		m = t.findShared(ref)
	} else if _, err := t.schemaOfList(ref.list); err == nil {
		m = t.Expand(ref, ref.list)
	}
	return m, len(m.Files) > 0 && len(m.Files) <= manifestFiles && t.ManifestName(m.ManifestRef) == name
}

func (g group) isValid() bool {
	if g.list == (List{}) {
		deletes, isKnown := deleteKinds[g.format]
		return isKnown && g.status == existing && (g.kind == Data || g.kind == deletes)
	}
	return g.kind >= Data && g.list.kind >= plainList && g.list.kind < listKindsCount
}

// deleteKinds has the kind of delete files by format version.
var deleteKinds = map[int]Kind{2: PositionDeletes, 3: DeletionVector}

// add appends a file with a higher segment id.
func (m *Manifest) add(g group, f File) {
	m.Files = append(m.Files, f)
	m.extend(g.with(f))
}

// findShared searches the retained versions for the files with the hash of a shared manifest.
func (t *Table) findShared(ref ManifestRef) (m Manifest) {
	members := t.members(ref.group, t.EntriesOf(ref.first, ref.last))
	changes := map[int64]uint64{} // of the hash, by version
	for _, f := range members {
		changes[f.since] += f.hash()
		changes[f.until] -= f.hash()
	}

	sum := uint64(0)
	for _, version := range slices.Sorted(maps.Keys(changes)) {
		sum += changes[version]
		if sum != ref.hash {
			continue
		}
		for _, f := range members {
			if f.since <= version && version < f.until {
				m.add(ref.group, f.File)
			}
		}
		break
	}
	return m
}

// members returns the files of the given segments that a manifest with the attributes g lists in some retained table
// version.
func (t *Table) members(g group, entries []wire.Entry) (members []member) {
	spans := map[int64][]wire.Span{} // by written schema
	for _, e := range entries {
		if g.kind != Data && e.Deleted == 0 {
			continue
		}
		if _, known := spans[e.Schema]; !known {
			spans[e.Schema] = t.spansWith(int(e.Schema), g.schema)
		}

		f := File{Kind: g.kind, Entry: e, Schema: t.Schema(g.schema)}
		since := max(e.Since, t.transactionOf(f.sequence()).Last+1)
		until := cmp.Or(e.Until, math.MaxInt64)
		for _, span := range spans[e.Schema] {
			if m := (member{f, max(since, span.First), min(until, span.Last+1)}); m.since < m.until {
				members = append(members, m)
			}
		}
	}
	return members
}

// spansWith returns the table version ranges in which a segment that was written with schema id written is rendered
// with schema id file.
func (t *Table) spansWith(written, file int) (spans []wire.Span) {
	same := false
	for i, span := range t.Kept {
		before := same
		if i == 0 || span.Schema != t.Kept[i-1].Schema {
			same = t.Schema(span.Schema).fileSchema(t.Schema(written)) == file
		}
		switch {
		case same && before:
			spans[len(spans)-1].Last = span.Last
		case same:
			spans = append(spans, span)
		}
	}
	return spans
}
