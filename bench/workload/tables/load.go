package tables

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"golang.org/x/sys/unix"
)

// Whether the load benchmark builds lookup indexes. The Parquet file that it is compared with has none.
const (
	withoutKeys = false
	withKeys    = true
)

func load(keys bool) harness.RunFunc {
	return func(ctx context.Context, b *harness.Bench) error {
		return loadCSV(ctx, b, linesWith(keys))
	}
}

func linesWith(keys bool) dataSet {
	set := dataSets["lines"]
	if !keys {
		set.keys = nil
	}
	return set
}

// loadCSV times the commands that a user would run on one CSV file: tarn
// ingest into a new table of a running node, and DuckDB's COPY to zstd Parquet.
// Tarn's rows are durable at the end; DuckDB's file is synced so that its rows
// are, too.
func loadCSV(ctx context.Context, b *harness.Bench, set dataSet) error {
	files, err := set.files(b, b.Rows)
	if err != nil {
		return err
	}
	noteInput(b, set.name, b.Rows)
	b.Note("%d MB of CSV", harness.BytesBelow(files[0])/1e6)
	ours := &variant{engine: result.Tarn, once: func() (time.Duration, error) {
		return set.ingest(ctx, b, files[0], filepath.Join(b.Dir, "lake"))
	}}
	duck := &variant{engine: string(engine.DuckParquet), once: func() (time.Duration, error) {
		return set.copyToParquet(files, filepath.Join(b.Dir, "rows.parquet"), b.Threads)
	}}
	return inTurn(b, "load", "s", ours, duck)
}

// ingest times tarn ingest against a running node, and then removes the lake.
func (d dataSet) ingest(ctx context.Context, b *harness.Bench, file, lake string) (time.Duration, error) {
	defer os.RemoveAll(lake)
	n, err := b.StartNode(ctx, lake)
	if err != nil {
		return 0, err
	}
	defer n.Close()
	args := []string{"ingest", d.name, file, "--create", "--types", d.typesFlag()}
	if len(d.keys) > 0 {
		args = append(args, "--lookup", strings.Join(d.keys, ","))
	}
	if d.partitionBy != "" {
		args = append(args, "--partition-by", d.partitionBy)
	}
	start := time.Now()
	_, err = n.Run(ctx, args...)
	return time.Since(start), err
}

// typesFlag returns the value of tarn ingest --types.
func (d dataSet) typesFlag() string {
	var types []string
	for _, c := range d.types {
		types = append(types, c.name+"="+c.typ)
	}
	return strings.Join(types, ",")
}

func (d dataSet) copyToParquet(files []string, parquet string, threads int) (time.Duration, error) {
	return durableCopy(
		fmt.Sprintf("COPY (%s) TO '%s' (FORMAT parquet, COMPRESSION zstd)", d.duckSource(files), parquet),
		parquet,
		threads,
	)
}

// durableCopy times a DuckDB COPY, including the fsync of the files that it writes at or below path.
func durableCopy(statement, path string, threads int) (time.Duration, error) {
	db, err := engine.OpenDuckDB("", threads)
	if err != nil {
		return 0, err
	}
	defer db.Close()
	start := time.Now()
	if err := db.Exec(statement); err != nil {
		return 0, err
	}
	err = filepath.WalkDir(path, syncFile)
	return time.Since(start), err
}

func syncFile(path string, d fs.DirEntry, err error) error {
	if err != nil || d.IsDir() {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Fdatasync(int(f.Fd()))
}
