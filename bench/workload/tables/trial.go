package tables

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/internal/generate"
)

// trialTable loads a data set with one of two builds, unless it is already loaded, and returns it.
func trialTable(ctx context.Context, b *harness.Bench, name string) (*loadedDataSet, error) {
	key := filepath.Join(b.Dir, name)
	if p := preparedSets[key]; p != nil {
		return p, nil
	}
	p, err := locate(b, name, b.Rows, b.Dir)
	if err != nil {
		return nil, err
	}
	if err := p.fillTarn(ctx, b); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	preparedSets[key] = p
	return p, nil
}

// trialLookups is the number of point lookups per measurement when two commits are compared.
const trialLookups = 40

// trial measures a SQL workload through Flight, as users would run it.
func (q scanQuery) trial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	p, err := trialTable(ctx, b, q.data)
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
	once := func(round int) (harness.Sample, error) {
		sql := q.ask(p, round, trialLookups)
		// The first query is asked twice, as in scanTimings.round.
		if _, err := e.Do(engine.Request{SQL: sql[:1]}); err != nil {
			return harness.Sample{}, err
		}
		took, answers, err := e.Ask(sql...)
		return harness.Sample{Value: harness.Millis(took) / float64(len(sql)), SQL: sql, Answers: answers}, err
	}
	same := func(before, now harness.Sample) error { return q.same(before.SQL, before.Answers, now.Answers) }
	return &harness.Trial{Unit: "ms", Once: once, Same: same, Close: e.Stop}, nil
}

// findKeys picks lookup keys from the rows with a rare word, which are spread over the table. Both binaries get the
// same keys.
func (p *loadedDataSet) findKeys(e *engine.Engine, column string) error {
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
		return harness.Unavailable(fmt.Errorf("%d rows are too few to find keys in", p.rows))
	}
	return nil
}

func exportTrial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	p, err := trialTable(ctx, b, "lines")
	if err != nil {
		return nil, err
	}
	e, err := engine.Start(ctx, engine.TarnFlight, p.place)
	if err != nil {
		return nil, err
	}
	once := func(int) (harness.Sample, error) {
		reply, err := e.Do(engine.Request{SQL: []string{"SELECT * FROM lines"}, Count: true})
		if err == nil && reply.Rows != p.rows {
			err = fmt.Errorf("%d rows were exported; want %d", reply.Rows, p.rows)
		}
		return harness.Sample{Value: float64(reply.Nanos) / 1e6}, err
	}
	return &harness.Trial{Unit: "ms", Once: once, Close: e.Stop}, nil
}

func storedTrial(data string) harness.TrialFunc {
	return func(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
		p, err := trialTable(ctx, b, data)
		if err != nil {
			return nil, err
		}
		// each commit may name the folder of its disks differently
		dirs, _ := filepath.Glob(filepath.Join(p.place.Lake, "*", "0", "data"))
		if len(dirs) != 1 {
			return nil, fmt.Errorf("%s has %d folders of segments; expected 1", p.place.Lake, len(dirs))
		}
		once := func(int) (harness.Sample, error) {
			bytes := harness.BytesBelow(dirs[0]) + harness.BytesBelow(filepath.Join(dirs[0], "..", "packs"))
			return harness.Sample{Value: float64(bytes) / 1e6}, nil
		}
		return &harness.Trial{Unit: "MB", Rounds: 1, Once: once, Close: nothing}, nil
	}
}

func loadTrial(keys bool) harness.TrialFunc {
	return func(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
		set := linesWith(keys)
		files, err := set.files(b, b.Rows)
		if err != nil {
			return nil, err
		}
		return ingestTrial(ctx, b, set, files[0]), nil
	}
}

func ingestTrial(ctx context.Context, b *harness.Bench, set dataSet, file string) *harness.Trial {
	once := func(int) (harness.Sample, error) {
		took, err := set.ingest(ctx, b, file, filepath.Join(b.Dir, "load"))
		return harness.Sample{Value: took.Seconds()}, err
	}
	return &harness.Trial{Unit: "s", Rounds: 2, Once: once, Close: nothing}
}

func nothing() error { return nil }

// trialAppends is the number of sequential appends per measurement when two commits are compared.
const trialAppends = 10

func appendTrial(ctx context.Context, b *harness.Bench) (*harness.Trial, error) {
	lake := filepath.Join(b.Dir, "append")
	n, err := startLog(ctx, b, lake)
	if err != nil {
		return nil, err
	}
	batch := hundredRows()
	once := func(int) (harness.Sample, error) {
		start := time.Now()
		for range trialAppends {
			if _, err := n.Client.Append(ctx, "log", batch); err != nil {
				return harness.Sample{}, err
			}
		}
		return harness.Sample{Value: harness.Millis(time.Since(start)) / trialAppends}, nil
	}
	stop := func() error {
		err := n.Close()
		os.RemoveAll(lake)
		return err
	}
	return &harness.Trial{Unit: "ms", Once: once, Close: stop}, nil
}
