package wire

import "strings"

// Suffixes of companion tables, which the catalog creates, renames and drops together with their parent table.
const (
	LogSuffix     = "$log"     // the records of a typed topic; see TopicFields
	RejectsSuffix = "$rejects" // its records that did not become rows; see RejectFields
	FeedSuffix    = "$changes" // the change feed; see FeedFields
	FilesSuffix   = "$files"   // the objects that COPY has loaded; see FileFields
	StateSuffix   = "$state"   // the partial aggregates of a materialized view; see Materialized.State

	VersionsSuffix = "$versions" // the noncurrent versions and the delete markers of a bucket; see ObjectFields
	UploadsSuffix  = "$uploads"  // its multipart uploads
	PartsSuffix    = "$parts"    // their parts, with keys such as "17/00003" for part 3 of upload 17
	ChunksSuffix   = "$chunks"   // the content of all of them; see ChunkFields
)

// SplitCompanion returns the parent table and the suffix of a companion table. For any other table it returns the name
// and "".
func SplitCompanion(name string) (parent, suffix string) {
	at := strings.LastIndexByte(name, '$')
	if at < 0 {
		return name, ""
	}
	switch name[at:] {
	case LogSuffix, RejectsSuffix, FeedSuffix, FilesSuffix, StateSuffix, VersionsSuffix, UploadsSuffix, PartsSuffix,
		ChunksSuffix:
		return name[:at], name[at:]
	}
	return name, ""
}

// IsCompanion reports whether name is a companion table name.
func IsCompanion(name string) bool {
	_, suffix := SplitCompanion(name)
	return suffix != ""
}

// IsChunks reports whether name is the name of a bucket's chunks.
func IsChunks(name string) bool { return strings.HasSuffix(name, ChunksSuffix) }

// IsOfBucket reports whether a table is a bucket, or one of its companions other than the change feed.
func IsOfBucket(name string, o TableOptions) bool {
	return o.Bucket != nil || BucketParent(name) != name
}

// BucketParent returns the table of the bucket whose versions, uploads, parts or chunks a table has. For any other
// table it returns the name.
func BucketParent(name string) string {
	switch parent, suffix := SplitCompanion(name); suffix {
	case VersionsSuffix, UploadsSuffix, PartsSuffix, ChunksSuffix:
		return parent
	}
	return name
}
