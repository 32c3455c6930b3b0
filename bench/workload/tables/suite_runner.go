package tables

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
)

// suite is a workload of many queries over one database. Its metric is the CPU time of all of an engine's processes:
// for Tarn the client, the node and tarn-sqld.
type suite struct {
	database *database
	queries  func() ([]query, error)
}

func (s suite) run(ctx context.Context, b *harness.Bench) error {
	queries, err := s.queries()
	if err != nil {
		return err
	}
	db, err := prepareDatabase(ctx, b, s.database)
	if err != nil {
		return err
	}

	var engines []*engine.Engine
	for _, kind := range db.kinds {
		e, err := engine.Start(ctx, kind, db.place)
		if err != nil {
			return err
		}
		defer e.Stop()
		engines = append(engines, e)
		if kind == engine.MergeTree {
			b.Origin.Versions["clickhouse"] = e.Version
		}
	}

	if err := verify(engines, queries); err != nil {
		return err
	}
	noteInput(b, db.name, db.rows)
	return measureCPU(b, engines, queries)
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

// measureCPU records each query's CPU time on each engine.
func measureCPU(b *harness.Bench, engines []*engine.Engine, queries []query) error {
	for _, q := range queries {
		for range b.Runs {
			for _, e := range engines {
				cpu, err := queryCPU(e, q.text(e.Kind))
				if err != nil {
					return fmt.Errorf("%s: %w", q.name, err)
				}
				label := string(e.Kind)
				if e.Kind == engine.TarnFlight {
					label = result.Tarn
				}
				b.Record(q.name, "cpu-ms", label, harness.Millis(cpu))
			}
		}
	}
	return nil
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

// trial measures one build by the geometric mean of the queries' CPU times.
func (s suite) trial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	queries, err := s.queries()
	if err != nil {
		return nil, err
	}
	place, err := ownLake(ctx, b, s.database)
	if err != nil {
		return nil, err
	}
	e, err := engine.Start(ctx, engine.TarnFlight, place)
	if err != nil {
		return nil, err
	}

	var answers []engine.Answer
	for _, q := range queries { // this also warms the node up
		_, answer, err := e.Ask(q.sql)
		if err != nil {
			return nil, errors.Join(err, e.Stop())
		}
		answers = append(answers, answer...)
	}

	once := func(int) (harness.Sample, error) {
		sample := harness.Sample{Value: 1, Parts: map[string]float64{}, Answers: answers}
		for _, q := range queries {
			cpu, err := queryCPU(e, q.sql)
			if err != nil {
				return sample, err
			}
			sample.Parts[q.name] = harness.Millis(cpu)
			sample.Value *= math.Pow(harness.Millis(cpu), 1/float64(len(queries)))
		}
		return sample, nil
	}
	same := func(before, now harness.Sample) error {
		for i, q := range queries {
			if err := q.same(before.Answers[i], now.Answers[i]); err != nil {
				return fmt.Errorf("answer %s differently: %w", q.name, err)
			}
		}
		return nil
	}
	return &harness.Trial{Unit: "cpu-ms", Rounds: 2, Once: once, Same: same, Close: e.Stop}, nil
}
