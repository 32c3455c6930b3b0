package naming

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// RejectFields returns the columns of a typed topic's rejected records.
func RejectFields() []schema.Field {
	return append(TopicFields()[:6], schema.Field{
		Name: "reason",
		Type: arrow.BinaryTypes.String,
	}, schema.Field{Name: "rejected_at", Type: arrow.FixedWidthTypes.Timestamp_us})
}

// TopicFields returns the columns of a raw topic. A record without a timestamp has null, and so have the last three
// columns if its producer is not idempotent.
func TopicFields() []schema.Field {
	header := arrow.StructOf(arrow.Field{Name: "key", Type: arrow.BinaryTypes.String, Nullable: true}, arrow.Field{
		Name:     "value",
		Type:     arrow.BinaryTypes.Binary,
		Nullable: true,
	})
	return []schema.Field{
		{Name: "partition", Type: arrow.PrimitiveTypes.Int32},
		{Name: "offset", Type: arrow.PrimitiveTypes.Int64},
		{Name: "timestamp", Type: arrow.FixedWidthTypes.Timestamp_us, Nullable: true},
		{Name: "key", Type: arrow.BinaryTypes.Binary, Nullable: true},
		{Name: "value", Type: arrow.BinaryTypes.Binary, Nullable: true},
		{Name: "headers", Type: arrow.ListOf(header), Nullable: true},
		{Name: "producer_id", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
		{Name: "producer_epoch", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
		{Name: "sequence", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
	}
}
