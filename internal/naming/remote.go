package naming

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// URLScheme begins the URL of files in a bucket.
const URLScheme = "s3://"

// IsURL reports whether a name in FROM stands for files. ActionGetTable returns their inferred columns, and a query
// without SQL can select some of these columns, without any clause but expr.Query.Files.
func IsURL(name string) bool { return strings.HasPrefix(name, URLScheme) }

// TableOfURL returns the table whose rules apply to a URL, or "" for a remote and for any other text.
func TableOfURL(url string) string {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(url, URLScheme), "/")
	if !IsURL(url) || strings.Contains(bucket, "@") {
		return ""
	}
	return BucketTable(bucket)
}

// LoadColumn is the hidden column with the id of the load that has brought a row from a file.
const LoadColumn = "tarn.load"

// LoadFields returns the columns that follow FileFields once a table's loads have ids. is_private marks the records of
// a writer with a row policy or mask, which count only for that writer.
func LoadFields() []schema.Field {
	text := arrow.BinaryTypes.String
	return []schema.Field{
		{Name: "load_id", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
		{Name: "load_key", Type: text, Nullable: true},
		{Name: "mode", Type: text, Nullable: true},
		{Name: "loaded_by", Type: text, Nullable: true},
		{Name: "is_private", Type: arrow.FixedWidthTypes.Boolean, Nullable: true},
	}
}

// FileFields returns the columns of a table's load history, which has a row for each loaded file or object.
// load_number counts the loads of a URL from 1. object_id identifies an object of this cluster through renames.
func FileFields() []schema.Field {
	text := arrow.BinaryTypes.String
	long := arrow.PrimitiveTypes.Int64
	reject := arrow.StructOf(
		arrow.Field{Name: "line", Type: long, Nullable: true},
		arrow.Field{Name: "column_name", Type: text, Nullable: true},
		arrow.Field{Name: "reason", Type: text, Nullable: true},
	)
	return []schema.Field{
		{Name: "url", Type: text},
		{Name: "load_number", Type: long},
		{Name: "etag", Type: text},
		{Name: "size", Type: long},
		// like a record's value, it has all tags of the table
		{Name: "rejects", Type: arrow.ListOf(reject), Nullable: true},
		{Name: "reject_count", Type: long},
		{Name: "row_count", Type: long},
		{Name: "loaded_at", Type: arrow.FixedWidthTypes.Timestamp_us},
		{Name: "object_id", Type: text, Nullable: true},
	}
}
