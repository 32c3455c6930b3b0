package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/internal/generate"
)

// side is the old or the current tarn binary in a comparison of two commits. It has its own lakes, because the storage
// format may differ.
type side struct {
	*bench                      // whose bin is this binary
	name   string               // before or now
	dir    string               // of the lakes
	tables map[string]*prepared // that this binary has written, by data set

	sqld func() (path string, err error) // builds its tarn-sqld on first use
}

// trial measures one binary on one workload.
type trial struct {
	unit   string
	rounds int // of a session; 0: as many as fit into its time, after one that does not count
	once   func(round int) (measured, error)
	same   func(a, b measured) error // compares answers; nil if there are none
	close  func() error
}

// measured is the result of running a workload once on one binary: the measurement, and the queries with their answers.
type measured struct {
	value   float64 // less is better
	sql     []string
	answers []engine.Answer
}

// table loads a data set with this side's tarn binary, unless it is already loaded, and returns it.
func (s *side) table(ctx context.Context, name string) (*prepared, error) {
	if p := s.tables[name]; p != nil {
		return p, nil
	}
	p, err := s.locate(name, s.rows, s.dir)
	if err != nil {
		return nil, err
	}
	if err := p.fillTarn(ctx, s.bench); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	s.tables[name] = p
	return p, nil
}

// trialLookups is the number of point lookups per measurement when two commits are compared.
const trialLookups = 40

// trial measures a SQL workload through Flight, as users would run it.
func (q question) trial(ctx context.Context, s *side) (*trial, error) {
	p, err := s.table(ctx, q.data)
	if err != nil {
		return nil, err
	}
	place := p.place
	if q.threads > 0 {
		place.Threads = q.threads
	}
	e, err := engine.Start(ctx, engine.TarnFlight, place)
	if err != nil {
		return nil, err
	}
	if q.keyColumn != "" {
		if err := p.findKeys(e, q.keyColumn); err != nil {
			e.Stop()
			return nil, err
		}
	}
	once := func(round int) (measured, error) {
		sql := q.ask(p, round, trialLookups)
		// The first query is asked twice, as in measurement.round.
		if _, err := e.Do(engine.Request{SQL: sql[:1]}); err != nil {
			return measured{}, err
		}
		took, answers, err := e.Ask(sql...)
		return measured{millis(took) / float64(len(sql)), sql, answers}, err
	}
	same := func(a, b measured) error { return q.same(a.sql, a.answers, b.answers) }
	return &trial{unit: "ms", once: once, same: same, close: e.Stop}, nil
}

// findKeys picks lookup keys from the rows with a rare word, which are spread over the table. Both binaries get the
// same keys.
func (p *prepared) findKeys(e *engine.Engine, column string) error {
	if p.keys[column] != nil {
		return nil
	}
	_, answers, err := e.Ask(fmt.Sprintf("SELECT %s FROM %s WHERE comment LIKE '%%%s%%' ORDER BY %[1]s",
		column, p.set.name, generate.RareWord))
	if err != nil {
		return err
	}
	for _, row := range answers[0] {
		key, err := strconv.ParseInt(row[0], 10, 64)
		if err != nil {
			return err
		}
		p.keys[column] = append(p.keys[column], key)
	}
	if len(p.keys[column]) == 0 {
		return &unavailable{fmt.Errorf("%d rows are too few to find keys in", p.rows)}
	}
	return nil
}

func exportTrial(ctx context.Context, s *side) (*trial, error) {
	p, err := s.table(ctx, "lines")
	if err != nil {
		return nil, err
	}
	e, err := engine.Start(ctx, engine.TarnFlight, p.place)
	if err != nil {
		return nil, err
	}
	once := func(int) (measured, error) {
		reply, err := e.Do(engine.Request{SQL: []string{"SELECT * FROM lines"}, Count: true})
		if err == nil && reply.Rows != p.rows {
			err = fmt.Errorf("%d rows were exported; want %d", reply.Rows, p.rows)
		}
		return measured{value: float64(reply.Nanos) / 1e6}, err
	}
	return &trial{unit: "ms", once: once, close: e.Stop}, nil
}

func storedTrial(data string) func(context.Context, *side) (*trial, error) {
	return func(ctx context.Context, s *side) (*trial, error) {
		p, err := s.table(ctx, data)
		if err != nil {
			return nil, err
		}
		// each commit may name the folder of its disks differently
		dirs, _ := filepath.Glob(filepath.Join(p.place.Lake, "*", "0", "data"))
		if len(dirs) != 1 {
			return nil, fmt.Errorf("%s has %d folders of segments; expected 1", p.place.Lake, len(dirs))
		}
		once := func(int) (measured, error) {
			n, err := bytesBelow(dirs[0])
			return measured{value: float64(n) / 1e6}, err
		}
		return &trial{unit: "MB", rounds: 1, once: once, close: nothing}, nil
	}
}

func loadTrial(keys bool) func(context.Context, *side) (*trial, error) {
	return func(ctx context.Context, s *side) (*trial, error) {
		set := linesWith(keys)
		files, err := set.files(s.bench, s.rows)
		if err != nil {
			return nil, err
		}
		return s.ingestTrial(ctx, set, files[0]), nil
	}
}

func (s *side) ingestTrial(ctx context.Context, set dataSet, file string) *trial {
	once := func(int) (measured, error) {
		took, err := set.ingest(ctx, s.bench, file, filepath.Join(s.dir, "load"))
		return measured{value: took.Seconds()}, err
	}
	return &trial{unit: "s", rounds: 2, once: once, close: nothing}
}

func nothing() error { return nil }

// trialAppends is the number of sequential appends per measurement when two commits are compared.
const trialAppends = 10

func appendTrial(ctx context.Context, s *side) (*trial, error) {
	lake := filepath.Join(s.dir, "append")
	n, err := s.startLog(ctx, lake)
	if err != nil {
		return nil, err
	}
	batch := hundredRows()
	once := func(int) (measured, error) {
		start := time.Now()
		for range trialAppends {
			if _, err := n.Client.Append(ctx, "log", batch); err != nil {
				return measured{}, err
			}
		}
		return measured{value: millis(time.Since(start)) / trialAppends}, nil
	}
	stop := func() error {
		err := n.Close()
		os.RemoveAll(lake)
		return err
	}
	return &trial{unit: "ms", once: once, close: stop}, nil
}
