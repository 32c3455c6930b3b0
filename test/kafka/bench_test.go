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

// runTime returns how long each case runs: a minute, or TARN_BENCH_FOR.
func runTime() time.Duration {
	return must(time.ParseDuration(cmp.Or(os.Getenv("TARN_BENCH_FOR"), "1m")))
}

// profiled makes a node serve the profiles for process.profile.
func profiled(n *node) []string { return []string{"--http", n.ip + ":7461", "--profiles", "on"} }

// profile writes a node's CPU profile of the next runTime into the directory TARN_BENCH_PROFILES, if that is set.
func (p *process) profile(b *testing.B) (wait func()) {
	var wg sync.WaitGroup
	if dir := os.Getenv("TARN_BENCH_PROFILES"); dir != "" {
		wg.Go(func() {
			res := must(http.Get(fmt.Sprintf("http://%s:7461/debug/pprof/profile?seconds=%.0f", p.ip, runTime().Seconds())))
			defer res.Body.Close()
			writeFile(dir, strings.ReplaceAll(b.Name(), "/", "-")+".pprof", string(must(io.ReadAll(res.Body))))
		})
	}
	return wg.Wait
}

// finalCPU returns the CPU time of a process once it has finished its merges, and so uses less than 3 % of a core.
func (p *process) finalCPU() time.Duration {
	for {
		before := p.cpu()
		time.Sleep(3 * time.Second)
		if now := p.cpu(); now-before < 90*time.Millisecond {
			return now
		}
	}
}

const typedEvents = `(id BIGINT, "at" TIMESTAMPTZ, "user" VARCHAR, country VARCHAR, page VARCHAR, agent VARCHAR, amount DECIMAL(9,2)) WITH (topic = 'json')`

// BenchmarkProduce compares one node with one Kafka broker. Each client waits for its response. x-kafka is a ratio of CPU times, or of
// rates for the Java producer.
func BenchmarkProduce(b *testing.B) {
	n := startNode(b)
	n.kill()
	n.serve(profiled(n)...)
	brokers := map[string]*process{"kafka": startKafka(b), "tarn": n.process}
	values := events(1 << 20)
	for _, shape := range [][2]int{{32, 100}, {4, 10_000}} {
		kafka := 0.0
		for _, name := range []string{"kafka", "tarn", "json"} {
			b.Run(fmt.Sprintf("%dx%d/%s", shape[0], shape[1], name), func(b *testing.B) {
				p := cmp.Or(brokers[name], n.process)
				topic := fmt.Sprint(name, shape[1])
				if name == "json" {
					n.sql("CREATE TABLE " + topic + " " + typedEvents)
				} else {
					createTopic(b, connect(b, p.broker()), topic, 1, durable)
				}
				if name == "kafka" { // until its code is compiled
					produceFor(b, 20*time.Second, p.broker(), topic, shape[0], shape[1], values)
				} else {
					defer p.profile(b)()
				}

				before := p.cpu()
				records, bytes := produceFor(b, runTime(), p.broker(), topic, shape[0], shape[1], values)
				micros := float64((p.finalCPU() - before).Microseconds()) / records
				b.ReportMetric(micros, "cpu-µs/record")
				b.ReportMetric(records/runTime().Seconds(), "records/s")
				compare(b, name, &kafka, micros)
				if name != "kafka" {
					want(b, "rows", n.sql("SELECT count(*) FROM "+topic), fmt.Sprint(int(records)))
					b.ReportMetric(100*number(n.sql("SELECT sum(bytes) FROM system.tables WHERE name IN ('"+topic+"', '"+topic+"$log')"))/bytes, "stored-%")
				}
			})
		}
	}

	kafka := 0.0
	for _, name := range []string{"kafka", "tarn"} {
		b.Run("java/"+name, func(b *testing.B) {
			createTopic(b, connect(b, brokers[name].broker()), "java", 1, durable)
			records := fmt.Sprint(10_000 * int(runTime().Seconds()))
			args := "--num-records " + records + " --throughput -1 --record-size 167 --topic java --bootstrap-server " + brokers[name].broker()
			out := run(b, java(b, "org.apache.kafka.tools.ProducerPerformance", strings.Fields(args)...), "")
			rate := number(regexp.MustCompile(records + ` records sent, ([\d.]+)`).FindStringSubmatch(out)[1])
			b.ReportMetric(rate, "records/s")
			compare(b, name, &kafka, rate)
		})
	}
}

func number(text string) float64 { return must(strconv.ParseFloat(text, 64)) }

// compare stores Kafka's result, or reports the ratio to it.
func compare(b *testing.B, name string, kafka *float64, result float64) {
	if name == "kafka" {
		*kafka = result
	} else if *kafka > 0 {
		b.ReportMetric(result / *kafka, "x-kafka")
	}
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
				for _, value := range next {
					bytes += float64(len(value))
				}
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
