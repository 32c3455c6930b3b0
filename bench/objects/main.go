// Command objects compares Tarn's buckets with MinIO, SeaweedFS and Garage, and measures large buckets and objects:
// make bench-objects.
//
// It prints Markdown. The figure is the CPU time of all processes of a server per request, including the background
// work that follows.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
)

var (
	work = flag.String("work", "",
		"regular expression for the parts to run: tarn, minio, seaweedfs, garage, many, huge")
	peers    = flag.String("peers", "bin/objects/bin", "directory with the programs minio, weed and garage")
	small    = flag.Int("small", 10_000, "objects of 4 KiB")
	large    = flag.Int("large", 32, "objects of 64 MiB")
	many     = flag.Int("many", 1_000_000, "objects of 1 KiB in the large bucket")
	hugeMiB  = flag.Int64("huge", 5<<10, "size of the huge object, in MiB")
	verbose  = flag.Bool("verbose", false, "show the logs of the peers")
	profiles = flag.String("profiles", "", "address at which Tarn serves pprof profiles")
)

func main() {
	flag.Parse()
	log.SetFlags(0)
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	selected, err := regexp.Compile(*work)
	if err != nil {
		return err
	}
	if err := compare(ctx, selected); err != nil {
		return err
	}
	if selected.MatchString("many") {
		if err := withServer(ctx, startTarn("--trash-for", "1s"), measureMany); err != nil {
			return fmt.Errorf("many objects: %w", err)
		}
	}
	if selected.MatchString("huge") {
		return withServer(ctx, startTarn("--memory-limit", "512MiB"), measureHuge)
	}
	return nil
}

// withServer calls use with a new server that has an empty bucket, and removes the server's files afterwards.
func withServer(ctx context.Context, start starter, use func(context.Context, *server) error) error {
	dir, err := os.MkdirTemp("", "tarn-objects")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	s := &server{dir: dir, addr: freeAddress()}
	defer s.stop()
	if err := start(ctx, s); err != nil {
		return err
	}
	if err := s.createBucket(ctx); err != nil {
		return err
	}
	return use(ctx, s)
}

func verdict(got, most float64) string {
	if got > most {
		return fmt.Sprintf("%.2f | ≤ %g, **missed**", got, most)
	}
	return fmt.Sprintf("%.2f | ≤ %g", got, most)
}
