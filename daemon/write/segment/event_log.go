package segment

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// FullTopicSegment is the size in bytes from which a commit to a topic compresses its segment.
const FullTopicSegment = 12 << 20

// IsEventLog reports whether a table is a topic, or the chunks of a bucket, whose commits each append one segment. A
// primary key excludes that, because each upsert searches the unmerged segments.
func IsEventLog(t *catalog.Snapshot) bool {
	return t.Traits().IsEventLog && len(t.Options.PrimaryKey)+len(t.PartitionBy) == 0
}

// AsFresh returns a table with the options for the level 0 segment of a batch. That of an event log is not compressed,
// because that is half of the cost of a commit, and a merge soon replaces it, unless it is large.
func AsFresh(t *catalog.Snapshot, batch arrow.RecordBatch) *catalog.Snapshot {
	if !IsEventLog(t) || schema.BatchBytes(batch) >= FullTopicSegment {
		return t
	}
	return t.On(t.Options.Tier, format.ProfileFast.String())
}
