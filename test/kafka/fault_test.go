package kafka

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const faultPartitions = 4

// TestFaults kills and freezes the leader of a topic while a producer and a consumer group run. Record i of each partition has the
// value i, so its offset shows a lost, doubled or reordered record.
func TestFaults(t *testing.T) {
	t.Parallel()
	records := 1_000_000
	faults := 8
	if testing.Short() {
		records = 20_000
		faults = 1
	}
	nodes, token := startCluster(t, 3)
	options := []kgo.Opt{withToken(token), kgo.ProduceRequestTimeout(3 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.DialTimeout(2 * time.Second)}
	producer := connect(t, nodes[0].broker(), append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(2000), kgo.StopProducerOnDataLossDetected())...)
	createTopic(t, producer, "t", faultPartitions, nil)
	consumer := connect(t, nodes[0].broker(), append(options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.AutoCommitInterval(200*time.Millisecond), kgo.HeartbeatInterval(time.Second))...)
	consumed := make(chan error, 1)
	go func() { consumed <- consumeAll(patient(t), consumer, records) }()

	var acknowledged atomic.Int64
	began := time.Now()
	for round := range faults {
		first := round * records / faults
		end := (round + 1) * records / faults
		leader := leaderOf(nodes, "t")
		produced := make(chan struct{})
		go func() {
			defer close(produced)
			produceRange(t, producer, first, end, &acknowledged)
		}()
		until(t, "the first records", func() bool { return acknowledged.Load() > int64(first) })
		must(0, leader.cmd.Process.Signal([]syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP}[round%2]))
		<-produced
		t.Logf("%v: %d records are acknowledged", time.Since(began).Round(time.Second), end)
		if round%2 == 0 {
			leader.kill()
			leader.serve()
		} else {
			must(0, leader.cmd.Process.Signal(syscall.SIGCONT))
		}
		until(t, "all nodes", func() bool { return strings.Count(nodes[0].sql("SELECT state FROM system.nodes"), "up") == len(nodes) })
	}

	if err := <-consumed; err != nil {
		t.Error(err)
	}
	t.Logf("%v: all records are consumed", time.Since(began).Round(time.Second))
	each := records / faultPartitions
	want(t, "table", nodes[1].sql(`SELECT count(*), count(DISTINCT "offset"), max("offset") FROM t`), fmt.Sprintf("%d,%d,%d", records, each, each-1))
}

func leaderOf(nodes []*node, topic string) *node {
	name := nodes[0].sql("SELECT max(leader) FROM system.topics WHERE topic = '" + topic + "'")
	return nodes[slices.IndexFunc(nodes, func(n *node) bool { return name == "node-"+strings.ReplaceAll(n.ip, ".", "-") })]
}

// produceRange returns when all records are acknowledged. It produces the last record late, so that it needs a new leader.
func produceRange(t *testing.T, c *kgo.Client, first, end int, acknowledged *atomic.Int64) {
	ctx := patient(t)
	for i := first; i < end; i++ {
		if i == end-1 {
			time.Sleep(time.Second)
		}
		offset := int64(i / faultPartitions)
		c.Produce(ctx, &kgo.Record{Topic: "t", Partition: int32(i % faultPartitions), Value: fmt.Append(nil, offset)}, func(r *kgo.Record, err error) {
			acknowledged.Add(1)
			if (err != nil || r.Offset != offset) && !t.Failed() {
				t.Errorf("record %d has the offset %d and the error %v", offset, r.Offset, err)
			}
		})
	}
	if err := c.Flush(ctx); err != nil {
		t.Error(err)
	}
}

// consumeAll reads all records. After a change of the coordinator, the consumer may repeat the records since its last commit.
func consumeAll(ctx context.Context, c *kgo.Client, records int) error {
	var next [faultPartitions]int64
	for seen := 0; seen < records; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("the consumer is stuck at the offsets %v", next)
		}
		for _, r := range fetches.Records() {
			if r.Offset > next[r.Partition] || string(r.Value) != strconv.FormatInt(r.Offset, 10) {
				return fmt.Errorf("partition %d has %q at offset %d; the next offset is %d", r.Partition, r.Value, r.Offset, next[r.Partition])
			}
			if r.Offset == next[r.Partition] {
				next[r.Partition]++
				seen++
			}
		}
	}
	return nil
}
