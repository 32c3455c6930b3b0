package tablekind

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A topic is a table whose rows have offsets. Package topic assigns them, and keeps the bounds of the partitions in
// positions. The rules here reject every other change that could give two records the same offset. See
// docs/internals/streams.md.

var rawTopic = Traits{
	Kind:   wire.KindTopic,
	allows: copyRows | administer | Produce | Delete | Rename | NameVersion,
	reason: "it is a topic",
	hint: "produce records with a Kafka client; a clone is an ordinary table: " +
		"tarn table clone {table} NAME",
	layout:           withTopicLayout,
	checkOptions:     checkRawTopic,
	checkAlter:       CheckKeepsPartitions,
	Storage:          recordStorage,
	HasOffsets:       true,
	HasManyPositions: true,
}

var typedTopic = Traits{
	Kind:             wire.KindTypedTopic,
	allows:           ordinary | Produce,
	becomes:          wire.KindTable,
	reason:           "it is a typed topic",
	hint:             "tarn table show {table}",
	layout:           requireTopicColumns,
	checkOptions:     checkTypedTopic,
	checkAlter:       CheckKeepsPartitions,
	companions:       []wire.TableKind{wire.KindTopicLog, wire.KindTopicRejects},
	Storage:          Storage{IsEventLog: true, LaterRows: LoadLaterRows},
	HasManyPositions: true,
	DecodesRecords:   true,
}

var topicLog = Traits{
	Kind:         wire.KindTopicLog,
	allows:       copyRows | Delete | Hold,
	internal:     Produce,
	reason:       maintainedByTable,
	hint:         topicCompanionHint,
	layout:       withTopicLayout,
	checkOptions: checkRawTopic,
	Companion: Companion{
		Suffix:          naming.LogSuffix,
		Rules:           rights.ForRawRecords,
		ParentPositions: AppliedPrefix,
		HasOwnReaders:   true,
		define:          defineLog,
	},
	Storage:          recordStorage,
	HasOffsets:       true,
	HasManyPositions: true,
}

var topicRejects = Traits{
	Kind:     wire.KindTopicRejects,
	allows:   copyRows | Delete | Hold,
	internal: Insert,
	reason:   maintainedByTable,
	hint:     topicCompanionHint,
	Companion: Companion{
		Suffix:        naming.RejectsSuffix,
		Rules:         rights.ForRawRecords,
		HasOwnReaders: true,
		define:        defineRejects,
	},
	Storage: Storage{retainFor: shortRetention},
}

// recordStorage refuses later rows, because their offsets may have been assigned again.
var recordStorage = Storage{
	IsEventLog:           true,
	SkipsIndexes:         true,
	smallSegments:        true,
	retainFor:            shortRetention,
	hasDisposableHistory: true,
}

const (
	maintainedByTable  = `it is maintained by table "{table}"`
	topicCompanionHint = "change {table} instead; ALTER TABLE {table} RESET (topic) drops its records"
	topicFlushInterval = 10 * time.Millisecond
)

// systemTopicPrefix moves the topics whose names begin with "system." out of the schema of the system tables. Kafka
// allows no colon in a name, so no other topic can have such a table.
const systemTopicPrefix = "kafka:"

// TopicTable returns the name of a topic's table. It is the topic's name, except that system.logs has the table
// kafka:system.logs.
func TopicTable(topic string) string {
	if naming.IsSystemTable(topic) {
		return systemTopicPrefix + topic
	}
	return topic
}

// TopicName is the inverse of TopicTable.
func TopicName(table string) string {
	if topic, isMoved := strings.CutPrefix(table, systemTopicPrefix); isMoved && naming.IsSystemTable(topic) {
		return topic
	}
	return table
}

// AppliedPrefix, with a partition number, is the position of a typed topic that holds the offset of the first record
// that has become neither a row nor a rejected record. A table without that position is filled from the start of its
// log.
const AppliedPrefix = "$applied/"

