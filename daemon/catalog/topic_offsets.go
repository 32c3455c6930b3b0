package catalog

import (
	"strings"

	"github.com/tarnlake/tarn/api/wire"
)

// Positions of a topic's log. Package topic has the others.
const (
	// TopicEndPrefix, with a partition's number, is the offset after the partition's last record.
	TopicEndPrefix = "end/"

	// TopicFloor is the lowest offset for a new record in any partition. See docs/internals/streams.md.
	TopicFloor = "floor"
)

// mayHaveLostTopics reports whether consumers may know the offsets of topics and change feeds that were created after
// the backup or checkpoint from which the catalog stems. Their names are unknown, so all new topics skip offsets.
func (s *State) mayHaveLostTopics() bool { return s.isSuccessor || s.recovery.Number > 0 }

// skipOffsets raises the floor of t, an unpublished copy of an earlier state of a topic, above the offsets that the
// topic has assigned since. The floor is the time in microseconds, because a fixed distance would give the same offsets
// to two restores of one backup. A change feed restarts by itself.
func (t *tableState) skipOffsets(s *State) {
	if !t.traits().HasOffsets || t.kind == wire.KindFeed {
		return
	}
	highest := t.positionNumber(TopicFloor)
	for name := range t.positions.From(TopicEndPrefix) {
		if strings.HasPrefix(name, TopicEndPrefix) {
			highest = max(highest, t.positionNumber(name))
		}
	}

	floor := s.time.UnixMicro()
	if floor <= highest { // one of the clocks was wrong
		floor = highest + reservedSequences
	}
	t.setPositionNumber(s, TopicFloor, floor)
}

// IsUnusedTopic reports whether a name belongs to a raw topic that has had no commit since its creation.
func IsUnusedTopic(s *State, name string) bool {
	t, exists := s.findTable(name)
	return exists && t.kind == wire.KindTopic && t.LastCommit().Operation == "create" && !t.hasRows()
}
