// Package devices measures the bytes that small writes cost on the devices of a cluster, with the journals and metadata
// of their file systems. Each node gets three loop devices, so the kernel attributes the bytes, whatever files a build
// writes:
//
//	Raft          the node's directory, with the log and its snapshots
//	shards        the data disk: shards in files or in packs, the trash, and probes
//	checkpoints   the directories catalog and manifests of the data disk
//
// That needs root.
package devices

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// Workloads insert two rows a second into a table of three nodes.
var Workloads = []harness.Workload{
	{
		Name:  "device-bytes",
		Title: "Device bytes of single-row writes on three nodes",
		Run:   plainTable.run,
		Trial: plainTable.trial,
	},
	{
		Name:  "device-bytes-derived",
		Title: "Device bytes of single-row writes to a table with a change feed and a materialized view",
		Run:   followedTable.run,
		Trial: followedTable.trial,
	},
}

// scenario has the statements that create the table t, and the queries that must count each of its rows.
type scenario struct {
	create, counts []string
}

var (
	plainTable = scenario{
		create: []string{"CREATE TABLE t (id BIGINT, shop BIGINT, note VARCHAR)"},
		counts: []string{"SELECT count(*) FROM t"},
	}
	followedTable = scenario{
		create: []string{
			"CREATE TABLE t (id BIGINT, shop BIGINT, note VARCHAR) WITH (changes = '1 day')",
			"CREATE MATERIALIZED VIEW v AS SELECT shop, count(*) AS n FROM t GROUP BY shop",
		},
		counts: []string{"SELECT count(*) FROM t", "SELECT count(*) FROM t$changes", "SELECT sum(n) FROM v"},
	}
)

const (
	nodeCount     = 3
	writeInterval = 500 * time.Millisecond
	unit          = "KiB/write" // on all nodes together
)

// The purposes of a node's devices.
const (
	forRaft        = "Raft"
	forShards      = "shards"
	forCheckpoints = "checkpoints"
)

var purposes = []string{forRaft, forShards, forCheckpoints}

// meteredCluster is a cluster on loop devices.
type meteredCluster struct {
	mounts
	devices map[string][]device // by purpose, then by node
	nodes   []*engine.Node
	rows    int
}

func (c *meteredCluster) start(ctx context.Context, b *harness.Bench, dir string) (err error) {
	for i := range nodeCount {
		for _, purpose := range purposes {
			d, err := c.addDevice(ctx, filepath.Join(dir, purpose, fmt.Sprint(i)))
			if err != nil {
				return harness.Unavailable(err)
			}
			c.devices[purpose] = append(c.devices[purpose], d)
		}
	}

	flagsOf := func(node int) []string {
		return []string{"--disk", string(c.devices[forShards][node]), "--merge", "on"}
	}
	c.nodes, err = engine.StartClusterWith(ctx, b.Tarn, filepath.Join(dir, forRaft), nodeCount, b.Threads, flagsOf)
	if err != nil {
		return err
	}

	// A disk must be empty when it is formatted, and a mount would break a checkpoint that is being written.
	for i, n := range c.nodes {
		if err := n.Restart(ctx, func() error { return c.separateCheckpoints(i) }); err != nil {
			return err
		}
	}
	return testproc.AwaitVoters(ctx, c.nodes[0].Client, nodeCount)
}

func (c *meteredCluster) separateCheckpoints(node int) error {
	disk := string(c.devices[forShards][node])
	for _, name := range []string{"catalog", "manifests"} {
		if err := c.redirect(filepath.Join(disk, name), c.devices[forCheckpoints][node]); err != nil {
			return err
		}
	}
	return nil
}

func (c *meteredCluster) close() (err error) {
	for _, n := range c.nodes {
		err = errors.Join(err, n.Close())
	}
	return errors.Join(err, c.unmountAll())
}

