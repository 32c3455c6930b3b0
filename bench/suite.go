package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
)

// suite is a workload of many queries over one database. Its metric is the CPU time of all of an engine's processes:
// for Tarn the client, the node and tarn-sqld.
type suite struct {
	database *database
	queries  func() ([]query, error)
	mean     float64 // target for the geometric mean, as a multiple of each peer's CPU time
	worst    float64 // target for every single query; 0: none
}

func (s suite) run(ctx context.Context, b *bench, _ work) (*result.Work, error) {
	queries, err := s.queries()
	if err != nil {
		return nil, err
	}
	db, err := b.prepareDatabase(ctx, s.database)
	if err != nil {
		return nil, err
	}

	var engines []*engine.Engine
	for _, kind := range db.kinds {
		e, err := engine.Start(ctx, kind, db.place)
		if err != nil {
			return nil, err
		}
		defer e.Stop()
		engines = append(engines, e)
		if kind == engine.MergeTree {
			b.run.Versions["clickhouse"] = e.Version
		}
	}

	if err := verify(engines, queries); err != nil {
		return nil, err
	}
	medians, err := measureCPU(engines, queries, b.runs)
	if err != nil {
		return nil, err
	}
	return s.result(db, medians), nil
}

// clockAttempts is the number of comparisons for a query that reads the clock. The engines read it at different times,
// so a row may leave a time range between two of them.
const clockAttempts = 5

// verify compares the engines' answers to all queries, which also warms the engines up. It reports every difference.
func verify(engines []*engine.Engine, queries []query) error {
	var failures []error
	for _, q := range queries {
		err := compareAnswers(engines, q)
		for attempt := 1; err != nil && strings.Contains(q.sql, "now()") && attempt < clockAttempts; attempt++ {
			err = compareAnswers(engines, q)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", q.name, err))
		}
	}
	return errors.Join(failures...)
}

func compareAnswers(engines []*engine.Engine, q query) error {
	var ours engine.Answer
	for i, e := range engines {
		_, answers, err := e.Ask(q.text(e.Kind))
		if err != nil {
			return err
		}
		if i == 0 {
			ours = answers[0]
		} else if err := q.same(ours, answers[0]); err != nil {
			return fmt.Errorf("%s and %s answer differently: %w", engines[0].Kind, e.Kind, err)
		}
	}
	return nil
}

// measureCPU returns each query's median CPU time on each engine. Tarn is the first engine.
func measureCPU(engines []*engine.Engine, queries []query, runs int) (medians []result.Query, err error) {
	for _, q := range queries {
		used := map[engine.Kind][]float64{}
		for range runs {
			for _, e := range engines {
				cpu, err := queryCPU(e, q.text(e.Kind))
				if err != nil {
					return nil, fmt.Errorf("%s: %w", q.name, err)
				}
				used[e.Kind] = append(used[e.Kind], millis(cpu))
			}
		}

		median := result.Query{Name: q.name, Ours: result.Median(used[engines[0].Kind]), Peers: map[string]float64{}}
		for _, e := range engines[1:] {
			median.Peers[string(e.Kind)] = result.Median(used[e.Kind])
		}
		medians = append(medians, median)
	}
	return medians, nil
}

// cleanupTime is the time after a query's last row in which an engine's CPU time still counts, because engines free
// memory then.
const cleanupTime = 3 * time.Millisecond

// queryCPU returns the CPU time of a query. The engine produces all rows, but does not convert them for a comparison.
func queryCPU(e *engine.Engine, sql string) (time.Duration, error) {
	before, err := e.CPU()
	if err != nil {
		return 0, err
	}
	if _, err := e.Do(engine.Request{SQL: []string{sql}, Count: true}); err != nil {
		return 0, err
	}
	time.Sleep(cleanupTime)
	after, err := e.CPU()
	return after - before, err
}

// result adds totals and targets to the medians. An engine's total is the sum of its medians.
func (s suite) result(db *loadedDatabase, medians []result.Query) *result.Work {
	w := &result.Work{Data: s.database.name, Rows: db.rows, Unit: "ms of CPU time", Queries: medians, Overview: true}
	w.Ours.Engine = string(db.kinds[0])
	for _, q := range medians {
		w.Ours.Median += q.Ours
	}

	for _, kind := range db.kinds[1:] {
		peer := result.Figure{Engine: string(kind)}
		for _, q := range medians {
			peer.Median += q.Peers[peer.Engine]
		}
		w.Peers = append(w.Peers, peer)

		mean := w.Cost(peer.Engine)
		worst := w.Worst(peer.Engine).Cost(peer.Engine)
		w.Notes = append(
			w.Notes,
			fmt.Sprintf("%.2f times the CPU time of %s (geometric mean), %.2f in the worst query", mean, kind, worst),
		)
		w.Targets = append(w.Targets, result.Against(peer.Engine+", geometric mean", 1/mean, 1/s.mean, 0))
		if s.worst > 0 {
			w.Targets = append(w.Targets, result.Against(peer.Engine+", worst query", 1/worst, 1/s.worst, 0))
		}
	}
	w.Compare()
	return w
}
