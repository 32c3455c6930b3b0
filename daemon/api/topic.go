package api

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/daemon/api/systable"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/topic"
	"github.com/tarnlake/tarn/expr"
)

// Rows runs a query for another port than Flight, with the rights and the quota of the caller in the context.
func (s *Server) Rows(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return s.service.queries.rows(ctx, q)
}

// Do runs an action for another port than Flight. Its handler must check the caller's grants; see wire.Declaration.ByGrants.
func (s *Server) Do(ctx context.Context, action string, request any) error {
	body, err := json.Marshal(request)
	if err == nil {
		_, err = s.service.handlers[action](ctx, body)
	}
	return err
}

// topics lists the topics that a caller may read, for system tables and metrics.
type topics struct{ catalog *replica.Catalog }

func partitionOf(t *topic.Topic, p int32) systable.TopicPartition {
	return systable.TopicPartition{Topic: t.Table.Name, Partition: int64(p), Start: t.Start(p), End: t.End(p)}
}

func (s topics) partitions(ctx context.Context) (all []systable.TopicPartition, _ error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range topic.All(ctx, view, access.Read) {
		leader := cmp.Or(t.Leader(), &catalog.Node{})
		for p := range t.Partitions {
			all = append(all, partitionOf(t, p))
			all[len(all)-1].Leader = leader.Name
		}
	}
	return all, nil
}

func (s topics) offsets(ctx context.Context) ([]systable.ConsumerOffset, error) {
	view, err := s.catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	return offsetsIn(ctx, view), nil
}

func offsetsIn(ctx context.Context, view *catalog.State) (all []systable.ConsumerOffset) {
	for _, t := range topic.All(ctx, view, access.Read) {
		for _, o := range t.Offsets("") {
			all = append(all, systable.ConsumerOffset{TopicPartition: partitionOf(t, o.Partition), Group: o.Group, User: o.User, Offset: o.Offset, Committed: o.Committed})
		}
	}
	return all
}

// maxLag returns a gauge without labels, because metrics are readable without a login and names of topics are not.
func (s topics) maxLag() prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "tarn_kafka_max_consumer_lag", Help: "The largest lag of a consumer group in a partition, in offsets."}
	return prometheus.NewGaugeFunc(opts, func() float64 {
		lag := int64(0)
		for _, o := range offsetsIn(context.Background(), s.catalog.View()) {
			lag = max(lag, o.Lag())
		}
		return float64(lag)
	})
}
