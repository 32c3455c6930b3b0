package kafka

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/netns"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kgo"
)

const faultPartitions = 4

// faultTopic is a kind of topic t for TestFaults.
type faultTopic struct {
	name, create string
	// a column with the partition, a column with the offset, and their table: the log, and the rows of a typed topic
	tables [][3]string
}

var faultTopics = []faultTopic{
	{"raw", "CREATE TABLE t WITH (topic = 'raw', topic_partitions = 4)", [][3]string{{"partition", `"offset"`, "t"}}},
	{"json", "CREATE TABLE t (p INTEGER, n BIGINT) WITH (topic = 'json', topic_partitions = 4, changes = '1 day')",
		[][3]string{{"partition", `"offset"`, "t$log"}, {"p", "n", "t"}, {"p", "n", "t$changes SINCE VERSION 1"}}},
}

// valueAt returns the value of a record. It has its expected offset, which so shows a lost, doubled or reordered
// record.
func valueAt(partition int32, offset int64) []byte {
	return fmt.Appendf(nil, `{"p":%d,"n":%d}`, partition, offset)
}

// TestFaults kills, freezes and cuts off the leader of a topic while a producer and a consumer group run.
func TestFaults(t *testing.T) {
	t.Parallel()
	topics := faultTopics
	if testing.Short() {
		topics = topics[1:] // a typed topic also has a log
	}
	for _, topic := range topics {
		t.Run(topic.name, func(t *testing.T) { newFaultTest(t).run(topic) })
	}
}

type faultTest struct {
	*testing.T
	network *netns.Network // nil: there are no network partitions
	nodes   []*testproc.Node
	options []kgo.Opt

	faults       []func(*testproc.Node) (heal func())
	records      int
	healTime     time.Duration // over which records are spread while a node returns, and leads again
	producer     *kgo.Client
	acknowledged atomic.Int64
}

func newFaultTest(t *testing.T) *faultTest {
	f := &faultTest{T: t, records: 4000}
	f.faults = append(f.faults, f.kill)
	if !testing.Short() {
		f.records = 1_000_000
		f.healTime = 10 * time.Second
		f.faults = append(f.faults, f.freeze)
		if netns.Available() {
			f.network = netns.New(t, "tn"+strconv.FormatInt(int64(os.Getpid()), 36))
			f.faults = append(f.faults, f.cutOffFromNodes, f.cutOffFromAll)
		} else {
			t.Log("network partitions need root")
		}
		f.faults = slices.Repeat(f.faults, 2)
	}

	flags, secure := withTLS(t)
	nodes, token := startCluster(t, f.network, 3, flags...)
	f.nodes = nodes
	f.options = []kgo.Opt{
		secure, withToken(token), kgo.ProduceRequestTimeout(3 * time.Second),
		kgo.RequestTimeoutOverhead(2 * time.Second), kgo.DialTimeout(2 * time.Second),
	}
	return f
}

func (f *faultTest) kill(n *testproc.Node) func() {
	n.Kill()
	return func() { n.Restart() }
}

func (f *faultTest) freeze(n *testproc.Node) func() {
	n.Signal(syscall.SIGSTOP)
	return func() { n.Signal(syscall.SIGCONT) }
}

// cutOffFromNodes leaves the node reachable for clients.
func (f *faultTest) cutOffFromNodes(n *testproc.Node) func() {
	i := slices.Index(f.nodes, n)
	f.network.Split([]int{i}, []int{(i + 1) % 3, (i + 2) % 3})
	return f.network.Heal
}

func (f *faultTest) cutOffFromAll(n *testproc.Node) func() {
	i := slices.Index(f.nodes, n)
	f.network.Isolate(i)
	return func() { f.network.Rejoin(i) }
}

func (f *faultTest) connect(options ...kgo.Opt) *kgo.Client {
	return connect(f, f.nodes[0].Broker(), append(options, f.options...)...)
}

