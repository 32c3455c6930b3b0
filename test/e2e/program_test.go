package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestFilesOfANodeAreClosed: no other user of the machine may read what a node writes.
func TestFilesOfANodeAreClosed(t *testing.T) {
	t.Parallel()
	defer syscall.Umask(syscall.Umask(0)) // which the node inherits
	n := testproc.Start(t)
	if r := n.TryInput("a\nsecret\n", "ingest", "t", "-", "--format", "csv", "--create"); r.Status != 0 {
		t.Fatal(r.Stderr)
	}
	n.Stop()
	files := 0
	err := filepath.WalkDir(n.Dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %v", path, info.Mode())
		}
		files++
		return err
	})
	if err != nil || files < 10 {
		t.Errorf("%d files, %v; want those of a table", files, err)
	}
}

// TestForeignPut puts rows in with arrow-go's own Flight client: the table as
// path, all batches one commit.
func TestForeignPut(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("table", "create", "log", "--schema", "batch int64, line int64")
	c, err := flight.NewClientWithMiddleware(n.Addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	stream, err := c.DoPut(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w := flight.NewRecordWriter(stream, ipc.WithSchema(logBatch(1).Schema()))
	w.SetFlightDescriptor(&flight.FlightDescriptor{Type: flight.DescriptorPATH, Path: []string{"log"}})
	for id := range int64(3) {
		if err := w.Write(logBatch(id)); err != nil {
			t.Fatal(err)
		}
	}
	if err := stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	res, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	var receipt wire.Receipt
	if err := json.Unmarshal(res.AppMetadata, &receipt); err != nil || receipt.Rows != 3*rowsPerBatch {
		t.Errorf("receipt %s, %v; want %d rows", res.AppMetadata, err, 3*rowsPerBatch)
	}
	if _, err := stream.Recv(); err != io.EOF {
		t.Errorf("after the receipt: %v; want the end", err)
	}
	n.WantQuery("SELECT count(*), sum(batch) FROM log", "21,21")
}

// TestScansSeeWholeCommits appends batches that each add up to zero, from
// several writers, while readers look: no reader ever sees another sum.
func TestScansSeeWholeCommits(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("table", "create", "books", "--schema", "account int64, amount int64", "--partition-by",
		"bucket(4, account)", "--flush-interval", "5ms")
	c := n.Dial()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var writers sync.WaitGroup
	for w := range int64(3) {
		writers.Go(func() {
			for k := int64(0); ctx.Err() == nil; k++ {
				if _, err := c.Append(ctx, "books", transfer(w*1000+k)); err != nil && ctx.Err() == nil {
					t.Error(err)
					return
				}
			}
		})
	}
	looks, last := 0, ""
	for looks < 60 || last == "0" {
		r, err := c.SQL(t.Context(), "SELECT count(*), coalesce(sum(amount), 0) FROM books")
		if err != nil {
			t.Fatal(err)
		}
		for batch, err := range r.Batches() {
			if err != nil {
				t.Fatal(err)
			}
			looks++
			last = batch.Column(0).ValueStr(0)
			if sum := batch.Column(1).ValueStr(0); sum != "0" {
				t.Fatalf("version %d: %s rows add up to %s; want 0", r.Version(), last, sum)
			}
		}
	}
	cancel()
	writers.Wait()
	t.Logf("%d looks, the last at %s rows", looks, last)
}

func transfer(k int64) arrow.RecordBatch {
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "account", Type: arrow.PrimitiveTypes.Int64}, {Name: "amount", Type: arrow.PrimitiveTypes.Int64}}, nil))
	b.Field(0).(*array.Int64Builder).AppendValues([]int64{k, k + 7, k * 31}, nil)
	b.Field(1).(*array.Int64Builder).AppendValues([]int64{k, 5, -k - 5}, nil)
	return b.NewRecordBatch()
}

