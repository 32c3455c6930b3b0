package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
)

// passesLogTo reports whether a table that replaces t, which may be nil, takes over its records.
func (t *tableState) passesLogTo(c wire.CreateTable) bool {
	next := tablekind.Of(tablekind.Requested(c.Name, c.Options))
	return t != nil && t.traits().Allows(tablekind.Produce) && next.DecodesRecords
}

// inheritTopic gives t, a new typed topic, the options and the feed's retention of the topic that it replaces, unless t
// sets them.
func (t *tableState) inheritTopic(old *tableState) error {
	if err := tablekind.CheckKeepsPartitions(t.name, old.options, t.options); err != nil {
		return err
	}
	t.options.Topic = tablekind.MergeTopicOptions(old.options.Topic, t.options.Topic)
	t.options.Changes = cmp.Or(t.options.Changes, old.options.Changes)
	isProtected := old.rules != nil && len(old.rules.Tags)+len(old.rules.Policies) > 0
	if !old.traits().DecodesRecords && isProtected {
		return fault.Errorf(fault.InvalidArgument,
			"topic %q cannot be given a format, because its tags and policies would not protect the new columns",
			t.name).
			WithHint("in one transaction: remove them, give the topic its format, and protect its columns")
	}
	return nil
}

// checkKeepsTags rejects t as the successor of a topic if it lacks a tagged column, because the log has the values of
// that column. Unlike dependentTags, it includes the columns that were dropped earlier.
func (t *tableState) checkKeepsTags(old *tableState) error {
	if old.rules == nil || len(t.rules.Tags) == len(old.rules.Tags) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument,
		"topic %q cannot be replaced: the new table lacks a tagged column, whose values its log would expose", t.name).
		WithHint("list all tagged columns (SHOW TAGS), or remove their tags")
}

func errReplaceTopicAs(t *tableState) error {
	return fault.Errorf(fault.Unsupported,
		"CREATE OR REPLACE TABLE … AS cannot replace topic %q, because the new table is filled from the topic's log",
		t.name).
		WithHint("list the columns instead of a query")
}

// directWriteAt returns the Commit.DirectWrite of a direct write. Only typed topics record it.
func (t *tableState) directWriteAt(now time.Time) time.Time {
	if !t.traits().DecodesRecords {
		return time.Time{}
	}
	return now
}

// inheritedLog returns the records of the topic that a new typed topic has just replaced, or nil.
func (s companionSync) inheritedLog(parent *tableState) *tableState {
	for _, id := range slices.Backward(parent.predecessors) { // a transaction may replace a table several times
		if _, existed := s.before.TableStore.tables.Get(id); !existed {
			continue
		}
		if d, ok := s.TableStore.dropped.Get(id); ok && d.traits().HasOffsets {
			return s.undrop(d)
		}
		return s.TableStore.companion(id, wire.KindTopicLog)
	}
	return nil
}
