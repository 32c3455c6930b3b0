package catalog

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/span"
)

// A topic is a table whose rows have offsets. Package topic assigns them, and keeps the bounds of the partitions in
// positions. The rules here reject every other change that could give two records the same offset. See
// docs/internals/streams.md.

// Topic is the parsed form of wire.TopicOptions, with defaults.
type Topic struct {
	Partitions         int32
	Deletes, Compacts  bool
	Retention          time.Duration // 0: forever
	RetentionBytes     int64         // 0: no limit
	TombstoneRetention time.Duration
	MaxBatchBytes      int64
}

// Defaults of a new topic's table options. Its rows are deleted steadily, so old versions would double its size.
const (
	topicFlushInterval = 10 * time.Millisecond
	topicRetainFor     = time.Hour
)

// ParseTopic parses the options of a topic. It fails only for options that no table has.
func ParseTopic(o wire.TopicOptions) (t Topic, err error) {
	duration := func(name, text string) (d time.Duration) {
		if text != "" && err == nil {
			d, err = span.Parse(text)
			if err != nil {
				err = fault.Errorf(fault.InvalidArgument, "%s: %w", name, err).WithHint("%s = '7 days'", name)
			}
		}
		return d
	}
	number := func(name, text string, limit int64) int64 {
		n, parseErr := strconv.ParseInt(text, 10, 64)
		isValid := parseErr == nil && 1 <= n && n <= limit
		if text != "" && !isValid {
			err = fault.Errorf(fault.InvalidArgument, "%s is %.40q; want a number from 1 to %d", name, text, limit)
		}
		return n
	}

	partitions := strconv.FormatInt(cmp.Or(o.Partitions, 1), 10)
	t.Partitions = int32(number("topic_partitions", partitions, wire.MaxTopicPartitions))
	t.Retention = duration("topic_retention", o.Retention)
	t.RetentionBytes = number("topic_retention_bytes", o.RetentionBytes, 1<<63-1)
	t.TombstoneRetention = cmp.Or(duration("topic_tombstone_retention", o.TombstoneRetention), 24*time.Hour)
	maxBatchBytes := number("topic_max_batch_bytes", o.MaxBatchBytes, wire.MaxTopicBatchBytes)
	t.MaxBatchBytes = cmp.Or(maxBatchBytes, wire.MaxTopicBatchBytes)

	for policy := range strings.SplitSeq(cmp.Or(o.Cleanup, wire.CleanupDelete), ",") {
		switch strings.TrimSpace(policy) {
		case wire.CleanupDelete:
			t.Deletes = true
		case wire.CleanupCompact:
			t.Compacts = true
		default:
			err = fault.Errorf(fault.InvalidArgument, "topic_cleanup is %.40q; want delete, compact, or compact,delete",
				o.Cleanup)
		}
	}
	return t, err
}

// checkTopicOptions validates a table's topic options, and its other options if it is a topic.
func checkTopicOptions(o wire.TableOptions) error {
	switch {
	case o.Topic == wire.TopicOptions{}:
		return nil
	case o.Topic.Format == "":
		return fault.Errorf(fault.InvalidArgument, "the table has options of a topic, but is not a topic").
			WithHint("CREATE TABLE name WITH (topic = 'raw', …)")
	case o.IsTypedTopic():
		return checkTypedTopic(o)
	case o.Changes != "":
		return fault.Errorf(fault.InvalidArgument, "a raw topic cannot have a change feed").
			WithHint("consume the topic itself")
	case o.Topic.NewFields != "":
		return fault.Errorf(fault.InvalidArgument, "the option topic_new_fields does not apply to a raw topic").
			WithHint("give it a format: ALTER TABLE name SET (topic = 'json')")
	case len(o.PrimaryKey) > 0 || len(o.Checks) > 0:
		return fault.Errorf(fault.InvalidArgument, "a raw topic cannot have constraints").
			WithHint("to keep only the last record of each key: topic_cleanup = 'compact'")
	case removesRows(o):
		return fault.Errorf(fault.InvalidArgument, "the storage policy of a topic cannot archive or delete rows").
			WithHint("to delete old records, use the option topic_retention")
	}

	if _, err := ParseTopic(o.Topic); err != nil {
		return err
	}
	return CheckTopicConfig(o.Topic.Config)
}

