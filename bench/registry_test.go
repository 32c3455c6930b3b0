package main

import (
	"testing"

	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/test/kit"
)

func TestNames(t *testing.T) {
	for _, w := range kit.Must(selectWorkloads("all")) {
		kit.WantEqual(t, "workloads named "+w.Name, len(kit.Must(selectWorkloads(w.Name))), 1)
	}
	kit.Must(selectWorkloads(""))
	if _, err := selectWorkloads("tpch,tpc"); err == nil {
		t.Error("an unknown name was accepted")
	}
}

func TestResultsBelongToWorkloads(t *testing.T) {
	for _, r := range kit.Must(result.ReadAll("results")) {
		kit.WantEqual(t, "the group of "+r.Workload, r.Group, groupOf(r.Workload))
	}
}
