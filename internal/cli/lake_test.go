package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestOldLakes opens every lake of testdata/lakes. Each was written by an
// earlier build, which also recorded what it answered: this build must answer
// the same, know which batches are already in, and leave a lake that opens again.
func TestOldLakes(t *testing.T) {
	archives, err := filepath.Glob(archivePath("*"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("%d lakes in testdata/lakes, %v; want some", len(archives), err)
	}
	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), archiveSuffix), func(t *testing.T) { testOldLake(t, archive) })
	}
}

func testOldLake(t *testing.T, archive string) {
	l := newLake(t)
	l.unpack(archive)
	old := l.readRecord()

	l.start()
	l.compare(old)
	l.retry()
	l.appendMore()
	l.stop()
	l.run("fsck", "--dir", l.at).matches("nothing is wrong")

	l.start()
	l.compare(old)
	l.run("query", "SELECT count(*) FROM log WHERE batch = 1000").ok("count(*)\n3")
	l.verify()
	l.stop()
}

// record is what the build that wrote a lake answered.
type record struct {
	Answers   []answer            `json:"answers"`
	Histories map[string][]commit `json:"histories"` // by table
	Health    condition           `json:"health"`
}

// answer is the output of a command.
type answer struct {
	Command []string `json:"command"`
	Output  string   `json:"output"`
}

// commit is a line of `tarn table history`, by the names in JSON. An older
// build may have fewer fields.
type commit map[string]any

// condition is the part of `tarn status` that an old lake must not make worse.
type condition struct {
	Level       string `json:"level"`
	Quarantined int    `json:"parked"`
	Problems    []any  `json:"problems"`
}

// lake is the directory of a node that runs in this process, and a command
// line that talks to it.
type lake struct {
	*cli
	at   string // the node's --dir
	stop func()
}

// newLake returns a lake that is not there yet. Commands run in its directory,
// because a table remembers files by the path that `tarn ingest` was given.
func newLake(t *testing.T) *lake {
	c := atRest(t)
	t.Chdir(c.dir)
	return &lake{cli: c, at: filepath.Join(c.dir, "lake")}
}

var readyLine = regexp.MustCompile(`^tarn: ready at ([^ ,]+)`)

// start runs `tarn server` until stop is called, or the test ends.
func (l *lake) start(flags ...string) {
	l.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	stdout, w := io.Pipe()
	var errs bytes.Buffer
	ended := make(chan int, 1)
	args := []string{"server", "--dir", l.at, "--name", "n1", "--listen", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--http", "none", "--log-level", "error"}
	go func() {
		ended <- run(ctx, append(args, flags...), terminal{stdin: strings.NewReader(""), stdout: w, stderr: &errs, getenv: func(string) string { return "" }})
		w.Close()
	}()

	out := bufio.NewReader(stdout)
	line, _ := out.ReadString('\n')
	ready := readyLine.FindStringSubmatch(line)
	if ready == nil {
		cancel()
		l.t.Fatalf("the node ended with status %d: %s", <-ended, &errs)
	}
	go io.Copy(io.Discard, out)
	l.env["TARN_ADDR"] = ready[1]

	l.stop = func() {
		l.t.Helper()
		l.stop = func() {}
		cancel()
		if code := <-ended; code != 0 || errs.Len() > 0 {
			l.t.Errorf("the node ended with status %d and these errors: %s", code, &errs)
		}
	}
	l.t.Cleanup(func() { l.stop() })
}

// compare wants the answers of the old build from this one.
func (l *lake) compare(old record) {
	l.t.Helper()
	for _, a := range old.Answers {
		if got := l.output(a.Command...); got != a.Output {
			l.t.Errorf("tarn %s: %s", strings.Join(a.Command, " "), firstDifference(got, a.Output))
		}
	}
	for table, commits := range old.Histories {
		l.compareHistory(table, commits)
	}
	if now := l.health(); now.Level != old.Health.Level || now.Quarantined > 0 || len(now.Problems) > len(old.Health.Problems) {
		l.t.Errorf("health is %+v; the old build said %+v", now, old.Health)
	}
}

// compareHistory wants the old commits first. Merges may have added others,
// and this build may say more of each.
func (l *lake) compareHistory(table string, old []commit) {
	l.t.Helper()
	now := l.history(table)
	if len(now) < len(old) {
		l.t.Errorf("%s has %d versions; want the %d old ones at least", table, len(now), len(old))
		return
	}
	for i, want := range old {
		got := maps.Clone(now[i])
		maps.DeleteFunc(got, func(name string, _ any) bool { _, known := want[name]; return !known })
		if fmt.Sprint(got) != fmt.Sprint(want) {
			l.t.Errorf("history of %s, line %d\n got %v\nwant %v", table, i+1, got, want)
		}
	}
}

func (l *lake) history(table string) (all []commit) {
	l.t.Helper()
	l.decode(&all, "table", "history", table, "--output", "json")
	return all
}

func (l *lake) health() condition {
	l.t.Helper()
	var status struct{ Health condition }
	l.decode(&status, "status", "--output", "json")
	return status.Health
}

func (l *lake) decode(into any, command ...string) {
	l.t.Helper()
	if err := json.Unmarshal([]byte(l.output(command...)), into); err != nil {
		l.t.Fatalf("tarn %s: %v", strings.Join(command, " "), err)
	}
}

// output runs a command that must succeed.
func (l *lake) output(command ...string) string {
	l.t.Helper()
	r := l.run(command...)
	if r.code != 0 {
		l.t.Fatalf("%s: exit code %d, %s", r.line, r.code, r.err)
	}
	return r.out
}

func firstDifference(got, want string) string {
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("line %d\n got %s\nwant %s", i+1, a[i], b[i])
		}
	}
	return fmt.Sprintf("%d lines; want %d", len(a), len(b))
}

