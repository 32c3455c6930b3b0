package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"golang.org/x/sys/unix"
)

// query is a DuckDB query. Table names in capitals are placeholders for files; see query.on.
type query struct {
	name, text string
}

var queries = []query{
	{
		"group-by",
		"SELECT return_flag, line_status, count(*), sum(quantity), sum(extended_price) FROM LINES GROUP BY ALL",
	},
	{
		"filter",
		"SELECT count(*), sum(extended_price) FROM LINES WHERE shipped BETWEEN '2019-01-01' AND '2019-12-31' AND " +
			"quantity < 24 AND mode = 'rail'",
	},
	{
		"join",
		"SELECT brand, count(*), sum(extended_price) FROM LINES JOIN PARTS USING (part_key) WHERE size < 20 " +
			"GROUP BY ALL",
	},
	{
		"one of 40 partitions",
		"SELECT mode, count(*), sum(quantity), sum(extended_price) FROM LINES WHERE region = 'r07' GROUP BY ALL",
	},
}

// mountQueries adds a query that names a partition's directory, and the revenue, which is many users' first query.
var mountQueries = slices.Concat(queries, []query{
	{
		"one of 40 directories",
		"SELECT mode, count(*), sum(quantity), sum(extended_price) FROM ONE_REGION GROUP BY ALL",
	},
	{
		"order lines by month",
		"SELECT year(ordered_at), month(ordered_at), count(*), sum(quantity * unit_price) FROM ORDER_LINES " +
			"GROUP BY ALL",
	},
	{
		"order lines by country",
		"SELECT country, sum(quantity * unit_price) FROM SHOP_LINES GROUP BY ALL",
	},
})

// allColumns is a query that reads every value of the order lines table. It leaves out the column that DuckDB makes of
// the mount's partition directories, which the local files lack.
var allColumns = query{
	name: "all columns",
	text: "SELECT bit_xor(hash(COLUMNS(lambda name: name <> 'region_part'))) FROM LINES",
}

// on returns the query's SQL for the tables below a directory.
func (q query) on(root string) string {
	files := func(t table) string { return fmt.Sprintf("read_parquet('%s/%s/**/*.parquet')", root, t.name) }
	return strings.NewReplacer(
		"ORDER_LINES", files(orderLines),
		"SHOP_LINES", files(shopLines),
		"LINES", files(lines),
		"PARTS", files(parts),
		"ONE_REGION", fmt.Sprintf("read_parquet('%s/%s/*r07/*.parquet')", root, lines.name),
	).Replace(q.text)
}

// trial has the times of a query on the mount and on the local files.
type trial struct {
	*fixture
	query
	want        engine.Answer
	ours, local harness.Timings
}

// newTrial computes the expected answer from the local files, which also loads them into the page cache.
func (b *fixture) newTrial(ctx context.Context, q query) (*trial, error) {
	want, err := b.duck.Answer(ctx, q.on(b.localDir))
	return &trial{fixture: b, query: q, want: want}, err
}

// ask runs the query on the tables below root, adds its time, and checks its answer.
func (t *trial) ask(ctx context.Context, root string, times *harness.Timings) error {
	var got engine.Answer
	err := times.Add(func() (err error) {
		got, err = t.duck.Answer(ctx, t.on(root))
		return err
	})
	if err == nil {
		err = engine.Same(got, t.want, false, -1)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	return nil
}

// askBoth runs the query on the mount and on the local files, so that machine noise affects both.
func (t *trial) askBoth(ctx context.Context, m mount) error {
	return errors.Join(t.ask(ctx, m.dir, &t.ours), t.ask(ctx, t.localDir, &t.local))
}

// warm benchmarks queries on the mount with warm caches, against local files.
func (b *fixture) warm(ctx context.Context) error {
	return b.withMount(ctx, func(m mount) error {
		for _, q := range mountQueries {
			if err := b.warmQuery(ctx, m, q); err != nil {
				return err
			}
		}
		return nil
	})
}

func (b *fixture) warmQuery(ctx context.Context, m mount, q query) error {
	t, err := b.newTrial(ctx, q)
	if err != nil {
		return err
	}
	if err := t.ask(ctx, m.dir, new(harness.Timings)); err != nil {
		return err
	}
	if err := b.Repeat(func() error { return t.askBoth(ctx, m) }); err != nil {
		return err
	}
	b.recordBesideLocal(q.name+", warm", t.ours, t.local)
	return nil
}

// firstTouch benchmarks queries with cold mount caches, by using a new mount for each run. The node keeps running, and
// the local baseline files stay in the page cache.
func (b *fixture) firstTouch(ctx context.Context) error {
	for _, q := range mountQueries {
		t, err := b.newTrial(ctx, q)
		if err != nil {
			return err
		}
		var second harness.Timings
		err = b.Repeat(func() error {
			return b.withMount(ctx, func(m mount) error {
				return errors.Join(t.askBoth(ctx, m), t.ask(ctx, m.dir, &second))
			})
		})
		if err != nil {
			return err
		}
		b.recordBesideLocal(q.name+", first touch", t.ours, t.local)
		b.recordBesideLocal(q.name+", second run", second, t.local)
	}
	return nil
}

// smallCache repeats a query of all columns on a mount whose memory limit is a tenth of the table. The page cache may
// still hold the table, so the query also runs after the kernel has dropped it: that costs as much as the first read.
func (b *fixture) smallCache(ctx context.Context) error {
	t, err := b.newTrial(ctx, allColumns)
	if err != nil {
		return err
	}
	size, err := b.mountedBytes(ctx, lines)
	if err != nil {
		return err
	}

	limit := max(16, size/10>>20)
	var first, again, dropped harness.Timings
	err = b.Repeat(func() error {
		return b.withMount(ctx, func(m mount) error {
			return errors.Join(
				t.ask(ctx, m.dir, &first),
				t.ask(ctx, m.dir, &again),
				dropPages(m.table("parquet", lines.name)),
				t.ask(ctx, m.dir, &dropped),
			)
		}, "--memory-limit", fmt.Sprintf("%dMiB", limit))
	})
	if err != nil {
		return err
	}

	b.Note("%d MiB with a cache of %d MiB", size>>20, limit)
	b.Record("slowest repetition", "ms", result.Tarn, slices.Max(again))
	b.Record("slowest repetition", "ms", "first touch", first...)
	b.Record("without the page cache", "ms", result.Tarn, dropped...)
	b.Record("without the page cache", "ms", "first touch", first...)
	return nil
}

// mountedBytes returns the bytes of a table's Parquet files in the mount, without their holes.
func (b *fixture) mountedBytes(ctx context.Context, t table) (size int64, err error) {
	err = b.withMount(ctx, func(m mount) error {
		return eachExtentBelow(m.table("parquet", t.name), func(_ *os.File, start, end int64) error {
			size += end - start
			return nil
		})
	})
	return size, err
}

// dropPages removes the files below dir from the page cache.
func dropPages(dir string) error {
	return eachExtentBelow(dir, func(f *os.File, _, _ int64) error {
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	})
}

func eachExtentBelow(dir string, use func(f *os.File, start, end int64) error) error {
	files, err := filesBelow(dir)
	for _, f := range files {
		err = errors.Join(err, f.eachExtent(use))
	}
	return err
}
