package tables

import (
	"context"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

const (
	starNodes    = 3
	starSegments = 12 // of the fact table
)

// starJoin measures how evenly a cluster divides the queries of the Star Schema Benchmark. All queries go to the same
// node.
func starJoin(ctx context.Context, b *harness.Bench) error {
	queries, err := ssbSuite.queries()
	if err != nil {
		return err
	}
	db, err := prepareDatabase(ctx, b, ssb)
	if err != nil {
		return err
	}

	nodes, err := engine.StartCluster(ctx, b.Tarn, b.Dir, starNodes, b.Threads)
	for _, n := range nodes {
		defer n.Close()
	}
	if err != nil {
		return err
	}
	for _, t := range db.tables {
		var flags []string
		if t.name == "lineorder" {
			flags = []string{"--partition-by", fmt.Sprintf("bucket(%d, lo_orderkey)", starSegments)}
		}
		if err := db.ingest(ctx, nodes[0], t, flags...); err != nil {
			return err
		}
	}

	noteInput(b, db.name, db.rows)
	for _, q := range queries {
		share, err := busiestShare(ctx, nodes, q.sql, b.Runs)
		if err != nil {
			return fmt.Errorf("%s: %w", q.name, err)
		}
		b.Record(q.name, "% of CPU time", result.Tarn, share)
	}
	return nil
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
