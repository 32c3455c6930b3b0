// Command report generates docs/benchmarks.md, docs/internals/benchmarks.md and their plots from the benchmark results.
// No number is edited by hand.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/tarnlake/tarn/bench/result"
)

func main() {
	why := flag.String("why", "why.json", "`file` with hand-written explanations of missed targets, by workload")
	in, out := flag.String("in", "results", "`directory` of the results"),
		flag.String("out", filepath.Join("..", "docs"), "`directory` of the documentation")
	flag.Parse()
	if err := run(*in, *out, *why); err != nil {
		fmt.Fprintln(os.Stderr, "report:", err)
		os.Exit(1)
	}
}

func run(in, out, why string) error {
	works, err := result.ReadAll(in)
	if err != nil {
		return err
	}
	if len(works) == 0 {
		return fmt.Errorf("no results in %s: run make bench", in)
	}
	reasons, err := readReasons(why)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(out, "internals", "benchmarks"), 0o755); err != nil {
		return err
	}

	forUsers := slices.Collect(filter(works, inOverview))
	for name, content := range map[string]string{
		"benchmarks.md":                   overview(forUsers),
		"benchmarks.svg":                  overviewPlot(forUsers),
		"internals/benchmarks.md":         page(works, reasons),
		"internals/benchmarks/ratios.svg": ratioPlot(works),
		"internals/benchmarks/bytes.svg":  bytesPlot(works),
		"internals/benchmarks/growth.svg": growthPlot(works),
	} {
		if content == "" {
			continue
		}
		if err := os.WriteFile(filepath.Join(out, name), []byte(content), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// readReasons reads the explanations for missed targets: a JSON object keyed by "WORK" or "WORK against PEER".
func readReasons(file string) (map[string]string, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	why := map[string]string{}
	return why, json.Unmarshal(b, &why)
}
