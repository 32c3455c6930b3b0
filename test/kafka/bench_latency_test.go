package kafka

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kgo"
)

// delays collects latencies. It is safe for concurrent use.
type delays struct {
	mu  sync.Mutex
	all []time.Duration
}

func (d *delays) addSince(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, time.Since(t))
}

// report reports the median and the 99th percentile, and returns that percentile.
func (d *delays) report(b *testing.B, name string) time.Duration {
	slices.Sort(d.all)
	p99 := d.all[len(d.all)*99/100]
	b.ReportMetric(float64(d.all[len(d.all)/2].Milliseconds()), name+"-p50-ms")
	b.ReportMetric(float64(p99.Milliseconds()), name+"-p99-ms")
	return p99
}

// atRate calls send at a constant rate. A late call keeps its due time, so that a stall counts for all records that it
// delays.
func atRate(perSecond, calls int, send func(i int, due time.Time)) {
	began := time.Now()
	for i := range calls {
		due := began.Add(time.Duration(i) * time.Second / time.Duration(perSecond))
		time.Sleep(time.Until(due))
		send(i, due)
	}
}

const (
	latencyTarget = 100 * time.Millisecond
	javaLinger    = 5 * time.Millisecond // the default of the Java producer
)

// BenchmarkLatency doubles the rate on three nodes until the 99th percentile misses latencyTarget. Each rate runs for a
// third of runTime.
func BenchmarkLatency(b *testing.B) {
	nodes, token := startCluster(b, nil, 3)
	holds := true
	for rate := 5000; holds; rate *= 2 {
		holds = false
		b.Run(fmt.Sprint(rate, "-per-second"), func(b *testing.B) {
			holds = measureLatency(b, nodes, token, rate) < latencyTarget
		})
		if testing.Short() {
			return
		}
		if holds {
			b.Logf("p99 is under %v at %d records a second", latencyTarget, rate)
		}
	}
}

// measureLatency measures the time from produce to a consumer. For 20 records a second it also measures the time until
// a query on another node than the leader has returned the record. It returns the higher 99th percentile.
func measureLatency(b *testing.B, nodes []*testproc.Node, token string, rate int) time.Duration {
	ctx := patient(b)
	topic := fmt.Sprint("t", rate)
	producer := connect(
		b, nodes[0].Broker(), withToken(token), kgo.ProducerLinger(javaLinger), kgo.MaxBufferedRecords(rate),
	)
	createTopic(b, producer, topic, 4, nil)
	consumer := connect(b, nodes[1].Broker(), withToken(token), kgo.ConsumeTopics(topic))
	kit.Must(producer.ProduceSync(ctx, &kgo.Record{Topic: topic}).First())
	poll(b, consumer, 1)
	other := nodes[(slices.Index(nodes, leaderOf(nodes[0], nodes, topic))+1)%len(nodes)]
	reader := kit.Must(rpc.Dial(ctx, other.IP+":7460", rpc.WithCertificate(kit.Must(os.ReadFile(other.Cert)))))
	defer reader.Close()

	var consumed, queried delays
	var wg sync.WaitGroup
	query := func(r *kgo.Record, err error) {
		kit.Must(0, err)
		wg.Go(func() {
			rows := int64(0)
			for batch, err := range kit.Must(reader.SQL(ctx,
				"SELECT value FROM "+topic+` WHERE partition = $1 AND "offset" = $2`, r.Partition, r.Offset)).
				Batches() {
				rows += kit.Must(batch, err).NumRows()
			}
			queried.addSince(r.Timestamp)
			want(b, "rows", rows, 1)
		})
	}
	values := events(1 << 16)
	records := rate * int(runTime().Seconds()) / 3
	wg.Go(func() {
		atRate(rate, records, func(i int, due time.Time) {
			var acknowledged func(*kgo.Record, error)
			if i%(rate/20) == 0 {
				acknowledged = query
			}
			producer.Produce(ctx, &kgo.Record{Topic: topic, Value: values[i%len(values)], Timestamp: due}, acknowledged)
		})
		kit.Must(0, producer.Flush(ctx))
	})
	for len(consumed.all) < records && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { consumed.addSince(r.Timestamp) })
	}
	wg.Wait()
	return max(consumed.report(b, "consumer"), queried.report(b, "sql"))
}

// countFileCalls returns a function that reports how many files a process has created and flushed in a second. Without
// root, it reports nothing.
func countFileCalls(b *testing.B, pid int) (report func()) {
	calls, err := testproc.CountFileCalls(pid)
	if err != nil {
		b.Log("files and flushes are not counted:", err)
		return func() {}
	}
	b.Cleanup(calls.Close)

	began := time.Now()
	return func() {
		seconds := time.Since(began).Seconds()
		b.ReportMetric(float64(kit.Must(calls.Creates()))/seconds, "files-per-s")
		b.ReportMetric(float64(kit.Must(calls.Flushes()))/seconds, "flushes-per-s")
	}
}

// BenchmarkManyTopics produces 10 records a second to each of 200 topics, and consumes them, on a node with little
// memory.
func BenchmarkManyTopics(b *testing.B) {
	topics := kit.Size(10, 200)
	const limitMiB = 512
	n := testproc.NewNode(b, "--memory-limit", fmt.Sprint(limitMiB, "MiB"))
	addKafkaPort(n)
	n.Start(profiled(n)...)
	ctx := patient(b)
	producer := connect(b, n.Broker())
	var names []string
	for i := range topics {
		names = append(names, fmt.Sprint("t", i))
		createTopic(b, producer, names[i], 1, nil)
	}
	consumer := connect(b, n.Broker(), kgo.ConsumeTopics(names...))

	defer profile(b, n.Process)()
	values := events(1 << 16)
	reportFileCalls := countFileCalls(b, n.PID())
	before := n.CPU()
	records := 10 * topics * int(runTime().Seconds())
	go atRate(10*topics, records, func(i int, due time.Time) {
		producer.Produce(ctx, &kgo.Record{Topic: names[i%topics], Value: values[i%len(values)], Timestamp: due}, nil)
	})
	var consumed delays
	for len(consumed.all) < records && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { consumed.addSince(r.Timestamp) })
	}
	consumed.report(b, "consumer")
	b.ReportMetric(float64((n.CPU()-before).Microseconds())/float64(records), "cpu-µs/record")
	reportFileCalls()

	peakMiB := n.PeakMiB()
	b.ReportMetric(peakMiB, "peak-MiB")
	if peakMiB > limitMiB {
		b.Errorf("the node had %.0f MiB, with a limit of %d MiB", peakMiB, limitMiB)
	}
}
