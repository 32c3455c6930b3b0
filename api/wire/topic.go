package wire

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/credential"
)

// TopicOptions make a table a Kafka topic. The zero value is an ordinary table. In AlterTable, an empty field means no
// change, and Auto resets a field.
type TopicOptions struct {
	Format     string `json:"format,omitempty"`     // TopicRaw, or one of TypedFormats
	Partitions int64  `json:"partitions,omitempty"` // default 1; it can only grow
	Cleanup    string `json:"cleanup,omitempty"`    // CleanupDelete (the default), CleanupCompact, or both with a comma

	Retention string `json:"retention,omitempty"` // a duration, such as "7d"; default: forever
	// stored bytes for each partition; default: no limit
	RetentionBytes     string `json:"retention_bytes,omitempty"`
	TombstoneRetention string `json:"tombstone_retention,omitempty"` // a duration; default 1 day
	// of a produced record batch; default and limit MaxTopicBatchBytes
	MaxBatchBytes string `json:"max_batch_bytes,omitempty"`

	// Config has the Kafka configurations that have no field, as in "segment.ms=600000,min.insync.replicas=2". In
	// AlterTable it changes only the configurations that it names, and "segment.ms=" resets that configuration.
	Config string `json:"config,omitempty"`

	// of a typed topic: NewFieldsAdd (the default), NewFieldsIgnore or NewFieldsReject
	NewFields string `json:"new_fields,omitempty"`

	// EpochUnit is a key of EpochUnits. With it, the timestamp columns of a typed topic accept numbers.
	EpochUnit string `json:"epoch_unit,omitempty"`
}

// EpochUnits has the units in which a number may give the time since 1970-01-01 00:00:00 UTC, by name.
var EpochUnits = map[string]arrow.TimeUnit{
	"s": arrow.Second, "ms": arrow.Millisecond, "us": arrow.Microsecond, "ns": arrow.Nanosecond,
}

// Values and limits of TopicOptions.
const (
	TopicRaw       = "raw" // the table has the records as bytes; see TopicFields
	CleanupDelete  = "delete"
	CleanupCompact = "compact"

	NewFieldsAdd    = "add" // the schema evolves to fit each record
	NewFieldsIgnore = "ignore"
	NewFieldsReject = "reject" // its record is rejected

	MaxTopicPartitions = 1000
	MaxTopicBatchBytes = 8 << 20
)

// TopicJSON is the typed format whose records need no schema.
const TopicJSON = "json"

// TypedFormats lists the formats of typed topics, whose records become rows.
var TypedFormats = []string{TopicJSON, "avro", "protobuf", "debezium"}

// ActionReplay applies a typed topic's rejected records again.
var ActionReplay = declareByGrants[Replay, Replayed]("tarn.topic.replay", credential.Writer, once,
	"decode the rejected records of a topic again")

// Replay names a typed topic. The replay fails with fault.Conflict if it could undo a direct write to the table, such
// as an UPDATE.
type Replay struct {
	Topic     string `json:"topic"`
	Overwrite bool   `json:"overwrite,omitempty"` // replay despite direct writes
}

// Replayed counts the outcomes of a Replay.
type Replayed struct {
	Applied    int64 `json:"applied"`
	Superseded int64 `json:"superseded"` // discarded, because a later record has the same primary key
	Rejected   int64 `json:"rejected"`   // again
}