// TestInterruptedIngest presses Ctrl-C in the middle of a stream.
func TestInterruptedIngest(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("table", "create", "t", "--schema", "id int64, at timestamp[us], name string, price decimal(10,2)")
	cmd := n.Command("ingest", "t", "-", "--format", "csv")
	var log bytes.Buffer
	cmd.Stderr = &log
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	writeCSV(t, in, 48<<20) // more than a batch, and the stream stays open
	cmd.Process.Signal(syscall.SIGINT)
	cmd.Wait()
	if status := cmd.ProcessState.ExitCode(); status != 130 {
		t.Errorf("status %d; want 130: %s", status, &log)
	}
	n.WantQuery("SELECT count(*) FROM t", "0")
}

// TestFullDisk fills a small disk: writing stops with a clear error, and
// reading and dropping go on.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=96m"); err != nil {
		t.Skipf("needs root, to mount a small disk: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
	n := testproc.NewNode(t)
	n.Dir = filepath.Join(dir, "lake")
	n.Production = true // an early expiry of versions would release the reserve
	n.Start()
	kit.Await(t, "the node's reserve", func() bool { return exists(filepath.Join(n.Dir, "raft", "ballast")) })
	kit.Must(0, os.WriteFile(filepath.Join(dir, "filler"), make([]byte, kit.Size(56<<20, 0)), 0o600))
	n.Tarn("table", "create", "t", "--schema", "id int64, noise string")
	rows := 0
	for round := range 200 {
		r := n.TryInput(noise(round), "ingest", "t", "-", "--format", "csv")
		if r.Status == 0 {
			rows += 20000
			continue
		}
		if r.Status != 10 || !strings.Contains(r.Stderr, "disk full") {
			t.Fatalf("status %d; want 10 and the disk named: %s", r.Status, r.Stderr)
		}
		break
	}
	if rows == 0 || rows == 200*20000 {
		t.Fatalf("%d rows went in; want a disk that fills", rows)
	}
	n.WantQuery("SELECT count(*), count(distinct id) FROM t", fmt.Sprintf("%d,%d", rows, rows))
	n.Tarn("segment", "verify", "t")
	fillUp(t, filepath.Join(dir, "of somebody else"))
	r := n.Try("table", "create", "u", "--schema", "id int64")
	if r.Status != 10 || !strings.Contains(r.Stderr, "tarn table expire TABLE") {
		t.Errorf("create on a disk without room: status %d; want 10 and the command that frees space: %s",
			r.Status, r.Stderr)
	}
	n.Tarn("table", "expire", "t", "--yes")
	if r := n.Try("query", "SELECT count(*) FROM t AS OF VERSION 2"); !strings.Contains(r.Stderr, "no version 2") {
		t.Errorf("an expired version: status %d: %s", r.Status, r.Stderr)
	}
	n.Tarn("table", "drop", "t", "--yes")
	n.Tarn("status")
}

// TestStartOnAFullDisk lets another program take all room, also that which the running node has released.
func TestStartOnAFullDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=96m"); err != nil {
		t.Skipf("needs root, to mount a small disk: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_DETACH) })
	n := testproc.NewNode(t)
	n.Dir = filepath.Join(dir, "lake")
	n.Start()
	for _, table := range []string{"t", "a", "b"} {
		n.Tarn("table", "create", table, "--schema", "x int64")
	}
	n.Query("INSERT INTO t VALUES (7)")
	fillUp(t, filepath.Join(dir, "first"))
	n.Tarn("table", "drop", "a", "--yes")
	n.Kill()
	fillUp(t, filepath.Join(dir, "second"))

	n.Start()
	n.WantQuery("SELECT x FROM t", "7")
	n.Tarn("table", "drop", "b", "--yes")
}

// fillUp takes all room of a disk.
func fillUp(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for chunk := make([]byte, 1<<20); len(chunk) > 0; {
		if _, err := f.Write(chunk); err != nil {
			chunk = chunk[:len(chunk)/2]
		}
	}
}

// noise is 20,000 rows that do not compress.
func noise(round int) string {
	rng := rand.New(rand.NewPCG(uint64(round), 0))
	var b strings.Builder
	b.WriteString("id,noise\n")
	for i := range 20000 {
		fmt.Fprintf(&b, "%d,%x%x%x%x\n", round*20000+i, rng.Uint64(), rng.Uint64(), rng.Uint64(), rng.Uint64())
	}
	return b.String()
}
