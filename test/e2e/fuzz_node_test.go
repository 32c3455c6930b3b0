package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

const (
	fuzzLimit   = "512MiB"
	fuzzGateway = "64MiB"
	fuzzMost    = (640 + 128) << 20 // bytes of anonymous memory, of the node and its gateway
	fuzzWorkers = 12
	fuzzShort   = 300 // requests of the short form, if they fit into its time
	fuzzRows    = 500_000
)

// fuzzSettings returns how long the test runs, and with which seed: TARN_FUZZ_FOR=10m
// TARN_FUZZ_SEED=7. A seed gives each worker the same requests again.
func fuzzSettings(t *testing.T) (span time.Duration, seed uint64, long bool) {
	span = kit.Size(3*time.Second, 8*time.Second)
	seed = 1
	if s := os.Getenv("TARN_FUZZ_FOR"); s != "" {
		d, err := time.ParseDuration(s)
		if err != nil {
			t.Fatal(err)
		}
		span = d
		long = true
		seed = uint64(time.Now().UnixNano())
	}
	if s := os.Getenv("TARN_FUZZ_SEED"); s != "" {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		seed = n
	}
	return span, seed, long
}

// TestFuzzNode sends valid and invalid requests of every kind, with and without a token, to all ports of a node with
// little memory. No process ends, the node stays within its memory, and another user can log in and gets answers to
// small queries. The long form, the suite fuzz-node, also wants each of these answers within a second.
func TestFuzzNode(t *testing.T) {
	t.Parallel()
	span, seed, long := fuzzSettings(t)
	t.Logf("TARN_FUZZ_SEED=%d", seed)
	n, nobody := startAllPorts(
		t, "--memory-limit", fuzzLimit, "--s3-memory", fuzzGateway, "--trash-for", "1s", "--profiles", profiles(),
	)
	loadBase(t, n)
	user := nobody.named(n, "mallory", "admin")
	stranger := nobody.named(n, "former", "admin")
	n.Tarn("token", "revoke", "former")
	var fuzzers []*fuzzer
	for i := range fuzzWorkers {
		fuzzers = append(fuzzers, newFuzzer(t, n, user, stranger, seed, i))
	}

	ctx, cancel := context.WithTimeout(t.Context(), span)
	defer cancel()
	patience := time.Minute
	most := int64(fuzzShort)
	if long {
		patience = time.Second
		most = math.MaxInt64
	}
	stopWatching := startWatcher(n, nobody.named(n, "bob", "reader"), patience)
	if long { // the priority also applies to all later tests, and to their nodes
		yieldProcessors(t)
	}
	var sent atomic.Int64
	var all sync.WaitGroup
	all.Go(func() { watchMemory(ctx, n) })
	for _, f := range fuzzers {
		if !long {
			f.patience = 200 * time.Millisecond
		}
		all.Go(func() {
			for ctx.Err() == nil && n.IsRunning() {
				f.request(ctx)
				if sent.Add(1) == most {
					cancel()
				}
			}
		})
	}
	all.Wait()
	stopWatching()

	wantNoRestart(n)
	n.WantQuery("SELECT count(*) FROM base", strconv.Itoa(fuzzRows))
	t.Logf("%d requests", sent.Load())
}

// yieldProcessors gives the node and the small queries priority over the other clients, which share their processors
// here, and have their own elsewhere.
func yieldProcessors(t *testing.T) {
	t.Helper()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}
	for _, thread := range threads { // later ones get the priority of these
		id, err := strconv.Atoi(thread.Name())
		if err == nil {
			err = syscall.Setpriority(syscall.PRIO_PROCESS, id, 10)
		}
		if err != nil && !errors.Is(err, syscall.ESRCH) {
			t.Fatal(err)
		}
	}
}

// profiles returns whether a node serves profiles; see keepProfiles.
func profiles() string {
	if os.Getenv("TARN_FUZZ_PROFILES") == "" {
		return "off"
	}
	return "on"
}

func tail(log string) string { return log[max(0, len(log)-20_000):] }

// watchMemory fails the test if the node has too much anonymous memory.
func watchMemory(ctx context.Context, n *testproc.Node) {
	most := int64(0)
	kept := int64(0)
	for ctx.Err() == nil && n.IsRunning() {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		for line := range strings.Lines(string(status)) {
			var kib int64
			if _, err := fmt.Sscanf(line, "RssAnon: %d kB", &kib); err == nil {
				most = max(most, kib<<10)
			}
		}
		if most > kept+64<<20 && most > fuzzMost {
			kept = most
			keepProfiles(n.T, n.HTTP, fmt.Sprint(most>>20))
		}
		time.Sleep(10 * time.Millisecond)
	}
	n.T.Logf("the node had at most %d MiB of anonymous memory", most>>20)
	if most > fuzzMost {
		n.T.Errorf("the node had %d MiB of anonymous memory with a limit of %s; want at most %d",
			most>>20, fuzzLimit, fuzzMost>>20)
	}
}

