package sim

import (
	"bufio"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
)

const (
	// childSeed is the environment variable that makes a test simulate one seed in its own process.
	childSeed = "TARN_SIM_CHILD"

	hangAfter    = 20 * time.Minute // of real time; a run takes seconds, or minutes under the race detector
	hangMessage  = "panic: test timed out"
	summaryLines = 40
)

// A workload starts a cluster, executes a plan of faults and checks the result.
type workload func(*cluster, []disturbance)

// runner simulates each seed in a child process whose output is a file. So a panic, a data race or a hang fails only
// that run, and leaves its stacks after the nodes' logs.
type runner struct {
	test     string // calls runIfChild
	logDir   string
	timeout  time.Duration // of a run
	deadline time.Time     // of all runs; zero: none
}

// runResult is the result of a child process.
type runResult struct {
	err     error
	log     string // the file's path
	summary string
}

// runSeeds runs a subtest for each seed. command is the make command that selects the calling test.
func runSeeds(t *testing.T, seeds []uint64, command string) {
	r := runner{test: t.Name(), logDir: kit.Path("bin", "sim"), timeout: hangAfter}
	if deadline, ok := t.Deadline(); ok {
		r.deadline = deadline.Add(-time.Until(deadline) / 20) // leaves time to report
	}
	isAlone := number("TARN_SIM_SEED", 0) > 0
	repeats := number("TARN_SIM_REPEATS", kit.Size(5, 20))
	alwaysRepeat := isAlone && number("TARN_SIM_REPEATS", 0) > 0

	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			cfg, _ := choose(seed)
			first := r.run(seed)
			t.Logf("%v\n%s", cfg, first.summary)
			switch {
			case first.err != nil:
				// Package testing holds the report back until all seeds have ended, which can take hours.
				fmt.Printf("seed %d failed, and is being repeated; log: %s\n", seed, first.log)
				t.Errorf("%v\nlog: %s\nrun it again: %s SEED=%d", first.err, first.log, command, seed)
			case isAlone:
				t.Logf("log: %s", first.log)
			default:
				os.Remove(first.log)
			}

			if t.Failed() || alwaysRepeat {
				logs, runs := r.repeat(seed, repeats)
				t.Logf("seed %d failed in %d of %d repeats", seed, len(logs), runs)
				for _, log := range logs {
					t.Errorf("log: %s", log)
				}
			}
		})
	}
}

// repeat runs a seed up to count times, and returns the logs of the failed runs. It stops after a hang, and when half
// of the time until the deadline has passed.
func (r runner) repeat(seed uint64, count int) (logs []string, runs int) {
	began := time.Now()
	for runs < count {
		if !r.deadline.IsZero() && time.Since(began) > time.Until(r.deadline) {
			break
		}
		result := r.run(seed)
		runs++
		if result.err == nil {
			os.Remove(result.log)
			continue
		}
		logs = append(logs, result.log)
		if strings.Contains(result.summary, hangMessage) {
			break
		}
	}
	return logs, runs
}

// timeLeft returns the time limit of a run that begins now.
func (r runner) timeLeft() time.Duration {
	if r.deadline.IsZero() {
		return r.timeout
	}
	return max(time.Millisecond, min(r.timeout, time.Until(r.deadline)))
}

// run simulates a seed once. The caller owns the log.
func (r runner) run(seed uint64) runResult {
	if err := os.MkdirAll(r.logDir, 0o755); err != nil {
		return runResult{err: err}
	}
	log, err := os.CreateTemp(r.logDir, fmt.Sprintf("%s-%d-*.log", r.test, seed))
	if err != nil {
		return runResult{err: err}
	}
	defer log.Close()

	cmd := exec.Command(kit.Must(os.Executable()), "-test.run=^"+r.test+"$", "-test.timeout="+r.timeLeft().String())
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		cmd.Args = append(cmd.Args, "-test.gocoverdir="+dir)
	}
	cmd.Env = append(os.Environ(), fmt.Sprint(childSeed, "=", seed), "GOTRACEBACK=all")
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	err = cmd.Run()
	return runResult{err: err, log: log.Name(), summary: summarize(log.Name())}
}

