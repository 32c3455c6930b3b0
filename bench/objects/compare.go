package main

import (
	"context"
	"fmt"
	"log"
	"regexp"
	"slices"
	"strings"
)

// contender is a server with the CPU time of each workload, in milliseconds per request.
type contender struct {
	name   string
	start  starter
	millis []float64
}

type workload struct {
	name     string
	requests int
	request  func(ctx context.Context, s *server, i int) error

	most   float64 // the target for Tarn's CPU time, relative to a peer's
	versus string  // that peer; "": the best
}

func workloads() []workload {
	return []workload{
		{
			"PUT, 4 KiB", *small,
			func(ctx context.Context, s *server, i int) error { return s.put(ctx, "small", i, 4<<10) }, 0.5, "",
		},
		{
			"GET, 4 KiB", *small,
			func(ctx context.Context, s *server, i int) error { return s.get(ctx, "small", i*7919%*small, 4<<10) }, 1.5,
			"",
		},
		{
			"listing of 1,000 keys", 4 * clients,
			func(_ context.Context, s *server, _ int) error { return s.list("small") }, 1, "",
		},
		{
			"PUT, 64 MiB", *large,
			func(ctx context.Context, s *server, i int) error { return s.put(ctx, "large", i, 64<<20) }, 1.5, "MinIO",
		},
		{
			"GET, 64 MiB", *large,
			func(ctx context.Context, s *server, i int) error { return s.get(ctx, "large", i, 64<<20) }, 1.5, "MinIO",
		},
	}
}

// compare runs all workloads on each selected server, and prints a table.
func compare(ctx context.Context, selected *regexp.Regexp) error {
	all := []*contender{
		{name: "Tarn", start: startTarn()},
		{name: "MinIO", start: startMinIO},
		{name: "SeaweedFS", start: startSeaweedFS},
		{name: "Garage", start: startGarage},
	}
	all = slices.DeleteFunc(all, func(c *contender) bool { return !selected.MatchString(strings.ToLower(c.name)) })
	if len(all) == 0 {
		return nil
	}
	header := "\n| CPU time per request, ms |"
	for _, c := range all {
		if err := withServer(ctx, c.start, c.run); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		header += " " + c.name + " |"
	}

	fmt.Printf("%s ratio | target |\n|---|%s---:|---|\n", header, strings.Repeat("---:|", len(all)))
	for i, w := range workloads() {
		fmt.Printf("| %s |", w.name)
		for _, c := range all {
			fmt.Printf(" %.2f |", c.millis[i])
		}
		fmt.Printf(" %s |\n", w.evaluate(all, i))
	}
	return nil
}

func (c *contender) run(ctx context.Context, s *server) error {
	s.awaitIdle()
	for _, w := range workloads() {
		millis, err := s.measure(w.requests, func(i int) error { return w.request(ctx, s, i) })
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
		log.Printf("· %s: %s: %.2f ms", c.name, w.name, millis)
		c.millis = append(c.millis, millis)
	}
	return nil
}

// evaluate returns the cells with the ratio and the target of workload number i. They are empty unless Tarn and the
// peer have run.
func (w workload) evaluate(all []*contender, i int) string {
	var best *contender
	for _, c := range all[1:] {
		if c.name == w.versus || (w.versus == "" && (best == nil || c.millis[i] < best.millis[i])) {
			best = c
		}
	}
	if best == nil || all[0].name != "Tarn" {
		return "|"
	}
	return verdict(all[0].millis[i]/best.millis[i], w.most) + " (" + best.name + ")"
}
