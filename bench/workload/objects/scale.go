package objects

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/naming"
)

const tinyBytes = 1 << 10

// measureMany compares a bucket of 10,000 tiny objects with the same bucket after it has grown.
func measureMany(ctx context.Context, s *server) error {
	if err := s.node.Drain(
		ctx,
		"ALTER TABLE "+naming.BucketTable(bucket)+" SET (retain_for = '1 second')",
	); err != nil {
		return err
	}
	catalogBefore := s.catalogBytes()
	b := s.bench
	labels := []string{"small bucket", result.Tarn}
	stored := 0
	for i, objects := range harness.Size(b, []int{fewestObjects, 2 * fewestObjects}, []int{10_000, 1_000_000}) {
		log.Printf("writing %d objects", objects)
		if err := s.fill(ctx, stored, objects); err != nil {
			return err
		}
		stored = objects
		s.awaitIdle()

		get := func(int) error { return s.get(ctx, "tiny", rand.N(objects), tinyBytes) }
		if err := s.measure("GET", labels[i], harness.Size(b, 100, 10_000), get); err != nil {
			return err
		}
		list := func(int) error { return s.list("tiny") }
		if err := s.measure("listing", labels[i], harness.Size(b, 2, 256), list); err != nil {
			return err
		}
	}

	if !b.Short {
		log.Print("waiting for expiry")
		s.awaitExpiry()
	}
	objectBytes := float64(stored * tinyBytes)
	b.Record("on the disks", "bytes/byte", result.Tarn, float64(s.bytesIn("disk*"))/objectBytes)
	b.Record("in the trash", "bytes/byte", result.Tarn, float64(s.bytesIn("disk*/trash"))/objectBytes)
	b.Record("growth of the catalog", "MB", result.Tarn, float64(s.catalogBytes()-catalogBefore)/1e6)
	return nil
}

// fill writes the tiny objects with numbers in a range. It uses the Go client, which leaves more CPU time to the node
// than an S3 client.
func (s *server) fill(ctx context.Context, first, end int) error {
	return concurrently(end-first, 16*clients, func(i int) error {
		put := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: keyOf("tiny", first+i), Size: tinyBytes}}
		_, err := s.node.Client.PutObject(ctx, bucket, put, content(first+i, tinyBytes), nil)
		return err
	})
}

// awaitExpiry waits until the disks have not shrunk for longer than the interval between expiries.
func (s *server) awaitExpiry() {
	least := s.bytesIn("disk*")
	for since := time.Now(); time.Since(since) < 70*time.Second; time.Sleep(time.Second) {
		if now := s.bytesIn("disk*"); now < least-least/100 {
			least = now
			since = time.Now()
		}
	}
}

// bytesIn returns the size of all files in the server's folders that match a pattern.
func (s *server) bytesIn(pattern string) (bytes int64) {
	folders, _ := filepath.Glob(filepath.Join(s.dir, pattern)) // the pattern is valid
	for _, dir := range folders {
		bytes += harness.BytesBelow(dir)
	}
	return bytes
}

// catalogBytes returns the size of one disk's copy of the catalog: all its checkpoints and manifests.
func (s *server) catalogBytes() int64 {
	return s.bytesIn("disk0/catalog") + s.bytesIn("disk0/manifests")
}

// measureHuge uploads and downloads one object.
func measureHuge(ctx context.Context, s *server) error {
	size := harness.Size[int64](s.bench, 64<<20, 5<<30)
	if err := errors.Join(s.put(ctx, "huge", 0, size), s.get(ctx, "huge", 0, size)); err != nil {
		return err
	}
	peak, err := engine.ProcessPeak(s.pid)
	s.bench.Record("memory of the node", "peak-MiB", result.Tarn, float64(peak>>20))
	return err
}