func defineLog(c *wire.CreateTable, parent wire.TableOptions) {
	c.Options.FlushInterval = parent.FlushInterval
	c.Options.Topic = parent.Topic
	c.Options.Topic.Format = wire.TopicRaw
	c.Options.Topic.NewFields = ""
	c.Options.Topic.EpochUnit = ""
}

func defineRejects(c *wire.CreateTable, _ wire.TableOptions) {
	c.Fields = naming.RejectFields()
	c.SortBy = []string{c.Fields[0].Name, c.Fields[1].Name}
}

// withTopicLayout completes the definition of a new topic. It may repeat the columns and the sort key, as SHOW CREATE
// TABLE does.
func withTopicLayout(c wire.CreateTable) (wire.CreateTable, error) {
	fields := naming.TopicFields()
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
			WithHint("CREATE TABLE %s WITH (topic = 'raw')", naming.SQLName(c.Name))
	}

	if len(c.Fields) == 0 {
		c.Fields = fields
	}
	c.SortBy = sortBy
	c.Options.FlushInterval = cmp.Or(c.Options.FlushInterval, topicFlushInterval)
	return c, nil
}

func checkRawTopic(o wire.TableOptions) error {
	switch {
	case o.Topic.NewFields != "" || o.Topic.EpochUnit != "":
		return fault.Errorf(fault.InvalidArgument,
			"the options topic_new_fields and topic_epoch_unit do not apply to a raw topic").
			WithHint("give it a format: ALTER TABLE name SET (topic = 'json')")
	case len(o.PrimaryKey) > 0 || len(o.Checks) > 0:
		return fault.Errorf(fault.InvalidArgument, "a raw topic cannot have constraints").
			WithHint("to keep only the last record of each key: topic_cleanup = 'compact'")
	case RemovesRows(o):
		return fault.Errorf(fault.InvalidArgument, "the storage policy of a topic cannot archive or delete rows").
			WithHint("to delete old records, use the option topic_retention")
	}

	if _, err := ParseTopic(o.Topic); err != nil {
		return err
	}
	return CheckTopicConfig(o.Topic.Config)
}

func checkTypedTopic(o wire.TableOptions) error {
	t := o.Topic
	_, isEpochUnit := wire.EpochUnits[t.EpochUnit]
	switch {
	case !slices.Contains(wire.TypedFormats, t.Format):
		return fault.Errorf(fault.Unsupported, "topic format %.40q is not supported", t.Format).
			WithHint("the formats are %s, %s", wire.TopicRaw, strings.Join(wire.TypedFormats, ", "))
	case !slices.Contains([]string{"", wire.NewFieldsAdd, wire.NewFieldsIgnore, wire.NewFieldsReject}, t.NewFields):
		return fault.Errorf(fault.InvalidArgument, "topic_new_fields is %.40q; want add, ignore or reject", t.NewFields)
	case t.EpochUnit != "" && !isEpochUnit:
		return fault.Errorf(fault.InvalidArgument, "topic_epoch_unit is %.40q; want s, ms, us or ns", t.EpochUnit)
	}
	_, err := ParseTopic(t)
	return err
}

func requireTopicColumns(c wire.CreateTable) (wire.CreateTable, error) {
	if len(c.Fields) > 0 {
		return c, nil
	}
	return c, fault.Errorf(fault.InvalidArgument,
		"typed topic %q needs at least one column; new fields add the other columns", c.Name).
		WithHint("CREATE TABLE %s (id BIGINT) WITH (topic = '%s')", naming.SQLName(c.Name), c.Options.Topic.Format)
}

// CheckKeepsPartitions rejects options that would give a topic fewer partitions than it has.
func CheckKeepsPartitions(name string, old, changed wire.TableOptions) error {
	if changed.Topic.Partitions == 0 || changed.Topic.Partitions >= old.Topic.Partitions {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "topic %q has %d partitions, and partitions cannot be removed",
		name, old.Topic.Partitions)
}