// retry sends again what the old build has committed: nothing is added.
func (l *lake) retry() {
	l.t.Helper()
	l.ingest("orders", "day-0.csv", ordersCSV(0)).matches("loaded before, in version")
	if l.secured() {
		return // put speaks no TLS
	}
	for producer := range int64(logProducers) {
		if r := l.put(producer, logBatches); !r.Duplicate {
			l.t.Errorf("batch %d of producer %d was added again, as version %d", logBatches, producer, r.Version)
		}
	}
}

// appendMore adds a batch to a table that the old build has made.
func (l *lake) appendMore() {
	l.t.Helper()
	l.ingest("log", "more.csv", "producer,batch,line\n9,1000,0\n9,1000,1\n9,1000,2\n").matches("3 rows")
	if l.secured() {
		return
	}
	if r := l.put(0, logBatches+1); r.Duplicate || r.Rows != logRows {
		l.t.Errorf("the next batch of a producer: %+v; want %d rows", r, logRows)
	}
}

// ingest puts a file into a table. The same file is added only once.
func (l *lake) ingest(table, file, content string) result {
	l.t.Helper()
	l.write(file, content)
	defer os.Remove(filepath.Join(l.dir, file))
	return l.run("ingest", table, file, "--key", "delivery")
}

// verify has every byte of every table read back.
func (l *lake) verify() {
	l.t.Helper()
	var tables []struct{ Table string }
	l.decode(&tables, "table", "list", "--output", "json")
	for _, table := range tables {
		l.run("segment", "verify", table.Table).matches("intact")
	}
}

func (l *lake) secured() bool { return l.env["TARN_TOKEN"] != "" }

// Table log has batches of several producers.
const (
	logProducers = 3
	logBatches   = 5 // of each
	logRows      = 4 // of each batch
)

// receipt is the answer to a batch, by the names in JSON.
type receipt struct {
	Version   int64 `json:"version"`
	Rows      int64 `json:"rows"`
	Duplicate bool  `json:"duplicate"`
}

// put appends a batch in the words of protocol 1, so that messages of old
// clients are tested as well. A producer numbers its batches from 1.
func (l *lake) put(producer, seq int64) (r receipt) {
	l.t.Helper()
	c, err := flight.NewClientWithMiddleware(l.env["TARN_ADDR"], nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		l.t.Fatal(err)
	}
	defer c.Close()
	stream, err := c.DoPut(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}

	rows := logRecord(producer, seq)
	w := flight.NewRecordWriter(stream, ipc.WithSchema(rows.Schema()))
	w.SetFlightDescriptor(&flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: []byte(`{"put":{"table":"log","mode":"append"}}`)})
	id := fmt.Sprintf(`{"producer":"producer-%d","seq":%d}`, producer, seq)
	if err := w.WriteWithAppMetadata(rows, []byte(id)); err != nil {
		l.t.Fatal(err)
	}

	answer, err := stream.Recv()
	if err != nil {
		l.t.Fatal(err)
	}
	if err := json.Unmarshal(answer.AppMetadata, &r); err != nil {
		l.t.Fatal(err)
	}
	return r
}

func logRecord(producer, batch int64) arrow.RecordBatch {
	var fields []arrow.Field
	for _, name := range []string{"producer", "batch", "line"} {
		fields = append(fields, arrow.Field{Name: name, Type: arrow.PrimitiveTypes.Int64})
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	for line := range int64(logRows) {
		for i, value := range []int64{producer, batch, line} {
			b.Field(i).(*array.Int64Builder).Append(value)
		}
	}
	return b.NewRecordBatch()
}

const ordersPerFile = 400

// ordersCSV is one delivery to table orders.
func ordersCSV(file int) string {
	var b strings.Builder
	b.WriteString("id,country,price,at,note\n")
	for i := range ordersPerFile {
		id := file*ordersPerFile + i
		country := []string{"DE", "IT", ""}[id*7%3]
		fmt.Fprintf(&b, "%d,%s,%d.%02d,2024-%02d-%02d 10:%02d:00,parcel %d of %s\n", id, country, id*37%900, id%100, 1+file%2, 1+id%28, id%60, id, country)
	}
	return b.String()
}
