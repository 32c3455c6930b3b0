package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/internal/generate"
)

// mostCPU is the target CPU time for TPC-H, as a multiple of DuckDB's on its own storage.
const mostCPU = 2.6

// tpchTables lists the TPC-H tables, smallest first.
var tpchTables = []string{"region", "nation", "supplier", "customer", "part", "partsupp", "orders", "lineitem"}

// tpch runs the 22 TPC-H queries. They have joins, so the node delegates them to tarn-sqld. The metric is the total CPU time of
// all processes, because nodes have other work to do.
func tpch(ctx context.Context, b *bench, _ work) (*result.Work, error) {
	place, rows, err := b.prepareTPCH(ctx)
	if err != nil {
		return nil, err
	}
	queries, err := tpchQueries(place)
	if err != nil {
		return nil, err
	}

	m := &cpuMeasurement{queries: queries, used: map[engine.Kind][][]float64{}}
	for _, kind := range []engine.Kind{engine.TarnFlight, engine.DuckDB} {
		e, err := engine.Start(ctx, kind, place)
		if err != nil {
			return nil, err
		}
		defer e.Stop()
		m.engines = append(m.engines, e)
		m.used[kind] = make([][]float64, len(queries))
	}
	for round := range b.runs + 1 {
		if err := m.round(round); err != nil {
			return nil, err
		}
	}
	return m.result(rows), nil
}

// cpuMeasurement holds per-query CPU times for Tarn and DuckDB.
type cpuMeasurement struct {
	engines []*engine.Engine
	queries []string
	used    map[engine.Kind][][]float64 // ms by query and round
}

// round runs each query on each engine in turn. The first round is a warm-up.
func (m *cpuMeasurement) round(round int) error {
	for i, query := range m.queries {
		var answers []engine.Answer
		for _, e := range m.engines {
			used, answer, err := askCPU(e, query)
			if err != nil {
				return fmt.Errorf("query %d: %w", i+1, err)
			}
			answers = append(answers, answer)
			if round > 0 {
				m.used[e.Kind][i] = append(m.used[e.Kind][i], used)
			}
		}
		if err := engine.Same(answers[0], answers[1], false, -1); err != nil {
			return fmt.Errorf("query %d: the answers differ: %w", i+1, err)
		}
	}
	return nil
}

func askCPU(e *engine.Engine, query string) (ms float64, a engine.Answer, err error) {
	before, err := e.CPU()
	if err != nil {
		return 0, nil, err
	}
	_, answers, err := e.Ask(query)
	if err != nil {
		return 0, nil, err
	}
	after, err := e.CPU()
	return millis(after - before), answers[0], err
}

// result compares the per-query medians. An engine's total is the sum of its medians.
func (m *cpuMeasurement) result(rows int64) *result.Work {
	w := &result.Work{Data: "tpch", Rows: rows, Unit: "ms of CPU time"}
	ours := result.Figure{Engine: string(engine.TarnFlight)}
	peer := result.Figure{Engine: string(engine.DuckDB)}
	logs := 0.0
	for i := range m.queries {
		q := result.Query{
			Name: fmt.Sprintf("q%02d", i+1),
			Ours: result.Median(m.used[engine.TarnFlight][i]),
			Peer: result.Median(m.used[engine.DuckDB][i]),
		}
		w.Queries = append(w.Queries, q)
		ours.Median += q.Ours
		peer.Median += q.Peer
		logs += math.Log(q.Cost())
	}
	w.Ours = ours
	w.Peers = []result.Figure{peer}
	w.Compare()
	w.Mean = math.Exp(logs / float64(len(m.queries)))
	against := fmt.Sprintf("%.1f × the CPU time of duckdb", mostCPU)
	w.Targets = []result.Target{result.Against(against, mostCPU/w.Mean, 1, 0)}
	w.Notes = []string{fmt.Sprintf("%.2f times the CPU time of DuckDB on its own storage (geometric mean of %d queries)", w.Mean, len(m.queries))}
	return w
}

