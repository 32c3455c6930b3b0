package e2e

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/pgserver"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// rows returns the number of rows of a replica, while tarn sync is running.
func (p *pair) rows(table string) int64 {
	if !p.program.IsRunning() {
		p.t.Fatal("tarn sync has ended")
	}
	return kit.Must(p.Table(p.t.Context(), "shop."+table, noVersion)).Rows
}

func (p *pair) awaitRows(table string, want int64) {
	for p.rows(table) < want {
		time.Sleep(20 * time.Millisecond)
	}
}

// BenchmarkLag measures the time from the start of each pgbench transaction until a reader of the lake sees it.
func BenchmarkLag(b *testing.B) {
	db := startPostgres(b)
	db.initPgbench(kit.Size(1, 10))
	p := newPair(b, db, 1, "SELECT 1")
	p.follow()
	syscall.Sync() // this PostgreSQL never flushes, so the node's next flushes would wait for the pages of pgbench -i
	seconds := kit.Size(2, 60)
	clients := testproc.New(b)
	clients.Start(db.pgbench("-n", "-c", "4", "-M", "prepared", "-R", "500", "-T", strconv.Itoa(seconds)))
	var seen []time.Time // for each transaction
	for total := -1; total < 0 || len(seen) < total; time.Sleep(10 * time.Millisecond) {
		rows := int(p.rows("pgbench_history"))
		seen = append(seen, slices.Repeat([]time.Time{time.Now()}, rows-len(seen))...)
		if total < 0 && !clients.IsRunning() {
			total = kit.Must(strconv.Atoi(db.value("SELECT count(*) FROM pgbench_history")))
		}
	}

	var lags []time.Duration
	for i, row := range kit.Must(db.rows(
		"SELECT (extract(epoch FROM mtime) * 1e6)::int8 FROM pgbench_history ORDER BY 1",
	)) {
		lags = append(lags, seen[i].Sub(time.UnixMicro(kit.Must(strconv.ParseInt(row[0], 10, 64)))))
	}
	slices.Sort(lags)
	b.ReportMetric(float64(len(lags))/float64(seconds), "transactions/s")
	b.ReportMetric(lags[len(lags)/2].Seconds(), "p50-s")
	b.ReportMetric(lags[len(lags)*99/100].Seconds(), "p99-s")
	b.ReportMetric(lags[len(lags)-1].Seconds(), "max-s")
}

// BenchmarkCatchUp lets tarn sync and Debezium read the same backlog of pgbench, one after the other. Debezium's time
// starts when its task does, and its CPU time includes Kafka's, as Tarn's includes the node's.
func BenchmarkCatchUp(b *testing.B) {
	transactions := kit.Size[int64](1000, 200_000)
	ip := kit.Loopback()
	db := startPostgres(b, "-h", ip)
	db.initPgbench(kit.Size(1, 10))
	p := newPair(b, db, 1, "CREATE PUBLICATION debezium FOR ALL TABLES")
	p.follow()
	p.program.Kill()
	p.exec("SELECT pg_create_logical_replication_slot('debezium', 'pgoutput')")
	kit.Must(db.pgbench("-n", "-c", "4", "-M", "prepared", "-t", fmt.Sprint(transactions/4)).CombinedOutput())

	began := time.Now()
	before := p.nodes[0].CPU()
	p.start()
	p.awaitRows("pgbench_history", transactions)
	took := time.Since(began)
	used := p.nodes[0].CPU() + p.program.CPU() - before
	p.program.Kill()
	p.nodes[0].Kill()

	peerTook, peerUsed := catchUpWithDebezium(b, ip, transactions)
	b.ReportMetric(took.Seconds(), "s")
	b.ReportMetric(used.Seconds(), "cpu-s")
	b.ReportMetric(peerTook.Seconds(), "debezium:s")
	b.ReportMetric(peerUsed.Seconds(), "debezium:cpu-s")
}

