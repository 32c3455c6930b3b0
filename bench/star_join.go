package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
)

const (
	starNodes    = 3
	starSegments = 12 // of the fact table
	mostShare    = 50 // target for one node, in percent of the cluster's CPU time
)

// starJoin measures how evenly a cluster divides the queries of the Star Schema Benchmark. All queries go to the same
// node.
func starJoin(ctx context.Context, b *bench, _ work) (*result.Work, error) {
	queries, err := ssbSuite.queries()
	if err != nil {
		return nil, err
	}
	db, err := b.prepareDatabase(ctx, ssb)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(b.cache, "cluster")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)

	nodes, err := engine.StartCluster(ctx, b.bin, dir, starNodes, b.threads)
	for _, n := range nodes {
		defer n.Close()
	}
	if err != nil {
		return nil, err
	}
	for _, t := range db.tables {
		var flags []string
		if t.name == "lineorder" {
			flags = []string{"--partition-by", fmt.Sprintf("bucket(%d, lo_orderkey)", starSegments)}
		}
		if err := db.ingest(ctx, nodes[0], t, flags...); err != nil {
			return nil, err
		}
	}

	var shares []float64
	for _, q := range queries {
		share, err := busiestShare(ctx, nodes, q.sql, b.runs)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", q.name, err)
		}
		shares = append(shares, share)
	}

	most := slices.Max(shares)
	return &result.Work{
		Data: db.name, Rows: db.rows, Unit: "% of CPU time",
		Ours:    result.Figure{Engine: string(engine.TarnFlight), Median: result.Median(shares), Runs: shares},
		Targets: []result.Target{result.Against("half of the CPU time, worst query", mostShare/most, 1, 0)},
		Notes: []string{
			fmt.Sprintf("%.0f to %.0f %% in the %d queries, over %d segments",
				slices.Min(shares), most, len(shares), starSegments),
		},
	}, nil
}

// busiestShare returns the largest share of a node in a query's CPU time, in percent, after one run that warms the
// nodes up.
func busiestShare(ctx context.Context, nodes []*engine.Node, sql string, runs int) (float64, error) {
	if err := nodes[0].Drain(ctx, sql); err != nil {
		return 0, err
	}
	before, err := nodesCPU(nodes)
	for i := 0; i < runs && err == nil; i++ {
		err = nodes[0].Drain(ctx, sql)
	}
	if err != nil {
		return 0, err
	}
	after, err := nodesCPU(nodes)
	if err != nil {
		return 0, err
	}

	var most, total time.Duration
	for i := range nodes {
		most = max(most, after[i]-before[i])
		total += after[i] - before[i]
	}
	return 100 * float64(most) / float64(total), nil
}

// nodesCPU returns each node's CPU time, including its tarn-sqld.
func nodesCPU(nodes []*engine.Node) (used []time.Duration, err error) {
	used = make([]time.Duration, len(nodes))
	for i := 0; i < len(nodes) && err == nil; i++ {
		used[i], err = engine.TreeCPU(nodes[i].PID())
	}
	return used, err
}
