package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// lake is a running node with merges on.
type lake struct {
	*engine.Node
	dir string
}

// tables repeat the rows of tarn generate, with the times moved so that the newest row is now.
var tables = []struct{ name, time, generatedTime, columns string }{
	{"orders", "ordered_at", "ordered_at", "order_id, customer_id, country, channel, coupon, return_of, lines, total"},
	{"clicks", "ts", `"at"`, `click_id, session, customer_id, page, referrer, device.system AS os, device.mobile AS mobile,
		json_object('os', device.system, 'mobile', device.mobile, 'shown', shown, 'ab', session % 3)::VARCHAR AS props`},
}

// generatedRows gives about two million orders and clicks.
const generatedRows = 4_470_000

func openLake(ctx context.Context, dir string) (*lake, error) {
	l := &lake{dir: filepath.Join(dir, "lake")}
	_, missing := os.Stat(l.dir)
	if err := l.start(ctx, *profiles); err != nil {
		return nil, err
	}
	if missing != nil {
		log.Printf("· loading %d rows", *rows)
		if err := l.fill(ctx, filepath.Join(dir, "generated")); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	l.awaitMerges()
	return l, nil
}

// start starts the node. It serves profiles at an address, unless that is empty.
func (l *lake) start(ctx context.Context, profiles string) (err error) {
	flags := []string{"--merge", "on", "--memory-limit", "8GiB"}
	if profiles != "" {
		flags = append(flags, "--profiles", "on", "--http", profiles)
	}
	l.Node, err = engine.StartNode(ctx, testproc.Tarn, l.dir, runtime.NumCPU(), flags...)
	return err
}

func (l *lake) awaitMerges() {
	for l.cpuPerSecond(time.Second) > 100*time.Millisecond {
	}
}

// duplicate restarts the node, and starts a second node on a copy of its files in dir.
func (l *lake) duplicate(ctx context.Context, dir string) (*lake, error) {
	if err := l.Close(); err != nil {
		return nil, err
	}
	if out, err := exec.CommandContext(ctx, "cp", "-a", l.dir, dir).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("cp: %w: %s", err, out)
	}
	if err := l.start(ctx, *profiles); err != nil {
		return nil, err
	}
	twin := &lake{dir: dir}
	return twin, twin.start(ctx, "")
}

func (l *lake) fill(ctx context.Context, dir string) error {
	_, err := l.Run(ctx, "generate", dir, "--rows", fmt.Sprint(generatedRows))
	for _, t := range tables {
		if err == nil {
			_, err = l.Run(ctx, "ingest", "generated", filepath.Join(dir, t.name), "--create")
		}
		for _, statement := range []string{
			`CREATE TABLE sample_%[1]s AS SELECT %[3]s + (now() - (SELECT max(%[3]s) FROM generated)) AS %[2]s, ` +
				`%[4]s FROM generated ORDER BY 1`,
			`CREATE TABLE %[1]s PARTITION BY (month(%[2]s)) SORTED BY (%[2]s) AS
			 SELECT * EXCLUDE (i) REPLACE (%[2]s - to_milliseconds(i * 977) AS %[2]s) FROM sample_%[1]s, range(%[5]d) AS copies(i)`,
		} {
			if err == nil {
				err = l.Drain(
					ctx, fmt.Sprintf(statement, t.name, t.time, t.generatedTime, t.columns, max(1, *rows/2_000_000)),
				)
			}
		}
		if err == nil {
			err = l.Drain(ctx, "DROP TABLE generated")
		}
	}
	return err
}

func (l *lake) cpu() time.Duration {
	used, err := engine.TreeCPU(l.PID())
	if err != nil {
		log.Panic("the node has ended: ", err)
	}
	return used
}

func (l *lake) cpuPerSecond(during time.Duration) time.Duration {
	before := l.cpu()
	time.Sleep(during)
	return time.Duration(float64(l.cpu()-before) / during.Seconds())
}

// The ingest.
const (
	batchRows        = 1000
	batchesPerSecond = 20
)

// ingest appends rows with the current time to the tables in turn, until stop is called.
func (l *lake) ingest(ctx context.Context, tables ...string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, table := range tables {
		wg.Go(func() {
			err := l.appendSamples(ctx, table, time.Second*time.Duration(len(tables))/batchesPerSecond)
			if ctx.Err() == nil {
				log.Fatal(err)
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

func (l *lake) appendSamples(ctx context.Context, table string, interval time.Duration) error {
	samples, err := l.samples(ctx, table)
	ticks := time.Tick(interval)
	for i := 0; err == nil; i++ {
		sample := samples[i%len(samples)]
		times := array.NewTimestampBuilder(memory.DefaultAllocator, sample.Column(0).DataType().(*arrow.TimestampType))
		now := (<-ticks).UnixMicro()
		for row := range batchRows {
			times.Append(arrow.Timestamp(now + int64(row)))
		}
		_, err = l.Client.Append(ctx, table, array.NewRecordBatch(
			sample.Schema(), slices.Concat([]arrow.Array{times.NewArray()}, sample.Columns()[1:]), batchRows,
		))
	}
	return err
}

func (l *lake) samples(ctx context.Context, table string) (all []arrow.RecordBatch, _ error) {
	result, err := l.Client.SQL(ctx, "SELECT * FROM sample_"+table+" LIMIT 200000")
	if err != nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for first := int64(0); first+batchRows <= batch.NumRows(); first += batchRows {
			all = append(all, batch.NewSlice(first, first+batchRows))
		}
	}
	return all, nil
}
