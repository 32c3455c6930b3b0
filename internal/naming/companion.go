package naming

// Suffixes of companion tables, which the catalog creates, renames and drops together with their parent table.
const (
	LogSuffix     = "$log"     // the records of a typed topic; see TopicFields
	RejectsSuffix = "$rejects" // its records that did not become rows; see RejectFields
	FeedSuffix    = "$changes" // the change feed; see FeedFields
	FilesSuffix   = "$files"   // the load history; see FileFields
	StateSuffix   = "$state"   // the partial aggregates of a materialized view; see Materialized.State
	ShadowSuffix  = "$shadow"  // the rows that a rewrite has copied so far

	VersionsSuffix = "$versions" // the noncurrent versions and the delete markers of a bucket; see ObjectFields
	UploadsSuffix  = "$uploads"  // its multipart uploads
	PartsSuffix    = "$parts"    // their parts, with keys such as "17/00003" for part 3 of upload 17
	ChunksSuffix   = "$chunks"   // the content of all of them; see ChunkFields
)
