package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/report"
	"github.com/tarnlake/tarn/bench/scale"
	"github.com/tarnlake/tarn/bench/workload/devices"
	"github.com/tarnlake/tarn/bench/workload/external"
	"github.com/tarnlake/tarn/bench/workload/files"
	"github.com/tarnlake/tarn/bench/workload/growth"
	"github.com/tarnlake/tarn/bench/workload/objects"
	"github.com/tarnlake/tarn/bench/workload/search"
	"github.com/tarnlake/tarn/bench/workload/serving"
	"github.com/tarnlake/tarn/bench/workload/structs"
	"github.com/tarnlake/tarn/bench/workload/tables"
	"github.com/tarnlake/tarn/bench/workload/views"
)

// groups is the registry of all workloads. Each group but scale has a section in report/details.md.tmpl.
var groups = []struct {
	name      string
	workloads []harness.Workload
}{
	{"suites", tables.Suites},
	{"shapes", tables.Shapes},
	{"scans", tables.Scans},
	{"fallback", tables.Fallback},
	{"everyday", tables.Everyday},
	{"serving", append(serving.Workloads, tables.Postgres...)},
	{"sizes", tables.Sizes()},
	{"loads", tables.Loads},
	{"changes", tables.Changes},
	{"writes", slices.Concat(external.Writes, []harness.Workload{tables.AppendTables}, devices.Workloads)},
	{"reads", append(tables.Reads, external.TrainingReader)},
	{"library", []harness.Workload{structs.Workload}},
	{"mount", append(files.Mount, external.MountBeside)},
	{"gateway", append(files.Gateway, external.SparkWorkers, external.IcebergWrites)},
	{"objects", objects.Workloads},
	{"search", []harness.Workload{search.Text, external.VectorSearch}},
	{"views", []harness.Workload{views.Workload}},
	{"streams", external.Streams},
	{"sync", external.Sync},
	{"cluster", append(external.Cluster, tables.StarJoin)},
	{"steady", []harness.Workload{external.Steady}},
	{"growth", append(growth.Workloads, tables.Growth)},
	{"storage", external.Storage},
	{"system", external.System},
	{"kernels", external.Kernels},
	{"scale", []harness.Workload{scaleModel}},
}

const defaultGroups = "suites,shapes,scans,serving,sizes,loads,changes"

// scaleModel calculates instead of measuring, so it has a page of its own.
var scaleModel = harness.Workload{
	Name:      "scale",
	Title:     "Placement, repair, durability, metadata and gossip of up to 1,000 nodes",
	PrintOnly: true,
	Run: func(_ context.Context, b *harness.Bench) error {
		page := ""
		if b.Publish {
			page = "docs/internals/scale.md"
		}
		return scale.Compute(harness.Size(b, 10, 1000), page)
	},
}

// selectWorkloads resolves comma-separated names of workloads and groups.
func selectWorkloads(list string) ([]harness.Workload, error) {
	names := strings.Split(cmp.Or(list, defaultGroups), ",")
	unknown := slices.Clone(names)
	var selected []harness.Workload
	for _, group := range groups {
		for _, w := range group.workloads {
			selects := func(name string) bool { return name == w.Name || name == group.name || name == "all" }
			if slices.ContainsFunc(names, selects) {
				selected = append(selected, w)
				unknown = slices.DeleteFunc(unknown, selects)
			}
		}
	}
	if len(unknown) > 0 {
		return nil, fmt.Errorf("there is no workload or group %q; make bench WORK=list prints the names", unknown[0])
	}
	return selected, nil
}

func groupOf(workload string) string {
	for _, group := range groups {
		if slices.ContainsFunc(group.workloads, func(w harness.Workload) bool { return w.Name == workload }) {
			return group.name
		}
	}
	return ""
}

// storedWorkloads returns the workloads whose results a run stores.
func storedWorkloads() report.Groups {
	stored := report.Groups{}
	for _, group := range groups {
		for _, w := range group.workloads {
			if !w.PrintOnly {
				stored[group.name] = append(stored[group.name], w.Name)
			}
		}
	}
	return stored
}

func printList() {
	for _, group := range groups {
		fmt.Println(group.name)
		for _, w := range group.workloads {
			mark := " "
			if w.Trial != nil {
				mark = "*"
			}
			fmt.Printf("  %-24s %s %s\n", w.Name, mark, w.Title)
		}
	}
	fmt.Printf("\n* also runs with BASE=commit\nWORK=all runs everything. The default is %s.\n", defaultGroups)
}