func (f *faultTest) run(topic faultTopic) {
	f.nodes[0].Query(topic.create)
	f.producer = f.connect(
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(8000),
		kgo.StopProducerOnDataLossDetected(),
	)
	consumer := f.connect(
		kgo.ConsumerGroup("g"),
		kgo.ConsumeTopics("t"),
		kgo.AutoCommitInterval(200*time.Millisecond),
		kgo.HeartbeatInterval(time.Second),
		kgo.FetchMaxWait(time.Second),
	)
	consumed := make(chan error, 1)
	go func() { consumed <- consumeAll(patient(f), consumer, f.records) }()

	for round, inflict := range f.faults {
		f.survive(inflict, (round+1)*f.records/len(f.faults))
	}
	if err := <-consumed; err != nil {
		f.Error(err)
	}

	wanted := ""
	for p := range faultPartitions {
		wanted += fmt.Sprintf("%d,%d,%[2]d,%d\n", p, f.records/faultPartitions, f.records/faultPartitions-1)
	}
	for _, names := range topic.tables {
		query := fmt.Sprintf(
			"SELECT %[1]s, count(*), count(DISTINCT %[2]s), max(%[2]s) FROM %[3]s GROUP BY %[1]s ORDER BY %[1]s",
			names[0], names[1], names[2])
		want(f, query, f.nodes[1].Query(query), strings.TrimSpace(wanted))
	}
}

// survive produces the records up to end. The leader fails during the first half, and returns during the second half.
func (f *faultTest) survive(inflict func(*testproc.Node) func(), end int) {
	first := int(f.acknowledged.Load())
	middle := (first + end) / 2
	leader := leaderOf(f.nodes[0], f.nodes, "t")
	var producing sync.WaitGroup
	producing.Go(func() { f.produce(first, middle, 2*time.Second) })
	kit.Await(f, "the first records", func() bool { return f.acknowledged.Load() > int64(first) })
	began := time.Now()
	heal := inflict(leader)
	producing.Wait()
	f.Logf("%d records are acknowledged, %v after the fault", middle, time.Since(began).Round(time.Second))

	producing.Go(func() { f.produce(middle, end, f.healTime) })
	heal()
	producing.Wait()
	other := f.nodes[(slices.Index(f.nodes, leader)+1)%3]
	kit.Await(f, "the leader to return", func() bool {
		return end == f.records || leaderOf(other, f.nodes, "t") == leader
	})
}

// leaderOf asks a node for the leader of a topic.
func leaderOf(asked *testproc.Node, nodes []*testproc.Node, topic string) *testproc.Node {
	name := asked.Query("SELECT max(leader) FROM system.topics WHERE topic = '" + topic + "'")
	return nodes[slices.IndexFunc(nodes, func(n *testproc.Node) bool { return name == n.Name })]
}

// produce spreads records over a time, and returns when they are acknowledged.
func (f *faultTest) produce(first, end int, over time.Duration) {
	ctx := patient(f)
	began := time.Now()
	for i := first; i < end; i++ {
		time.Sleep(time.Until(began.Add(over * time.Duration(i-first) / time.Duration(end-first))))
		partition := int32(i % faultPartitions)
		offset := int64(i / faultPartitions)
		f.producer.Produce(ctx, &kgo.Record{Topic: "t", Partition: partition, Value: valueAt(partition, offset)},
			func(r *kgo.Record, err error) {
				f.acknowledged.Add(1)
				if (err != nil || r.Offset != offset) && !f.Failed() {
					f.Errorf("record %d has the offset %d and the error %v", offset, r.Offset, err)
				}
			})
	}
	if err := f.producer.Flush(ctx); err != nil {
		f.Error(err)
	}
}

// consumeAll reads all records. After a change of the coordinator, the consumer may repeat the records since its last
// commit.
func consumeAll(ctx context.Context, c *kgo.Client, records int) error {
	var next [faultPartitions]int64
	for seen := 0; seen < records; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("the consumer is stuck at the offsets %v", next)
		}
		for _, r := range fetches.Records() {
			if r.Offset > next[r.Partition] || !bytes.Equal(r.Value, valueAt(r.Partition, r.Offset)) {
				return fmt.Errorf("partition %d has %q at offset %d; the next offset is %d",
					r.Partition, r.Value, r.Offset, next[r.Partition])
			}
			if r.Offset == next[r.Partition] {
				next[r.Partition]++
				seen++
			}
		}
	}
	return nil
}
