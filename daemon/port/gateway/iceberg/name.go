package iceberg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/zeebo/xxh3"
)

// The files of the table with the id 7 are below .iceberg/7/, so they keep their names if the table is renamed:
//
//	metadata/00042-HASH.metadata.json                  version 42, with the snapshots up to it
//	metadata/snap-42-SEAL.avro                         the manifest list of version 42; see List for its variants
//	metadata/manifest-…-FIRST-LAST-HASH-SEAL.avro      a manifest; see Table.ManifestName
//	data/part-SEGMENT-3-SEAL.parquet                   all rows of a segment, with the columns of schema 3
//	data/part-SEGMENT-3-live-42-SEAL.parquet           its live rows as of version 42, for a base snapshot
//	data/deletes-SEGMENT-3-42-SEAL.parquet or .puffin  the segment's deleted rows as of version 42
//
// A SEAL is a hash of all other inputs to the content, because engines cache files by their names.
//
// The files of a restricted user are below .iceberg/7/RESTRICTION/. There are no delete files, so each deletion of
// visible rows gives a segment a new data file, data/part-SEGMENT-3-STATE-SEAL.parquet; see wire.Entry.State.

// revision versions the encoding of the generated Iceberg files, and is hashed into their names because engines cache
// by name. Increment it whenever any file's content changes; TestFilesKeepTheirBytes detects that.
const revision = 4

// Prefix returns the S3 key prefix for a table's Iceberg files, given the table id.
func Prefix(table string) string { return naming.IcebergRoot + table + "/" }

var generated = regexp.MustCompile(`(^|/)(data/(part|deletes)-[0-9a-f]{8}-[0-9a-f]{8}-\d+-[^/]*|` +
	`metadata/(snap-\d+-[0-9a-f]{12}(-[a-z]+)?(-v\d)?\.avro|manifest-\d-[^/]*|` +
	`[^/]*\.metadata\.json(\.gz)?|version-hint\.text))$`)

// IsUpload reports whether a key is in the location of a table, and cannot be one of the files above. Engines write
// such keys.
func IsUpload(key string) bool {
	_, name, ok := naming.SplitIcebergKey(key)
	return ok && !generated.MatchString(name)
}

// Dir returns the S3 key prefix of the table's location, without a final slash.
func (t *Table) Dir() string { return strings.TrimSuffix(Prefix(t.Table)+t.Restriction, "/") }

// Location returns the table's URL, without a final slash.
func (t *Table) Location() string { return "s3://" + t.bucket + "/" + t.Dir() }

func (t *Table) seal(s *Schema) string {
	text := fmt.Sprint(revision, part.Revision, t.Cluster, t.Lineage, " ", t.Table, " ", s.hash())
	return fmt.Sprintf("%016x", xxh3.HashString(text))[:12]
}

// Kind distinguishes data files from the two kinds of delete file.
type Kind int

// The kinds of files. Position deletes are Parquet files of format 2, and deletion vectors are Puffin files of format
// 3.
const (
	Data Kind = iota
	PositionDeletes
	DeletionVector
)

// File is a data file or a delete file.
type File struct {
	Kind   Kind
	Entry  wire.Entry
	Schema *Schema // of the data file

	OmitsDeleted bool // the data file has only the live rows, because streams ignore delete files
}

// FileName returns a data or delete file's name, relative to the table's location.
func (t *Table) FileName(f File) string {
	switch {
	case f.Entry == gapEntry:
		return gapFiles[f.Kind]
	case f.OmitsDeleted:
		return fmt.Sprintf("data/part-%s-%d-live-%d-%s.parquet",
			wire.SegmentID(f.Entry.Segment), f.Schema.ID, f.Entry.Since, f.Schema.seal())
	case f.Kind == Data && t.Restriction != "":
		return fmt.Sprintf("data/part-%s-%d-%016x-%s.parquet",
			wire.SegmentID(f.Entry.Segment), f.Schema.ID, uint64(f.Entry.State), f.Schema.seal())
	case f.Kind == Data:
		return fmt.Sprintf("data/part-%s-%d-%s.parquet", wire.SegmentID(f.Entry.Segment), f.Schema.ID, f.Schema.seal())
	case f.Kind == PositionDeletes:
		return t.deletesName(f) + ".parquet"
	}
	return t.deletesName(f) + ".puffin"
}

func (t *Table) deletesName(f File) string {
	return fmt.Sprintf("data/deletes-%s-%d-%d-%s",
		wire.SegmentID(f.Entry.Segment), f.Schema.ID, f.Entry.Since, f.Schema.seal())
}

// segmentURLs returns the text before the segment id in the URL of a data file, and the possible texts after it.
func (t *Table) segmentURLs() (prefix string, suffixes []string) {
	prefix = t.Location() + "/data/part-"
	for _, s := range t.schemas {
		suffixes = append(suffixes, strings.TrimPrefix(t.DataURL(File{Schema: s}), prefix+wire.SegmentID(0)))
	}
	return prefix, suffixes
}

// DataURL returns a data file's URL. For a delete file, it returns the URL of the data file that the deletes apply to.
func (t *Table) DataURL(f File) string {
	f.Kind = Data
	return t.Location() + "/" + t.FileName(f)
}

// FindFile returns the data or delete file with the given name. It returns false unless a retained table version has
// its segment, and no engine has expired that version.
func (t *Table) FindFile(name string) (File, bool) {
	_, rest, _ := strings.Cut(name, "-")
	segment, _ := ParseSegmentID(rest) // no segment has id 0
	var schemaID int
	_, _ = fmt.Sscanf(strings.TrimPrefix(rest, wire.SegmentID(segment)), "-%d-", &schemaID)
	s := t.Schema(schemaID)
	if s == nil {
		return File{}, false
	}

	for _, e := range slices.Backward(t.EntriesOf(segment, segment)) {
		if e.Schema > int64(s.ID) || !t.isReadable(e) {
			continue
		}
		files := []File{{Kind: Data}}
		if e.Deleted > 0 {
			files = append(files, File{OmitsDeleted: true}, File{Kind: PositionDeletes}, File{Kind: DeletionVector})
		}
		for _, f := range files {
			f.Entry = e
			f.Schema = s
			if t.FileName(f) == name {
				return f, true
			}
		}
	}
	return File{}, false
}

func (t *Table) errNoFile() error {
	return fault.Errorf(fault.VersionNotFound, "no retained version of table %q has this file", t.Name)
}