// tpchQueries returns the TPC-H queries from DuckDB's tpch extension.
func tpchQueries(p engine.Place) ([]string, error) {
	text, err := os.ReadFile(queriesFile(p))
	if err != nil {
		return nil, err
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n"), nil
}

func queriesFile(p engine.Place) string { return filepath.Join(filepath.Dir(p.Duck), "queries.sql") }

// prepareTPCH makes the tables in DuckDB, once, and loads them into a new lake.
func (b *bench) prepareTPCH(ctx context.Context) (p engine.Place, rows int64, err error) {
	dir := filepath.Join(b.cache, fmt.Sprintf("tpch-%d", b.rows))
	p = engine.Place{Table: "lineitem", Lake: filepath.Join(dir, "lake"), Duck: filepath.Join(dir, "duck.db"), Threads: b.threads, TarnBin: b.bin}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return p, 0, err
	}

	stamp := filepath.Join(dir, "filled by DuckDB "+b.duckVersion)
	if !there(stamp) {
		b.say("tpch: generating tables")
		if err := generateTPCH(p, float64(b.rows)/float64(generate.WholesaleRows)); err != nil {
			return p, 0, err
		}
		if err := os.WriteFile(stamp, nil, 0o644); err != nil {
			return p, 0, err
		}
	}

	if !b.reuse || !there(p.Lake) {
		b.say("tpch: tables into Tarn")
		if err := loadTPCH(ctx, p); err != nil {
			return p, 0, err
		}
	}
	rows, err = countTPCH(p)
	return p, rows, err
}

// generateTPCH writes the tables at a scale factor to DuckDB's database, and to a Parquet file each.
func generateTPCH(p engine.Place, scale float64) error {
	for _, file := range []string{p.Duck, p.Duck + ".wal"} {
		if err := os.RemoveAll(file); err != nil {
			return err
		}
	}
	duck, err := engine.OpenDuckDB(p.Duck, p.Threads)
	if err != nil {
		return err
	}
	defer duck.Close()

	dir := filepath.Dir(p.Duck)
	statements := []string{fmt.Sprintf("CALL dbgen(sf = %g)", scale), "CHECKPOINT",
		// One query per line.
		fmt.Sprintf(`COPY (SELECT regexp_replace(query, '\s+', ' ', 'g') FROM tpch_queries() ORDER BY query_nr)
			TO '%s' (FORMAT csv, HEADER false, QUOTE '', ESCAPE '', DELIMITER '|')`, queriesFile(p))}
	for _, table := range tpchTables {
		statements = append(statements, fmt.Sprintf("COPY %s TO '%s'", table, filepath.Join(dir, table+".parquet")))
	}
	for _, s := range statements {
		if err := duck.Exec(s); err != nil {
			return fmt.Errorf("DuckDB: %s: %w", s, err)
		}
	}
	return nil
}

// loadTPCH loads the Parquet files into a new lake.
func loadTPCH(ctx context.Context, p engine.Place) error {
	if err := os.RemoveAll(p.Lake); err != nil {
		return err
	}
	n, err := engine.StartNode(ctx, p.TarnBin, p.Lake, p.Threads)
	if err != nil {
		return err
	}
	defer n.Close()
	for _, table := range tpchTables {
		if err := loadParquet(ctx, n, table, filepath.Join(filepath.Dir(p.Duck), table+".parquet")); err != nil {
			return fmt.Errorf("%s: %w", table, err)
		}
	}
	return nil
}

func loadParquet(ctx context.Context, n *engine.Node, table, file string) error {
	src, err := source.Open(ctx, file, source.Options{})
	if err != nil {
		return err
	}
	defer src.Close()
	if _, err := n.Client.CreateTable(ctx, wire.CreateTable{Name: table, Fields: src.Schema().Fields}); err != nil {
		return err
	}
	_, err = n.Client.Load(ctx, table, "", src.Batches())
	return err
}

func countTPCH(p engine.Place) (rows int64, err error) {
	duck, err := engine.OpenDuckDB(p.Duck+"?access_mode=read_only", p.Threads)
	if err != nil {
		return 0, err
	}
	defer duck.Close()
	for _, table := range tpchTables {
		counts, err := duck.Integers("SELECT count(*) FROM " + table)
		if err != nil {
			return 0, err
		}
		rows += counts[0]
	}
	return rows, nil
}
