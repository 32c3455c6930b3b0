// Package growth measures how the CPU time of small operations grows with the size of a lake.
//
// It starts a node with a small lake and a node with a hundred times as many segments or tables, or a thousand times as
// many made-up segment entries. Both run each operation at the same time and rate. The figure is the CPU time of a
// node's processes per operation, including their background work.
//
// The workload in tenfold.go measures whole jobs instead, whose CPU time should grow no faster than their size.
package growth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// Workloads has one workload for each dimension of a lake, and one for the dimensions of a job.
var Workloads = []harness.Workload{
	{
		Name:  "growth-segments",
		Title: "Small operations on a table of 100,000 segments",
		Run:   dimension{"segments", 200, 100_000, 100, online(fillSegments), segmentOperations}.compare,
	},
	{
		Name:  "growth-tables",
		Title: "Small operations in a lake of 10,000 tables",
		Run:   dimension{"tables", 20, 10_000, 100, online(fillTables), tableOperations}.compare,
	},
	{
		Name:  "growth-entries",
		Title: "Planning with 10 million segment entries",
		Run:   dimension{"entries", 10_000, 10_000_000, 1000, offline(fillEntries), entryOperations}.compare,
	},
	{Name: "growth-tenfold", Title: "Loads, scans, updates and backups of ten times the size", Run: tenfold},
}

// dimension is a way in which a lake grows.
type dimension struct {
	unit       string
	shortSize  int // replaces size under -short
	size       int // of the large lake
	factor     int // size divided by the size of the small lake
	fill       filler
	operations []operation
}

// compare runs each operation on a small and on a large lake.
func (d dimension) compare(ctx context.Context, b *harness.Bench) error {
	size := harness.Size(b, d.shortSize, d.size)
	small, err := openLake(ctx, b, d, max(2, size/d.factor))
	if err != nil {
		return err
	}
	defer small.Close()
	large, err := openLake(ctx, b, d, size)
	if err != nil {
		return err
	}
	defer large.Close()

	b.Note("The small lake has %d %s", small.size, d.unit)
	record := func(name, unit string, ofSmall, ofLarge float64) {
		b.Record(name, unit, result.Tarn, ofLarge)
		b.Record(name, unit, "small lake", ofSmall)
	}
	record("start", "cpu-s", small.start.Seconds(), large.start.Seconds())
	for _, op := range d.operations {
		used, err := op.measure(ctx, small, large, b.DurationOr(0, 20*time.Second))
		if err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
		record(op.name, "cpu-ms", harness.Millis(used[0]), harness.Millis(used[1]))
	}

	smallPeak, smallErr := engine.ProcessPeak(small.PID())
	largePeak, largeErr := engine.ProcessPeak(large.PID())
	record("memory of the node", "peak-MiB", float64(smallPeak>>20), float64(largePeak>>20))
	return errors.Join(smallErr, largeErr)
}

// measure returns each lake's CPU time per run, after one run that warms it up.
func (op operation) measure(
	ctx context.Context, small, large *lake, duration time.Duration,
) (used [2]time.Duration, err error) {
	both := func() error {
		time.Sleep(op.pause)
		return errors.Join(op.run(ctx, small), op.run(ctx, large))
	}
	err = both()

	before := [2]time.Duration{small.cpu(), large.cpu()}
	runs := time.Duration(0)
	for began := time.Now(); err == nil && (runs == 0 || time.Since(began) < duration); runs++ {
		err = both()
	}
	if err != nil {
		return used, err
	}
	return [2]time.Duration{(small.cpu() - before[0]) / runs, (large.cpu() - before[1]) / runs}, nil
}
