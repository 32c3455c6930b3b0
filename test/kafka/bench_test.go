package kafka

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// cpu returns the CPU time of a process, without the compiler threads of a JVM.
func (p *process) cpu() time.Duration {
	timeOf := func(stat string) (name string, _ time.Duration) {
		text, err := os.ReadFile(stat)
		if err != nil { // the thread has ended
			return "", 0
		}
		name, rest, _ := strings.Cut(string(text), ") ")
		fields := strings.Fields(rest)
		return name, time.Duration(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12]))) * 10 * time.Millisecond
	}
	_, total := timeOf(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	for _, stat := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))) {
		if name, d := timeOf(stat); strings.Contains(name, "Compiler") {
			total -= d
		}
	}
	return total
}

// events returns JSON objects of about 170 bytes.
func events(n int) (all [][]byte) {
	for i := range n {
		all = append(all, fmt.Appendf(nil, `{"id":%d,"at":"2026-12-29T10:%02d:%02d.%03dZ","user":"user-%d","country":%q,"page":"/products/%d","agent":"Mozilla/5.0 (X11; Linux x86_64)","amount":%d.%02d}`,
			1e9+i, i/60_000%60, i/1000%60, i%1000, rand.N(1_000_000), []string{"DE", "FR", "US", "JP"}[rand.N(4)], rand.N(10_000), rand.N(500), rand.N(100)))
	}
	return all
}

// durable makes Kafka flush each batch before its response, as Tarn does.
var durable = map[string]*string{"flush.messages": new("1")}

// eachBroker runs a benchmark once on Kafka and once on Tarn, in a new topic.
func eachBroker(b *testing.B, brokers map[string]*process, name string, run func(b *testing.B, p *process, topic string)) {
	for _, broker := range []string{"kafka", "tarn"} {
		b.Run(name+"/"+broker, func(b *testing.B) {
			createTopic(b, connect(b, brokers[broker].broker()), name, 1, durable)
			run(b, brokers[broker], name)
		})
	}
}

// BenchmarkProduce compares one node with one Kafka broker, for a minute each. Each client waits for its response.
func BenchmarkProduce(b *testing.B) {
	n := startNode(b)
	brokers := map[string]*process{"kafka": startKafka(b), "tarn": n.process}
	values := events(1 << 20)
	for _, shape := range [][2]int{{32, 100}, {4, 10_000}} {
		eachBroker(b, brokers, fmt.Sprintf("%dx%d", shape[0], shape[1]), func(b *testing.B, p *process, topic string) {
			before := p.cpu()
			records, bytes := produceFor(b, time.Minute, p.broker(), topic, shape[0], shape[1], values)
			b.ReportMetric(float64((p.cpu()-before).Microseconds())/records, "cpu-µs/record")
			b.ReportMetric(records/time.Minute.Seconds(), "records/s")
			if p == n.process {
				stored := must(strconv.ParseFloat(n.sql("SELECT bytes FROM system.tables WHERE name = '"+topic+"'"), 64))
				b.ReportMetric(100*stored/bytes, "stored-%")
			}
		})
	}
	eachBroker(b, brokers, "java", func(b *testing.B, p *process, topic string) {
		out := run(b, java(b, "org.apache.kafka.tools.ProducerPerformance", strings.Fields("--num-records 600000 --throughput -1 --record-size 167 --topic "+topic+" --bootstrap-server "+p.broker())...), "")
		b.ReportMetric(must(strconv.ParseFloat(regexp.MustCompile(`600000 records sent, ([\d.]+)`).FindStringSubmatch(out)[1], 64)), "records/s")
	})
}

// produceFor returns the number of records that some clients have produced in a time, and the size of their values.
func produceFor(b *testing.B, d time.Duration, broker, topic string, clients, batch int, values [][]byte) (records, bytes float64) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	ctx := patient(b)
	end := time.Now().Add(d)
	for range clients {
		c := connect(b, broker, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing(), kgo.MaxBufferedRecords(2*batch))
		wg.Go(func() {
			for time.Now().Before(end) {
				mu.Lock()
				next := values[int(records)%(len(values)-batch):][:batch]
				records += float64(batch)
				bytes += float64(len(slices.Concat(next...)))
				mu.Unlock()
				for _, value := range next {
					c.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { must(0, err) })
				}
				must(0, c.Flush(ctx))
			}
		})
	}
	wg.Wait()
	return records, bytes
}

// BenchmarkLatency measures the time from produce to consume on three nodes, for 20 seconds at each rate.
func BenchmarkLatency(b *testing.B) {
	nodes, token := startCluster(b, 3)
	values := events(1 << 16)
	for _, rate := range []int{5000, 20_000, 50_000} {
		b.Run(fmt.Sprint(rate, "-per-second"), func(b *testing.B) {
			topic := fmt.Sprint("t", rate)
			records := 20 * rate
			producer := connect(b, nodes[0].broker(), withToken(token), kgo.ProducerLinger(0))
			createTopic(b, producer, topic, 4, nil)
			consumer := connect(b, nodes[1].broker(), withToken(token), kgo.ConsumeTopics(topic))
			must(producer.ProduceSync(patient(b), &kgo.Record{Topic: topic}).First())
			poll(b, consumer, 1)
			go func() {
				began := time.Now()
				for i := range records {
					due := began.Add(time.Duration(i) * time.Second / time.Duration(rate))
					time.Sleep(time.Until(due))
					producer.Produce(b.Context(), &kgo.Record{Topic: topic, Value: values[i%len(values)], Timestamp: due}, nil)
				}
			}()
			var delays []time.Duration
			for ctx := patient(b); len(delays) < records && ctx.Err() == nil; {
				consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delays = append(delays, time.Since(r.Timestamp)) })
			}
			slices.Sort(delays)
			b.ReportMetric(float64(delays[records/2].Milliseconds()), "p50-ms")
			b.ReportMetric(float64(delays[records*99/100].Milliseconds()), "p99-ms")
		})
	}
}
