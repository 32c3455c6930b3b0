// Package objects compares Tarn's buckets with MinIO, SeaweedFS and Garage, and measures large buckets and objects.
//
// The figure is the CPU time of all processes of a server per request, including the background
// work that follows.
package objects

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// Workloads measure buckets through the S3 port and the mount.
var Workloads = []harness.Workload{
	{
		Name:  "objects-requests",
		Title: "S3 requests beside MinIO, SeaweedFS and Garage",
		Needs: []string{"object-stores"},
		Run:   compareServers,
		Trial: largeObjectsTrial,
	},
	{
		Name:  "objects-many",
		Title: "A million objects of 1 KiB on 4+2",
		Run:   onTarn(measureMany, "--trash-for", "1s"),
	},
	{
		Name:  "objects-huge",
		Title: "PUT and GET of an object of 5 GiB",
		Run:   onTarn(measureHuge, "--memory-limit", "512MiB"),
	},
	{
		Name:  "objects-mount",
		Title: "Files in a writable mount, beside rclone mount on the S3 port",
		Needs: []string{"s3-clients"},
		Run:   compareMounts,
	},
}

// fewestObjects leaves 1,000 keys for a listing that starts in the middle.
const fewestObjects = 2500

func compareServers(ctx context.Context, b *harness.Bench) error {
	for _, contender := range []struct {
		name  string
		start starter
	}{{result.Tarn, startTarn()}, {"minio", startMinIO}, {"seaweedfs", startSeaweedFS}, {"garage", startGarage}} {
		log.Print("starting ", contender.name)
		err := withServer(ctx, b, contender.start, func(ctx context.Context, s *server) error {
			return measureRequests(ctx, s, contender.name)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", contender.name, err)
		}
	}
	return nil
}

func measureRequests(ctx context.Context, s *server, label string) error {
	small := harness.Size(s.bench, fewestObjects, 10_000)
	large := harness.Size(s.bench, 1, 32)
	s.awaitIdle()
	for _, kind := range []struct {
		name    string
		count   int
		request func(i int) error
	}{
		{"PUT, 4 KiB", small, func(i int) error { return s.put(ctx, "small", i, 4<<10) }},
		{"GET, 4 KiB", small, func(i int) error { return s.get(ctx, "small", i*7919%small, 4<<10) }},
		{"listing of 1,000 keys", harness.Size(s.bench, 2, 4*clients), func(int) error { return s.list("small") }},
		{"PUT, 64 MiB", large, func(i int) error { return s.put(ctx, "large", i, 64<<20) }},
		{"GET, 64 MiB", large, func(i int) error { return s.get(ctx, "large", i, 64<<20) }},
	} {
		if err := s.measure(kind.name, label, kind.count, kind.request); err != nil {
			return err
		}
	}
	return nil
}

// largeObjectsTrial compares two builds by the CPU time of a PUT and a GET of 64 MiB.
func largeObjectsTrial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	count := harness.Size(b, 1, 8)
	return harness.SingleRound("cpu-ms", func() (sample harness.Sample, err error) {
		err = withServer(ctx, b, startTarn(), func(ctx context.Context, s *server) error {
			before := s.awaitIdle()
			err := concurrently(count, clients, func(i int) error {
				return errors.Join(s.put(ctx, "large", i, 64<<20), s.get(ctx, "large", i, 64<<20))
			})
			sample.Value = harness.Millis(s.awaitIdle()-before) / float64(count)
			return err
		})
		return sample, err
	}), nil
}

func onTarn(use func(context.Context, *server) error, flags ...string) harness.RunFunc {
	return func(ctx context.Context, b *harness.Bench) error { return withServer(ctx, b, startTarn(flags...), use) }
}

// withServer calls use with a new server that has an empty bucket, and removes the server's files afterwards.
func withServer(ctx context.Context, b *harness.Bench, start starter, use func(context.Context, *server) error) error {
	dir, err := os.MkdirTemp(b.Dir, "server")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	s := &server{bench: b, dir: dir, addr: harness.FreeAddress(), idleShare: 0.04}
	defer s.stop()
	if err := start(ctx, s); err != nil {
		return err
	}
	if err := s.createBucket(ctx); err != nil {
		return err
	}
	return use(ctx, s)
}
