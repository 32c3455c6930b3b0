package scan

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/test/kit"
)

// The tests of this file run in virtual time, in which only the disks are slow.

const (
	seekTime    = 8 * time.Millisecond
	timePerByte = 5 * time.Nanosecond // 200 MB/s
)

// coldLake has the segments of a lake on hard disks, in turns. Each read costs a seek, and nothing is cached at first.
type coldLake struct {
	*lake
	pages *format.Cache
	heads []chan struct{} // of each disk; full during a read

	reads, bytes atomic.Int64
	largestRead  int // larger reads fail; 0: none does
	open         sync.Map
}

func (l *lake) onDisks(disks int) *coldLake {
	c := &coldLake{lake: l, pages: format.NewCache(1 << 20)}
	for range disks {
		c.heads = append(c.heads, make(chan struct{}, 1))
	}
	return c
}

func (c *coldLake) OpenSegment(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
	content, isTable := c.files[seg.ID]
	if !isTable {
		return c.lake.OpenSegment(ctx, seg)
	}
	if r, ok := c.open.Load(seg.ID); ok {
		return r.(*format.Reader), nil
	}
	file := coldFile{c, int(uint32(seg.ID)) % len(c.heads), content}
	r, err := c.pages.Open(uint64(seg.ID), file, int64(len(content)))
	if err == nil {
		c.open.Store(seg.ID, r)
	}
	return r, err
}

type coldFile struct {
	lake    *coldLake
	disk    int
	content []byte
}

func (f coldFile) WaitsFor(_, _ int64) (string, int64) { return fmt.Sprint("disk ", f.disk), 0 }

var errBadRead = errors.New("bad read")

func (f coldFile) ReadAt(p []byte, off int64) (int, error) {
	c := f.lake
	if c.largestRead > 0 && len(p) > c.largestRead {
		return 0, errBadRead
	}
	c.heads[f.disk] <- struct{}{}
	time.Sleep(seekTime + time.Duration(len(p))*timePerByte)
	<-c.heads[f.disk]
	c.reads.Add(1)
	c.bytes.Add(int64(len(p)))
	return bytes.NewReader(f.content).ReadAt(p, off)
}

// pageBytes is the size of a page of the columns a, b and c of events.
const pageBytes = 6 * format.BlockRows

// events returns a table with id, which counts the rows of each segment, and random numbers of 48 bits in a, b and c.
// All segments share one file.
func events(t *testing.T, segments, blocks int, runBuffer int64) *lake {
	l := newLake(t, "id int64", "a int64", "b int64", "c int64")
	l.runBuffer = runBuffer
	random := rand.New(rand.NewPCG(1, 2))
	b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
	for i := range blocks * format.BlockRows {
		b.Field(0).(*array.Int64Builder).Append(int64(i))
		for column := 1; column <= 3; column++ {
			b.Field(column).(*array.Int64Builder).Append(random.Int64N(1 << 48))
		}
	}
	batches := slices.Values([]arrow.RecordBatch{b.NewRecordBatch()})
	first := l.addAll(t, batches, format.Options{Profile: format.ProfileFast})

	all := l.snap.Segments()
	for len(all) < segments {
		seg := *first
		seg.ID = base.NewSegmentID(1, uint32(len(all)+1))
		l.files[seg.ID] = l.files[first.ID]
		l.readers[seg.ID] = kit.Must(format.Open(bytes.NewReader(l.files[seg.ID]), seg.Bytes))
		all = append(all, &seg)
	}
	*l.snap = *l.snap.WithSegments(all)
	return l
}

func (c *coldLake) timeOf(t *testing.T, query string, opts Options) time.Duration {
	t.Helper()
	began := time.Now()
	kit.Must(rowsOf(mustPlan(t, c.lake, query, opts), c))
	return time.Since(began)
}

