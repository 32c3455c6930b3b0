// Package testproc runs the child processes of tests and benchmarks. TARN_PATIENCE sets how long a test waits for a condition; the
// default is 3m.
package testproc

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// patience only ends a test that has failed.
var patience = must(time.ParseDuration(cmp.Or(os.Getenv("TARN_PATIENCE"), "3m")))

// Until waits until check returns nil.
func Until(t testing.TB, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timeout: %.3000v", err)
		}
	}
}

// Loopback returns an address whose ports are free, and survive a restart.
func Loopback() string { return fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(256), 1+rand.N(250)) }

// Process is a program that can be killed and started again. Its output is appended to one log.
type Process struct {
	T   testing.TB
	IP  string // from Loopback
	Dir string // a temporary directory

	// Begin is the offset in the log at which Await searches. Start moves it to the end.
	Begin int

	cmd   *exec.Cmd
	ended chan struct{}
}

// New returns a process that is not running yet. The end of the test kills it, and shows its log after a failure.
func New(t testing.TB) *Process {
	p := &Process{T: t, IP: Loopback(), Dir: t.TempDir()}
	t.Cleanup(func() {
		p.Kill()
		if log := p.Log(); t.Failed() && p.cmd != nil {
			t.Logf("the output of %s ends with:\n%s", p.name(), log[max(0, len(log)-3000):])
		}
	})
	return p
}

func (p *Process) name() string { return fmt.Sprintf("%.80s at %s", p.cmd, p.IP) }

// Log returns the output of all runs.
func (p *Process) Log() string {
	text, _ := os.ReadFile(filepath.Join(p.Dir, "log")) // empty before the first start
	return string(text)
}

// WriteFile creates a file in Dir, and returns its path.
func (p *Process) WriteFile(name, text string) string {
	path := filepath.Join(p.Dir, name)
	must(0, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// Start kills the previous run, and starts a command.
func (p *Process) Start(cmd *exec.Cmd) {
	p.Kill()
	p.Begin = len(p.Log())
	log := must(os.OpenFile(filepath.Join(p.Dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(0, cmd.Start())
	ended := make(chan struct{})
	p.cmd = cmd
	p.ended = ended
	go func() {
		_ = cmd.Wait() // the log has the reason
		close(ended)
	}()
}

// IsRunning reports whether the process has started and not ended.
func (p *Process) IsRunning() bool {
	select {
	case <-p.ended:
		return false
	default:
		return p.cmd != nil
	}
}

// Await waits until the current run has printed a text.
func (p *Process) Await(text string) {
	p.T.Helper()
	Until(p.T, func() error {
		isRunning := p.IsRunning()
		if strings.Contains(p.Log()[p.Begin:], text) {
			return nil
		}
		if !isRunning {
			p.T.Fatalf("%s has ended without printing %q", p.name(), text)
		}
		return fmt.Errorf("%s has not printed %q", p.name(), text)
	})
}

// ExitCode waits until the process has ended, and returns its exit code.
func (p *Process) ExitCode() int {
	<-p.ended
	return p.cmd.ProcessState.ExitCode()
}

// Signal sends a signal to the running process.
func (p *Process) Signal(signal os.Signal) { must(0, p.cmd.Process.Signal(signal)) }

// Kill ends the process, if it is running.
func (p *Process) Kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.ended
	}
}
