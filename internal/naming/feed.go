package naming

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// Change feed metadata columns, which precede the table's columns. The first three names match Delta Lake's.
const (
	ChangeTypeColumn      = "_change_type"
	CommitVersionColumn   = "_commit_version"
	CommitTimestampColumn = "_commit_timestamp"
	ChangeOffsetColumn    = "_change_offset" // both rows of an update have the same offset
)

// FeedFields returns the first columns of a change feed. No column of a table gets their field ids.
func FeedFields() []schema.Field {
	const id = 1 << 24
	return []schema.Field{
		{ID: id, Name: ChangeTypeColumn, Type: arrow.BinaryTypes.String},
		{ID: id + 1, Name: CommitVersionColumn, Type: arrow.PrimitiveTypes.Int64},
		{ID: id + 2, Name: CommitTimestampColumn, Type: arrow.FixedWidthTypes.Timestamp_us},
		{ID: id + 3, Name: ChangeOffsetColumn, Type: arrow.PrimitiveTypes.Int64},
	}
}
