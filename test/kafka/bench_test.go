package kafka

import (
	"cmp"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/twmb/franz-go/pkg/kgo"
)

// events returns JSON objects of about 170 bytes.
func events(n int) (all [][]byte) {
	for i := range n {
		all = append(all, fmt.Appendf(nil, `{"id":%d,"at":"2026-12-29T10:%02d:%02d.%03dZ","user":"user-%d",`+
			`"country":%q,"page":"/products/%d","agent":"Mozilla/5.0 (X11; Linux x86_64)","amount":%d.%02d}`,
			1e9+i, i/60_000%60, i/1000%60, i%1000, rand.N(1_000_000), []string{"DE", "FR", "US", "JP"}[rand.N(4)],
			rand.N(10_000), rand.N(500), rand.N(100)))
	}
	return all
}

// durable makes Kafka flush each batch before its response, as Tarn does.
var durable = map[string]*string{"flush.messages": new("1")}

// runTime returns how long each case runs: a minute, or TARN_BENCH_FOR.
func runTime() time.Duration {
	return kit.Must(time.ParseDuration(cmp.Or(os.Getenv("TARN_BENCH_FOR"), kit.Size("1s", "1m"))))
}

// profiled makes a node serve the profiles for profile.
func profiled(n *testproc.Node) []string {
	return []string{"--http", n.IP + ":7461", "--profiles", "on"}
}

// profile writes a node's CPU profile of the next runTime into the directory TARN_BENCH_PROFILES, if that is set.
func profile(b *testing.B, p *testproc.Process) (wait func()) {
	var wg sync.WaitGroup
	if dir := os.Getenv("TARN_BENCH_PROFILES"); dir != "" {
		wg.Go(func() {
			res := kit.Must(http.Get(fmt.Sprintf("http://%s:7461/debug/pprof/profile?seconds=%.0f",
				p.IP, runTime().Seconds())))
			defer res.Body.Close()
			kit.Must(0, os.WriteFile(
				filepath.Join(dir, strings.ReplaceAll(b.Name(), "/", "-")+".pprof"),
				kit.Must(io.ReadAll(res.Body)),
				0o600,
			))
		})
	}
	return wg.Wait
}

// finalCPU returns the CPU time of a process once it has finished its merges, and so uses less than 3 % of a core.
func finalCPU(p *testproc.Process) time.Duration {
	if testing.Short() {
		return p.CPU()
	}
	for {
		before := p.CPU()
		time.Sleep(3 * time.Second)
		if now := p.CPU(); now-before < 90*time.Millisecond {
			return now
		}
	}
}

const typedEvents = `(id BIGINT, "at" TIMESTAMPTZ, "user" VARCHAR, country VARCHAR, page VARCHAR, agent VARCHAR, ` +
	`amount DECIMAL(9,2)) WITH (topic = 'json')`

// BenchmarkProduce compares one node with one Kafka broker. Each client waits for its response.
func BenchmarkProduce(b *testing.B) {
	n := startNode(b)
	n.Kill()
	n.Start(profiled(n)...)
	brokers := map[string]*testproc.Process{"kafka": testproc.StartKafka(b), "tarn": n.Process}
	values := events(kit.Size(1<<15, 1<<20))
	for _, shape := range [][2]int{{32, 100}, {4, 10_000}} {
		kafka := kafkaMetrics{}
		for _, name := range []string{"kafka", "tarn", "json"} {
			b.Run(fmt.Sprintf("%dx%d/%s", shape[0], shape[1], name), func(b *testing.B) {
				p := cmp.Or(brokers[name], n.Process)
				topic := fmt.Sprint(name, shape[1])
				if name == "json" {
					n.Query("CREATE TABLE " + topic + " " + typedEvents)
				} else {
					createTopic(b, connect(b, p.Broker()), topic, 1, durable)
				}
				if name == "kafka" { // until its code is compiled
					produceFor(b, kit.Size(time.Second, 20*time.Second), p.Broker(), topic, shape[0], shape[1], values)
				} else {
					defer profile(b, p)()
				}

				before := p.CPU()
				records, bytes := produceFor(b, runTime(), p.Broker(), topic, shape[0], shape[1], values)
				micros := float64((finalCPU(p) - before).Microseconds()) / records
				kafka.report(b, name, micros, "cpu-µs/record")
				kafka.report(b, name, records/runTime().Seconds(), "records/s")
				if name != "kafka" {
					want(b, "rows", n.Query("SELECT count(*) FROM "+topic), fmt.Sprint(int(records)))
					b.ReportMetric(
						100*number(n.Query(
							"SELECT sum(bytes) FROM system.tables WHERE name IN ('"+topic+"', '"+topic+"$log')",
						))/bytes,
						"stored-%",
					)
				}
			})
		}
	}

	kafka := kafkaMetrics{}
	for _, name := range []string{"kafka", "tarn"} {
		b.Run("java/"+name, func(b *testing.B) {
			createTopic(b, connect(b, brokers[name].Broker()), "java", 1, durable)
			records := fmt.Sprint(10_000 * int(runTime().Seconds()))
			args := "--num-records " + records + " --throughput -1 --record-size 167 --topic java --bootstrap-server " +
				brokers[name].Broker()
			out := run(b, testproc.Java(b, "org.apache.kafka.tools.ProducerPerformance", strings.Fields(args)...), "")
			rate := number(regexp.MustCompile(records + ` records sent, ([\d.]+)`).FindStringSubmatch(out)[1])
			kafka.report(b, name, rate, "records/s")
		})
	}
}

func number(text string) float64 { return kit.Must(strconv.ParseFloat(text, 64)) }

// kafkaMetrics has Kafka's results by unit, for the cases of Tarn that follow.
type kafkaMetrics map[string]float64

// report stores a result of Kafka, or reports a result of Tarn together with Kafka's.
func (m kafkaMetrics) report(b *testing.B, broker string, value float64, unit string) {
	if broker == "kafka" {
		m[unit] = value
		return
	}
	b.ReportMetric(value, unit)
	b.ReportMetric(m[unit], "kafka:"+unit)
}

// produceFor returns the number of records that some clients have produced in a time, and the size of their values.
func produceFor(
	b *testing.B, d time.Duration, broker, topic string, clients, batch int, values [][]byte,
) (records, bytes float64) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	ctx := patient(b)
	end := time.Now().Add(d)
	for range clients {
		c := connect(
			b,
			broker,
			kgo.ProducerBatchCompression(kgo.NoCompression()),
			kgo.ManualFlushing(),
			kgo.MaxBufferedRecords(2*batch),
		)
		wg.Go(func() {
			for time.Now().Before(end) {
				mu.Lock()
				next := values[int(records)%(len(values)-batch):][:batch]
				records += float64(batch)
				for _, value := range next {
					bytes += float64(len(value))
				}
				mu.Unlock()
				for _, value := range next {
					c.Produce(
						ctx,
						&kgo.Record{Topic: topic, Value: value},
						func(_ *kgo.Record, err error) { kit.Must(0, err) },
					)
				}
				kit.Must(0, c.Flush(ctx))
			}
		})
	}
	wg.Wait()
	return records, bytes
}