// keepProfiles writes to the directory TARN_FUZZ_PROFILES what the node does and for what it has allocated memory. It
// needs a node with --profiles on.
func keepProfiles(t testing.TB, httpAddr, name string) {
	dir := os.Getenv("TARN_FUZZ_PROFILES")
	if dir == "" {
		return
	}
	for kind, path := range map[string]string{
		"goroutines.txt": "goroutine?debug=2",
		"allocs":         "allocs",
		"heap":           "heap",
	} {
		res, err := http.Get("http://" + httpAddr + "/debug/pprof/" + path)
		if err != nil {
			t.Log(err)
			return
		}
		text, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name+"-"+kind), text, 0o600)
		}
		if err != nil {
			t.Log(err)
		}
	}
}

// startWatcher sends small requests to all ports again and again until stop is called, in a process of its own: in
// this one it would wait for those who make the requests.
func startWatcher(n *testproc.Node, v visitor, patience time.Duration) (stop func()) {
	described, _ := json.Marshal(v) // it has only text
	watcher := exec.Command(os.Args[0], "-test.run=^TestWatchAnswers$", "-test.v", "-test.count=1")
	watcher.Env = append(os.Environ(), "TARN_WATCH="+string(described), "TARN_WATCH_PATIENCE="+patience.String())
	var out bytes.Buffer
	watcher.Stdout = &out
	watcher.Stderr = &out
	end, err := watcher.StdinPipe()
	if err == nil {
		err = watcher.Start()
	}
	if err != nil {
		n.T.Fatal(err)
	}
	return func() {
		end.Close()
		if err := watcher.Wait(); err != nil {
			n.T.Errorf("small queries: %v", err)
		}
		n.T.Logf("%s", out.Bytes())
	}
}

// TestWatchAnswers is the process of startWatcher. It ends with its input.
func TestWatchAnswers(t *testing.T) {
	t.Parallel()
	var v visitor
	if json.Unmarshal([]byte(os.Getenv("TARN_WATCH")), &v) != nil {
		return // not a child of TestFuzzNode
	}
	patience, err := time.ParseDuration(os.Getenv("TARN_WATCH_PATIENCE"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		cancel()
	}()

	probes := v.probes("SELECT count(*) FROM base", fuzzRows)
	times := map[string][]time.Duration{}
	for ctx.Err() == nil {
		for port, probe := range probes {
			times[port] = append(times[port], timeProbe(t, v.HTTP, port, probe, patience))
			within(ctx.Done(), 20*time.Millisecond)
		}
	}
	for port, all := range times {
		slices.Sort(all)
		t.Logf("%s: %d answers: median %v, 99%% within %v, slowest %v",
			port, len(all), all[len(all)/2], all[len(all)*99/100], all[len(all)-1])
	}
}

// timeProbe returns how long a small request takes, and fails the test unless it succeeds in time.
func timeProbe(
	t *testing.T, httpAddr, port string, probe func(context.Context) error, patience time.Duration,
) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	defer time.AfterFunc(patience*2/3, func() { keepProfiles(t, httpAddr, fmt.Sprint("slow-", began.UnixMilli())) }).
		Stop()
	err := probe(ctx)
	took := time.Since(began)
	if err != nil || took > patience {
		t.Errorf("%s at %s: %v, after %v", port, began.Format(time.TimeOnly), err, took)
	}
	return took
}

// loadBase makes the tables of the test: base is only read, the others get rows.
func loadBase(t *testing.T, n *testproc.Node) {
	t.Helper()
	n.Tarn("table", "create", "base", "--schema", "id int64, k int64, s string", "--sort-by", "id")
	if _, err := n.Dial().Load(t.Context(), "base", "", baseRows(fuzzRows, 50_000)); err != nil {
		t.Fatal(err)
	}
	for _, table := range fuzzTables {
		n.Tarn(table.create()...)
	}
	n.Tarn("query", "CREATE TABLE "+fuzzTopic+" WITH (topic = 'raw')")
}

// baseRows yields n rows of id, k and s.
func baseRows(n, size int) iter.Seq2[arrow.RecordBatch, error] {
	rng := rand.New(rand.NewPCG(1, 1))
	return func(yield func(arrow.RecordBatch, error) bool) {
		for from := 0; from < n; from += size {
			if !yield(rowsOf(rng, from, min(n, from+size), 20), nil) {
				return
			}
		}
	}
}

var baseSchema = arrow.NewSchema([]arrow.Field{
	{Name: "id", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
	{Name: "k", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
	{Name: "s", Type: arrow.BinaryTypes.String, Nullable: true}}, nil)

// rowsOf returns rows with the ids from one number to another, and texts of up to width bytes.
func rowsOf(rng *rand.Rand, from, to, width int) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, baseSchema)
	for id := from; id < to; id++ {
		b.Field(0).(*array.Int64Builder).Append(int64(id))
		b.Field(1).(*array.Int64Builder).Append(rng.Int64N(1_000_000))
		b.Field(2).(*array.StringBuilder).Append(strings.Repeat(strconv.Itoa(rng.IntN(10)), rng.IntN(width+1)))
	}
	return b.NewRecordBatch()
}
