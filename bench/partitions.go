package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
	"golang.org/x/sys/unix"
)

// unpartitioned labels the baseline of a partitioned load.
const unpartitioned = "tarn, without partitions"

// mostForPartitions is the maximum slowdown of a load into many partitions, relative to an unpartitioned table.
const mostForPartitions = 1.5

// loading is one timed variant of a workload, such as a load by one engine.
type loading struct {
	figure result.Figure
	once   func() (time.Duration, error)
	cpu    []float64 // seconds of the processes that a run has started and ended
}

// loadPartitions times the load of one CSV file into a table with many
// partitions, and of the same file into a table without them.
func loadPartitions(set dataSet) func(context.Context, *bench, work) (*result.Work, error) {
	return func(ctx context.Context, b *bench, _ work) (*result.Work, error) {
		files, err := set.files(b, b.eventRows())
		if err != nil {
			return nil, err
		}
		dir, err := os.MkdirTemp(b.cache, "load")
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(dir)
		all := []*loading{
			b.loadingTarn(ctx, set, files[0], dir),
			b.loadingTarn(ctx, set.withoutPartitions(), files[0], dir),
			b.loadingDuck(set, files, dir),
		}
		if b.modules != "" {
			click, err := b.startMergeTree(ctx, dir)
			if err != nil {
				return nil, err
			}
			defer click.Stop()
			all = append(all, b.loadingMergeTree(click, files[0]))
		}
		if err := inTurn(all); err != nil {
			return nil, err
		}
		return b.partitionedResult(all), nil
	}
}

func (d dataSet) withoutPartitions() dataSet {
	d.partitionBy = ""
	return d
}

// inTurn runs each variant once per round, interleaved.
func inTurn(all []*loading) error {
	for range loadRuns {
		for _, l := range all {
			before := usedCPU(unix.RUSAGE_CHILDREN)
			took, err := l.once()
			if err != nil {
				return fmt.Errorf("%s: %w", l.figure.Engine, err)
			}
			l.figure.Runs = append(l.figure.Runs, took.Seconds())
			l.cpu = append(l.cpu, (usedCPU(unix.RUSAGE_CHILDREN) - before).Seconds())
		}
	}
	for _, l := range all {
		l.figure.Median = result.Median(l.figure.Runs)
	}
	return nil
}

// usedCPU returns the CPU time of this process (RUSAGE_SELF) or of all its exited children (RUSAGE_CHILDREN).
func usedCPU(who int) time.Duration {
	var used unix.Rusage
	if err := unix.Getrusage(who, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// partitionedResult reports the partitioned load, all[0], against its baselines. all[1] is Tarn's unpartitioned load.
func (b *bench) partitionedResult(all []*loading) *result.Work {
	ours := all[0]
	plain := all[1]
	r := &result.Work{Data: "events", Rows: b.eventRows(), Unit: "s", Ours: ours.figure}
	for _, l := range all[1:] {
		r.Peers = append(r.Peers, l.figure)
	}
	r.Compare()
	promised := fmt.Sprintf("%g × the time without partitions", mostForPartitions)
	r.Targets = []result.Target{result.Against(promised, mostForPartitions*r.Peers[0].Ratio, 1, 0)}
	r.Notes = []string{
		fmt.Sprintf("CPU time of Tarn's node and client %.1f s, without partitions %.1f s",
			result.Median(ours.cpu), result.Median(plain.cpu)),
	}
	return r
}

func (b *bench) loadingTarn(ctx context.Context, set dataSet, file, dir string) *loading {
	name := string(engine.Tarn)
	if set.partitionBy == "" {
		name = unpartitioned
	}
	once := func() (time.Duration, error) { return set.ingest(ctx, b, file, filepath.Join(dir, "lake")) }
	return &loading{figure: result.Figure{Engine: name}, once: once}
}

// loadingDuck returns the variant in which DuckDB writes Parquet files partitioned by month.
func (b *bench) loadingDuck(set dataSet, files []string, dir string) *loading {
	to := filepath.Join(dir, "parquet")
	statement := fmt.Sprintf("COPY (SELECT *, date_trunc('month', \"at\")::DATE AS month %s) TO '%s' (FORMAT "+
		"parquet, COMPRESSION zstd, PARTITION_BY (month))", set.duckSource(files), to)
	once := func() (time.Duration, error) {
		defer os.RemoveAll(to)
		return durableCopy(statement, to, b.threads)
	}
	return &loading{figure: result.Figure{Engine: string(engine.DuckParquet)}, once: once}
}

func (b *bench) startMergeTree(ctx context.Context, dir string) (*engine.Engine, error) {
	return engine.Start(ctx, engine.MergeTree, engine.Place{
		Home:    filepath.Join(dir, "clickhouse"),
		Threads: b.threads,
		Modules: b.modules,
	})
}

// createMergeTree creates ClickHouse's table for the partitioned load. ClickHouse allows 100 partitions in one INSERT
// block. Like the other engines, it does not sort or merge during the load, and syncs the rows to disk.
const createMergeTree = `CREATE TABLE events (id Int64, at DateTime64(6), customer Int64, country String, device String, page String, amount Decimal(12, 2))
	ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY tuple() SETTINGS fsync_after_insert = 1, fsync_part_directory = 1`

func (b *bench) loadingMergeTree(click *engine.Engine, file string) *loading {
	insert := fmt.Sprintf("INSERT INTO events SELECT * FROM file('%s', CSVWithNames) SETTINGS max_insert_threads = %d",
		file, b.threads)
	once := func() (time.Duration, error) {
		if _, _, err := click.Ask(createMergeTree, "SYSTEM STOP MERGES events"); err != nil {
			return 0, err
		}
		took, _, err := click.Ask(insert)
		if err != nil {
			return 0, err
		}
		_, _, err = click.Ask("DROP TABLE events SYNC")
		return took, err
	}
	return &loading{figure: result.Figure{Engine: string(engine.MergeTree)}, once: once}
}

func loadPartitionsTrial(set dataSet) func(context.Context, *side) (*trial, error) {
	return func(ctx context.Context, s *side) (*trial, error) {
		files, err := set.files(s.bench, s.eventRows())
		if err != nil {
			return nil, err
		}
		return s.ingestTrial(ctx, set, files[0]), nil
	}
}