func mergeTopicOptions(old, changed wire.TopicOptions) wire.TopicOptions {
	if changed == (wire.TopicOptions{Format: wire.Auto}) {
		return wire.TopicOptions{}
	}
	return wire.TopicOptions{
		Format:             override(old.Format, changed.Format),
		Partitions:         cmp.Or(changed.Partitions, old.Partitions),
		Cleanup:            override(old.Cleanup, changed.Cleanup),
		Retention:          override(old.Retention, changed.Retention),
		RetentionBytes:     override(old.RetentionBytes, changed.RetentionBytes),
		TombstoneRetention: override(old.TombstoneRetention, changed.TombstoneRetention),
		MaxBatchBytes:      override(old.MaxBatchBytes, changed.MaxBatchBytes),
		Config:             mergeTopicConfig(old.Config, changed.Config),
		NewFields:          override(old.NewFields, changed.NewFields),
	}
}

// withTopicLayout completes the definition of a new topic. It may repeat the columns and the sort key, as SHOW CREATE
// TABLE does.
func withTopicLayout(c wire.CreateTable) (wire.CreateTable, error) {
	if !c.Options.IsTopic() {
		return c, nil
	}
	if err := checkTopicOptions(c.Options); err != nil {
		return c, err
	}

	fields := wire.TopicFields()
	sortBy := []string{fields[0].Name, fields[1].Name}
	isSameField := func(a, b schema.Field) bool {
		isSameType := a.Type != nil && schema.TypeText(a.Type) == schema.TypeText(b.Type)
		return a.Name == b.Name && isSameType && a.Nullable == b.Nullable && !a.HasDefault()
	}
	isSameName := func(a, b string) bool { return strings.Trim(a, `"`) == b }
	hasOtherFields := len(c.Fields) > 0 && !slices.EqualFunc(c.Fields, fields, isSameField)
	hasOtherSortKey := len(c.SortBy) > 0 && !slices.EqualFunc(c.SortBy, sortBy, isSameName)
	if hasOtherFields || hasOtherSortKey || len(c.PartitionBy) > 0 {
		return c, fault.Errorf(fault.InvalidArgument,
			"a raw topic has fixed columns and a fixed sort key, and no partition expressions").
			WithHint("CREATE TABLE %s WITH (topic = 'raw')", c.Name)
	}

	if len(c.Fields) == 0 {
		c.Fields = fields
	}
	c.SortBy = sortBy
	c.Options.FlushInterval = cmp.Or(c.Options.FlushInterval, topicFlushInterval)
	c.Options.RetainFor = cmp.Or(c.Options.RetainFor, topicRetainFor)
	return c, checkTopicName(c.Name)
}

func checkTopicName(name string) error {
	if wire.IsTemporary(name) || wire.IsSystemTable(name) {
		return fault.Errorf(fault.InvalidArgument,
			"table %q is a temporary or system table, so it can neither be a topic nor have a change feed", name)
	}
	return nil
}

// checkTopicAlter rejects a change of a topic's columns, format or offsets. next is the altered copy of t.
func (t *tableState) checkTopicAlter(a wire.AlterTable, next *tableState) error {
	old := t.options.Topic
	now := next.options.Topic
	switch {
	case t.options.IsTopic() != next.options.IsTopic():
		return fault.Errorf(fault.Unsupported,
			"table %q cannot become a raw topic, and a raw topic cannot become an ordinary table", t.name).
			WithHint("CREATE TABLE name WITH (topic = 'raw') creates a raw topic, and its clone is an ordinary table")
	case now.Format != "" && max(now.Partitions, 1) < old.Partitions:
		return errFewerPartitions(t)
	case !t.options.IsTopic():
		return nil
	case next.lastSchema() != t.lastSchema() && !a.Column.IsComment():
		return fault.Errorf(fault.Unsupported, "the columns of topic %q cannot be altered", t.name).
			WithHint("create a view over it, or a clone: tarn table clone %s NAME", t.name)
	}
	return checkTopicName(next.name)
}

// CheckNotTopic rejects an operation, such as "a rollback", on a topic.
func (t *Snapshot) CheckNotTopic(operation string) error {
	if !t.Options.IsTopic() {
		return nil
	}
	return fault.Errorf(fault.Unsupported, "%s is not supported for table %q, because it is a topic",
		operation, t.Name).
		WithHint("produce records with a Kafka client; a clone is an ordinary table: tarn table clone %s NAME", t.Name)
}

// checkTopicCommit rejects new rows of a topic that have not been assigned offsets.
func (t *tableState) checkTopicCommit(c *CommitSegments) error {
	addsNewRows := len(c.Segments) > 0 && c.Operation != OperationMerge && c.Restore == nil
	if !addsNewRows || len(c.Positions) > 0 {
		return nil
	}
	return t.newest.CheckNotTopic("adding or updating rows")
}

// directWriteAt returns the Commit.DirectWrite of a direct write. Only typed topics record it.
func (t *tableState) directWriteAt(now time.Time) time.Time {
	if !t.options.IsTypedTopic() {
		return time.Time{}
	}
	return now
}
