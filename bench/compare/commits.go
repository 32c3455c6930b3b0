package compare

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/bench/harness"
)

// comparison benchmarks the tarn binaries of two commits against each other, alternating between them.
type comparison struct {
	before, now *harness.Bench
	broken      []string // workloads that failed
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
	picks    func(Summary) bool
	mark     string // printed beside flagged workloads
}

var (
	firstPass  = pass{3, Summary.Suspicious, "slower?"}
	secondPass = pass{11, Summary.Slower, "SLOWER"} // only for what the first one has picked
)

// Commits measures the current build against a base, and fails if a workload regresses by more than 10%. It ignores
// workloads without a trial.
func Commits(ctx context.Context, options harness.Options, base string, workloads []harness.Workload) error {
	workloads = slices.DeleteFunc(workloads, func(w harness.Workload) bool { return w.Trial == nil })
	if len(workloads) == 0 {
		return errors.New("none of these workloads can compare commits; see make bench WORK=list")
	}
	baseDir, err := locateBase(ctx, base)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(options.Cache, "compare")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	c := &comparison{}
	c.before, err = newSide(options, baseDir, filepath.Join(dir, "before"))
	if err != nil {
		return err
	}
	c.now, err = newSide(options, filepath.Dir(options.Tarn), filepath.Join(dir, "now"))
	if err != nil {
		return err
	}
	return c.run(ctx, base, workloads)
}

// newSide gives a build its own directory for lakes, because storage formats may differ. It copies the programs there,
// because they may be rebuilt during the comparison.
func newSide(options harness.Options, programDir, dir string) (*harness.Bench, error) {
	options.Tarn = filepath.Join(dir, "tarn")
	options.SQLD = filepath.Join(dir, "tarn-sqld")
	return &harness.Bench{Options: options, Dir: dir}, copyPrograms(programDir, dir)
}

// run measures all workloads, then measures again those that seem slower.
func (c *comparison) run(ctx context.Context, revision string, chosen []harness.Workload) error {
	fmt.Printf("%-22s %10s %10s        %6s  %s\n", "work", "before", "now", "ratio", "99% sure")
	slower := c.all(ctx, chosen, firstPass)
	if len(slower) > 0 && !c.now.Short {
		log.Printf("measuring %s again, with more rounds", names(slower))
		slower = c.all(ctx, slower, secondPass)
	}
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case len(c.broken) > 0:
		return fmt.Errorf("failed: %s", strings.Join(c.broken, ", "))
	case c.now.Short: // too small for a verdict
		return nil
	case len(slower) > 0:
		return fmt.Errorf("more than 10%% slower than %s: %s", revision, names(slower))
	}
	log.Printf("nothing is more than 10%% slower than %s", revision)
	return nil
}

func names(ws []harness.Workload) string {
	var all []string
	for _, w := range ws {
		all = append(all, w.Name)
	}
	return strings.Join(all, ", ")
}

// all benchmarks each workload on both binaries and prints the result. It returns the workloads that p flags as slower.
func (c *comparison) all(ctx context.Context, ws []harness.Workload, p pass) (picked []harness.Workload) {
	for _, w := range ws {
		all, unit, err := c.measure(ctx, w, harness.Size(c.now, 1, p.sessions))
		err = errors.Join(err, c.before.TakeServerError(), c.now.TakeServerError())
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, harness.ErrUnavailable) {
			log.Printf("%s: left out: %v", w.Name, err)
			continue
		}
		if err != nil { // continue with the other workloads
			log.Printf("%s: FAILED: %v", w.Name, err)
			c.broken = append(c.broken, w.Name)
			continue
		}
		s := Summarize(all)
		mark := ""
		if p.picks(s) {
			mark = p.mark
			picked = append(picked, w)
		}
		fmt.Printf("%-22s %10.3f %10.3f %-6s %6.2f  %.2f to %.2f  %s\n",
			w.Name, s.Before, s.Now, unit, s.Ratio, s.Low, s.High, mark)
		for _, line := range describeParts(all) {
			fmt.Println(line)
		}
	}
	return picked
}

// measure times a workload on both binaries, with new processes for each session. It returns the timings and their
// unit.
func (c *comparison) measure(
	ctx context.Context, w harness.Workload, sessions int,
) (all []*Pairs, unit string, err error) {
	for i := range sessions {
		before, now, err := c.start(ctx, w, i%2 == 1)
		if err != nil {
			return nil, "", err
		}
		pairs, err := session(before, now)
		if err := errors.Join(err, before.Close(), now.Close()); err != nil {
			return nil, "", err
		}
		all = append(all, pairs)
		unit = now.Unit
	}
	return all, unit, nil
}

// start prepares the old and the current binary for measuring a workload. nowFirst starts the current binary first.
func (c *comparison) start(
	ctx context.Context, w harness.Workload, nowFirst bool,
) (before, now *harness.Trial, err error) {
	if nowFirst {
		now, before, err = startBoth(ctx, w, c.now, c.before)
		return before, now, err
	}
	return startBoth(ctx, w, c.before, c.now)
}

func startBoth(ctx context.Context, w harness.Workload, first, second *harness.Bench) (a, b *harness.Trial, err error) {
	a, err = w.Trial(ctx, first)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", filepath.Base(first.Dir), err)
	}
	b, err = w.Trial(ctx, second)
	if err != nil {
		a.Close()
		return nil, nil, fmt.Errorf("%s: %w", filepath.Base(second.Dir), err)
	}
	return a, b, nil
}

// session times a workload repeatedly on one pair of processes, the old and the current binary, and returns the
// timings.
func session(before, now *harness.Trial) (*Pairs, error) {
	if now.Rounds == 0 {
		if err := round(before, now, 0, &Pairs{}); err != nil { // to warm up
			return nil, err
		}
	}
	pairs := &Pairs{}
	start := time.Now()
	for i := 1; !enough(i-1, now.Rounds, time.Since(start)); i++ {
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
func round(before, now *harness.Trial, i int, pairs *Pairs) error {
	order := []*harness.Trial{before, now}
	if i%2 == 1 {
		order = []*harness.Trial{now, before}
	}
	found := map[*harness.Trial]harness.Sample{}
	for _, t := range order {
		m, err := t.Once(i)
		if err != nil {
			return err
		}
		found[t] = m
	}
	if now.Same != nil {
		if err := now.Same(found[before], found[now]); err != nil {
			return fmt.Errorf("the two binaries %w", err)
		}
	}
	pairs.Add(found[before].Value, found[now].Value)
	pairs.AddParts(found[before].Parts, found[now].Parts)
	return nil
}
