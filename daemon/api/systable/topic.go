package systable

import "time"

// TopicPartition is a partition of a topic.
type TopicPartition struct {
	Topic, Leader         string
	Partition, Start, End int64
}

// ConsumerOffset is a consumer group's committed offset in a partition.
type ConsumerOffset struct {
	TopicPartition
	Group, User string
	Offset      int64
	Committed   time.Time
}

// Lag returns the number of offsets that the group has not consumed, without deleted records at the start of the partition.
func (c ConsumerOffset) Lag() int64 { return max(0, c.End-max(c.Offset, c.Start)) }

// Topics is the table system.topics.
var Topics = tableOf(
	text("topic", func(r TopicPartition) string { return r.Topic }),
	integer("partition", func(r TopicPartition) int64 { return r.Partition }),
	text("leader", func(r TopicPartition) string { return r.Leader }),
	integer("start_offset", func(r TopicPartition) int64 { return r.Start }),
	integer("end_offset", func(r TopicPartition) int64 { return r.End }),
)

// ConsumerOffsets is the table system.consumer_offsets.
var ConsumerOffsets = tableOf(
	text("group_id", func(r ConsumerOffset) string { return r.Group }),
	text("topic", func(r ConsumerOffset) string { return r.Topic }),
	integer("partition", func(r ConsumerOffset) int64 { return r.Partition }),
	integer("committed_offset", func(r ConsumerOffset) int64 { return r.Offset }),
	integer("end_offset", func(r ConsumerOffset) int64 { return r.End }),
	integer("lag", ConsumerOffset.Lag),
	instant("committed_at", func(r ConsumerOffset) time.Time { return r.Committed }),
	text("user_name", func(r ConsumerOffset) string { return r.User }),
)
