// Package external runs the measurements that live beside tests, because they need a test package's internals or
// Python. They all report in Go's benchmark format; see result.Result.RecordLines.
package external

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// goBench runs the Go benchmarks of a package that match a pattern. Under -short, each has one iteration. The test
// kit gives a benchmark's nodes the production tuning.
func goBench(dir, pattern, benchtime string, flags ...string) harness.RunFunc {
	return func(ctx context.Context, b *harness.Bench) error {
		args := []string{"test", "-v", "-run=^$", "-bench=^Benchmark" + pattern}
		if b.Short {
			args = append(args, "-short", "-benchtime=1x")
		} else {
			args = append(args, "-timeout=2h", "-benchtime="+benchtime)
		}
		cmd := exec.CommandContext(ctx, "go", append(args, flags...)...)
		cmd.Dir = dir
		return Record(b, cmd)
	}
}

// trialOf compares two builds with a measurement that has one case and starts TARN_BIN. The figure with the given unit
// decides, and all figures are shown.
func trialOf(run harness.RunFunc, unit string) harness.TrialFunc {
	return func(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
		return harness.SingleRound(unit, func() (harness.Sample, error) {
			round := &harness.Bench{Options: b.Options, Dir: b.Dir}
			if err := run(ctx, round); err != nil {
				return harness.Sample{}, err
			}

			figures := map[string]float64{}
			for _, c := range round.Cases {
				figures[c.Unit] = c.Value(result.Tarn)
			}
			value, isReported := figures[unit]
			if !isReported {
				return harness.Sample{}, fmt.Errorf("the measurement has not reported %s", unit)
			}
			return harness.Sample{Value: value, Parts: figures}, nil
		}), nil
	}
}

// python runs a script in the virtual environment bin/ENVIRONMENT.
func python(environment, script string) harness.RunFunc {
	return func(ctx context.Context, b *harness.Bench) error {
		return Record(b, exec.CommandContext(ctx, "bin/"+environment+"/bin/python", "-u", script))
	}
}

// Record runs a command, and records its benchmark lines. The command finds the options of the run in the variables
// TARN_BENCH_SHORT, TARN_BENCH_ROWS, TARN_BENCH_FOR and TARN_BENCH_PROFILES.
func Record(b *harness.Bench, cmd *exec.Cmd) error {
	cmd.Env = append(cmd.Environ(), "TARN_BIN="+b.Tarn, "TARN_SQLD_BIN="+b.SQLD, "TARN_TUNING=")
	cmd.Env = append(cmd.Env, "TARN_BENCH_PROFILES="+b.Profiles)
	if b.Short {
		cmd.Env = append(cmd.Env, "TARN_BENCH_SHORT=1")
	}
	if b.HasRows {
		cmd.Env = append(cmd.Env, fmt.Sprint("TARN_BENCH_ROWS=", b.Rows))
	}
	if b.For > 0 {
		cmd.Env = append(cmd.Env, "TARN_BENCH_FOR="+b.For.String())
	}

	var output strings.Builder
	cmd.Stdout = io.MultiWriter(&output, os.Stderr)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%.120s: %w", cmd, err)
	}
	b.RecordLines(output.String())
	if len(b.Cases) == 0 || strings.Contains(output.String(), "--- SKIP") {
		return fmt.Errorf("%.120s has skipped a measurement", cmd)
	}
	return nil
}
