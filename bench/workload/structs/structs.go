// Package structs measures what it costs a Go program to append and read structs: with Tarn's library, with a
// hand-written loop over Arrow batches, and with the libraries of PostgreSQL and ClickHouse.
package structs

import (
	"context"
	"fmt"
	"path/filepath"
	"runtime"

	"github.com/ClickHouse/clickhouse-go/v2"
	"github.com/jackc/pgx/v5"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/test/kit/pgserver"
	"golang.org/x/sys/unix"
)

// Workload records the CPU time and the allocations of this process, so the servers do not count.
var Workload = harness.Workload{
	Name:  "structs",
	Title: "Appending and reading structs in Go",
	Needs: []string{"postgres", "clickhouse-server"},
	Run:   run,
}

// clients has a connection to each server.
type clients struct {
	tarn       *client.Client
	postgres   *pgx.Conn
	clickhouse clickhouse.Conn
}

func run(ctx context.Context, b *harness.Bench) error {
	var c clients
	node, err := b.StartNode(ctx, filepath.Join(b.Dir, "lake"))
	if err != nil {
		return err
	}
	defer node.Close()
	c.tarn, err = client.Dial(ctx, node.Addr, client.WithoutCredentials())
	if err != nil {
		return err
	}
	defer c.tarn.Close()

	postgres, err := pgserver.Start()
	if err != nil {
		return err
	}
	defer postgres.Stop()
	c.postgres, err = pgx.Connect(ctx, postgres.ConnString())
	if err != nil {
		return err
	}
	defer c.postgres.Close(ctx)

	server, addr, err := startClickHouse(b.Dir)
	if err != nil {
		return err
	}
	defer server.Kill()
	c.clickhouse, err = clickhouse.Open(&clickhouse.Options{Addr: []string{addr}})
	if err != nil {
		return err
	}
	defer c.clickhouse.Close()
	version, err := c.clickhouse.ServerVersion()
	if err != nil {
		return err
	}

	count := int(b.RowsOr(100_000, 1_000_000))
	b.Note("%d rows; PostgreSQL %s, ClickHouse %s",
		count, c.postgres.PgConn().ParameterStatus("server_version"), version.Version)
	if err := compare(ctx, b, c, fixedShape(), count); err != nil {
		return err
	}
	return compare(ctx, b, c, mixedShape(), count)
}

// compare lets the drivers take turns. The first round is not recorded, and checks each row.
func compare[T any](ctx context.Context, b *harness.Bench, c clients, s *shape[T], count int) error {
	drivers := []driver[T]{tarnDriver(c.tarn, s), loopDriver(c.tarn, s), pgxDriver(c.postgres, s),
		clickHouseDriver(c.clickhouse, s)}
	for round := range 1 + b.Runs {
		for _, d := range drivers {
			t := turn[T]{bench: b, driver: d, shape: s, count: count, isWarmUp: round == 0}
			if err := t.run(ctx); err != nil {
				return fmt.Errorf("%s, %s: %w", d.engine, s.name, err)
			}
		}
	}
	return nil
}

// turn fills a new table, and reads it.
type turn[T any] struct {
	bench    *harness.Bench
	driver   driver[T]
	shape    *shape[T]
	count    int
	isWarmUp bool
}

func (t turn[T]) run(ctx context.Context) error {
	if err := t.driver.exec(ctx, "CREATE TABLE t "+t.driver.definition); err != nil {
		return err
	}
	if err := t.measure("append", func() error { return t.driver.append(ctx, t.count) }); err != nil {
		return err
	}

	var rows, wrong int
	consume := func(row T) {
		rows++
		if t.isWarmUp && !t.shape.isIntact(row) {
			wrong++
		}
	}
	if err := t.measure("read", func() error { return t.driver.read(ctx, consume) }); err != nil {
		return err
	}
	if rows != t.count || wrong > 0 {
		return fmt.Errorf("%d of %d rows were read, and %d are wrong", rows, t.count, wrong)
	}
	return t.driver.exec(ctx, "DROP TABLE t")
}

func (t turn[T]) measure(verb string, call func() error) error {
	runtime.GC() // of the previous driver's garbage
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start := harness.UsedCPU(unix.RUSAGE_SELF)
	if err := call(); err != nil || t.isWarmUp {
		return err
	}
	used := harness.UsedCPU(unix.RUSAGE_SELF) - start
	runtime.ReadMemStats(&after)

	name := verb + ", " + t.shape.name
	t.bench.Record(name, "cpu-ns/row", t.driver.engine, float64(used)/float64(t.count))
	t.bench.Record(name, "allocs/row", t.driver.engine, float64(after.Mallocs-before.Mallocs)/float64(t.count))
	return nil
}