// routineLine matches the nodes' log records, and the lines with which package testing frames a result.
var routineLine = regexp.MustCompile(`^(time=|PASS|FAIL|coverage:|\s*--- )`)

// summarize returns the statistics and violations in a log, or the beginning of a crash report.
func summarize(path string) string {
	log, err := os.Open(path)
	if err != nil {
		return err.Error()
	}
	defer log.Close()

	var lines []string
	for reader := bufio.NewReader(log); len(lines) < summaryLines; {
		line, err := reader.ReadString('\n')
		if err != nil {
			break
		}
		if !routineLine.MatchString(line) {
			lines = append(lines, line)
		}
	}
	return strings.TrimSpace(strings.Join(lines, ""))
}

// runIfChild reports whether this process is a child of a runner, and simulates its seed if so.
func runIfChild(t *testing.T, run workload) bool {
	seed := number(childSeed, -1)
	if seed < 0 {
		return false
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	out := simulate(t, uint64(seed), logger, run)
	fmt.Println(out.stats)
	for _, violation := range out.violations {
		t.Error(violation)
	}
	return true
}

// The seeds of failOnPurpose.
const (
	violatingSeed = iota + 1
	panickingSeed
	deadlockedSeed
	spinningSeed
	flakySeed // fails in every second run
)

func failOnPurpose(c *cluster, _ []disturbance) {
	c.logger.Debug("before the failure")
	switch c.seed {
	case violatingSeed:
		c.check.fail("I1", "a row is lost")
	case panickingSeed:
		go panic("a node panics")
	case deadlockedSeed:
		select {}
	case spinningSeed:
		for {
			time.Sleep(time.Nanosecond)
		}
	case flakySeed:
		marker := os.Getenv("TARN_SIM_MARKER")
		if os.Remove(marker) != nil {
			kit.Must(os.Create(marker)).Close()
			c.check.fail("I1", "a row is lost")
		}
	}
}

func TestFailedRunKeepsItsLog(t *testing.T) {
	if runIfChild(t, failOnPurpose) {
		return
	}
	r := runner{test: t.Name(), logDir: t.TempDir(), timeout: hangAfter}
	failedLog := func(seed uint64, want string) string {
		result := r.run(seed)
		if result.err == nil || !strings.Contains(result.summary, want) {
			t.Errorf("seed %d: %v; want a failure with %q in\n%s", seed, result.err, want, result.summary)
		}
		return string(kit.Must(os.ReadFile(result.log)))
	}

	for seed, want := range map[uint64]string{
		violatingSeed:  "a row is lost",
		panickingSeed:  "a node panics",
		deadlockedSeed: "deadlock",
	} {
		if log := failedLog(seed, want); !strings.Contains(log, "before the failure") {
			t.Errorf("seed %d: the log lacks the nodes' records:\n%s", seed, log)
		}
	}

	r.timeout = 200 * time.Millisecond
	if log := failedLog(spinningSeed, hangMessage); !strings.Contains(log, "goroutine 1 ") {
		t.Errorf("the log of a hang lacks the stacks:\n%s", log)
	}
	if _, runs := r.repeat(spinningSeed, 5); runs != 1 {
		t.Errorf("a hang was repeated %d times; want once", runs)
	}
}

func TestRepeatsCountFailures(t *testing.T) {
	if runIfChild(t, failOnPurpose) {
		return
	}
	t.Setenv("TARN_SIM_MARKER", filepath.Join(t.TempDir(), "failed"))
	r := runner{test: t.Name(), logDir: t.TempDir(), timeout: hangAfter}
	logs, runs := r.repeat(flakySeed, 5)
	kept := kit.Must(os.ReadDir(r.logDir))
	if len(logs) != 3 || runs != 5 || len(kept) != 3 {
		t.Errorf("%d of %d repeats failed and left %d logs; want 3 of 5, and 3 logs", len(logs), runs, len(kept))
	}
}
