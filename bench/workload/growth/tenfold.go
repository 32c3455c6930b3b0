package growth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/client/load"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// baseJob labels the job that is a tenth as large.
const baseJob = "a tenth"

// tenfold takes each job through all steps at its base size and at ten times that size.
func tenfold(ctx context.Context, b *harness.Bench) error {
	for _, d := range jobDimensions {
		if b.Queries != nil && !b.Queries.MatchString(d.unit) {
			continue
		}
		size := harness.Size(b, d.shortSize, d.size)
		name := fmt.Sprint(10*size, " ", d.unit)
		if err := measureJob(ctx, b, d.job(size), name, baseJob, min(b.Runs, 3)); err != nil {
			return fmt.Errorf("%d %s: %w", size, d.unit, err)
		}
		if err := measureJob(ctx, b, d.job(10*size), name, result.Tarn, 1); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}

	cases := slices.DeleteFunc(slices.Clone(b.Cases), func(c result.Case) bool { return c.Unit != "cpu-ms" })
	slices.SortFunc(cases, func(x, y result.Case) int { return cmp.Compare(y.Cost(baseJob), x.Cost(baseJob)) })
	var worst []string
	for _, c := range cases[:min(3, len(cases))] {
		worst = append(worst, fmt.Sprintf("%s (%.1f×)", c.Name, c.Cost(baseJob)))
	}
	b.Note("The CPU time grows most for %s", strings.Join(worst, "; "))
	return nil
}

// measureJob writes a job's files, and records each of its runs under a name and a label.
func measureJob(ctx context.Context, b *harness.Bench, j job, name, label string, runs int) error {
	dir := filepath.Join(b.Dir, "job")
	defer os.RemoveAll(dir)
	files, err := j.writeFiles(dir)
	if err != nil {
		return err
	}

	for run := range runs {
		r := &jobRun{job: j, bench: b, paths: files, dir: filepath.Join(dir, fmt.Sprint("run", run))}
		err := r.measure(ctx, func(step, unit string, value float64) {
			log.Printf("%s, %s: %.0f %s (%s)", name, step, value, unit, label)
			b.Record(name+", "+step, unit, label, value)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// jobRun is one run of a job, on a node of its own.
type jobRun struct {
	job
	bench *harness.Bench
	paths []string
	dir   string
	node  *engine.Node
}

// measure records the CPU time of each step, in this process and in the node until its merges have ended.
func (r *jobRun) measure(ctx context.Context, record func(step, unit string, value float64)) (err error) {
	flags := append(r.bench.PprofFlags(), "--merge", "on", "--memory-limit", "512MiB")
	r.node, err = r.bench.StartNode(ctx, filepath.Join(r.dir, "lake"), flags...)
	if err != nil {
		return err
	}
	defer r.node.Close()

	usedCPU := func() time.Duration {
		runtime.GC()
		return r.bench.AwaitIdle(r.node.PID(), 300*time.Millisecond, 0.05) + harness.UsedCPU(unix.RUSAGE_SELF)
	}
	steps := []struct {
		name string
		run  func(context.Context) error
	}{
		{"load", r.eachTable(r.load)},
		{"scan", r.eachTable(r.scan)},
		{"update", r.eachTable(r.update)},
		{"backup", r.backUp},
	}
	before := usedCPU()
	for _, step := range steps {
		if err := step.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		after := usedCPU()
		record(step.name, "cpu-ms", harness.Millis(after-before))
		before = after
	}

	peak, err := engine.ProcessPeak(r.node.PID())
	record("memory of the node", "peak-MiB", float64(peak>>20))
	return errors.Join(err, r.eachTable(r.verify)(ctx))
}

// eachTable runs a step for several tables at a time, because small writes mostly wait.
func (r *jobRun) eachTable(step func(ctx context.Context, table string) error) func(context.Context) error {
	return func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(8)
		for i := range r.tables {
			g.Go(func() error { return step(ctx, fmt.Sprint("t", i)) })
		}
		return g.Wait()
	}
}

// load does what tarn ingest --create does, without the start of a process, which would hide the cost of a small job.
func (r *jobRun) load(ctx context.Context, table string) error {
	opts := load.Options{Table: table, Files: r.paths, Create: true}
	if r.isPartitioned {
		opts.NewTable.PartitionBy = []string{"id"}
	}
	loader, err := load.Open(ctx, r.node.Client, opts)
	if err != nil {
		return err
	}
	_, err = loader.Run(ctx)
	return err
}

func (r *jobRun) scan(ctx context.Context, table string) error {
	return r.node.Drain(ctx, "SELECT * FROM "+table)
}

func (r *jobRun) update(ctx context.Context, table string) error {
	return r.node.Drain(ctx, "UPDATE "+table+" SET c1 = c1 + 1000")
}

// backUp leaves out the CPU time of the command, which only waits.
func (r *jobRun) backUp(ctx context.Context) error {
	vault := filepath.Join(r.dir, "vault")
	if err := os.Mkdir(vault, 0o755); err != nil {
		return err
	}
	_, err := r.node.Run(ctx, "backup", "create", vault, "--new")
	return err
}

// verify checks that all rows were loaded, and updated once.
func (r *jobRun) verify(ctx context.Context, table string) error {
	got, err := r.node.Answer(ctx, "SELECT count(*) FROM "+table+" WHERE c1 BETWEEN 1000 AND 1999")
	if want := r.files * r.rows; err == nil && got[0][0] != fmt.Sprint(want) {
		return fmt.Errorf("table %s has %v updated rows, expected %d", table, got[0][0], want)
	}
	return err
}
