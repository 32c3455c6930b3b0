package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"

	"github.com/tarnlake/tarn/bench/result"
)

// floors are the minimum single-core throughputs for the kernel benchmarks.
var floors = []struct {
	what, bench string
	least       float64 // in unit
	unit        string
}{
	{"unpack, 32 bits", "Packed/Unpack/uint32/10/avx512", 20, "values/ns"},
	{"unpack and compare, 32 bits", "Packed/Within/uint32/10/avx512", 30, "values/ns"},
	{"decode ALP, 64 bits", "Decode/ALP64/20/avx512", 8, "values/ns"},
	{"decode FSST", "FSSTDecode/prose", 3, "GB/s"},
}

var kernelLine = regexp.MustCompile(`(?m)^Benchmark(\S+)\s.*?([\d.]+) (values/ns|MB/s)`)

// kernels runs the Go benchmarks of the SIMD decoding kernels, whose data fits in the L1 cache, and reports their
// throughput.
func kernels(ctx context.Context, b *bench, _ work) (*result.Work, error) {
	cmd := exec.CommandContext(ctx, "go", "test", "-run", "^$", "-bench",
		"^Benchmark(Packed|Decode|FSSTDecode)$/^(Unpack|Within|ALP64|prose)$",
		"-benchtime", "50ms", "-count", strconv.Itoa(b.runs), "-cpu", "1", "./format/kern", "./format/codec")
	cmd.Dir, cmd.Env = "..", append(os.Environ(), "CGO_ENABLED=0", "GOEXPERIMENT=simd")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, out)
	}
	speeds := map[string][]float64{}
	for _, hit := range kernelLine.FindAllStringSubmatch(string(out), -1) {
		v, err := strconv.ParseFloat(hit[2], 64)
		if err != nil {
			return nil, err
		}
		if hit[3] == "MB/s" {
			v /= 1000
		}
		speeds[hit[1]] = append(speeds[hit[1]], v)
	}
	r := &result.Work{Data: "vectors in the first cache", Rows: 1024, Threads: 1, Unit: floors[0].unit}
	for i, f := range floors {
		runs := speeds[f.bench]
		if len(runs) == 0 {
			return nil, &unavailable{
				fmt.Errorf("no result for kernel benchmark %s: does the CPU support AVX-512?", f.bench),
			}
		}
		median := result.Median(runs)
		if i == 0 {
			r.Ours = result.Figure{Engine: "tarn", Median: median, Runs: runs}
		}
		r.Targets = append(
			r.Targets, result.Against(fmt.Sprintf("%g %s, %s", f.least, f.unit, f.what), median/f.least, 1, 0),
		)
		r.Notes = append(r.Notes, fmt.Sprintf("%s %.3g %s", f.what, median, f.unit))
	}
	return r, nil
}
