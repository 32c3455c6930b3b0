package main

import (
	"cmp"
	"errors"
	"flag"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"runtime"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/internal/flock"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// shortRows is the scale factor 0.02 of TPC-H, and more than one block.
const shortRows = 120_000

func parseOptions() harness.Options {
	o := harness.Options{Tarn: testproc.Tarn, SQLD: testproc.SQLD, Cache: cacheDir()}
	flag.BoolVar(&o.Short, "short", false, "run the smallest case of each workload, once")
	flag.Int64Var(&o.Rows, "rows", generate.WholesaleRows, "rows of the generated tables")
	flag.IntVar(&o.Runs, "runs", 5, "warm runs of each engine")
	flag.IntVar(&o.ColdRuns, "cold", 5, "cold runs of each engine in the group scans")
	flag.IntVar(&o.Threads, "threads", min(2, runtime.NumCPU()), "threads of each engine")
	flag.DurationVar(&o.For, "for", 0, "duration of each case of growth, views, streams and steady")
	flag.BoolVar(&o.Reuse, "reuse", false, "keep lakes between runs; valid only while the storage format is unchanged")
	flag.StringVar(&o.Profiles, "cpuprofile", "", "write CPU profiles of scans and streams into this `directory`")
	flag.StringVar(&o.Pprof, "pprof", "", "serve the node's profiles at this `address`, in the workloads that can")
	flag.BoolVar(&o.Alone, "alone", false, "run the queries of suites and shapes without the peers")
	flag.Func("queries", "run only the queries whose names match this `regexp`", func(s string) (err error) {
		o.Queries, err = regexp.Compile(s)
		return err
	})
	flag.Parse()

	o.Publish = true
	flag.Visit(func(f *flag.Flag) {
		o.HasRows = o.HasRows || f.Name == "rows"
		o.Publish = o.Publish && f.Name == "work"
	})
	if o.Short {
		o.Runs = 1
		o.ColdRuns = min(o.ColdRuns, 1)
	}
	if o.Short && !o.HasRows {
		o.Rows = shortRows
	}
	if o.Profiles != "" {
		o.Profiles = kit.Must(filepath.Abs(o.Profiles))
		if err := os.MkdirAll(o.Profiles, 0o755); err != nil {
			log.Fatal(err)
		}
	}
	return o
}

func cacheDir() string {
	parent, err := os.UserCacheDir()
	if err != nil {
		parent = os.TempDir()
	}
	return kit.Must(filepath.Abs(cmp.Or(os.Getenv("TARN_BENCH_CACHE"), filepath.Join(parent, "tarn-bench"))))
}

// lockCache excludes other runs, which would share the cached lakes and the cores, until the lock is closed.
func lockCache(dir string) (flock.Lock, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return flock.Lock{}, err
	}
	take := func(lock func(*os.File, flock.Mode) (flock.Lock, error)) (flock.Lock, error) {
		file, err := os.Create(filepath.Join(dir, "LOCK"))
		if err != nil {
			return flock.Lock{}, err
		}
		return lock(file, flock.Exclusive)
	}
	if lock, err := take(flock.Try); !errors.Is(err, flock.ErrHeld) {
		return lock, err
	}
	log.Printf("waiting for another run that uses %s (TARN_BENCH_CACHE names another directory)", dir)
	return take(flock.Wait)
}
