package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/bench/compare"
)

// comparison benchmarks the tarn binaries of two commits against each other, alternating between them.
type comparison struct {
	before, now *side
	broken      []string // works that failed
}

// Limits for a session, a series of benchmark rounds on one pair of processes. Each session starts new processes,
// because a process can be faster than the next by chance, for example because of its memory layout.
const (
	sessionTime   = time.Second
	sessionRounds = 3 // at least, however long they take
	enoughRounds  = 100
)

// pass configures one pass over the workloads when comparing two commits: how often each is measured with new
// processes, and the rule that flags it as slower.
type pass struct {
	sessions int
	picks    func(compare.Summary) bool
	mark     string // printed beside flagged workloads
}

var (
	firstPass  = pass{3, compare.Summary.Suspicious, "slower?"}
	secondPass = pass{11, compare.Summary.Slower, "SLOWER"} // only for what the first one has picked
)

// compare benchmarks the current build against a baseline commit, and fails if any workload regresses by more than 10%.
func (b *bench) compare(revision, only string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	if err := b.locatePrograms(); err != nil {
		return err
	}
	base, err := b.buildCommit(ctx, revision, "tarn", "build")
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(b.cache, "compare")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	// A copy, because the next build may come before the end of the comparison.
	now := filepath.Join(dir, "tarn")
	if err := copyProgram(b.bin, now); err != nil {
		return err
	}
	c := &comparison{before: b.side("before", base, dir), now: b.side("now", now, dir)}
	c.before.sqld = func() (string, error) { return b.buildCommit(ctx, revision, "tarn-sqld", "sql") }
	c.now.sqld = func() (string, error) { return filepath.Abs(b.bin + "-sqld") }
	return c.run(ctx, revision, only)
}

func (b *bench) side(name, bin, dir string) *side {
	other := *b
	other.bin = bin
	return &side{bench: &other, name: name, dir: filepath.Join(dir, name), tables: map[string]*prepared{}}
}

// run measures all workloads, then measures again those that seem slower.
func (c *comparison) run(ctx context.Context, revision, only string) error {
	chosen, err := comparable(only)
	if err != nil {
		return err
	}
	fmt.Printf("%-22s %10s %10s     %6s  %s\n", "work", "before", "now", "ratio", "99% sure")
	slower := c.all(ctx, chosen, firstPass)
	if len(slower) > 0 {
		c.now.say("measuring %s again, with more rounds", names(slower))
		slower = c.all(ctx, slower, secondPass)
	}
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case len(c.broken) > 0:
		return fmt.Errorf("failed: %s", strings.Join(c.broken, ", "))
	case len(slower) > 0:
		return fmt.Errorf("more than 10%% slower than %s: %s", revision, names(slower))
	}
	c.now.say("nothing is more than 10%% slower than %s", revision)
	return nil
}

// comparable returns the selected workloads that involve a tarn binary.
func comparable(only string) (ws []work, err error) {
	for _, w := range works {
		if w.trial != nil && chosen(w.name, only) {
			ws = append(ws, w)
		}
	}
	if len(ws) == 0 {
		err = fmt.Errorf("no workload that compares commits begins with %q", only)
	}
	return ws, err
}

func names(ws []work) string {
	var all []string
	for _, w := range ws {
		all = append(all, w.name)
	}
	return strings.Join(all, ", ")
}

// all benchmarks each workload on both binaries and prints the result. It returns the workloads that p flags as slower.
func (c *comparison) all(ctx context.Context, ws []work, p pass) (picked []work) {
	for _, w := range ws {
		all, unit, err := c.measure(ctx, w, p.sessions)
		if ctx.Err() != nil {
			return nil
		}
		if skip := (*unavailable)(nil); asUnavailable(err, &skip) {
			c.now.say("%s: left out: %v", w.name, skip.reason)
			continue
		}
		if err != nil { // continue with the other workloads
			c.now.say("%s: FAILED: %v", w.name, err)
			c.broken = append(c.broken, w.name)
			continue
		}
		s := compare.Summarize(all)
		mark := ""
		if p.picks(s) {
			mark = p.mark
			picked = append(picked, w)
		}
		fmt.Printf("%-22s %10.3f %10.3f %-3s %6.2f  %.2f to %.2f  %s\n",
			w.name, s.Before, s.Now, unit, s.Ratio, s.Low, s.High, mark)
	}
	return picked
}

// measure times a workload on both binaries, with new processes for each session. It returns the timings and their
// unit.
func (c *comparison) measure(ctx context.Context, w work, sessions int) (all []*compare.Pairs, unit string, err error) {
	for i := range sessions {
		before, now, err := c.start(ctx, w, i%2 == 1)
		if err != nil {
			return nil, "", err
		}
		pairs, err := session(before, now)
		if err := errors.Join(err, before.close(), now.close()); err != nil {
			return nil, "", err
		}
		all = append(all, pairs)
		unit = now.unit
	}
	return all, unit, nil
}

// start prepares the old and the current binary for measuring a workload. nowFirst starts the current binary first.
func (c *comparison) start(ctx context.Context, w work, nowFirst bool) (before, now *trial, err error) {
	if nowFirst {
		now, before, err = startBoth(ctx, w, c.now, c.before)
		return before, now, err
	}
	return startBoth(ctx, w, c.before, c.now)
}

func startBoth(ctx context.Context, w work, first, second *side) (a, b *trial, err error) {
	a, err = w.trial(ctx, first)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", first.name, err)
	}
	b, err = w.trial(ctx, second)
	if err != nil {
		a.close()
		return nil, nil, fmt.Errorf("%s: %w", second.name, err)
	}
	return a, b, nil
}

// session times a workload repeatedly on one pair of processes, the old and the current binary, and returns the
// timings.
func session(before, now *trial) (*compare.Pairs, error) {
	if now.rounds == 0 {
		if err := round(before, now, 0, &compare.Pairs{}); err != nil { // to warm up
			return nil, err
		}
	}
	pairs := &compare.Pairs{}
	start := time.Now()
	for i := 1; !enough(i-1, now.rounds, time.Since(start)); i++ {
		if err := round(before, now, i, pairs); err != nil {
			return nil, err
		}
	}
	return pairs, nil
}

// enough reports whether a pair of processes has been timed often enough: wanted rounds if set, else by count and
// elapsed time.
func enough(done, wanted int, took time.Duration) bool {
	if wanted > 0 {
		return done >= wanted
	}
	return done >= enoughRounds || (done >= sessionRounds && took >= sessionTime)
}

// round times a workload once on the old and once on the current binary, and compares their answers. The order
// alternates.
func round(before, now *trial, i int, pairs *compare.Pairs) error {
	order := []*trial{before, now}
	if i%2 == 1 {
		order = []*trial{now, before}
	}
	found := map[*trial]measured{}
	for _, t := range order {
		m, err := t.once(i)
		if err != nil {
			return err
		}
		found[t] = m
	}
	if now.same != nil {
		if err := now.same(found[before], found[now]); err != nil {
			return fmt.Errorf("the two binaries %w", err)
		}
	}
	pairs.Add(found[before].value, found[now].value)
	return nil
}
