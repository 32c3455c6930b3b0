package files

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/generate"
)

// table is a benchmark table. DuckDB writes it as local files, which Tarn then loads.
type table struct {
	name        string
	partitionBy string
	write       func(b *fixture, dir string) error
}

var (
	lines = table{"lines", "region", (*fixture).writeLines}
	parts = table{"parts", "", (*fixture).writeParts}
	many  = table{"many", "shop", (*fixture).writeMany}
	large = table{"large", "", (*fixture).writeLarge}

	orderLines = table{"order_lines", "month(ordered_at)", (*fixture).writeOrderLines}

	// shopLines has the same rows and local files, but is loaded from the output of "tarn generate", as in the
	// tutorial. Those files end within months, which leaves small segments beside large ones.
	shopLines = table{"shop_lines", "month(ordered_at)", (*fixture).writeOrderLines}
)

const regions = 40

// prepare writes the local files of a table and loads them, unless an earlier run has.
func (b *fixture) prepare(ctx context.Context, t table) error {
	local := filepath.Join(b.localDir, t.name)
	if !harness.Exists(local) {
		log.Printf("writing the local files of %s", t.name)
		if err := b.writeLocal(t, local); err != nil {
			return err
		}
	}

	stamp := b.lakeDir + "." + t.name + ".loaded"
	if harness.Exists(stamp) {
		return nil
	}
	log.Printf("loading %s", t.name)
	if err := b.load(ctx, t, local); err != nil {
		return err
	}
	return os.WriteFile(stamp, nil, 0o644)
}

func (b *fixture) writeLocal(t table, dir string) error {
	unfinished := dir + ".tmp"
	if err := errors.Join(os.RemoveAll(unfinished), os.MkdirAll(unfinished, 0o755)); err != nil {
		return err
	}
	if err := t.write(b, unfinished); err != nil {
		return err
	}
	return os.Rename(unfinished, dir)
}

func (b *fixture) load(ctx context.Context, t table, dir string) error {
	if _, err := b.node.Run(ctx, "query", "DROP TABLE IF EXISTS "+t.name); err != nil {
		return err
	}
	args := []string{"ingest", t.name, dir, "--create", "--atomic"}
	if t.name == shopLines.name {
		shop := filepath.Join(b.Dir, "shop")
		defer os.RemoveAll(shop)
		if _, err := b.node.Run(ctx, "generate", shop, "--rows", fmt.Sprint(b.Rows), "--seed", "1"); err != nil {
			return err
		}
		args = []string{"ingest", t.name, filepath.Join(shop, "order_lines"), "--create"}
	}
	if t.partitionBy != "" {
		args = append(args, "--partition-by", t.partitionBy)
	}
	_, err := b.node.Run(ctx, args...)
	return err
}

func (b *fixture) copyTo(file, query string) error {
	return b.duck.Exec(fmt.Sprintf("COPY (%s) TO '%s' (FORMAT parquet, COMPRESSION zstd)", query, file))
}

// writeLines writes the generated order lines, split into equally large regions with one file each.
func (b *fixture) writeLines(dir string) error {
	all := filepath.Join(b.Dir, "lines.parquet")
	defer os.Remove(all)
	if err := writeGenerated(all, generate.Wholesale(42, b.Rows)); err != nil {
		return err
	}

	for i := range int64(regions) {
		partition := fmt.Sprintf("%s/region=r%02d", dir, i)
		if err := os.Mkdir(partition, 0o755); err != nil {
			return err
		}
		query := fmt.Sprintf(`SELECT * EXCLUDE (file_row_number), 'r%02d' AS region
			FROM read_parquet('%s', file_row_number = true)
			WHERE file_row_number >= %d AND file_row_number < %d`, i, all, b.Rows*i/regions, b.Rows*(i+1)/regions)
		if err := b.copyTo(partition+"/rows.parquet", query); err != nil {
			return err
		}
	}
	return nil
}

// writeOrderLines writes the order lines of "tarn generate", with one file for each month.
func (b *fixture) writeOrderLines(dir string) error {
	all := filepath.Join(b.Dir, "order_lines.parquet")
	defer os.Remove(all)
	shop := generate.Retail(1, b.Rows)
	i := slices.IndexFunc(shop, func(t generate.Table) bool { return t.Name == "order_lines" })
	if err := writeGenerated(all, shop[i]); err != nil {
		return err
	}

	err := b.duck.Exec(fmt.Sprintf(`COPY (SELECT *, strftime(ordered_at, '%%Y-%%m') AS month FROM '%s')
		TO '%s' (FORMAT parquet, COMPRESSION zstd, PARTITION_BY month)`, all, dir))
	months, _ := filepath.Glob(dir + "/month=*")
	for _, month := range months { // otherwise the load would add a column
		err = errors.Join(err, os.Rename(month, strings.Replace(month, "/month=", "/", 1)))
	}
	return err
}

func writeGenerated(path string, t generate.Table) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	s, err := sink.New("parquet", f, t.Schema, sink.Options{})
	if err != nil {
		return err
	}
	for batch := range t.Batches() {
		if err := s.Write(batch); err != nil {
			return err
		}
	}
	return s.Close()
}

// writeParts writes the dimension table for joins, with one row for each part_key in the order lines.
func (b *fixture) writeParts(dir string) error {
	return b.copyTo(dir+"/rows.parquet", fmt.Sprintf(`
		SELECT i AS part_key, 'brand ' || hash(i) %% 25 AS brand, (hash(i, 1) %% 50)::INTEGER AS size
		FROM range(1, %d) AS keys(i)`, b.Rows/30+2))
}

// partitions returns the partition count for the listing benchmark: 5,000, or fewer for small row counts.
func (b *fixture) partitions() int64 { return min(5000, b.Rows/1000) }

// writeMany writes the table with many partitions as a single file. The listing baseline is a copy of the mount's
// directory tree.
func (b *fixture) writeMany(dir string) error {
	return b.copyTo(
		dir+"/rows.parquet", fmt.Sprintf("SELECT i // 4 AS shop, i AS id FROM range(%d) AS ids(i)", 4*b.partitions()),
	)
}

// writeLarge writes the table for the time-to-first-row benchmark. Its rows are so narrow that 12 million fit one
// segment.
func (b *fixture) writeLarge(dir string) error {
	return b.copyTo(dir+"/rows.parquet", fmt.Sprintf(`
		SELECT i AS id, TIMESTAMP '2024-01-01' + to_seconds(i) AS seen, (hash(i) %% 1000000)::BIGINT AS customer,
		'country ' || hash(i, 1) %% 40 AS country, (hash(i, 2) %% 100000 * 0.01)::DECIMAL(12, 2) AS amount
		FROM range(%d) AS ids(i)`, 2*b.Rows))
}
