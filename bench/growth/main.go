// Command growth measures how the CPU time of small operations grows with the size of a lake: make bench-growth.
//
// It starts a node with a small lake and a node with a hundred times as many segments or tables, or a thousand times as
// many made-up segment entries. Both run each operation at the same time and rate. The figure is the CPU time of a
// node's processes per operation, including their background work.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
)

var (
	segments = flag.Int("segments", 100_000, "segments of the large table; 0 skips it")
	entries  = flag.Int("entries", 10_000_000, "made-up segment entries of the large catalog; 0 skips it")
	tables   = flag.Int("tables", 10_000, "tables of the large lake; 0 skips it")
	work     = flag.String("work", "", "regular expression for the operations to run")
	duration = flag.Duration("for", 20*time.Second, "duration of each operation's measurement")
	keep     = flag.String("keep", "",
		"directory in which the lakes are kept for the next run; default: a temporary directory")
	profiles = flag.String("profiles", "", "address at which the large lake's node serves pprof profiles")
)

func main() {
	flag.Parse()
	log.SetFlags(0)
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	selected, err := regexp.Compile(*work)
	if err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "tarn-growth")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)

	for _, d := range []dimension{
		{"segments", *segments, 100, 2, online(fillSegments), segmentOperations},
		{"tables", *tables, 100, 2, online(fillTables), tableOperations},
		{"entries", *entries, 1000, 3, offline(fillEntries), entryOperations},
	} {
		if d.size == 0 {
			continue
		}
		if err := d.compare(ctx, cmp.Or(*keep, scratch), selected); err != nil {
			return err
		}
	}
	return nil
}

// dimension is a way in which a lake grows.
type dimension struct {
	unit       string
	size       int     // of the large lake
	factor     int     // size divided by the size of the small lake
	maxGrowth  float64 // the target: the large lake's CPU time divided by the small lake's
	fill       filler
	operations []operation
}

// compare prints a Markdown table with one row for each operation.
func (d dimension) compare(ctx context.Context, dir string, selected *regexp.Regexp) error {
	small, err := openLake(ctx, dir, d, max(2, d.size/d.factor))
	if err != nil {
		return err
	}
	defer small.Close()
	large, err := openLake(ctx, dir, d, d.size)
	if err != nil {
		return err
	}
	defer large.Close()

	fmt.Printf("\n| CPU time, ms | %d %s | %d %[2]s | growth |\n|---|---:|---:|---:|\n", small.size, d.unit, large.size)
	fmt.Printf("| start | %.0f | %.0f | %.1f× |\n",
		millis(small.start), millis(large.start), float64(large.start)/float64(small.start))
	for _, op := range d.operations {
		if !selected.MatchString(op.name) {
			continue
		}
		used, err := op.measure(ctx, small, large)
		if err != nil {
			return fmt.Errorf("%s: %w", op.name, err)
		}
		verdict := ""
		if millis(used[1]) > d.maxGrowth*millis(used[0]) {
			verdict = ", **missed**"
		}
		fmt.Printf("| %s | %.2f | %.2f | %.1f×%s |\n",
			op.name, millis(used[0]), millis(used[1]), float64(used[1])/float64(used[0]), verdict)
	}

	smallPeak, err1 := engine.ProcessPeak(small.PID())
	largePeak, err2 := engine.ProcessPeak(large.PID())
	fmt.Printf("| peak memory of the node, MiB | %d | %d | |\n", smallPeak>>20, largePeak>>20)
	return errors.Join(err1, err2)
}

// measure returns each lake's CPU time per run, after one run that warms it up.
func (op operation) measure(ctx context.Context, small, large *lake) (used [2]time.Duration, err error) {
	both := func() error {
		time.Sleep(op.pause)
		return errors.Join(op.run(ctx, small), op.run(ctx, large))
	}
	err = both()

	before := [2]time.Duration{small.cpu(), large.cpu()}
	runs := time.Duration(0)
	for began := time.Now(); err == nil && (runs == 0 || time.Since(began) < *duration); runs++ {
		err = both()
	}
	if err != nil {
		return used, err
	}
	return [2]time.Duration{(small.cpu() - before[0]) / runs, (large.cpu() - before[1]) / runs}, nil
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }
