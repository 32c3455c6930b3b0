package tables

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// Postgres has the suites that run through the PostgreSQL port. Their metric is the CPU time of the server's processes.
var Postgres = []harness.Workload{
	{
		Name:  "postgres-dashboard",
		Title: "Dashboard queries through the PostgreSQL port",
		Needs: clickHouse, // which the tables are prepared for
		Run:   dashboardSuite.runOnPort,
		Trial: dashboardSuite.trialOnPort,
	},
	{
		Name:  "postgres-tools",
		Title: "The queries of BI tools through the PostgreSQL port",
		Needs: clickHouse,
		Run:   toolsSuite.runOnPort,
		Trial: toolsSuite.trialOnPort,
	},
}

// portSession is a node with a suite's tables, and a session on its PostgreSQL port.
type portSession struct {
	bench   *harness.Bench
	node    *engine.Node
	conn    *pgconn.PgConn
	queries []query
}

// startPort returns a session that has run all queries once. The caller must close its node.
func (s suite) startPort(ctx context.Context, b *harness.Bench) (*portSession, error) {
	queries, err := s.queries()
	if err != nil {
		return nil, err
	}
	place, err := ownLake(ctx, b, s.database)
	if err != nil {
		return nil, err
	}
	addr := harness.FreeAddress()
	node, err := b.StartNode(ctx, place.Lake, "--postgres", addr)
	if err != nil {
		return nil, err
	}

	p := &portSession{bench: b, node: node, queries: queries}
	if err := p.connect(ctx, addr); err != nil {
		return nil, errors.Join(err, node.Close())
	}
	return p, nil
}

func (p *portSession) connect(ctx context.Context, addr string) (err error) {
	if err := harness.AwaitPort(addr); err != nil {
		return err
	}
	p.conn, err = pgconn.Connect(ctx, "postgres://ana@"+addr+"/lake?sslmode=disable")
	if err != nil {
		return err
	}
	var failures []error
	for _, q := range p.queries {
		if err := p.verify(ctx, q); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", q.name, err))
		}
	}
	return errors.Join(failures...)
}

// verify compares the number of rows with the native port's. The values may differ, because the dialects do.
func (p *portSession) verify(ctx context.Context, q query) (difference error) {
	for range clockAttempts {
		results, err := p.conn.Exec(ctx, q.sql).ReadAll()
		if err != nil {
			return err
		}
		native, err := p.node.Answer(ctx, q.sql)
		if err != nil || len(native) == len(results[0].Rows) {
			return err
		}
		difference = fmt.Errorf("%d rows, but %d on the native port", len(results[0].Rows), len(native))
	}
	return difference
}

func (p *portSession) drain(ctx context.Context, sql string) error {
	return p.conn.Exec(ctx, sql).Close()
}

// measure returns the CPU time of each query in milliseconds, and their geometric mean.
func (p *portSession) measure(ctx context.Context, run func(context.Context, string) error) (harness.Sample, error) {
	sample := harness.Sample{Value: 1, Parts: map[string]float64{}}
	for _, q := range p.queries {
		before := p.bench.ServerCPU(p.node.PID())
		if err := run(ctx, q.sql); err != nil {
			return sample, err
		}
		time.Sleep(cleanupTime)
		sample.Parts[q.name] = harness.Millis(p.bench.ServerCPU(p.node.PID()) - before)
		sample.Value *= math.Pow(sample.Parts[q.name], 1/float64(len(p.queries)))
	}
	return sample, nil
}

func (s suite) trialOnPort(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	p, err := s.startPort(ctx, b)
	if err != nil {
		return nil, err
	}
	once := func(int) (harness.Sample, error) { return p.measure(ctx, p.drain) }
	return &harness.Trial{Unit: "cpu-ms", Rounds: 2, Once: once, Close: p.node.Close}, nil
}

func (s suite) runOnPort(ctx context.Context, b *harness.Bench) error {
	p, err := s.startPort(ctx, b)
	if err != nil {
		return err
	}
	defer p.node.Close()

	return b.Repeat(func() error {
		port, err := p.measure(ctx, p.drain)
		if err != nil {
			return err
		}
		native, err := p.measure(ctx, p.node.Drain)
		if err != nil {
			return err
		}
		for _, q := range p.queries {
			b.Record(q.name, "cpu-ms", result.Tarn, port.Parts[q.name])
			b.Record(q.name, "cpu-ms", "native port", native.Parts[q.name])
		}
		return nil
	})
}
