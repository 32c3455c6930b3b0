package tables

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
)

// unpartitioned labels the baseline of a partitioned load.
const unpartitioned = "without partitions"

// loadPartitions times the load of one CSV file into a table with many
// partitions, and of the same file into a table without them.
func loadPartitions(set dataSet) harness.RunFunc {
	return func(ctx context.Context, b *harness.Bench) error {
		files, err := set.files(b, eventRows(b))
		if err != nil {
			return err
		}
		click, err := startMergeTree(ctx, b, b.Dir)
		if err != nil {
			return err
		}
		defer click.Stop()

		noteInput(b, set.name, eventRows(b))
		return inTurn(b, "load", "s",
			loadingTarn(ctx, b, set, files[0], b.Dir),
			loadingTarn(ctx, b, set.withoutPartitions(), files[0], b.Dir),
			loadingDuck(b, set, files, b.Dir),
			loadingMergeTree(b, click, files[0]),
		)
	}
}

func (d dataSet) withoutPartitions() dataSet {
	d.partitionBy = ""
	return d
}

func loadingTarn(ctx context.Context, b *harness.Bench, set dataSet, file, dir string) *variant {
	name := string(engine.Tarn)
	if set.partitionBy == "" {
		name = unpartitioned
	}
	once := func() (time.Duration, error) { return set.ingest(ctx, b, file, filepath.Join(dir, "lake")) }
	return &variant{engine: name, once: once}
}

// loadingDuck returns the variant in which DuckDB writes Parquet files partitioned by month.
func loadingDuck(b *harness.Bench, set dataSet, files []string, dir string) *variant {
	to := filepath.Join(dir, "parquet")
	statement := fmt.Sprintf("COPY (SELECT *, date_trunc('month', \"at\")::DATE AS month %s) TO '%s' (FORMAT "+
		"parquet, COMPRESSION zstd, PARTITION_BY (month))", set.duckSource(files), to)
	once := func() (time.Duration, error) {
		defer os.RemoveAll(to)
		return durableCopy(statement, to, b.Threads)
	}
	return &variant{engine: string(engine.DuckParquet), once: once}
}

func startMergeTree(ctx context.Context, b *harness.Bench, dir string) (*engine.Engine, error) {
	return engine.Start(ctx, engine.MergeTree, engine.Place{
		Home:    filepath.Join(dir, "clickhouse"),
		Threads: b.Threads,
	})
}

// createMergeTree creates ClickHouse's table for the partitioned load. ClickHouse allows 100 partitions in one INSERT
// block. Like the other engines, it does not sort or merge during the load, and syncs the rows to disk.
const createMergeTree = `CREATE TABLE events
	(id Int64, at DateTime64(6), customer Int64, country String, device String, page String, amount Decimal(12, 2))
	ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY tuple()
	SETTINGS fsync_after_insert = 1, fsync_part_directory = 1`

func loadingMergeTree(b *harness.Bench, click *engine.Engine, file string) *variant {
	insert := fmt.Sprintf("INSERT INTO events SELECT * FROM file('%s', CSVWithNames) SETTINGS max_insert_threads = %d",
		file, b.Threads)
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
	return &variant{engine: string(engine.MergeTree), once: once}
}

func loadPartitionsTrial(set dataSet) harness.TrialFunc {
	return func(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
		files, err := set.files(b, eventRows(b))
		if err != nil {
			return nil, err
		}
		return ingestTrial(ctx, b, set, files[0]), nil
	}
}