// writtenBytes returns the bytes of each device so far.
func (c *meteredCluster) writtenBytes() (map[device]int64, error) {
	all := map[device]int64{}
	for _, devices := range c.devices {
		for _, d := range devices {
			bytes, err := d.writtenBytes()
			if err != nil {
				return nil, err
			}
			all[d] = bytes
		}
	}
	return all, nil
}

// insert writes single rows at a constant rate.
func (c *meteredCluster) insert(ctx context.Context, rows int) error {
	began := time.Now()
	for i := range rows {
		c.rows++
		statement := fmt.Sprintf("INSERT INTO t VALUES (%d, %d, 'order %[1]d')", c.rows, c.rows%4)
		if err := c.nodes[0].Drain(ctx, statement); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, time.Duration(i+1)*writeInterval-time.Since(began)); err != nil {
			return err
		}
	}
	return nil
}

// measure returns the cost of a write, in total and by purpose.
func (c *meteredCluster) measure(ctx context.Context, duration time.Duration) (harness.Sample, error) {
	writes := max(1, int(duration/writeInterval))
	before, err := c.writtenBytes()
	if err != nil {
		return harness.Sample{}, err
	}
	if err := c.insert(ctx, writes); err != nil {
		return harness.Sample{}, err
	}
	after, err := c.writtenBytes()
	if err != nil {
		return harness.Sample{}, err
	}

	sample := harness.Sample{Parts: map[string]float64{}}
	for purpose, devices := range c.devices {
		for _, d := range devices {
			kiB := float64(after[d]-before[d]) / 1024 / float64(writes)
			if purpose == forShards && kiB < 1 { // the cluster would seem cheaper without this copy
				return harness.Sample{}, fmt.Errorf("the disk %s has not received the rows", d)
			}
			sample.Parts[purpose] += kiB
			sample.Value += kiB
		}
	}
	return sample, nil
}

func (c *meteredCluster) checkCounts(ctx context.Context, queries []string) error {
	for _, query := range queries {
		answer, err := c.nodes[0].Answer(ctx, query)
		if err != nil {
			return err
		}
		if len(answer) != 1 || answer[0][0] != fmt.Sprint(c.rows) {
			return fmt.Errorf("%s returns %v; want %d", query, answer, c.rows)
		}
	}
	return nil
}

// once measures a new cluster.
func (s scenario) once(ctx context.Context, b *harness.Bench) (_ harness.Sample, err error) {
	dir := filepath.Join(b.Dir, "devices")
	defer os.RemoveAll(dir)
	c := &meteredCluster{devices: map[string][]device{}}
	defer func() { err = errors.Join(err, c.close()) }()
	if err := c.start(ctx, b, dir); err != nil {
		return harness.Sample{}, err
	}

	for _, statement := range s.create {
		if err := c.nodes[0].Drain(ctx, statement); err != nil {
			return harness.Sample{}, err
		}
	}
	if err := c.insert(ctx, harness.Size(b, 4, 60)); err != nil { // until merges and garbage collection run
		return harness.Sample{}, err
	}

	sample, err := c.measure(ctx, b.DurationOr(12*time.Second, 2*time.Minute))
	if err != nil {
		return harness.Sample{}, err
	}
	return sample, c.checkCounts(ctx, s.counts)
}

func (s scenario) trial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	return harness.SingleRound(unit, func() (harness.Sample, error) { return s.once(ctx, b) }), nil
}

func (s scenario) run(ctx context.Context, b *harness.Bench) error {
	sample, err := s.once(ctx, b)
	if err != nil {
		return err
	}
	b.Record("all devices", unit, result.Tarn, sample.Value)
	for _, purpose := range purposes {
		b.Record(purpose, unit, result.Tarn, sample.Parts[purpose])
	}
	for _, purpose := range purposes {
		b.Record("share of "+purpose, "%", result.Tarn, 100*sample.Parts[purpose]/sample.Value)
	}
	return nil
}
