package files

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

var formats = []string{"parquet", "csv", "ndjson", "arrow"}

// firstRow measures the time from opening the largest file to its first row, on a new mount.
func (b *fixture) firstRow(ctx context.Context) error {
	list, err := b.node.Client.Segments(ctx, large.name, expr.At{})
	if err != nil {
		return err
	}
	rows := slices.MaxFunc(list.Segments, func(a, b wire.Segment) int { return cmp.Compare(a.Rows, b.Rows) }).Rows
	b.Note("The file has %d rows", rows)
	for _, format := range formats {
		if err := b.firstRowOf(ctx, format); err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	return nil
}

func (b *fixture) firstRowOf(ctx context.Context, format string) error {
	name, err := b.largestFile(ctx, format)
	if err != nil {
		return err
	}
	var ours harness.Timings
	err = b.Repeat(func() error {
		return b.withMount(ctx, func(m mount) error {
			return ours.Add(func() error {
				return b.readFirstRow(ctx, format, filepath.Join(m.table(format, large.name), name))
			})
		})
	})
	b.Record(format, "ms", result.Tarn, ours...)
	if err != nil || format != "parquet" {
		return err
	}

	var local harness.Timings
	err = b.Repeat(func() error {
		return local.Add(func() error {
			return b.readFirstRow(ctx, format, filepath.Join(b.localDir, large.name, "rows.parquet"))
		})
	})
	b.Record(format, "ms", "local-files", local...)
	return err
}

// largestFile returns the name of the largest file in the mount for the table with large segments. Names are the same
// in every mount.
func (b *fixture) largestFile(ctx context.Context, format string) (name string, err error) {
	err = b.withMount(ctx, func(m mount) error {
		files, err := filesBelow(m.table(format, large.name))
		if err == nil {
			name = filepath.Base(slices.MaxFunc(files, func(a, b file) int { return cmp.Compare(a.size, b.size) }).path)
		}
		return err
	})
	return name, err
}

func (b *fixture) readFirstRow(ctx context.Context, format, path string) error {
	if format == "parquet" {
		_, err := b.duck.Answer(ctx, fmt.Sprintf("FROM read_parquet('%s') LIMIT 1", path))
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if format == "arrow" {
		return readFirstBatch(f)
	}

	text := bufio.NewReader(f)
	_, err = text.ReadString('\n')
	if err == nil && format == "csv" { // that was the header
		_, err = text.ReadString('\n')
	}
	return err
}

func readFirstBatch(f *os.File) error {
	r, err := ipc.NewFileReader(f)
	if err != nil {
		return err
	}
	defer r.Close()
	_, err = r.RecordBatch(0)
	return err
}

// stream measures the throughput of sequentially reading an eighth of the order line files, each time on a new mount.
func (b *fixture) stream(ctx context.Context) error {
	for _, format := range formats {
		err := b.Repeat(func() error {
			return b.withMount(ctx, func(m mount) error {
				u, err := b.streamOnce(m, format)
				b.Record(format+", per core of the mount", "MB/s", result.Tarn, u.rate(u.mount))
				b.Record(format+", per core of mount and node", "MB/s", result.Tarn, u.rate(u.mount+u.node))
				b.Record(format+", elapsed", "MB/s", result.Tarn, u.rate(u.wall))
				return err
			})
		})
		if err != nil {
			return fmt.Errorf("%s: %w", format, err)
		}
	}
	return nil
}

// usage has the bytes read from a mount, and the CPU time and wall time that reading them took.
type usage struct {
	bytes             int64 // without holes
	mount, node, wall time.Duration
}

func (u usage) rate(d time.Duration) float64 { return float64(u.bytes) / 1e6 / d.Seconds() }

func (b *fixture) streamOnce(m mount, format string) (usage, error) {
	files, err := filesBelow(m.table(format, lines.name))
	if err != nil {
		return usage{}, err
	}
	before, err := b.clocks(m)
	if err != nil {
		return usage{}, err
	}

	start := time.Now()
	bytes, err := readFiles(files[:(len(files)+7)/8])
	if err != nil {
		return usage{}, err
	}
	after, err := b.clocks(m)
	return usage{
		bytes: bytes,
		mount: after.mount - before.mount,
		node:  after.node - before.node,
		wall:  time.Since(start),
	}, err
}

// clocks returns the CPU times of the mount and the node so far.
func (b *fixture) clocks(m mount) (usage, error) {
	mount, mountErr := engine.ProcessCPU(m.pid)
	node, nodeErr := b.node.CPU()
	return usage{mount: mount, node: node}, errors.Join(mountErr, nodeErr)
}

// readFiles reads files as cp does, without their holes, and returns the number of bytes.
func readFiles(files []file) (total int64, err error) {
	buffer := make([]byte, 128<<10)
	read := func(f *os.File, start, end int64) error {
		for start < end {
			n, err := f.ReadAt(buffer[:min(int64(len(buffer)), end-start)], start)
			if err != nil {
				return err
			}
			start += int64(n)
			total += int64(n)
		}
		return nil
	}
	for _, f := range files {
		err = errors.Join(err, f.eachExtent(read))
	}
	return total, err
}
