package system

import (
	"cmp"
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/service/feed/webhook"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/service/topic"
)

func partitionOf(t *topic.Topic, p int32) systable.TopicPartition {
	format := t.Source.Options.Topic.Format
	if t.Feed != nil {
		format = "changes"
	}
	return systable.TopicPartition{
		Topic:     t.Name,
		Format:    format,
		Partition: int64(p),
		Start:     t.Start(p),
		End:       t.End(p),
		Unapplied: t.Unapplied(p),
	}
}

// topicPartitions lists the partitions of the topics that the caller may read.
func (s *Service) topicPartitions(ctx context.Context) (all []systable.TopicPartition, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range topic.All(ctx, view, access.Read) {
		rejected, err := s.topics.Rejected(ctx, t)
		if err != nil {
			return nil, err
		}
		leader := cmp.Or(t.Leader(), &topology.Node{})
		for p := range t.Partitions {
			row := partitionOf(t, p)
			row.Leader = leader.Name
			row.Rejected = rejected[p]
			all = append(all, row)
		}
	}
	return all, nil
}

func (s *Service) offsets(ctx context.Context) ([]systable.ConsumerOffset, error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return offsetsIn(ctx, view), nil
}

func offsetsIn(ctx context.Context, view *catalog.State) (all []systable.ConsumerOffset) {
	for _, t := range topic.All(ctx, view, access.Read) {
		for _, o := range t.Offsets("") {
			all = append(all, systable.ConsumerOffset{
				TopicPartition: partitionOf(t, o.Partition),
				Group:          o.Group,
				User:           o.User,
				Offset:         o.Offset,
				Lag:            t.Lag(o.Partition, o.Offset),
				Committed:      o.Committed,
			})
		}
	}
	return all
}

// changeFeeds lists the feeds that the caller may read.
func (s *Service) changeFeeds(ctx context.Context) (all []*catalog.Feed, _ error) {
	view, err := s.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range topic.All(ctx, view, access.Read) {
		if t.Feed != nil {
			all = append(all, t.Feed)
		}
	}
	return all, nil
}

// gauges returns metrics without labels, because metrics are readable without a login and names of tables are not.
func (s *Service) gauges() []prometheus.Collector {
	ctx := auth.AsNode(context.Background())
	gauge := func(name, help string, value func(*catalog.State) int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return float64(value(s.engine.Catalog.View()))
		})
	}
	return []prometheus.Collector{
		gauge("tarn_kafka_max_consumer_lag", "The largest lag of a consumer group in a partition, in offsets.",
			func(view *catalog.State) (lag int64) {
				for _, o := range offsetsIn(ctx, view) {
					lag = max(lag, o.Lag)
				}
				return lag
			}),
		gauge("tarn_kafka_rejected_records", "Rejected records of typed topics that were neither replayed nor deleted.",
			func(view *catalog.State) (n int64) {
				for _, t := range topic.All(ctx, view, access.Describe) {
					if rejects := t.Rejects(); rejects != nil {
						n += rejects.Commit.TotalRows
					}
				}
				return n
			}),
		gauge("tarn_feed_max_lag_versions", "The largest number of table versions that a change feed has not reached.",
			func(view *catalog.State) (lag int64) {
				for _, t := range topic.All(ctx, view, access.Describe) {
					if t.Feed != nil && !t.Feed.IsBroken {
						lag = max(lag, int64(t.Source.Version-t.Feed.Reached))
					}
				}
				return lag
			}),
		gauge("tarn_webhook_max_lag", "The largest number of changes that a webhook has not delivered.",
			func(view *catalog.State) (lag int64) {
				for _, w := range webhook.Describe(view) {
					lag = max(lag, w.Lag)
				}
				return lag
			}),
	}
}