// catchUpWithDebezium uses large batches and JSON without schemas, which are Debezium's fastest settings without a
// registry.
func catchUpWithDebezium(b *testing.B, ip string, transactions int64) (took, used time.Duration) {
	kafka := testproc.StartKafka(b)
	connect := testproc.New(b)
	properties := func(name, settings string) string {
		return connect.WriteFile(
			name,
			strings.NewReplacer(" ", "\n", "\t", "", "IP", ip, "DIR", connect.TempDir, "BROKER", kafka.Broker()).
				Replace(settings),
		)
	}
	worker := properties("worker.properties", `
		bootstrap.servers=BROKER listeners=http://IP:8083 plugin.discovery=service_load
		offset.storage.file.filename=DIR/offsets key.converter=org.apache.kafka.connect.json.JsonConverter
		value.converter=org.apache.kafka.connect.json.JsonConverter key.converter.schemas.enable=false
		value.converter.schemas.enable=false producer.batch.size=1000000 producer.linger.ms=50`)
	connector := properties("connector.properties", `
		name=shop connector.class=io.debezium.connector.postgresql.PostgresConnector plugin.name=pgoutput
		topic.prefix=shop database.hostname=IP database.user=ana database.dbname=postgres slot.name=debezium
		publication.name=debezium snapshot.mode=no_data max.batch.size=8192 max.queue.size=32768
		poll.interval.ms=10`)
	connect.Start(testproc.Java(b, "org.apache.kafka.connect.cli.ConnectStandalone", worker, connector))
	connect.Await("Starting streaming")

	began := time.Now()
	before := kafka.CPU() + connect.CPU()
	for recordsIn(filepath.Join(kafka.TempDir, "data", "shop.public.pgbench_history-0",
		"00000000000000000000.log")) < transactions {
		if !connect.IsRunning() {
			b.Fatal("Debezium has ended")
		}
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began), kafka.CPU() + connect.CPU() - before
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

// BenchmarkFirstCopy compares the first copy with COPY piped into tarn ingest, for a table with the same primary key,
// and without a key.
func BenchmarkFirstCopy(b *testing.B) {
	db := startPostgres(b)
	scale := kit.Size(1, 50)
	db.initPgbench(scale)
	p := newPair(b, db, 1, "DROP TABLE pgbench_history, pgbench_tellers, pgbench_branches")
	timeOfCopy := func(table, key string) time.Duration {
		p.cli.Tarn("query",
			"CREATE TABLE "+table+" (aid INTEGER "+key+", bid INTEGER, abalance INTEGER, filler VARCHAR)")
		pipe := p.cli.Command()
		pipe.Path = "/bin/sh"
		pipe.Args = []string{
			"sh", "-c",
			`"$0" "$1" -c 'COPY pgbench_accounts TO STDOUT (FORMAT csv, HEADER)' | "$2" ingest "$3" - --format csv`,
			kit.Must(pgserver.Program("psql")), db.ConnString(), testproc.Tarn, table,
		}
		began := time.Now()
		if out, err := pipe.CombinedOutput(); err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		defer p.cli.Tarn("table", "drop", table, "--yes")
		return time.Since(began)
	}
	keyed := timeOfCopy("keyed", "PRIMARY KEY")
	plain := timeOfCopy("plain", "")
	began := time.Now()
	p.follow()
	took := time.Since(began)
	kit.WantEqual(b, "rows", p.rows("pgbench_accounts"), int64(scale)*100_000)
	b.ReportMetric(took.Seconds(), "s")
	b.ReportMetric(keyed.Seconds(), "copy:s")
	b.ReportMetric(plain.Seconds(), "copy-without-key:s")
}

// BenchmarkLargeTransaction reports the peak resident memory of tarn-sync and of the node.
func BenchmarkLargeTransaction(b *testing.B) {
	rows := kit.Size[int64](10_000, 10_000_000)
	p := newPair(b, startPostgres(b), 1, "CREATE TABLE t (id bigint PRIMARY KEY, n int, note text)")
	p.follow()
	p.exec(fmt.Sprintf("INSERT INTO t SELECT i, i %% 1000, md5(i::text) FROM generate_series(1, %d) i", rows))
	began := time.Now()
	p.awaitRows("t", rows)
	b.ReportMetric(time.Since(began).Seconds(), "s")
	b.ReportMetric(p.program.PeakMiB(), "sync-peak-MiB")
	b.ReportMetric(p.nodes[0].PeakMiB(), "node-peak-MiB")
}
