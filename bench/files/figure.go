package main

import (
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/tarnlake/tarn/bench/result"
)

// figure is one row of the result table.
type figure struct {
	name, ours, base, ratio, target string
	missed                          bool
}

// timings holds run times in seconds.
type timings []float64

// add times one call of run, and appends the duration.
func (t *timings) add(run func() error) error {
	start := time.Now()
	err := run()
	*t = append(*t, time.Since(start).Seconds())
	return err
}

func (t timings) median() float64 { return result.Median(t) }

func millis(seconds float64) string { return fmt.Sprintf("%.1f ms", 1000*seconds) }

// addRatio reports the ratio of two times, with an upper limit as its target; 0 means no target.
func (b *bench) addRatio(name string, ours, base, target float64) {
	f := figure{name: name, ours: millis(ours), base: millis(base), ratio: fmt.Sprintf("%.2f", ours/base)}
	if target > 0 {
		f.target = fmt.Sprintf("≤ %g", target)
		f.missed = ours > target*base
	}
	b.figures = append(b.figures, f)
}

func (f figure) verdict() string {
	switch {
	case f.target == "":
		return ""
	case f.missed:
		return "**missed**"
	}
	return "met"
}

func (b *bench) print(w io.Writer) {
	if len(b.figures) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%d rows, %d cores, medians of %d runs\n\n", b.rows, runtime.NumCPU(), b.runs)
	fmt.Fprintln(w, "| | Tarn | compared with | ratio | target | |")
	fmt.Fprintln(w, "|---|---:|---:|---:|---:|---|")
	for _, f := range b.figures {
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s |\n", f.name, f.ours, f.base, f.ratio, f.target, f.verdict())
	}
}
