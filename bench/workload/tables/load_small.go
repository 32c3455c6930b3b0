package tables

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
)

const smallFileRows = 100

// loadSmallFiles measures the CPU time from a directory of small Parquet files to a new table. Tarn also records each
// file in the load history, under a key.
func loadSmallFiles(ctx context.Context, b *harness.Bench) error {
	count := harness.Size(b, 20, 2000)
	dir := filepath.Join(b.Dir, "files")
	if err := writeSmallFiles(dir, count); err != nil {
		return err
	}
	b.Note("%d files of %d rows and 5 columns", count, smallFileRows)
	b.Origin.Versions["duckdb"] = duckVersion()

	ours := loadingCPU(engine.Tarn, func() error { return ingestSmallFiles(ctx, b, dir, count*smallFileRows) })
	duck := loadingCPU(engine.DuckDB, func() error {
		path := filepath.Join(b.Dir, "duck.db")
		defer os.Remove(path)
		return runDuck(path, b.Threads, []string{"CREATE TABLE t AS FROM '" + dir + "/*.parquet'", "CHECKPOINT"})
	})
	return inTurn(b, "load", "cpu-s", ours, duck)
}

func writeSmallFiles(dir string, count int) error {
	const export = `COPY (SELECT id, TIMESTAMP '2024-01-01' + to_seconds(id * 7) AS ts,
		(hash(id) %% 1000)::INT AS customer, 'p' || hash(id + 1) %% 50 AS product,
		(hash(id + 2) %% 10000 / 100)::DECIMAL(10, 2) AS price
		FROM range(%d, %d) AS ids(id)) TO '%s/part-%05d.parquet'`
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	statements := make([]string, count)
	for i := range statements {
		statements[i] = fmt.Sprintf(export, i*smallFileRows, (i+1)*smallFileRows, dir, i)
	}
	return runDuck("", 1, statements)
}

// ingestSmallFiles loads a directory into a new lake, and verifies the number of its rows.
func ingestSmallFiles(ctx context.Context, b *harness.Bench, dir string, rows int) error {
	lake := filepath.Join(b.Dir, "lake")
	defer os.RemoveAll(lake)
	n, err := b.StartNode(ctx, lake)
	if err != nil {
		return err
	}
	defer n.Close()

	if _, err := n.Run(ctx, "ingest", "t", dir, "--create", "--key", "nightly"); err != nil {
		return err
	}
	answer, err := n.Answer(ctx, "SELECT count(*) FROM t")
	if err != nil {
		return err
	}
	if fmt.Sprint(answer) != fmt.Sprint([][]int{{rows}}) {
		return fmt.Errorf("the table has %v rows; want %d", answer, rows)
	}
	return nil
}
