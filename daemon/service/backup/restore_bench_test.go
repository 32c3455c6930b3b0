package backup

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

var (
	restoreSegments = flag.Int("restore-segments", 1_000_000, "segments in BenchmarkLargeRestore")
	restoreColumns  = flag.Int("restore-columns", 10, "columns in BenchmarkLargeRestore")
)

// withoutFiles is the FileCopier of a catalog that has only metadata.
type withoutFiles struct{}

func (withoutFiles) CopyMissing(context.Context, catalog.SegmentID, string) error { return nil }

func (withoutFiles) End() error { return nil }

func syntheticZones(id catalog.SegmentID, columns int) (zones index.Zones) {
	rng := rand.New(rand.NewPCG(uint64(id), 0))
	for field := range int32(columns) {
		zone := index.Zone{Rows: 10, Min: index.IntKey(nil, -rng.Int64()), Max: index.IntKey(nil, rng.Int64())}
		zones = append(zones, index.FieldZone{Field: field + 1, Zone: zone})
	}
	return zones
}

// newSpillingLake returns an empty lake whose pages savePages moves out of memory, as on a node.
func newSpillingLake(tb testing.TB) *fakeLake {
	l := newEmptyLake(tb)
	l.pages = manifest.Offline(nil, manifest.In(tb.TempDir()))
	return l
}

func (l *fakeLake) savePages() error {
	for _, err := range l.pages.Save(nil) {
		return err
	}
	return nil
}

func syntheticBackup(tb testing.TB, segments, columns int) *Backup {
	l := newSpillingLake(tb)
	create := wire.CreateTable{Name: "t"}
	for i := range columns {
		create.Fields = append(create.Fields, schema.Field{Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64})
	}
	l.apply(&catalog.CreateTable{CreateTable: create})
	for left := segments; left > 0; left -= 1000 {
		c := l.newCommit()
		for range min(left, 1000) {
			file := l.addFile(c)
			seg := catalog.Segment{ID: file.Segment, SchemaID: c.SchemaID, Rows: 10, Bytes: file.Bytes, Hash: file.Hash}
			seg.Zones = syntheticZones(seg.ID, columns)
			c.Segments = append(c.Segments, seg)
		}
		l.apply(c)
		kit.NoError(tb, l.savePages())
	}
	kit.Must(Write(tb.Context(), l.open(), l.state, withoutFiles{}, Options{Cluster: "ours", Now: l.now}))
	return kit.Must(l.open().Find(tb.Context(), ""))
}

// BenchmarkLargeRestore backs up and restores the metadata of a million segments, without Raft and data files. Run it
// alone, with -benchtime 1x, because it checks the peak memory of the process.
func BenchmarkLargeRestore(b *testing.B) {
	const memoryLimit = 1 << 30
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(memoryLimit * 3 / 4))
	defer func(fanout, spillAfter int) {
		btree.Fanout = fanout
		catalog.SpillAfter = spillAfter
	}(btree.Fanout, catalog.SpillAfter)
	btree.Fanout = 32 // as in production
	catalog.SpillAfter = 512

	start := time.Now()
	saved := syntheticBackup(b, *restoreSegments, *restoreColumns)
	setup := time.Since(start)
	for b.Loop() {
		l := newSpillingLake(b)
		r := fakeRestore{
			fakeLake:   l,
			backup:     saved,
			batchSize:  maxBatchSegments,
			afterBatch: l.savePages,
			zonesOf:    func(id catalog.SegmentID) index.Zones { return syntheticZones(id, *restoreColumns) },
		}
		kit.NoError(b, r.run())
		kit.WantEqual(b, "segments", l.table().SegmentCount(), *restoreSegments)
	}

	var usage syscall.Rusage
	kit.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	b.ReportMetric(setup.Seconds(), "load+backup-s")
	b.ReportMetric(float64(usage.Maxrss>>10), "peak-MiB")
	if usage.Maxrss<<10 > memoryLimit {
		b.Errorf("the process has used %d MiB", usage.Maxrss>>10)
	}
}

// TestRestoreCommandsAreBounded checks that the zone maps limit a batch, and not only the number of its segments.
func TestRestoreCommandsAreBounded(t *testing.T) {
	const segments, columns = 1000, 40
	batches := 0
	r := fakeRestore{
		fakeLake:  newEmptyLake(t),
		backup:    syntheticBackup(t, segments, columns),
		batchSize: maxBatchSegments,
	}
	r.afterBatch = func() error {
		batches++
		return nil
	}
	kit.NoError(t, r.run())
	kit.WantEqual(t, "segments", r.table().SegmentCount(), segments)
	kit.WantEqual(t, "batches", batches, 6)
}
