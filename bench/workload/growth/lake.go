package growth

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"golang.org/x/sync/errgroup"
)

// lake is a running node with merges on, and without a result cache.
type lake struct {
	*engine.Node
	clients
	bench *harness.Bench
	size  int           // segments or tables
	start time.Duration // CPU time from the node's start until it was idle
}

// openLake starts a node on a lake of the given size. If that lake does not exist, an earlier node fills it.
func openLake(ctx context.Context, b *harness.Bench, d dimension, size int) (l *lake, err error) {
	l = &lake{bench: b, size: size}
	dir := b.ReusableDir(fmt.Sprint("growth-", size, "-", d.unit))
	flags := append(l.listenFlags(), "--merge", "on", "--memory-limit", "4GiB")
	if size == d.size {
		flags = append(flags, b.PprofFlags()...)
	}

	isFilled := harness.Exists(dir)
	l.Node, err = b.StartNode(ctx, dir, flags...)
	if err != nil {
		return nil, err
	}
	if isFilled {
		l.start = b.AwaitIdle(l.PID(), time.Second, 0.05)
		return l, nil
	}

	log.Printf("writing %d %s", size, d.unit)
	if err := d.fill(ctx, l, dir); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return openLake(ctx, b, d, size)
}

// filler fills the empty lake in dir, and stops its node.
type filler func(ctx context.Context, l *lake, dir string) error

func online(fill func(context.Context, *lake) error) filler {
	return func(ctx context.Context, l *lake, _ string) error { return errors.Join(fill(ctx, l), l.Close()) }
}

func offline(fill func(dir string, size int) error) filler {
	return func(_ context.Context, l *lake, dir string) error { return errors.Join(l.Close(), fill(dir, l.size)) }
}

// cpu returns the CPU time of the node's processes and of the mount.
func (l *lake) cpu() time.Duration {
	used := l.bench.ServerCPU(l.PID())
	if l.mount != nil {
		mount, _ := engine.ProcessCPU(l.mount.PID()) // if it has ended, the operation fails
		used += mount
	}
	return used
}

// execute runs a statement, and discards its rows.
func (l *lake) execute(ctx context.Context, format string, args ...any) error {
	return l.Drain(ctx, fmt.Sprintf(format, args...))
}

const (
	columns = `id BIGINT NOT NULL, part BIGINT, ts TIMESTAMP, name VARCHAR, country VARCHAR, price DECIMAL(12,2),
		score DOUBLE, qty INTEGER, paid BOOLEAN, born DATE`
	// after id and part
	otherValues = `TIMESTAMP '2026-01-01 10:00:00', 'Customer', 'DE', 9.90, 0.5, 3, true, DATE '1980-01-01'`

	segmentRows       = 4
	segmentsPerCommit = 500
)

// fillSegments creates the table big, with one segment in each partition so that merges leave it alone, and the empty
// table t0.
func fillSegments(ctx context.Context, l *lake) error {
	err := errors.Join(
		l.execute(ctx, "CREATE TABLE big (%s, PRIMARY KEY (id)) PARTITION BY (part) SORTED BY (id)", columns),
		l.execute(ctx, "CREATE TABLE t0 (%s)", columns),
	)
	for first := 0; first < l.size && err == nil; first += segmentsPerCommit {
		end := min(l.size, first+segmentsPerCommit)
		err = l.execute(ctx, "INSERT INTO big SELECT i, i // %d, %s FROM range(%d, %d) AS r(i)",
			segmentRows, otherValues, first*segmentRows, end*segmentRows)
	}
	return err
}

// fillTables creates the tables t0, t1 and so on, each with one row.
func fillTables(ctx context.Context, l *lake) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for i := range l.size {
		g.Go(func() error {
			if err := l.execute(ctx, "CREATE TABLE t%d (%s)", i, columns); err != nil {
				return err
			}
			return l.execute(ctx, "INSERT INTO t%d VALUES (1, 1, %s)", i, otherValues)
		})
	}
	return g.Wait()
}