// TestColdAnswers compares scans of disks with scans of memory.
func TestColdAnswers(t *testing.T) {
	queries := []string{
		`SELECT sum(a), max(b + c) FROM t`,
		`SELECT count(*), min(a), sum(c) FROM t WHERE b < 90000000000000 AND id > 70000`,
		`SELECT a % 3, count(*), sum(b) FROM t GROUP BY 1 ORDER BY 1`,
		`SELECT * FROM t WHERE a < 10000000000`,
		`SELECT id, c FROM t WHERE a < 20000000000 LIMIT 20`,
		`SELECT * FROM t WHERE b > 1000000 ORDER BY a LIMIT 7`,
		`SELECT b FROM t WHERE id = 77`,
	}
	for _, runBuffer := range []int64{0, 1 << 20, 1 << 30} {
		l := events(t, 4, 3, runBuffer)
		l.delete(t, l.snap.Segments()[1], 5, 77, 70000)
		for i, query := range queries {
			want := kit.Must(rowsOf(mustPlan(t, l, query, Options{}), l))
			for k, memory := range []int64{2 << 20, 12 << 20, 1 << 30} {
				synctest.Test(t, func(t *testing.T) {
					cold := l.onDisks(1 + k)
					opts := Options{Pool: NewPool(1<<30, 1+(i+k)%3), MemoryBytes: memory, SliceRows: i % 2 * 40000}
					got := kit.Must(rowsOf(mustPlan(t, l, query, opts), cold))
					if !slices.Equal(got, want) {
						t.Errorf("%s with runs of %d and memory of %d: got %v; want %v",
							query, runBuffer, memory, got, want)
					}
					kit.WantEqual(t, "the memory after the query", opts.Pool.Held(), 0)
				})
			}
		}
	}
}

// TestColdReadErrors: a worker repeats a read that has failed ahead of it, and reports its own error.
func TestColdReadErrors(t *testing.T) {
	l := events(t, 2, 3, 1<<30)
	for largestRead, want := range map[int]error{2 * pageBytes: nil, pageBytes / 2: errBadRead} {
		synctest.Test(t, func(t *testing.T) {
			cold := l.onDisks(1)
			cold.largestRead = largestRead
			if _, err := rowsOf(mustPlan(t, l, `SELECT sum(a) FROM t`, Options{}), cold); !errors.Is(err, want) {
				t.Errorf("reads of up to %d bytes: got %v; want %v", largestRead, err, want)
			}
		})
	}
}

// TestColdScansStream: a scan takes little longer than transferring the columns that it needs. The footer and
// the metadata of these small segments add a quarter.
func TestColdScansStream(t *testing.T) {
	const segments, blocks = 4, 32
	l := events(t, segments, blocks, 1<<30)
	for query, columns := range map[string]int{
		`SELECT sum(a) FROM t`:                          1,
		`SELECT sum(a), sum(c) FROM t`:                  2,
		`SELECT sum(c) FROM t WHERE a < 10000000000000`: 2,
		`SELECT sum(c) FROM t WHERE a % 1000000007 = 5`: 1, // no row passes
	} {
		for _, memory := range []int64{170 << 20, 2 << 30} {
			synctest.Test(t, func(t *testing.T) {
				took := l.onDisks(1).timeOf(t, query, Options{Pool: NewPool(memory, 4), MemoryBytes: memory})
				streaming := time.Duration(columns*segments*blocks*pageBytes) * timePerByte
				if ratio := float64(took) / float64(streaming); ratio > 1.65 {
					t.Errorf("%s with %d MiB takes %.2f times as long as streaming", query, memory>>20, ratio)
				}
			})
		}
	}
}

func TestColdScansUseAllDisks(t *testing.T) {
	l := events(t, 96, 2, 1<<30)
	for _, query := range []string{`SELECT sum(a) FROM t`, `SELECT sum(c) FROM t WHERE a < 10000000000000`} {
		synctest.Test(t, func(t *testing.T) {
			opts := Options{Pool: NewPool(1<<30, 2), MemoryBytes: 1 << 30}
			one, twelve := l.onDisks(1).timeOf(t, query, opts), l.onDisks(12).timeOf(t, query, opts)
			if one < 9*twelve {
				t.Errorf("%s takes %v on one disk, and %v on twelve", query, one, twelve)
			}
		})
	}
}

