package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

const slowestTests = 20

// The summary repeats some messages of a failed test, because the logs of its processes follow them in the output, and
// CI keeps only the end.
const repeatedMessages = 20

// summarize prints the summary, with the most important part last. It reports whether all suites have passed.
func summarize(w io.Writer, suites []*suite, wall time.Duration) bool {
	byOutcome := map[string][]testResult{}
	for _, s := range suites {
		hasFailure := false
		for _, r := range s.results {
			byOutcome[r.outcome] = append(byOutcome[r.outcome], r)
			hasFailure = hasFailure || r.outcome == failed
		}
		if s.err != nil && !hasFailure {
			byOutcome[failed] = append(byOutcome[failed], testResult{testID: testID{s.name + ":", s.err.Error()}})
		}
	}

	printSlowest(w, byOutcome[passed])
	printSkipped(w, byOutcome[skipped])
	printTimes(w, suites, wall)
	for _, r := range byOutcome[failed] {
		fmt.Fprintln(w, "FAIL", r.testID)
		for _, message := range r.messages[:min(len(r.messages), repeatedMessages)] {
			fmt.Fprintf(w, "  %.300s\n", message)
		}
	}
	if len(byOutcome[passed])+len(byOutcome[failed]) == 0 {
		fmt.Fprintln(w, "FAIL no test has run")
		return false
	}
	failures := len(byOutcome[failed])
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n", len(byOutcome[passed]), failures, len(byOutcome[skipped]))
	return failures == 0
}

func printSlowest(w io.Writer, results []testResult) {
	tests := slices.DeleteFunc(slices.Clone(results), func(r testResult) bool { return strings.Contains(r.test, "/") })
	slices.SortStableFunc(tests, func(a, b testResult) int { return cmp.Compare(b.seconds, a.seconds) })
	fmt.Fprintln(w, "\nSlowest tests, in wall time beside other tests:")
	for _, r := range tests[:min(len(tests), slowestTests)] {
		fmt.Fprintf(w, "%7.1f s  %s\n", r.seconds, r.testID)
	}
}

func printSkipped(w io.Writer, results []testResult) {
	byReason := map[string]map[string][]string{} // and by package
	for _, r := range results {
		if byReason[r.reason] == nil {
			byReason[r.reason] = map[string][]string{}
		}
		byReason[r.reason][r.pkg] = append(byReason[r.reason][r.pkg], cmp.Or(r.test, "all"))
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		fmt.Fprintln(w, "\nSkipped:", reason)
		for _, pkg := range slices.Sorted(maps.Keys(byReason[reason])) {
			fmt.Fprintf(w, "  %s: %s\n", pkg, strings.Join(byReason[reason][pkg], ", "))
		}
	}
}

func printTimes(w io.Writer, suites []*suite, wall time.Duration) {
	const row = "%-20s %7d %7.0f %7.0f\n"
	fmt.Fprintf(w, "\n%-20s %7s %7s %7s\n", "suite", "tests", "wall s", "CPU s")
	var cpu time.Duration
	tests := 0
	for _, s := range suites {
		fmt.Fprintf(w, row, s.name, len(s.results), s.wall.Seconds(), s.cpu.Seconds())
		cpu += s.cpu
		tests += len(s.results)
	}
	fmt.Fprintf(w, row+"\n", "total", tests, wall.Seconds(), cpu.Seconds())
}
