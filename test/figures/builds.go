package main

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
)

const (
	runs    = 31 // runs of the binary per startup measurement
	slowest = 5  // number of slowest packages to list
)

// Sample programs that import the Go client, to measure the binary size that it costs its users.
var (
	//go:embed testdata/connect/main.go
	connectSource []byte

	//go:embed testdata/query/main.go
	querySource []byte
)

var initLine = regexp.MustCompile(`(?m)^init (\S+) @.*?, ([0-9.]+) ms clock`)

// buildFigures builds the binary and two small programs, and measures their sizes and how fast the binary starts.
func buildFigures(root string) ([]figure, error) {
	dir, err := os.MkdirTemp("", "lint")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	tarn := filepath.Join(dir, "tarn")
	if err := build(root, tarn, "./cmd/tarn", nil); err != nil {
		return nil, err
	}
	connect := filepath.Join(dir, "connect")
	if err := buildClient(root, connect, connectSource); err != nil {
		return nil, err
	}
	query := filepath.Join(dir, "query")
	if err := buildClient(root, query, querySource); err != nil {
		return nil, err
	}

	figures, err := startFigures(tarn)
	return append(figures,
		figure{name: "MB, stripped"},
		sizeOf("  tarn", tarn),
		sizeOf("  a Go client that connects", connect),
		sizeOf("  a Go client that queries", query)), err
}

// buildClient builds a sample client program against any checkout, including older checkouts. Like the client's users,
// it sets no GOEXPERIMENT, and so gets no SIMD kernels.
func buildClient(root, out string, source []byte) error {
	dir, err := os.MkdirTemp(root, "_client")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	if err := os.WriteFile(filepath.Join(dir, "main.go"), source, 0o600); err != nil {
		return err
	}
	return build(root, out, "./"+filepath.Base(dir), []string{"GOEXPERIMENT="})
}

func build(root, out, pkg string, env []string) error {
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", out, pkg)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), env...)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: go build %s: %w\n%s", root, pkg, err, text)
	}
	return nil
}

func sizeOf(name, file string) figure {
	info, err := os.Stat(file)
	if err != nil {
		return figure{name, err.Error()}
	}
	return figure{name, fmt.Sprintf("%.1f", float64(info.Size())/1e6)}
}

// startFigures runs `tarn version` several times and returns the package initialisation times.
func startFigures(tarn string) ([]figure, error) {
	var totals []float64
	perPackage := map[string][]float64{}
	for range runs {
		cmd := exec.Command(tarn, "version")
		cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
		out, err := cmd.CombinedOutput()
		if err != nil {
			return nil, fmt.Errorf("%w\n%s", err, out)
		}
		total := 0.0
		for name, ms := range initTimes(string(out)) {
			perPackage[name] = append(perPackage[name], ms)
			total += ms
		}
		totals = append(totals, total)
	}

	// On a busy machine the median is noisy, but each package's fastest run is stable.
	fastest := 0.0
	micros := map[string]int{}
	for name, times := range perPackage {
		least := slices.Min(times)
		fastest += least
		micros[name] = int(1000 * least)
	}
	slices.Sort(totals)
	figures := []figure{
		{"ms of package initialisation, median", fmt.Sprintf("%.1f", totals[runs/2])},
		{"  each package at its fastest", fmt.Sprintf("%.1f", fastest)},
	}
	return append(figures, top("µs of the slowest packages", micros, slowest)...), nil
}

// initTimes reads lines such as `init strconv @0.3 ms, 0.01 ms clock, 96 bytes, 2 allocs`.
func initTimes(trace string) map[string]float64 {
	times := map[string]float64{}
	for _, m := range initLine.FindAllStringSubmatch(trace, -1) {
		ms, err := strconv.ParseFloat(m[2], 64)
		if err == nil {
			times[m[1]] += ms
		}
	}
	return times
}
