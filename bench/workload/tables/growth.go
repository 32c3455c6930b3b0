package tables

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/generate"
	"github.com/tarnlake/tarn/test/kit"
)

// growthQueries are the five scans that measure how time and memory grow with table size.
var growthQueries = []struct{ name, sql string }{
	{"sum-product", sumProductSQL},
	{"group-eight", eightSQL},
	{"group-string", byModeSQL},
	{"substring", likeSQL(generate.RareWord)},
	{"top", topSQL},
}

// growthMemory is the engines' memory limit when memory is measured. Tarn then caches no pages, so any growth comes
// from the scans.
const growthMemory = 64 << 20

// growth runs the same five scans on 1, 4 and 16 times the rows, and then measures each engine's peak memory under a
// tight limit.
func growth(ctx context.Context, b *harness.Bench) error {
	smallest := b.Rows / 6
	noteInput(b, "lines", smallest)
	for _, factor := range harness.Size(b, []int{1, largestGrowth}, []int{1, 4, largestGrowth}) {
		p, err := prepare(ctx, b, "lines", int64(factor)*smallest)
		if err != nil {
			return err
		}
		for _, k := range []engine.Kind{engine.Tarn, engine.DuckDB} {
			if err := growthOf(ctx, b, k, p, factor); err != nil {
				return err
			}
		}
	}
	return nil
}

const largestGrowth = 16

// growthOf records an engine's time and peak memory at one table size. For memory, it reads as many rows at each size,
// because uncollected garbage depends on a process's total work.
func growthOf(ctx context.Context, b *harness.Bench, k engine.Kind, p *loadedDataSet, factor int) error {
	times, _, err := growthPoints(ctx, k, p.place, b.Runs)
	if err != nil {
		return err
	}
	limited := p.place
	limited.Memory = growthMemory
	limited.Uncached = true
	_, peaks, err := growthPoints(ctx, k, limited, largestGrowth/factor*b.Runs)
	if err != nil {
		return err
	}
	for i, q := range growthQueries {
		name := fmt.Sprintf("%s, %d× the rows", q.name, factor)
		b.Record(name, "ms", string(k), times[i])
		b.Record(name, "peak-MB", string(k), peaks[i])
		if k != engine.Tarn || factor == 4 {
			continue
		}
		label := result.Tarn
		if factor == 1 {
			label = "smallest table"
		}
		b.Record(q.name+", growth", "ns/row", label, 1e6*times[i]/float64(p.rows))
		b.Record(q.name+", growth", "peak-MB", label, peaks[i])
	}
	return nil
}

// growthPoints returns the milliseconds and peak megabytes of each query, in one process that repeats each query the
// given number of times.
func growthPoints(
	ctx context.Context, k engine.Kind, place engine.Place, often int,
) (times, peaks []float64, err error) {
	e, err := engine.Start(ctx, k, place)
	if err != nil {
		return nil, nil, err
	}
	defer e.Stop()
	for _, q := range growthQueries {
		if err := e.ResetPeak(); err != nil {
			return nil, nil, err
		}
		var runs []float64
		for run := range often + 1 {
			took, _, err := e.Ask(q.sql)
			if err != nil {
				return nil, nil, fmt.Errorf("%s %s: %w", k, q.name, err)
			}
			if run > 0 {
				runs = append(runs, harness.Millis(took))
			}
		}
		peak, err := e.Peak()
		if err != nil {
			return nil, nil, err
		}
		times, peaks = append(times, kit.Median(runs)), append(peaks, float64(peak)/1e6)
	}
	return times, peaks, nil
}
