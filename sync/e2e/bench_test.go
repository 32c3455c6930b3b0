package e2e

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/pgserver"
)

// cpu returns the CPU time of processes, without the compiler threads of a JVM.
func cpu(processes ...*process) (total time.Duration) {
	timeOf := func(stat string) (name string, _ time.Duration) {
		text, err := os.ReadFile(stat)
		if err != nil { // the thread has ended
			return "", 0
		}
		name, rest, _ := strings.Cut(string(text), ") ")
		fields := strings.Fields(rest)
		return name, time.Duration(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12]))) * 10 * time.Millisecond
	}
	for _, p := range processes {
		_, all := timeOf(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
		total += all
		for _, stat := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))) {
			if name, d := timeOf(stat); strings.Contains(name, "Compiler") {
				total -= d
			}
		}
	}
	return total
}

// rows returns the number of rows of a replica, or -1.
func (p *pair) rows(table string) int64 {
	info, err := p.Table(p.t.Context(), "shop."+table, noVersion)
	if err != nil {
		return -1
	}
	return info.Rows
}

func (p *pair) awaitRows(table string, want int64) {
	for p.rows(table) < want && p.program.isRunning() {
		time.Sleep(20 * time.Millisecond)
	}
}

// BenchmarkLag measures the time from the start of each pgbench transaction until a reader of the lake sees it.
func BenchmarkLag(b *testing.B) {
	db := startPostgres(b)
	db.initPgbench(10)
	p := newPair(b, db, 1, "SELECT 1")
	p.follow()
	clients := newProcess(b)
	clients.start(db.pgbench("-n", "-c", "4", "-M", "prepared", "-R", "500", "-T", "60"))
	var seen []time.Time // for each transaction
	for total := -1; total < 0 || len(seen) < total; time.Sleep(10 * time.Millisecond) {
		rows := int(p.rows("pgbench_history"))
		seen = append(seen, slices.Repeat([]time.Time{time.Now()}, rows-len(seen))...)
		if total < 0 && !clients.isRunning() {
			total = must(strconv.Atoi(db.value("SELECT count(*) FROM pgbench_history")))
		}
	}

	var lags []time.Duration
	for i, row := range must(db.rows("SELECT (extract(epoch FROM mtime) * 1e6)::int8 FROM pgbench_history ORDER BY 1")) {
		lags = append(lags, seen[i].Sub(time.UnixMicro(must(strconv.ParseInt(row[0], 10, 64)))))
	}
	slices.Sort(lags)
	b.ReportMetric(float64(len(lags))/60, "tx/s")
	b.ReportMetric(lags[len(lags)/2].Seconds(), "p50-s")
	b.ReportMetric(lags[len(lags)*99/100].Seconds(), "p99-s")
}

// BenchmarkCatchUp lets tarn sync and Debezium read the same backlog of pgbench, one after the other. Debezium's time starts when its
// task does, and its CPU time includes Kafka's, as Tarn's includes the node's.
func BenchmarkCatchUp(b *testing.B) {
	const transactions = 200_000
	ip := loopback()
	db := startPostgres(b, "-h", ip)
	db.initPgbench(10)
	p := newPair(b, db, 1, "CREATE PUBLICATION debezium FOR ALL TABLES")
	p.follow()
	p.program.kill()
	p.exec("SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
	must(db.pgbench("-n", "-c", "4", "-M", "prepared", "-t", strconv.Itoa(transactions/4)).CombinedOutput())

	began, before := time.Now(), cpu(p.nodes[0].process)
	p.start()
	p.awaitRows("pgbench_history", transactions)
	took, used := time.Since(began), cpu(p.nodes[0].process, p.program)-before
	p.program.kill()
	p.nodes[0].kill()

	peerTook, peerUsed := catchUpWithDebezium(b, ip, transactions)
	b.ReportMetric(transactions/took.Seconds(), "tx/s")
	b.ReportMetric(transactions/peerTook.Seconds(), "debezium-tx/s")
	b.ReportMetric(took.Seconds()/peerTook.Seconds(), "time/debezium")
	b.ReportMetric(used.Seconds()/peerUsed.Seconds(), "cpu/debezium")
}

func java(b *testing.B, class string, args ...string) *exec.Cmd {
	if os.Getenv("TARN_KAFKA_JARS") == "" {
		b.Skip("TARN_KAFKA_JARS is not set; run make bench-sync")
	}
	return exec.Command("java", append([]string{"-Xmx2g", "-XX:+UseSerialGC", "-cp", os.Getenv("TARN_KAFKA_JARS") + "/*", class}, args...)...)
}

// catchUpWithDebezium uses large batches and JSON without schemas, which are Debezium's fastest settings without a registry.
func catchUpWithDebezium(b *testing.B, ip string, transactions int64) (took, used time.Duration) {
	dir := b.TempDir()
	properties := func(name, settings string) string {
		text := strings.NewReplacer(" ", "\n", "\t", "", "IP", ip, "DIR", dir).Replace(settings)
		must(0, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	server := properties("server.properties", `process.roles=broker,controller node.id=1 listeners=PLAINTEXT://IP:9092,CONTROLLER://IP:9093 log.dirs=DIR/data
		controller.listener.names=CONTROLLER controller.quorum.bootstrap.servers=IP:9093 offsets.topic.replication.factor=1`)
	worker := properties("worker.properties", `bootstrap.servers=IP:9092 listeners=http://IP:8083 plugin.discovery=service_load offset.storage.file.filename=DIR/offsets
		key.converter=org.apache.kafka.connect.json.JsonConverter value.converter=org.apache.kafka.connect.json.JsonConverter key.converter.schemas.enable=false
		value.converter.schemas.enable=false producer.batch.size=1000000 producer.linger.ms=50`)
	connector := properties("connector.properties", `name=shop connector.class=io.debezium.connector.postgresql.PostgresConnector plugin.name=pgoutput topic.prefix=shop
		database.hostname=IP database.user=ana database.dbname=postgres slot.name=debezium publication.name=debezium snapshot.mode=no_data
		max.batch.size=8192 max.queue.size=32768 poll.interval.ms=10`)
	must(java(b, "kafka.tools.StorageTool", "format", "--standalone", "-t", "q1Sh-9_ISia_zwGINzRvyQ", "-c", server).CombinedOutput())
	kafka, connect := newProcess(b), newProcess(b)
	kafka.start(java(b, "kafka.Kafka", server))
	kafka.await("Kafka Server started")
	connect.start(java(b, "org.apache.kafka.connect.cli.ConnectStandalone", worker, connector))
	connect.await("Starting streaming")

	began, before := time.Now(), cpu(kafka, connect)
	for recordsIn(filepath.Join(dir, "data", "shop.public.pgbench_history-0", "00000000000000000000.log")) < transactions && connect.isRunning() {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began), cpu(kafka, connect) - before
}

// recordsIn counts the records of a Kafka log segment by its batch headers.
func recordsIn(segment string) (records int64) {
	f, err := os.Open(segment)
	if err != nil {
		return 0
	}
	defer f.Close()
	var header [61]byte
	for at := int64(0); ; at += 12 + int64(binary.BigEndian.Uint32(header[8:])) {
		if _, err := f.ReadAt(header[:], at); err != nil {
			return records
		}
		records += int64(binary.BigEndian.Uint32(header[57:]))
	}
}

// BenchmarkFirstCopy compares the first copy with COPY piped into tarn ingest, for a table with the same primary key, and without a key.
func BenchmarkFirstCopy(b *testing.B) {
	db := startPostgres(b)
	db.initPgbench(50)
	p := newPair(b, db, 1, "DROP TABLE pgbench_history, pgbench_tellers, pgbench_branches")
	timeOfCopy := func(table, key string) time.Duration {
		p.run("query", "CREATE TABLE "+table+" (aid INTEGER "+key+", bid INTEGER, abalance INTEGER, filler VARCHAR)")
		pipe := p.command()
		pipe.Path, pipe.Args = "/bin/sh", []string{"sh", "-c", `"$0" "$1" -c 'COPY pgbench_accounts TO STDOUT (FORMAT csv, HEADER)' | "$2" ingest "$3" - --format csv`,
			must(pgserver.Program("psql")), db.ConnString(), os.Getenv("TARN_BIN"), table}
		began := time.Now()
		if out, err := pipe.CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		defer p.run("table", "drop", table, "--yes")
		return time.Since(began)
	}
	keyed, plain := timeOfCopy("keyed", "PRIMARY KEY"), timeOfCopy("plain", "")
	began := time.Now()
	p.follow()
	took := time.Since(began)
	b.ReportMetric(float64(p.rows("pgbench_accounts"))/took.Seconds(), "rows/s")
	b.ReportMetric(took.Seconds()/keyed.Seconds(), "time/copy")
	b.ReportMetric(took.Seconds()/plain.Seconds(), "time/copy-without-key")
}

// BenchmarkLargeTransaction reports the peak resident memory of tarn-sync and of the node.
func BenchmarkLargeTransaction(b *testing.B) {
	const rows = 10_000_000
	p := newPair(b, startPostgres(b), 1, "CREATE TABLE t (id bigint PRIMARY KEY, n int, note text)")
	p.follow()
	p.exec(fmt.Sprintf("INSERT INTO t SELECT i, i %% 1000, md5(i::text) FROM generate_series(1, %d) i", rows))
	began := time.Now()
	p.awaitRows("t", rows)
	b.ReportMetric(rows/time.Since(began).Seconds(), "rows/s")
	for name, process := range map[string]*process{"sync-MiB": p.program, "node-MiB": p.nodes[0].process} {
		status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", process.cmd.Process.Pid)))
		b.ReportMetric(must(strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64))/1024, name)
	}
}
