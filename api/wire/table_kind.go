package wire

// TableKind says what a table is, like relkind in PostgreSQL. The catalog stores it with the table, so the values are
// part of the disk format. A view has no table kind. See docs/internals/catalog.md.
type TableKind string

// The kinds of tables that are created by name.
const (
	KindTable            TableKind = "table"
	KindTemporary        TableKind = "temporary"
	KindSystem           TableKind = "system"      // a system table whose rows are stored, such as AuditTable
	KindSyncState        TableKind = "sync_state"  // see SyncStateName
	KindTopic            TableKind = "topic"       // a raw topic; see TopicFields
	KindTypedTopic       TableKind = "typed_topic" // its rows are decoded from the records in its log
	KindBucket           TableKind = "bucket"      // the current objects of a bucket; see ObjectFields
	KindMaterializedView TableKind = "materialized_view"
)

// The kinds of companion tables, which the catalog creates, renames and drops together with their parent table.
const (
	KindTopicLog       TableKind = "topic_log"       // see LogSuffix
	KindTopicRejects   TableKind = "topic_rejects"   // see RejectsSuffix
	KindFeed           TableKind = "feed"            // see FeedSuffix
	KindLoadHistory    TableKind = "load_history"    // see FilesSuffix
	KindViewState      TableKind = "view_state"      // see StateSuffix
	KindBucketVersions TableKind = "bucket_versions" // see VersionsSuffix
	KindBucketUploads  TableKind = "bucket_uploads"  // see UploadsSuffix
	KindBucketParts    TableKind = "bucket_parts"    // see PartsSuffix
	KindBucketChunks   TableKind = "bucket_chunks"   // see ChunksSuffix
	KindShadow         TableKind = "shadow"          // the rows of a Rewrite; no client sees it
)
