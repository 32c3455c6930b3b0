package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/result"
)

// work is one benchmark workload.
type work struct {
	name, title string
	run         func(context.Context, *bench, work) (*result.Work, error)
	trial       func(context.Context, *side) (*trial, error) // for two commits; nil if no binary of Tarn takes part
}

// unavailable is the error of a workload that this machine cannot run.
type unavailable struct{ reason error }

func (u *unavailable) Error() string { return u.reason.Error() }

func asUnavailable(err error, into **unavailable) bool { return errors.As(err, into) }

// question is a workload that all engines run as SQL.
type question struct {
	data      string
	sql       string
	keyColumn string // instead of sql: look up random keys in this column, different in each round
	ordered   bool   // the order of the rows is part of the answer
	topN      bool   // rows that tie with the last row may differ; tie is the sort column
	tie       int
	threads   int                           // 0: the -threads flag
	cpu       bool                          // CPU time of Tarn and DuckDB, instead of the time that a user waits
	promise   []promise                     // target speedups over other engines
	figure    func(*result.Work, *prepared) // adds what else follows from the times
}

// promise is a target speedup over another engine.
type promise struct {
	peer       engine.Kind
	least, aim float64
}

func (q question) run(ctx context.Context, b *bench, w work) (*result.Work, error) {
	p, err := b.prepare(ctx, q.data, b.rows)
	if err != nil {
		return nil, err
	}
	if q.keyColumn != "" {
		if err := p.sampleKeys(q.keyColumn); err != nil {
			return nil, err
		}
	}
	place := p.place
	if q.threads > 0 {
		place.Threads = q.threads
	}
	m := &measurement{bench: b, question: q, on: p, place: place, kinds: b.peersOf()}
	if q.cpu {
		m.kinds = []engine.Kind{engine.Tarn, engine.DuckDB}
	}
	if err := m.warm(ctx, w.name); err != nil {
		return nil, err
	}
	if err := m.coldRuns(ctx); err != nil {
		return nil, err
	}
	return m.result(), nil
}

// ask returns the SQL for one benchmark round: the workload's query, or a number of point lookups with different keys.
func (q question) ask(p *prepared, round, lookups int) []string {
	if q.keyColumn == "" {
		return []string{q.sql}
	}
	keys := p.keys[q.keyColumn]
	sql := make([]string, lookups)
	for i := range sql {
		key := keys[(round*lookups+i)%len(keys)]
		sql[i] = fmt.Sprintf("SELECT * FROM %s WHERE %s = %d", q.data, q.keyColumn, key)
	}
	return sql
}

// The lookup benchmark warms up with fewLookups keys. Later rounds use the full number of keys, or as many as fit in
// longRound if an engine is slow.
const (
	fewLookups = 10
	longRound  = 20 * time.Second
)

// lookups returns the number of keys to look up per round.
func (b *bench) lookups() int { return max(b.keys/b.runs, 1) }

// peersOf returns the SQL engines to measure, Tarn first.
func (b *bench) peersOf() []engine.Kind {
	kinds := []engine.Kind{engine.Tarn, engine.TarnFlight, engine.DuckDB, engine.DuckParquet}
	if b.modules != "" {
		kinds = append(kinds, engine.ClickHouse)
	}
	return kinds
}

// measurement holds all engines' timings for one SQL workload.
type measurement struct {
	bench    *bench
	question question
	on       *prepared
	place    engine.Place
	kinds    []engine.Kind

	times, cold map[engine.Kind][]float64 // ms of one query
	wasCold     bool
	read        int64 // bytes of files that ours reads for one query
	lookups     int   // keys that a round asks for
}

// warm measures warm runs, interleaving the engines. The first round is a warm-up.
func (m *measurement) warm(ctx context.Context, name string) error {
	m.times = map[engine.Kind][]float64{}
	m.lookups = min(fewLookups, m.bench.lookups())
	var running []*engine.Engine
	defer func() {
		for _, e := range running {
			e.Stop()
		}
	}()
	for _, k := range m.kinds {
		e, err := engine.Start(ctx, k, m.place)
		if err != nil {
			return err
		}
		running = append(running, e)
	}
	for round := range m.bench.runs + 1 {
		if round == 1 {
			if err := m.profile(running[0], name); err != nil {
				return err
			}
		}
		if err := m.round(running, round); err != nil {
			return err
		}
	}
	return nil
}

func (m *measurement) profile(ours *engine.Engine, name string) error {
	if m.bench.profiles == "" {
		return nil
	}
	file, err := filepath.Abs(filepath.Join(m.bench.profiles, name+".cpu"))
	if err != nil {
		return err
	}
	_, err = ours.Do(engine.Request{Profile: file})
	return err
}

// round queries each engine once. The starting engine rotates, so that no engine always follows the same neighbor. The
// first query is run twice and timed the second time, because the CPU caches still hold another engine's data.
func (m *measurement) round(running []*engine.Engine, round int) error {
	sql := m.question.ask(m.on, round, m.lookups)
	answers, nanos := make([][]engine.Answer, len(running)), int64(0)
	for i := range running {
		turn := (i + round) % len(running)
		e := running[turn]
		if _, err := e.Do(engine.Request{SQL: sql[:1]}); err != nil {
			return err
		}
		reply, used, err := m.ask(e, sql)
		if err != nil {
			return err
		}
		answers[turn], nanos = reply.Answers, nanos+reply.Nanos
		m.read = max(m.read, reply.Read/int64(len(sql)))
		if round > 0 {
			m.times[e.Kind] = append(m.times[e.Kind], millis(used)/float64(len(sql)))
		}
	}
	if round == 0 { // now it is known how long a key takes
		m.lookups = max(m.lookups, min(m.bench.lookups(), int(int64(longRound)*int64(len(sql))/nanos)))
	}
	for i, e := range running[1:] {
		if err := m.question.same(sql, answers[0], answers[i+1]); err != nil {
			return fmt.Errorf("%s and %s %w", running[0].Kind, e.Kind, err)
		}
	}
	return nil
}

