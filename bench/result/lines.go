package result

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var benchmarkLine = regexp.MustCompile(`(?m)^Benchmark(\S+?)(?:-\d+)?[ \t]+\d+[ \t]+(.+)$`)

// builtinUnits are ignored, because they include the setup of a benchmark that runs only once.
var builtinUnits = []string{"ns/op", "B/op", "allocs/op"}

// RecordLines records the lines of a program's output that have Go's benchmark format:
//
//	BenchmarkCatchUp-2  1  13.6 s  49.6 debezium:s
//
// A unit may begin with the name of an engine and a colon. The default engine is Tarn.
func (r *Result) RecordLines(output string) {
	for _, line := range benchmarkLine.FindAllStringSubmatch(output, -1) {
		for metric := range slices.Chunk(strings.Fields(line[2]), 2) {
			value, err := strconv.ParseFloat(metric[0], 64)
			if err != nil || len(metric) < 2 || slices.Contains(builtinUnits, metric[1]) {
				continue
			}
			engine, unit, hasEngine := strings.Cut(metric[1], ":")
			if !hasEngine {
				engine, unit = Tarn, metric[1]
			}
			r.Record(strings.ReplaceAll(line[1], "_", " "), unit, engine, value)
		}
	}
}
