package wire

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// TopicOptions make a table a Kafka topic. The zero value is an ordinary table. In AlterTable, an empty field means no change, and Auto
// resets a field.
type TopicOptions struct {
	Format     string `json:"format,omitempty"`     // TopicRaw
	Partitions int64  `json:"partitions,omitempty"` // default 1; it can only grow
	Cleanup    string `json:"cleanup,omitempty"`    // CleanupDelete (the default), CleanupCompact, or both with a comma

	Retention          string `json:"retention,omitempty"`           // a duration, such as "7d"; default: forever
	RetentionBytes     string `json:"retention_bytes,omitempty"`     // stored bytes for each partition; default: no limit
	TombstoneRetention string `json:"tombstone_retention,omitempty"` // a duration; default 1 day
	MaxBatchBytes      string `json:"max_batch_bytes,omitempty"`     // of a produced record batch; default and limit MaxTopicBatchBytes

	// Config has the Kafka configurations that have no field, as in "segment.ms=600000,min.insync.replicas=2". In AlterTable it changes only
	// the configurations that it names, and "segment.ms=" resets that configuration.
	Config string `json:"config,omitempty"`
}

// Values and limits of TopicOptions.
const (
	TopicRaw       = "raw" // the table has the records as bytes; see TopicFields
	CleanupDelete  = "delete"
	CleanupCompact = "compact"

	MaxTopicPartitions = 1000
	MaxTopicBatchBytes = 8 << 20
)

// IsTopic reports whether the table is a topic.
func (o TableOptions) IsTopic() bool { return o.Topic.Format != "" }

// TopicFields returns the columns of a raw topic. A record without a timestamp has null, and so have the last three columns if its
// producer is not idempotent.
func TopicFields() []schema.Field {
	header := arrow.StructOf(arrow.Field{Name: "key", Type: arrow.BinaryTypes.String, Nullable: true}, arrow.Field{Name: "value", Type: arrow.BinaryTypes.Binary, Nullable: true})
	return []schema.Field{
		{Name: "partition", Type: arrow.PrimitiveTypes.Int32},
		{Name: "offset", Type: arrow.PrimitiveTypes.Int64},
		{Name: "timestamp", Type: &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"}, Nullable: true},
		{Name: "key", Type: arrow.BinaryTypes.Binary, Nullable: true},
		{Name: "value", Type: arrow.BinaryTypes.Binary, Nullable: true},
		{Name: "headers", Type: arrow.ListOf(header), Nullable: true},
		{Name: "producer_id", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
		{Name: "producer_epoch", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
		{Name: "sequence", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
	}
}
