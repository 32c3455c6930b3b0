package system

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/system/systable"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/tuning"
)

const (
	sampleInterval    = time.Minute
	minSampleInterval = 10 * time.Second // for the extra samples that readers cause
	flushTimeout      = 30 * time.Second
)

var flushInterval = tuning.Period(5 * time.Minute)

// recorder writes this node's rows of system.query_log and system.metrics in batches. A batch that fails is dropped and
// counted. A nil recorder records nothing. It is safe for concurrent use.
type recorder struct {
	engine        *engine.Engine
	self          string // UUID of this node
	log           *activity.Log
	registry      *activity.Registry
	writes        *activity.Writes
	checkLogSpace func() error

	turn           chan struct{} // has an element during a flush
	droppedSamples atomic.Int64

	mu      sync.Mutex
	samples []systable.Sample
	last    counters
	sampled bool // at least once
}

// counters are a node's running totals at one time.
type counters struct {
	activity.Totals
	time   time.Time
	rowsIn int64
}

// newRecorder returns the recorder of a node, or nil if it has no query log.
func newRecorder(c Config) *recorder {
	r := &recorder{
		engine:        c.Engine,
		self:          c.Node,
		log:           cmp.Or(c.QueryLog, activity.NewLog()),
		registry:      c.Registry,
		writes:        c.Committed,
		checkLogSpace: c.CheckLogSpace,
		turn:          make(chan struct{}, 1),
		last:          counters{time: time.Now()},
	}
	for table, count := range map[string]*atomic.Int64{"query_log": &r.log.Dropped, "metrics": &r.droppedSamples} {
		c.Metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name:        "tarn_system_rows_dropped_total",
			Help:        "Rows of a system table that could not be stored, by table.",
			ConstLabels: prometheus.Labels{"table": table},
		}, func() float64 { return float64(count.Load()) }))
	}
	if c.QueryLog == nil {
		return nil
	}
	return r
}

func (r *recorder) jobs() []job.Job {
	if r == nil {
		return nil
	}
	return []job.Job{
		{Name: "system-sample", Delay: sampleInterval, Every: sampleInterval, Run: func(context.Context) error {
			r.sample()
			return nil
		}},
		{
			Name:  "system-flush",
			Delay: flushInterval,
			Every: flushInterval,
			Wake:  r.log.Due,
			Run: func(ctx context.Context) error {
				return errors.Join(r.flush(ctx, naming.QueryLogTable), r.flush(ctx, naming.MetricsTable))
			},
		},
	}
}

func (r *recorder) nodeName() string {
	if n, ok := r.engine.Catalog.View().Topology.Node(r.self); ok {
		return n.Name
	}
	return r.self
}

// sample buffers the node's metrics, with rates since the last sample.
func (r *recorder) sample() {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := counters{r.registry.Totals(), time.Now(), r.writes.Rows()}
	seconds := now.time.Sub(r.last.time).Seconds()
	node := r.nodeName()
	add := func(name string, value float64) {
		r.samples = append(r.samples, systable.Sample{
			Time:  now.time.Truncate(time.Second),
			Node:  node,
			Name:  name,
			Value: math.Round(value*1000) / 1000,
		})
	}

	queries := float64(now.Queries - r.last.Queries)
	add("rows_in_per_second", float64(now.rowsIn-r.last.rowsIn)/seconds)
	add("queries_per_second", queries/seconds)
	if queries > 0 {
		add("query_latency_ms", (now.Elapsed-r.last.Elapsed).Seconds()*1000/queries)
	}
	used, capacity := spaceOf(r.engine.Catalog.View(), r.self)
	add("disk_used_bytes", float64(used))
	add("disk_capacity_bytes", float64(capacity))
	r.last = now
	r.sampled = true
}

// spaceOf returns the bytes of the shards on a node's disks, and the size of these disks.
func spaceOf(view *catalog.State, node string) (used, capacity int64) {
	own := map[string]bool{}
	for _, d := range view.Topology.Disks() {
		if d.Node == node && d.State != topology.DiskLost {
			own[d.ID] = true
			capacity += d.Bytes
		}
	}
	for _, g := range view.Topology.Groups() {
		for _, slot := range g.Slots {
			if own[slot.Disk] {
				_, bytes, _ := view.Topology.GroupLoad(g.ID)
				used += bytes
			}
		}
	}
	return used, capacity
}

// flushForReader writes the buffered rows of a table that is about to be read. It returns when ctx ends, but the write
// goes on, so that an impatient reader loses no rows.
func (r *recorder) flushForReader(ctx context.Context, table string) {
	if r == nil || r.engine.Ingester() == nil { // other nodes also ask a node that is still starting
		return
	}
	if _, err := r.engine.Catalog.Read(ctx); err != nil { // without a quorum, the rows stay in the buffer
		return
	}
	r.mu.Lock()
	isStale := time.Since(r.last.time) >= minSampleInterval || !r.sampled
	r.mu.Unlock()
	if table == naming.MetricsTable && isStale {
		r.sample()
	}

	done := make(chan error, 1)
	flush := func() error { return r.flush(context.Background(), table) }
	go func() { done <- contain.Call("writing a system table", flush) }()
	select {
	case <-done: // a failure is counted
	case <-ctx.Done():
	}
}

// close writes the buffered rows of a stopping node. It creates no table, so a short run leaves nothing behind.
func (r *recorder) close() {
	if r == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, table := range []string{naming.QueryLogTable, naming.MetricsTable} {
		if systemTableExists(r.engine, table) {
			_ = r.flush(ctx, table) // the node stops anyway
		}
	}
}

func systemTableExists(e *engine.Engine, table string) bool {
	_, err := resolveStored(e.Catalog.View(), table, expr.At{})
	return err == nil
}

// flush writes the buffered rows of a table. ctx must not belong to a client.
func (r *recorder) flush(ctx context.Context, table string) error {
	ctx, cancel := context.WithTimeout(auth.AsNode(ctx), flushTimeout)
	defer cancel()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}

	if table == naming.MetricsTable {
		r.mu.Lock()
		samples := r.samples
		r.samples = nil
		r.mu.Unlock()
		return r.write(ctx, table, systable.Metrics.Schema, systable.Metrics.Batch(samples), &r.droppedSamples)
	}

	return r.flushQueryLog(ctx)
}

// write appends rows to a table, and creates the table if necessary. After a failure it adds their number to dropped.
func (r *recorder) write(
	ctx context.Context, table string, columns *schema.Schema, rows arrow.RecordBatch, dropped *atomic.Int64,
) error {
	if rows.NumRows() == 0 {
		return nil
	}
	err := r.checkLogSpace()
	if err == nil {
		err = createSystemTable(ctx, r.engine, table, columns)
	}
	if err == nil {
		_, err = r.engine.Ingester().Append(ctx, table, rows, wire.BatchID{})
	}
	if err != nil {
		dropped.Add(rows.NumRows())
	}
	return err
}

// createSystemTable creates a stored system table, unless it exists. Its first column is a time.
func createSystemTable(ctx context.Context, e *engine.Engine, table string, columns *schema.Schema) error {
	if systemTableExists(e, table) {
		return nil
	}
	_, err := e.Catalog.Change(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{
		Name:        table,
		Fields:      columns.Fields,
		IfNotExists: true,
		PartitionBy: []string{"day(" + columns.Fields[0].Name + ")"},
		Options:     wire.TableOptions{RetainFor: time.Hour},
	}}})
	return err
}
