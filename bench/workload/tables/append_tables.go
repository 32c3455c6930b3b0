package tables

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"golang.org/x/sync/errgroup"
)

const (
	appendClients = 32
	appendCPUUnit = "cpu-ms"
	oneTable      = "1 table"
	manyTables    = "32 tables"
)

// appendCPU returns a new node's CPU time in milliseconds for each append of 100 rows, with its merges. The clients
// divide the tables among them.
func appendCPU(ctx context.Context, b *harness.Bench, tables int) (_ float64, err error) {
	lake := filepath.Join(b.Dir, "append-tables")
	defer os.RemoveAll(lake)
	node, err := b.StartNode(ctx, lake, "--merge", "on")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	for i := range tables {
		const create = "CREATE TABLE t%d (id UUID, state VARCHAR, amount BIGINT, customer BIGINT)"
		if err := node.Drain(ctx, fmt.Sprintf(create, i)); err != nil {
			return 0, err
		}
	}

	appendsEach := harness.Size(b, 10, 300)
	before := b.AwaitIdle(node.PID(), 200*time.Millisecond, 0.05)
	var clients errgroup.Group
	for i := range appendClients {
		clients.Go(func() error { return appendOrders(ctx, node.Addr, fmt.Sprint("t", i%tables), i, appendsEach) })
	}
	if err := clients.Wait(); err != nil {
		return 0, err
	}
	used := b.AwaitIdle(node.PID(), time.Second, 0.05) - before

	rows, err := firstValue(ctx, node, "SELECT count(*) FROM t0")
	if err != nil {
		return 0, err
	}
	if want := appendClients / tables * appendsEach * 100; rows != fmt.Sprint(want) {
		return 0, fmt.Errorf("table t0 has %s rows; want %d", rows, want)
	}
	return harness.Millis(used) / float64(appendClients*appendsEach), nil
}

// appendOrders appends batches of 100 rows through a connection of its own.
func appendOrders(ctx context.Context, addr, table string, client, batches int) error {
	c, err := testproc.Dial(ctx, addr, "")
	if err != nil {
		return err
	}
	defer c.Close()
	for i := range batches {
		first := int64(100 * (client*batches + i))
		if _, err := c.Append(ctx, table, orders(first, 100, 1)); err != nil {
			return err
		}
	}
	return nil
}

func measureAppendTables(ctx context.Context, b *harness.Bench) (harness.Sample, error) {
	one, err := appendCPU(ctx, b, 1)
	if err != nil {
		return harness.Sample{}, err
	}
	many, err := appendCPU(ctx, b, appendClients)
	return harness.Sample{Value: many, Parts: map[string]float64{oneTable: one, manyTables: many}}, err
}

func appendTablesTrial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	once := func() (harness.Sample, error) { return measureAppendTables(ctx, b) }
	return harness.SingleRound(appendCPUUnit, once), nil
}

// appendTables measures concurrent appends to one table and to 32 tables.
func appendTables(ctx context.Context, b *harness.Bench) error {
	return b.Repeat(func() error {
		sample, err := measureAppendTables(ctx, b)
		if err != nil {
			return err
		}
		for _, name := range []string{oneTable, manyTables} {
			b.Record(name, appendCPUUnit, result.Tarn, sample.Parts[name])
		}
		return nil
	})
}
