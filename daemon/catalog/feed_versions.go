package catalog

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/internal/naming"
)

// The versions of a table with a change feed are unique under its name with any protocol; see former_tables.go. The
// offsets of its feed are too.

// formerFeed is the table name and the last version of a retired change feed. Its JSON is part of the disk format.
type formerFeed struct {
	Name    string  `json:"name"`
	Table   TableID `json:"table"`
	Version Version `json:"version"`
}

const maxFormerFeeds = 10_000

// retireFeed records the last version of a table that loses its name or its change feed.
func (ts *TableStore) retireFeed(t *tableState) {
	if t.options.Changes != "" {
		kept := base.LastN(ts.formerFeeds, maxFormerFeeds-1)
		ts.formerFeeds = append(slices.Clip(kept), formerFeed{t.name, t.id, t.newest.Version})
	}
}

// lastFormerVersion returns the highest version that a retired change feed has used under a table name, or 0. It
// ignores the table except.
func (ts *TableStore) lastFormerVersion(name string, except TableID) (last Version) {
	for _, f := range ts.formerFeeds {
		if f.Name == name && f.Table != except {
			last = max(last, f.Version)
		}
	}
	return last
}

// skipFormerOffsets returns the feed of source. If it has just taken its name from another feed, it continues beyond
// that one's offsets, as if its changes so far had expired: a Kafka consumer knows only a name and an offset, and must
// get an error instead of another table's changes.
func (s companionSync) skipFormerOffsets(source, feed *tableState) *tableState {
	holder := s.before.Namespace.TableID(source.name + naming.FeedSuffix)
	if holder == feed.id || !s.TableStore.wasLastOfAnother(source.name, source.id) {
		return feed
	}

	feed = new(*feed)
	reached, _ := source.positions.Get(feedPosition)
	next := max(feed.positionNumber(feedEnd)+1, s.time.UnixMicro())
	feed.setPositionNumber(s.State, feedSince, max(reached.Retain, feed.positionNumber(feedSince)))
	feed.setPositionNumber(s.State, feedStart, next)
	feed.setPositionNumber(s.State, feedEnd, next)
	return feed
}

// wasLastOfAnother reports whether the last retired change feed under a table name belonged to a table other than id.
func (ts *TableStore) wasLastOfAnother(name string, id TableID) bool {
	for _, f := range slices.Backward(ts.formerFeeds) {
		if f.Name == name {
			return f.Table != id
		}
	}
	return false
}

// lastReservedVersion returns the highest version that the readers of a feed may know, if t is an earlier state or a
// copy of their table.
func (t *tableState) lastReservedVersion() Version {
	reached, _ := t.positions.Get(feedPosition)
	return max(t.newest.Version, Version(reached.Retain)) + reservedVersions
}

// lastVersionBefore returns the version after which a table from a backup begins.
func lastVersionBefore(s *State, restored *tableState) Version {
	last := s.TableStore.lastVersionNamed(restored.name)
	if restored.options.Changes != "" {
		return max(last, restored.lastReservedVersion())
	}
	return last
}

// breakFeedHistory moves a table with a change feed beyond the versions of a lost catalog. The commit has no Skipped,
// so the feed finds a gap and restarts: its readers may have consumed the lost changes.
func (s *State) breakFeedHistory(t *tableState) {
	s.commitTo(new(*t), Commit{
		Version:   t.lastReservedVersion() + 1,
		Operation: "alter",
		Detail:    "skips versions for its change feed",
		SchemaID:  t.newest.Schema.ID,
	})
}
