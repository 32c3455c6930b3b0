package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// AppliedPrefix, with a partition number, is the position of a typed topic that holds the offset of the first record
// that has become neither a row nor a rejected record. A table without that position is filled from the start of its
// log.
const AppliedPrefix = "$applied/"

func checkTypedTopic(o wire.TableOptions) error {
	t := o.Topic
	switch {
	case !slices.Contains(wire.TypedFormats, t.Format):
		return fault.Errorf(fault.Unsupported, "topic format %.40q is not supported", t.Format).
			WithHint("the formats are %s, %s", wire.TopicRaw, strings.Join(wire.TypedFormats, ", "))
	case !slices.Contains([]string{"", wire.NewFieldsAdd, wire.NewFieldsIgnore, wire.NewFieldsReject}, t.NewFields):
		return fault.Errorf(fault.InvalidArgument, "topic_new_fields is %.40q; want add, ignore or reject", t.NewFields)
	}
	_, err := ParseTopic(t)
	return err
}

// passesLogTo reports whether a table that replaces t, which may be nil, takes over its records.
func (t *tableState) passesLogTo(c wire.CreateTable) bool {
	return t != nil && t.options.Topic.Format != "" && c.Options.IsTypedTopic()
}

// inheritTopic gives t, a new typed topic, the options and the feed's retention of the topic that it replaces, unless t
// sets them.
func (t *tableState) inheritTopic(old *tableState) error {
	t.options.Topic = mergeTopicOptions(old.options.Topic, t.options.Topic)
	t.options.Changes = cmp.Or(t.options.Changes, old.options.Changes)
	if t.options.Topic.Partitions < old.options.Topic.Partitions {
		return errFewerPartitions(old)
	}
	isProtected := old.rules != nil && len(old.rules.Tags)+len(old.rules.Policies) > 0
	if old.options.IsTopic() && isProtected {
		return fault.Errorf(fault.InvalidArgument,
			"topic %q cannot be given a format, because its tags and policies would not protect the new columns",
			t.name).
			WithHint("in one transaction: remove them, give the topic its format, and protect its columns")
	}
	return nil
}

// checkKeepsTags rejects t as the successor of a topic if it lacks a tagged column, because the log has the values of
// that column.
func (t *tableState) checkKeepsTags(old *tableState) error {
	if old.rules == nil || len(t.rules.Tags) == len(old.rules.Tags) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"topic %q cannot be replaced: the new table lacks a tagged column, whose values its log would expose", t.name).
		WithHint("list all tagged columns (SHOW TAGS), or remove their tags")
}

func errFewerPartitions(t *tableState) error {
	return fault.Errorf(fault.InvalidArgument, "topic %q has %d partitions, and partitions cannot be removed",
		t.name, t.options.Topic.Partitions)
}

func errReplaceTopicAs(t *tableState) error {
	return fault.Errorf(fault.Unsupported,
		"CREATE OR REPLACE TABLE … AS cannot replace topic %q, because the new table is filled from the topic's log",
		t.name).
		WithHint("list the columns instead of a query")
}

func errNoTopicColumns(c wire.CreateTable) error {
	return fault.Errorf(fault.InvalidArgument,
		"typed topic %q needs at least one column; new fields add the other columns", c.Name).
		WithHint("CREATE TABLE %s (id BIGINT) WITH (topic = '%s')", c.Name, c.Options.Topic.Format)
}
