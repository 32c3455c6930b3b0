package naming

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
)

// TablesBucket is the name of the read-only bucket in which a gateway serves tables as files.
const TablesBucket = "lake"

// objectsTable is the suffix of the table that has a bucket's current objects.
const objectsTable = ".objects"

// bucketEscape follows a reserved schema name in the name of a bucket's table. No bucket name has an underscore.
const bucketEscape = "_bucket"

// BucketTable returns the name of a bucket's table, such as photos.objects. SQL reserves some schema names that S3
// allows, so the table of the bucket temp is temp_bucket.objects.
func BucketTable(bucket string) string {
	table := bucket + objectsTable
	end := strings.IndexAny(table, "._") // with '_', the invalid name temp_bucket is no alias of temp
	isReserved := wire.IsDefaultSchema(table[:end]) || wire.IsSystemSchema(table[:end])
	if !isReserved || bucket == UploadsBucket {
		return table
	}
	return table[:end] + bucketEscape + table[end:]
}

// BucketOf is the inverse of BucketTable. It returns "" for a name of another form.
func BucketOf(table string) string {
	bucket := strings.Replace(strings.TrimSuffix(table, objectsTable), bucketEscape, "", 1)
	if BucketTable(bucket) != table {
		return ""
	}
	return bucket
}

// ObjectFields returns the columns of a bucket's table. Its versions have the additional column is_delete_marker, and
// its uploads and parts lack ContentColumn.
func ObjectFields() []schema.Field {
	text := arrow.BinaryTypes.String
	long := arrow.PrimitiveTypes.Int64
	pairs := arrow.MapOf(text, text)
	return []schema.Field{
		{Name: "key", Type: text},
		{Name: "size", Type: long},
		{Name: "etag", Type: text, Nullable: true},
		{Name: "last_modified", Type: arrow.FixedWidthTypes.Timestamp_us},
		{Name: "version_id", Type: long, Nullable: true},
		{Name: "sequence", Type: long},
		{Name: "checksum_algorithm", Type: text, Nullable: true},
		{Name: "checksum_type", Type: text, Nullable: true},
		{Name: "checksum", Type: text, Nullable: true},
		{Name: "content_type", Type: text, Nullable: true},
		{Name: "metadata", Type: pairs, Nullable: true},
		{Name: "tags", Type: pairs, Nullable: true},
		{Name: "headers", Type: pairs, Nullable: true},
		{Name: "lock_mode", Type: text, Nullable: true},
		{Name: "retain_until", Type: arrow.FixedWidthTypes.Timestamp_us, Nullable: true},
		{Name: "legal_hold", Type: text, Nullable: true},
		{Name: "parts", Type: text, Nullable: true},
		{Name: "content_id", Type: long, Nullable: true},
		{Name: "originally_modified", Type: arrow.FixedWidthTypes.Timestamp_us, Nullable: true},
		{Name: wire.ContentColumn, Type: arrow.BinaryTypes.Binary, Nullable: true},
	}
}

// ChunkFields returns the columns of a bucket's chunks. Chunk number n of a content starts at byte n * ChunkBytes.
func ChunkFields() []schema.Field {
	return []schema.Field{
		{Name: "content_id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "number", Type: arrow.PrimitiveTypes.Int64},
		{Name: "last_modified", Type: arrow.FixedWidthTypes.Timestamp_us},
		{Name: "data", Type: arrow.BinaryTypes.Binary},
	}
}
