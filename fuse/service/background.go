package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"syscall"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/private"
	"github.com/zeebo/xxh3"
)

// Start runs this program with args as a background mount process (setsid), and appends its output to the file log. It
// returns once the child has called Supervisor.Ready or has failed. If ctx is canceled first, the child is terminated.
func Start(ctx context.Context, args []string, log string) (pid int, err error) {
	reports, child, err := startChild(args, log)
	if err != nil {
		return 0, err
	}
	defer reports.Close()

	unwatch := context.AfterFunc(ctx, func() { child.Process.Signal(syscall.SIGTERM) })
	var r startupReport
	err = json.NewDecoder(reports).Decode(&r)
	if unwatch() && err == nil && r.Error == nil {
		go child.Wait() // for callers that keep running
		return child.Process.Pid, nil
	}

	_ = child.Wait() // ProcessState has the result
	switch {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case r.Error != nil:
		return 0, r.Error
	}
	return 0, fault.Errorf(fault.Internal, "the mount process exited before it was ready: %v", child.ProcessState).
		WithHint("tail %s", log)
}

func startChild(args []string, log string) (reports *os.File, child *exec.Cmd, err error) {
	program, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	output, err := openLog(log)
	if err != nil {
		return nil, nil, err
	}
	defer output.Close()
	reports, childEnd, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer childEnd.Close()

	child = exec.Command(program, args...)
	child.Args[0] = "tarn" // even if this is mount.tarn
	child.Env = append(os.Environ(), childVariable+"=1", "HOME="+home())
	child.Stdout = output
	child.Stderr = output
	child.ExtraFiles = []*os.File{childEnd}
	child.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := child.Start(); err != nil {
		reports.Close()
		return nil, nil, fault.Errorf(fault.Internal, "cannot start the mount in the background: %w", err)
	}

	return reports, child, nil
}

func openLog(path string) (*os.File, error) {
	_ = os.MkdirAll(filepath.Dir(path), 0o700) // the next error says more
	f, err := private.OpenLog(path)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "cannot write the mount log: %w", err).
			WithHint("--log-file FILE")
	}
	return f, nil
}

// DefaultLog returns the log file of a mount at dir. It is in the state
// directory of the user, such as ~/.local/state/tarn/mount-lake-1f2e3d4c.log.
func DefaultLog(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	state := cmp.Or(os.Getenv("XDG_STATE_HOME"), filepath.Join(home(), ".local", "state"))
	name := fmt.Sprintf("mount-%.50s-%08x.log", filepath.Base(dir), uint32(xxh3.HashString(dir)))
	return filepath.Join(state, "tarn", name)
}

// home returns the home directory of the user. HOME is not set during boot.
func home() string {
	if dir := os.Getenv("HOME"); dir != "" {
		return dir
	}
	if u, err := user.Current(); err == nil {
		return u.HomeDir
	}
	return ""
}
