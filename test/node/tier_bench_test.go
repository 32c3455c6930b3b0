package node_test

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// slowRate is the speed of the slow disks in these benchmarks, in bytes per second. Reads and writes share it.
const slowRate = 50e6

// slowDisk is a file system with that speed. As in a page cache, written bytes wait for the disk, up to dirtyTime, or
// until a sync. Reads always come from the disk.
type slowDisk struct {
	tiering.OSFS
	mu    sync.Mutex
	next  time.Time // when the disk has done all that was asked of it
	first time.Time // of the first byte since begin
	bytes atomic.Int64
}

// dirtyTime is how much work may wait for the disk.
const dirtyTime = 500 * time.Millisecond

// use lets the disk read or write n bytes, and waits until all work but the last so much is done.
func (d *slowDisk) use(n int, left time.Duration) {
	d.mu.Lock()
	now := time.Now()
	if n > 0 && d.bytes.Add(int64(n)) == int64(n) {
		d.first = now
	}

	if d.next.Before(now) {
		d.next = now
	}
	d.next = d.next.Add(time.Duration(float64(n) / slowRate * float64(time.Second)))
	wait := d.next.Sub(now) - left
	d.mu.Unlock()
	time.Sleep(wait)
}

// begin starts the count of load with the next byte.
func (d *slowDisk) begin() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bytes.Store(0)
}

// load returns which part of its speed the disk has used until it had nothing left to do.
func (d *slowDisk) load() float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return float64(d.bytes.Load()) / slowRate / d.next.Sub(d.first).Seconds()
}

func (d *slowDisk) Create(path string, mode fs.FileMode) (tiering.Handle, error) {
	h, err := d.OSFS.Create(path, mode)
	return slowFile{h, d}, err
}

func (d *slowDisk) Open(path string) (tiering.Handle, error) {
	h, err := d.OSFS.Open(path)
	return slowFile{h, d}, err
}

type slowFile struct {
	tiering.Handle
	disk *slowDisk
}

func (f slowFile) Write(p []byte) (int, error) {
	f.disk.use(len(p), dirtyTime)
	return f.Handle.Write(p)
}

func (f slowFile) Sync() error {
	f.disk.use(0, 0)
	return f.Handle.Sync()
}

func (f slowFile) ReadAt(p []byte, off int64) (int, error) {
	f.disk.use(len(p), 0)
	return f.Handle.ReadAt(p, off)
}

// tierRig is a node with two fast disks and two slow ones on another tier.
type tierRig struct {
	*testing.B
	node *testnode.Node
	c    *rpc.Client
	slow []*slowDisk
}

func newTierRig(b *testing.B, slowTier string, repairRate int64) *tierRig {
	r := &tierRig{B: b}
	cfg := daemon.Config{
		Dir:         b.TempDir(),
		Listen:      "127.0.0.1:0",
		RepairRate:  repairRate,
		ReadCache:   4 << 30,
		MemoryLimit: 192 << 20,
		VaultRoots:  []string{filepath.Dir(b.TempDir())},
		TrashFor:    time.Second,
		Logger:      slog.New(slog.DiscardHandler),
	}
	at := map[string]*slowDisk{}
	for i, tier := range []string{"hot", "hot", slowTier, slowTier} {
		d := nodedir.DiskConfig{Path: filepath.Join(b.TempDir(), fmt.Sprint("disk", i)), Tier: tier}
		cfg.Disks = append(cfg.Disks, d)
		if tier == slowTier {
			at[d.Path] = &slowDisk{}
			r.slow = append(r.slow, at[d.Path])
		}
	}
	cfg.FS = func(disk string) tiering.FS {
		if d := at[disk]; d != nil {
			return d
		}
		return tiering.OSFS{}
	}

	r.node = testnode.Start(b, cfg)
	r.c = r.node.Client
	return r
}

