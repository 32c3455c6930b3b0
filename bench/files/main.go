// Command files benchmarks the mount against local zstd Parquet files with the same rows and partitions, and the
// gateway against plain file and S3 servers. It prints a table in Markdown. "make bench-files" runs it.
//
// The rows are generated once, and later runs reuse the local files and the lake.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// work is one benchmark workload, with the tables that it needs.
type work struct {
	name   string
	tables []table
	run    func(*bench, context.Context) error
}

var works = []work{
	{"warm", []table{lines, parts, orderLines}, (*bench).warm},
	{"first", []table{lines, parts, orderLines}, (*bench).firstTouch},
	{"list", []table{many}, (*bench).list},
	{"row", []table{large}, (*bench).firstRow},
	{"stream", []table{lines}, (*bench).stream},
	{"cache", []table{lines}, (*bench).smallCache},
	{"serve", []table{lines}, (*bench).serve},
	{"engines", []table{lines, parts}, (*bench).engines},
}

type bench struct {
	bin   string // tarn
	dir   string // has the lake and the local files
	rows  int64
	runs  int
	fresh bool

	node    *engine.Node
	duck    *engine.Duck
	figures []figure
}

func main() {
	b := &bench{bin: testproc.Tarn}
	names := flag.String("work", "", "comma-separated `names` of the workloads: "+workNames()+" (default all)")
	flag.Int64Var(&b.rows, "rows", generate.WholesaleRows,
		"`number` of rows for the queries; the large file has twice as many")
	flag.IntVar(&b.runs, "runs", 5, "`number` of runs; the median is reported")
	flag.BoolVar(&b.fresh, "fresh", false, "load the lake again, for example after a change of the segment format")
	root := flag.String("file-server", "", "only serve this `directory`; used internally by the serve workload")
	flag.Parse()
	if *root != "" {
		serveFiles(*root)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := b.run(ctx, *names)
	stop()
	b.print(os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-files:", err)
		os.Exit(1)
	}
}

func workNames() string {
	var names []string
	for _, w := range works {
		names = append(names, w.name)
	}
	return strings.Join(names, ", ")
}

func selectWorks(names string) (selected []work, err error) {
	if names == "" {
		return works, nil
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(works, func(w work) bool { return w.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown workload %q; known: %s", name, workNames())
		}
		selected = append(selected, works[i])
	}
	return selected, nil
}

func (b *bench) run(ctx context.Context, names string) error {
	selected, err := selectWorks(names)
	if err != nil {
		return err
	}
	if b.rows < 1000 || b.runs < 1 {
		return errors.New("at least 1,000 rows and one run are required")
	}
	if err := b.makeDir(); err != nil {
		return err
	}

	b.node, err = engine.StartNode(ctx, b.bin, b.path("lake"), runtime.NumCPU())
	if err != nil {
		return err
	}
	defer b.node.Close()
	b.duck, err = engine.OpenDuckDB("", runtime.NumCPU())
	if err != nil {
		return err
	}
	defer b.duck.Close()

	// Disable DuckDB's file cache, which would avoid reading the mount again.
	if err := b.duck.Exec("SET enable_external_file_cache = false"); err != nil {
		return err
	}
	for _, w := range selected {
		if err := b.runWork(ctx, w); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}

func (b *bench) runWork(ctx context.Context, w work) error {
	for _, t := range w.tables {
		if err := b.prepare(ctx, t); err != nil {
			return fmt.Errorf("table %s: %w", t.name, err)
		}
	}
	say("measuring %s", w.name)
	return w.run(b, ctx)
}

// makeDir creates the cache directory for this row count's local files and lake.
func (b *bench) makeDir() error {
	cache, err := engine.CacheDir()
	if err != nil {
		return err
	}
	b.dir = filepath.Join(cache, fmt.Sprintf("files-%d", b.rows))
	if b.fresh {
		if err := errors.Join(os.RemoveAll(b.path("loaded")), os.RemoveAll(b.path("lake"))); err != nil {
			return err
		}
	}
	return errors.Join(os.MkdirAll(b.path("local"), 0o755), os.MkdirAll(b.path("loaded"), 0o755))
}

func (b *bench) path(names ...string) string { return filepath.Join(b.dir, filepath.Join(names...)) }

func say(format string, args ...any) { fmt.Fprintf(os.Stderr, "· "+format+"\n", args...) }