func TestColdScansReadNoMoreThanNeeded(t *testing.T) {
	l := events(t, 20, 4, 1<<30)
	for query, pages := range map[string]int64{
		`SELECT a FROM t LIMIT 1`:                 4,
		`SELECT a FROM t WHERE a % 2 = 0 LIMIT 1`: 12,
		`SELECT max(a) FROM t WHERE id >= 65536`:  0,
		`SELECT sum(a), sum(b) FROM t`:            160,
	} {
		synctest.Test(t, func(t *testing.T) {
			cold := l.onDisks(3)
			cold.timeOf(t, query, Options{Pool: NewPool(1<<30, 1)})
			metadata := int64(20 * 80 << 10)
			if got := cold.bytes.Load(); got > pages*pageBytes+metadata {
				t.Errorf("%s read %d bytes; want at most %d pages", query, got, pages)
			}
		})
	}
}

// TestColdScansDelayNoCachedQuery runs a large query of rows in memory while others open segments, wait for read-ahead,
// and read without it.
func TestColdScansDelayNoCachedQuery(t *testing.T) {
	l := events(t, 6, 2, 1<<30)
	for _, memory := range []int64{1 << 20, 1 << 30} {
		synctest.Test(t, func(t *testing.T) {
			pool := NewPool(1<<30, 2)
			var scans sync.WaitGroup
			for _, query := range []string{`SELECT sum(a) FROM t`, `SELECT * FROM t WHERE b > 5 ORDER BY a LIMIT 3`} {
				scans.Go(func() { l.onDisks(1).timeOf(t, query, Options{Pool: pool, MemoryBytes: memory}) })
			}
			for range 12 {
				time.Sleep(13 * time.Millisecond)
				began := time.Now()
				kit.Must(rowsOf(mustPlan(t, l, `SELECT sum(id) FROM t`, Options{Pool: pool}), l))
				kit.WantEqual(t, "the wait of the cached query", time.Since(began), 0)
			}
			scans.Wait()
		})
	}
}

// TestColdScanStops: canceling withdraws the waiting reads, and read-ahead stays within its memory.
func TestColdScanStops(t *testing.T) {
	l := events(t, 96, 2, 1<<30)
	synctest.Test(t, func(t *testing.T) {
		const memory = 64 << 20
		cold := l.onDisks(12)
		opts := Options{Pool: NewPool(memory, 2), MemoryBytes: memory}
		ctx, cancel := context.WithCancel(t.Context())
		var scan sync.WaitGroup
		scan.Go(func() {
			for _, err := range mustPlan(t, l, `SELECT sum(a + b + c) FROM t`, opts).Run(ctx, cold) {
				if !errors.Is(err, context.Canceled) {
					t.Errorf("got %v; want a cancellation", err)
				}
			}
		})
		most := int64(0)
		for range 150 {
			time.Sleep(time.Millisecond)
			synctest.Wait()
			most = max(most, opts.Pool.Held())
		}
		if most < memory/8 || most > memory/4 {
			t.Errorf("the scan held up to %d bytes; want nearly a quarter of %d", most, memory)
		}

		cancel()
		scan.Wait()
		reads := cold.reads.Load()
		time.Sleep(time.Minute)
		kit.WantEqual(t, "the reads after the end", cold.reads.Load()-reads, 0)
		kit.WantEqual(t, "the memory after the query", opts.Pool.Held(), 0)
	})
}

// TestPrunedQueriesAreSmall: a lookup in a large segment gets a worker although large queries have all of theirs.
func TestPrunedQueriesAreSmall(t *testing.T) {
	l := events(t, 1, 6, 0)
	for query, isSmall := range map[string]bool{
		`SELECT a FROM t WHERE id = 77`:                    true,
		`SELECT a FROM t WHERE id < 99 ORDER BY b LIMIT 3`: true,
		`SELECT sum(a) FROM t WHERE id > 77`:               false,
	} {
		synctest.Test(t, func(t *testing.T) {
			opts := Options{Pool: NewPool(1<<30, 1)}
			large := mustPlan(t, l, `SELECT sum(a) FROM t`, opts).begin(t.Context(), l, 0).budget
			kit.WantEqual(t, "a free worker", large.TryEnter(), true)
			time.AfterFunc(time.Second, func() { large.Leave(0) })

			began := time.Now()
			kit.Must(rowsOf(mustPlan(t, l, query, opts), l))
			kit.WantEqual(t, query+" does not wait", time.Since(began) == 0, isSmall)
		})
	}
}