// fill makes a table of 24 bytes a row that cannot be compressed, all of 2020.
func (r *tierRig) fill(name string, rows int) {
	fields := []schema.Field{
		{Name: "a", Type: arrow.PrimitiveTypes.Int64},
		{Name: "b", Type: arrow.PrimitiveTypes.Int64},
		{Name: "c", Type: arrow.PrimitiveTypes.Int64},
		{Name: "day", Type: arrow.FixedWidthTypes.Date32},
	}
	if _, err := r.c.CreateTable(r.Context(), wire.CreateTable{Name: name, Fields: fields}); err != nil {
		r.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	s := arrow.NewSchema(
		[]arrow.Field{
			{Name: "a", Type: fields[0].Type},
			{Name: "b", Type: fields[1].Type},
			{Name: "c", Type: fields[2].Type},
			{Name: "day", Type: fields[3].Type},
		},
		nil,
	)
	_, err := r.c.Load(r.Context(), name, "", func(yield func(arrow.RecordBatch, error) bool) {
		for ; rows > 0; rows -= 1 << 16 {
			n := min(rows, 1<<16)
			columns := make([]arrow.Array, 4)
			for i := range 3 {
				b := array.NewInt64Builder(memory.DefaultAllocator)
				for range n {
					b.Append(rng.Int64N(1 << 36))
				}
				columns[i] = b.NewArray()
			}
			days := array.NewDate32Builder(memory.DefaultAllocator)
			for range n {
				days.Append(arrow.Date32(18262 + rng.IntN(366)))
			}
			columns[3] = days.NewArray()
			if !yield(array.NewRecordBatch(s, columns, int64(n)), nil) {
				return
			}
		}
	})
	if err != nil {
		r.Fatal(err)
	}
}

// move gives a table a policy that moves it to a tier, and waits until nine tenths of it are there. The last rows that
// were loaded wait for others, with which they would be merged.
func (r *tierRig) move(name, tier string) {
	_, err := r.c.AlterTable(r.Context(), wire.AlterTable{
		Name:    name,
		Options: &wire.TableOptions{StoragePolicy: "hot for 1 day, then " + tier},
	})
	if err != nil {
		r.Error(err)
		return
	}
	for {
		list, err := r.c.Tiers(r.Context(), name)
		if err != nil {
			r.Error(err)
			return
		}
		at := map[string]int64{}
		for _, p := range list.Places {
			at[p.Tier] += p.Bytes
		}
		if at[tier] > 9*at["hot"] {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// ask runs a query and returns how long it took.
func (r *tierRig) ask(ctx context.Context, text string) time.Duration {
	begin := time.Now()
	res, err := r.c.SQL(ctx, text)
	if err != nil {
		if ctx.Err() != nil {
			return 0
		}
		r.Fatal(err)
	}
	for _, err := range res.Batches() {
		if err != nil && ctx.Err() == nil {
			r.Fatal(err)
		}
	}
	return time.Since(begin)
}

// tierRows is the same under -short, because move needs a table that is much larger than its unmerged rows.
const tierRows = 16 << 20

// BenchmarkTierMoves moves a table to slow disks, without a limit. device-load is the part of the speed of the busiest
// of them that was used, for writing and reading back: 1 is the best.
func BenchmarkTierMoves(b *testing.B) {
	r := newTierRig(b, "warm", 1<<40)
	r.fill("t", tierRows)
	for b.Loop() {
		r.slow[0].begin()
		r.slow[1].begin()
		r.move("t", "warm")
		b.ReportMetric(max(r.slow[0].load(), r.slow[1].load()), "device-load")
	}
	b.ReportMetric(0, "ns/op")
}

// BenchmarkTierQueries asks small queries while a table moves to slow disks at the default rate. p99-ratio compares
// their 99th percentile with that before the move: 1 is the best.
func BenchmarkTierQueries(b *testing.B) {
	r := newTierRig(b, "warm", 0)
	r.fill("t", tierRows)
	r.fill("small", 1<<20)
	for b.Loop() {
		before := r.percentile(func(ctx context.Context) { <-ctx.Done() }, kit.Size(time.Second, 15*time.Second))
		during := r.percentile(func(context.Context) { r.move("t", "warm") }, time.Hour)
		b.ReportMetric(float64(during)/float64(before), "p99-ratio")
		b.ReportMetric(before.Seconds()*1000, "p99-ms")
	}
	b.ReportMetric(0, "ns/op")
}

// percentile returns the 99th percentile of queries while do runs.
func (r *tierRig) percentile(do func(context.Context), most time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(r.Context(), most)
	defer cancel()
	go func() {
		do(ctx)
		cancel()
	}()
	var took []time.Duration
	for n := 0; ctx.Err() == nil; n++ {
		if d := r.ask(ctx, fmt.Sprintf("SELECT count(*), sum(a) FROM small WHERE b > %d", n)); d > 0 {
			took = append(took, d)
		}
	}
	slices.Sort(took)
	r.Logf("%d queries, median %v", len(took), took[len(took)/2])
	return took[len(took)*99/100]
}

// BenchmarkTierCache asks the same query of a table on fast disks and of its copy on slow ones, whose blocks are in the
// cache by then. The node has memory for a tenth of them. hot-speed is the part of the speed that is left: 1 is the
// best.
func BenchmarkTierCache(b *testing.B) {
	r := newTierRig(b, "cold", 1<<40)
	r.fill("hot", tierRows)
	r.fill("cold", tierRows)
	r.move("cold", "cold")
	const query = "SELECT count(*), sum(a), sum(b) FROM hot WHERE c > 0"
	onCold := strings.Replace(query, "hot", "cold", 1)
	for range 3 {
		r.ask(b.Context(), query)
		r.ask(b.Context(), onCold)
	}
	for b.Loop() {
		var hot, cold []time.Duration
		for range 15 {
			hot = append(hot, r.ask(b.Context(), query))
			cold = append(cold, r.ask(b.Context(), onCold))
		}
		slices.Sort(hot)
		slices.Sort(cold)
		b.ReportMetric(float64(hot[7])/float64(cold[7]), "hot-speed")
		b.ReportMetric(hot[7].Seconds()*1000, "hot-ms")
	}
	b.ReportMetric(0, "ns/op")
}
