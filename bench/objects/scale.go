package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"math/rand/v2"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
)

const tinyBytes = 1 << 10

// measureMany compares a bucket of 10,000 tiny objects with the same bucket after it has grown.
func measureMany(ctx context.Context, s *server) error {
	if err := s.node.Drain(ctx, "ALTER TABLE "+wire.BucketTable(bucket)+" SET (retain_for = '1 second')"); err != nil {
		return err
	}
	catalogBefore := s.catalogBytes()
	var get, list [2]float64
	stored := 0
	for i, objects := range []int{10_000, *many} {
		log.Printf("· writing %d objects", objects)
		if err := s.fill(ctx, stored, objects); err != nil {
			return err
		}
		stored = objects
		s.awaitIdle()

		var err1, err2 error
		get[i], err1 = s.measure(10_000, func(int) error { return s.get(ctx, "tiny", rand.N(objects), tinyBytes) })
		list[i], err2 = s.measure(256, func(int) error { return s.list("tiny") })
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
	}

	log.Print("· waiting for expiry")
	s.awaitExpiry()
	fmt.Printf("\n| %d objects of 1 KiB on 4+2 | seen | target |\n|---|---:|---|\n", stored)
	fmt.Printf("| bytes on the disks / bytes of the objects | %s |\n",
		verdict(float64(s.bytesIn("disk*"))/float64(stored*tinyBytes), 1.8))
	fmt.Printf("| the part of that in the trash | %.2f | |\n",
		float64(s.bytesIn("disk*/trash"))/float64(stored*tinyBytes))
	fmt.Printf("| growth of the catalog, MB | %s |\n", verdict(float64(s.catalogBytes()-catalogBefore)/1e6, 1))
	fmt.Printf("| GET, %.2f ms / %.2f ms with 10,000 objects | %s |\n", get[1], get[0], verdict(get[1]/get[0], 2))
	fmt.Printf("| listing, %.2f ms / %.2f ms with 10,000 objects | %s |\n",
		list[1], list[0], verdict(list[1]/list[0], 2))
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
		_ = filepath.Walk(dir, func(_ string, f fs.FileInfo, err error) error { // files may disappear
			if err == nil && !f.IsDir() {
				bytes += f.Size()
			}
			return nil
		})
	}
	return bytes
}

// catalogBytes returns the size of one disk's copy of the catalog: all its checkpoints and manifests.
func (s *server) catalogBytes() int64 {
	return s.bytesIn("disk0/catalog") + s.bytesIn("disk0/manifests")
}

// measureHuge uploads and downloads one object.
func measureHuge(ctx context.Context, s *server) error {
	log.Printf("· writing and reading %d MiB", *hugeMiB)
	if err := errors.Join(s.put(ctx, "huge", 0, *hugeMiB<<20), s.get(ctx, "huge", 0, *hugeMiB<<20)); err != nil {
		return err
	}
	peak, err := engine.ProcessPeak(s.pid)
	fmt.Printf("\n| PUT and GET of %d MiB | seen | target |\n|---|---:|---|\n| peak memory of the node, MiB | %s |\n",
		*hugeMiB, verdict(float64(peak>>20), 512))
	return err
}
