package testproc

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
)

// Process is a test's program, which can be killed and started again.
type Process struct {
	IP      string // an address that no other process uses
	TempDir string

	// Begin is the offset in Log at which Await and Match search. Start moves it to the end.
	Begin int

	t       testing.TB
	child   *Child // nil before the first start
	earlier string // the output of earlier runs
}

// New returns a process that is not running yet. It ends with the test, and shows its log after a failure.
func New(t testing.TB) *Process {
	p := &Process{t: t, IP: kit.Loopback(), TempDir: t.TempDir()}
	t.Cleanup(p.cleanUp)
	return p
}

func (p *Process) cleanUp() {
	if p.child == nil {
		return
	}
	if p.t.Failed() {
		log := p.Log()
		p.t.Logf("the output of %s ends with:\n%s", p.child, log[max(0, len(log)-3000):])
	}
	if os.Getenv("GOCOVERDIR") != "" { // a killed process writes no coverage
		_ = p.child.stopWithin(20 * time.Second) // the test may have killed it, or its cluster
	}
	p.Kill()
}

// Log returns the output of all runs.
func (p *Process) Log() string {
	if p.child == nil {
		return ""
	}
	return p.earlier + p.child.Output()
}

// WriteFile creates a file in TempDir, and returns its path.
func (p *Process) WriteFile(name, text string) string {
	p.t.Helper()
	path := filepath.Join(p.TempDir, name)
	kit.NoError(p.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// Start kills the previous run, and starts a command.
func (p *Process) Start(cmd *exec.Cmd) {
	p.t.Helper()
	p.Kill()
	child, err := Spawn(cmd)
	kit.NoError(p.t, err)
	p.earlier = p.Log()
	p.Begin = len(p.earlier)
	p.child = child
}

// IsRunning reports whether the process has started and not ended.
func (p *Process) IsRunning() bool { return p.child != nil && p.child.IsRunning() }

// PID returns the process id of the current run.
func (p *Process) PID() int { return p.child.PID() }

// Await waits until the current run has printed a text.
func (p *Process) Await(text string) {
	p.t.Helper()
	p.Match(regexp.QuoteMeta(text))
}

// Match waits until the output of the current run matches a regular expression, and returns the submatches.
func (p *Process) Match(pattern string) []string {
	p.t.Helper()
	found, err := p.child.Match(p.Begin-len(p.earlier), pattern)
	kit.NoError(p.t, err)
	return found
}

// ExitCode waits until the process has ended, and returns its exit code.
func (p *Process) ExitCode() int { return p.child.ExitCode() }

// Signal sends a signal to the running process.
func (p *Process) Signal(signal os.Signal) {
	p.t.Helper()
	kit.NoError(p.t, p.child.cmd.Process.Signal(signal))
}

// Kill ends the process with SIGKILL, if it is running.
func (p *Process) Kill() {
	if p.child != nil {
		p.child.Kill()
	}
}

// Stop ends the process with SIGTERM, and wants the exit code 0.
func (p *Process) Stop() {
	p.t.Helper()
	if err := p.child.Stop(); err != nil {
		p.t.Error(err)
	}
}
