package node_test

import (
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// encryptionBench has a lake without encryption and an encrypted lake, in this order, with the same rows.
type encryptionBench struct {
	lakes   [2]*testnode.Node
	batches []arrow.RecordBatch
}

// BenchmarkEncryption reports CPU times with encryption, relative to the times without. The lakes alternate, and each
// figure is the median of the iterations. A cold scan finds nothing in the node's caches.
func BenchmarkEncryption(b *testing.B) {
	e := &encryptionBench{}
	for batch := range generate.Wholesale(1, kit.Size[int64](100_000, 2_000_000)).Batches() {
		batch.Retain()
		e.batches = append(e.batches, batch)
	}
	for i, master := range []crypt.Master{nil, crypt.NewMasterKey()} {
		e.lakes[i] = testnode.Start(b, daemon.Config{
			MemoryLimit: 4 << 30,
			NoMerge:     true,
			Keys:        keystore.Config{Master: master},
		})
		defer e.lakes[i].Client.Close()
		e.load(e.lakes[i], "t")
	}

	b.Run("load", func(b *testing.B) {
		plain, added := e.compare(
			b,
			func(r *testnode.Node) { r.Query("DROP TABLE IF EXISTS loaded") },
			func(r *testnode.Node) { e.load(r, "loaded") },
		)
		b.ReportMetric(1+added/plain, "ratio")
	})
	for _, q := range [][2]string{
		{"sum", "SELECT sum(quantity), sum(extended_price) FROM t WHERE discount > 0.03"},
		{"group", "SELECT mode, count(*), sum(extended_price), max(shipped) FROM t GROUP BY mode"},
		{"text", "SELECT count(*) FROM t WHERE comment LIKE '%ly s%'"},
	} {
		scan := func(r *testnode.Node) { r.Query(q[1]) }
		b.Run("warm/"+q[0], func(b *testing.B) {
			plain, added := e.compare(b, scan, scan)
			b.ReportMetric(1+added/plain, "ratio")
		})
		b.Run("cold/"+q[0], func(b *testing.B) {
			dropCaches(e.lakes[0])
			before := bytesRead()
			scan(e.lakes[0])
			read := bytesRead() - before

			var decryptions []float64
			plain, added := e.compare(b, func(r *testnode.Node) {
				dropCaches(r)
				decryptions = append(decryptions, decryptionTime(read))
			}, scan)
			b.ReportMetric(1+added/plain, "ratio")
			b.ReportMetric(added/kit.Median(decryptions), "added/decryption")
		})
	}
}

func (e *encryptionBench) load(r *testnode.Node, table string) {
	var fields []schema.Field
	for _, f := range e.batches[0].Schema().Fields() {
		fields = append(fields, schema.Field{Name: f.Name, Type: f.Type, Nullable: true})
	}
	kit.Must(r.Client.CreateTable(r.T.Context(), wire.CreateTable{Name: table, Fields: fields}))
	kit.Must(r.Client.Load(r.T.Context(), table, "", func(yield func(arrow.RecordBatch, error) bool) {
		for _, batch := range e.batches {
			if !yield(batch, nil) {
				return
			}
		}
	}))
}

// compare returns the median CPU time of work without encryption, and the median time that encryption adds, in
// milliseconds.
func (e *encryptionBench) compare(b *testing.B, prepare, work func(*testnode.Node)) (plain, added float64) {
	var plains, differences []float64
	for round := 0; b.Loop(); round++ {
		var times [2]float64
		for turn := range 2 {
			i := (round + turn) % 2
			prepare(e.lakes[i])
			runtime.GC()
			start := processCPU()
			work(e.lakes[i])
			times[i] = milliseconds(processCPU() - start)
		}
		plains = append(plains, times[0])
		differences = append(differences, times[1]-times[0])
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(kit.Median(plains), "plain-cpu-ms")
	return kit.Median(plains), kit.Median(differences)
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func dropCaches(r *testnode.Node) {
	for seg := range r.Table().All() {
		r.Engine.Readers.Forget(seg.ID)
	}
}

// bytesRead returns the bytes that the process has read with system calls.
func bytesRead() (n int64) {
	kit.Must(fmt.Sscanf(string(kit.Must(os.ReadFile("/proc/self/io"))), "rchar: %d", &n))
	return n
}

// decryptionTime returns the CPU time, in milliseconds, in which AES-256-GCM decrypts some bytes in blocks of 64 KiB
// that are in the CPU's cache. Like a scan, it uses all cores.
func decryptionTime(n int64) float64 {
	const block = 64 << 10
	gcm := kit.Must(cipher.NewGCM(kit.Must(aes.NewCipher(make([]byte, 32)))))
	nonce := make([]byte, gcm.NonceSize())
	sealed := gcm.Seal(nil, nonce, make([]byte, block), nil)
	var workers sync.WaitGroup
	start := processCPU()
	for range cpu.Count() {
		workers.Go(func() {
			var content []byte
			for range n / block / int64(cpu.Count()) {
				content = kit.Must(gcm.Open(content[:0], nonce, sealed, nil))
			}
		})
	}
	workers.Wait()
	return milliseconds(processCPU() - start)
}
