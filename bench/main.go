// Command bench benchmarks Tarn against other engines (its peers), in one run, on the same rows and with the same
// number of threads. The engines are interleaved, so that machine noise affects all of them. A difference between their
// answers ends the run.
//
// It writes one JSON file per workload (a work); ./report generates docs/benchmarks.md and docs/internals/benchmarks.md
// from these files.
//
// With -base COMMIT it benchmarks the current build against that baseline, and fails if any workload regresses by more
// than 10%.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// bench holds the settings and state of one benchmark run.
type bench struct {
	rows       int64 // of the generated table
	growthBase int64
	runs, cold int
	keys       int
	threads    int
	reuse      bool
	profiles   string // directory for CPU profiles; empty: none
	out        string
	cache      string
	bin        string // tarn
	modules    string // where node finds chdb; empty: no ClickHouse

	duckVersion string
	locked      *os.File // held to the end
	ready       map[string]*prepared
	databases   map[*database]*loadedDatabase
	run         result.Run
	failed      []string // works that missed a target
}

func main() {
	kind, place := flag.String("engine", "", "run as this engine on -place (internal use)"),
		flag.String("place", "", "see -engine")
	b := &bench{ready: map[string]*prepared{}, databases: map[*database]*loadedDatabase{}}
	only := flag.String("work", "", "run only workloads whose name starts with one of these comma-separated prefixes")
	base := flag.String("base", "",
		"compare the current binary with that of this `commit`, without peers, and write no results")
	list := flag.Bool("list", false, "list the workloads and exit")
	flag.Int64Var(&b.rows, "rows", generate.WholesaleRows, "rows of the generated table")
	flag.Int64Var(&b.growthBase, "growth", 0,
		"rows of the smallest table of the growth workload (default a sixth of -rows)")
	flag.IntVar(&b.runs, "runs", 5, "warm runs of each engine; the median is reported")
	flag.IntVar(&b.cold, "cold", 5, "cold runs of each engine; the median is reported, and 0 skips them")
	flag.IntVar(&b.keys, "keys", 1000, "keys to look up per lookup workload over all warm runs; fewer for slow engines")
	flag.IntVar(&b.threads, "threads", min(2, runtime.NumCPU()), "threads of each engine")
	flag.BoolVar(&b.reuse, "reuse", false,
		"reuse the lake of the last run; valid only if the storage format is unchanged")
	flag.StringVar(&b.profiles, "cpuprofile", "",
		"write a CPU profile of Tarn's warm runs of each workload into this `directory`")
	flag.StringVar(&b.out, "out", "",
		"`directory` for the results (default results; with fewer rows, a directory in the cache)")
	flag.Parse()
	err := error(nil)
	switch {
	case *kind != "":
		err = engine.Serve(context.Background(), engine.Kind(*kind), *place)
	case *list:
		listWorks()
	case *base != "":
		err = b.compare(*base, *only)
	default:
		err = b.all(context.Background(), *only)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func listWorks() {
	for _, w := range works {
		fmt.Printf("%-22s %s\n", w.name, w.title)
	}
}

// all runs the selected workloads one after the other, and writes their results.
func (b *bench) all(ctx context.Context, only string) error {
	if err := b.setUp(); err != nil {
		return err
	}
	ran, broken := 0, []string{}
	for i, w := range works {
		if !chosen(w.name, only) {
			continue
		}
		ran++
		res, err := w.run(ctx, b, w)
		if skip := (*unavailable)(nil); asUnavailable(err, &skip) {
			b.say("%s: left out: %v", w.name, skip.reason)
			continue
		}
		if err != nil { // continue with the other workloads
			b.say("%s: FAILED: %v", w.name, err)
			broken = append(broken, w.name)
			continue
		}
		if err := b.keep(res, w, i); err != nil {
			return err
		}
	}
	if ran == 0 {
		return fmt.Errorf("no workload name begins with %q (see -list)", only)
	}
	if len(b.failed) > 0 {
		fmt.Printf("\ntargets missed: %s\n", strings.Join(b.failed, ", "))
	}
	fmt.Printf("results in %s\n", b.out)
	if len(broken) > 0 {
		return fmt.Errorf("failed: %s", strings.Join(broken, ", "))
	}
	return nil
}

func chosen(name, only string) bool {
	if only == "" {
		return true
	}
	for prefix := range strings.SplitSeq(only, ",") {
		if strings.HasPrefix(name, strings.TrimSpace(prefix)) {
			return true
		}
	}
	return false
}

// keep completes a workload's result, prints it and saves it.
func (b *bench) keep(r *result.Work, w work, order int) error {
	r.Name, r.Title, r.Order, r.Threads, r.Run = w.name, w.title, order, cmp.Or(r.Threads, b.threads), b.run
	b.show(r)
	if !r.Met() {
		b.failed = append(b.failed, r.Name)
	}
	return r.Write(b.out)
}

// setUp locates programs and directories, and describes the machine.
func (b *bench) setUp() error {
	if err := b.locatePrograms(); err != nil {
		return err
	}
	b.run = result.Run{
		Date:     time.Now().UTC().Truncate(time.Second),
		Machine:  describe(b.threads),
		Versions: map[string]string{"go": runtime.Version()},
	}
	b.run.Versions["tarn"] = b.tarnVersion()
	b.findClickHouse()
	if err := b.findDuckDB(); err != nil {
		return err
	}
	m := b.run.Machine
	b.say("%s, %d cores, %.0f GB; %d threads; memory reads %.1f GB/s with one core, %.1f with %d; load %.1f",
		m.CPU, m.Cores, m.MemoryGB, b.threads, m.ReadGBs1, m.ReadGBs, b.threads, m.LoadAverage)
	b.say("%v", b.run.Versions)
	return nil
}

// locatePrograms finds tarn and the directories, and locks the cache against other runs.
func (b *bench) locatePrograms() (err error) {
	b.cache, err = engine.CacheDir()
	if err != nil {
		return err
	}
	b.bin = testproc.Tarn
	if b.out == "" {
		b.out = "results"
		if b.rows != generate.WholesaleRows {
			b.out = filepath.Join(b.cache, fmt.Sprintf("results-%d", b.rows))
		}
	}
	if b.growthBase == 0 {
		b.growthBase = max(b.rows/6, 1)
	}
	for _, dir := range []string{b.cache, b.profiles} {
		if err := os.MkdirAll(cmp.Or(dir, "."), 0o755); err != nil {
			return err
		}
	}
	return b.lock()
}

func (b *bench) tarnVersion() string {
	out, err := exec.Command(b.bin, "version").Output()
	if err != nil {
		return "unknown: " + err.Error()
	}
	return strings.TrimPrefix(strings.TrimSpace(string(out)), "tarn ")
}

func (b *bench) findDuckDB() error {
	d, err := engine.OpenDuckDB("", b.threads)
	if err != nil {
		return err
	}
	defer d.Close()
	b.duckVersion = d.Version()
	b.run.Versions["duckdb"] = b.duckVersion
	return nil
}

// chdbVersion is the version of the npm package that provides ClickHouse.
const chdbVersion = "3.4.0"

// findClickHouse installs ClickHouse into the cache, if node and npm are available.
func (b *bench) findClickHouse() {
	dir := filepath.Join(b.cache, "chdb-"+chdbVersion)
	err := once(filepath.Join(dir, "node_modules", "chdb", "package.json"), dir,
		"node --version && npm install --silent --no-audit --no-fund --prefix . chdb@"+chdbVersion)
	if err != nil {
		b.say("without ClickHouse: %v", err)
		return
	}
	b.modules = dir
	b.run.Versions["chdb"] = chdbVersion
}

func (b *bench) say(format string, args ...any) { fmt.Printf("· "+format+"\n", args...) }