// ask runs queries on an engine, and returns their elapsed time or CPU time.
func (m *measurement) ask(e *engine.Engine, sql []string) (reply engine.Reply, used time.Duration, err error) {
	if !m.question.cpu {
		reply, err = e.Do(engine.Request{SQL: sql})
		return reply, time.Duration(reply.Nanos), err
	}

	before, err := e.CPU()
	if err != nil {
		return reply, 0, err
	}
	reply, err = e.Do(engine.Request{SQL: sql})
	if err != nil {
		return reply, 0, err
	}
	after, err := e.CPU()
	return reply, after - before, err
}

// same compares the answers of two engines to the same queries.
func (q question) same(sql []string, first, other []engine.Answer) error {
	tie := -1
	if q.topN {
		tie = q.tie
	}
	for i := range sql {
		if err := engine.Same(first[i], other[i], q.ordered, tie); err != nil {
			return fmt.Errorf("answer differently to %s: %w", sql[i], err)
		}
	}
	return nil
}

// coldQueries limits the queries that each cold run times, because the page cache is dropped before each query.
const coldQueries = 5

// coldRuns measures freshly started engines whose files are not in the page cache.
func (m *measurement) coldRuns(ctx context.Context) error {
	m.cold, m.wasCold = map[engine.Kind][]float64{}, m.bench.cold > 0
	if m.question.cpu {
		return nil
	}
	for run := range m.bench.cold {
		for _, k := range m.kinds {
			if k == engine.TarnFlight {
				continue // the same files by the same scan
			}
			if err := m.coldRun(ctx, k, m.bench.runs+1+run); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *measurement) coldRun(ctx context.Context, k engine.Kind, round int) error {
	e, err := engine.Start(ctx, k, m.place)
	if err != nil {
		return err
	}
	defer e.Stop()
	sql := m.question.ask(m.on, round, m.lookups)
	sql = sql[:min(len(sql), coldQueries)]
	total := time.Duration(0)
	for _, s := range sql {
		left, err := dropFromCache(k.Files(m.place))
		if err != nil {
			return err
		}
		m.wasCold = m.wasCold && left < 0.05
		took, _, err := e.Ask(s)
		if err != nil {
			return err
		}
		total += took
	}
	m.cold[k] = append(m.cold[k], millis(total)/float64(len(sql)))
	return nil
}

func millis(d time.Duration) float64 { return d.Seconds() * 1000 }

// result builds a workload's report from its timings: each engine's median, Tarn's speedups, and whether targets were
// met.
func (m *measurement) result() *result.Work {
	q := m.question
	w := &result.Work{Data: q.data, Rows: m.on.rows, Threads: m.place.Threads, Unit: "ms", SQL: q.ask(m.on, 0, 1)[0]}
	if q.cpu {
		w.Unit = "ms of CPU time"
	}
	for _, k := range m.kinds {
		f := result.Figure{
			Engine:   string(k),
			Median:   result.Median(m.times[k]),
			Runs:     m.times[k],
			Cold:     result.Median(m.cold[k]),
			ColdRuns: m.cold[k],
		}
		if k == engine.Tarn {
			w.Ours = f
		} else {
			w.Peers = append(w.Peers, f)
		}
	}
	w.Compare()
	w.Notes = append(w.Notes, m.limit(w)...)
	if q.keyColumn != "" {
		w.Notes = append(w.Notes, fmt.Sprintf("ms are of one lookup; %d random keys were asked for in the %d runs",
			m.lookups*m.bench.runs, m.bench.runs))
	}
	m.bench.run.Machine.ColdReally = m.wasCold
	if m.bench.cold > 0 && !m.wasCold {
		w.Notes = append(w.Notes, "the kernel did not let go of all pages: cold is not quite cold")
	}
	for _, t := range q.promise {
		if peer, ok := w.Peer(string(t.peer)); ok {
			w.Targets = append(w.Targets, result.Against(string(t.peer), peer.Ratio, t.least, t.aim))
		}
	}
	w.Targets = append(w.Targets, flightTarget(w)...)
	if q.figure != nil {
		q.figure(w, m.on)
	}
	return w
}

// limit compares Tarn's time with the time that memory bandwidth alone needs for the scanned bytes. The files are in
// the page cache, so the disk is not the limit.
func (m *measurement) limit(w *result.Work) []string {
	if m.read == 0 {
		return nil
	}
	bandwidth := m.bench.run.Machine.ReadGBs
	if w.Threads == 1 {
		bandwidth = m.bench.run.Machine.ReadGBs1
	}
	least := float64(m.read) / bandwidth / 1e6
	return []string{
		fmt.Sprintf("reads %.3f MB, which memory hands over in %.3f ms: %.0f%% of the limit",
			float64(m.read)/1e6, least, 100*least/w.Ours.Median),
	}
}

// flightTarget returns the target for a scan through Flight: 1.3 times the in-process time, plus 1 ms.
func flightTarget(w *result.Work) []result.Target {
	f, ok := w.Peer(string(engine.TarnFlight))
	if !ok || f.Median == 0 {
		return nil
	}
	return []result.Target{
		result.Against("1.3 × in process + 1 ms, through Flight", (1.3*w.Ours.Median+1)/f.Median, 1, 0),
	}
}
