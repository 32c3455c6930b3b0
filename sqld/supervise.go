package main

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/sqld/postgres"
)

// "tarn-sqld serve" serves clients in a child process, the worker. guard.go exits the worker when a statement cannot be stopped
// otherwise, and the parent then starts a new one. The parent keeps the listening sockets, so clients that connect meanwhile
// only wait.

const (
	workerVariable = "TARN_SQLD_WORKER" // is set in the environment of the worker
	firstSocket    = 3                  // of the worker; the others follow

	restartPause = 100 * time.Millisecond
	stopTime     = 5 * time.Second // grace period for the worker to exit
	notStarted   = 78              // exit status of a worker that cannot start
)

func isWorker() bool { return os.Getenv(workerVariable) != "" }

// supervise runs the worker process, and restarts it whenever it fails, until SIGINT or SIGTERM.
func (f *serveFlags) supervise(cfg postgres.Config) error {
	sockets, err := f.sockets()
	if err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	runtime.LockOSThread() // because Linux sends Pdeathsig when the thread that started the child exits
	for {
		err := runWorker(ctx, sockets)
		var exit *exec.ExitError
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case !errors.As(err, &exit) || exit.ExitCode() == notStarted:
			return fault.Errorf(fault.Unavailable, "the worker process failed to start: %w", err)
		}
		cfg.Logger.Warn("the worker process exited; restarting it", "status", err)
		time.Sleep(restartPause)
	}
}

// sockets opens the listening sockets: first for PostgreSQL, then for Flight SQL if it is enabled.
func (f *serveFlags) sockets() ([]*os.File, error) {
	var all []*os.File
	for _, flag := range []struct{ name, value string }{{"--listen", f.listen}, {"--flight", f.flight}} {
		if flag.value == "" {
			continue
		}
		l, err := net.Listen("tcp", flag.value)
		if err != nil {
			return nil, fault.Errorf(fault.Unavailable, "%s: %w", flag.name, err).WithHint("tarn-sqld serve %s 127.0.0.1:0", flag.name)
		}
		file, err := l.(*net.TCPListener).File()
		if err != nil {
			return nil, err
		}
		l.Close() // the file keeps the socket
		all = append(all, file)
	}
	return all, nil
}

// runWorker runs a worker until it ends, or until ctx ends.
func runWorker(ctx context.Context, sockets []*os.File) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, os.Args[1:]...)
	cmd.Env = append(os.Environ(), workerVariable+"=1")
	cmd.ExtraFiles = sockets
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopTime
	return cmd.Run()
}

// inheritedListener returns listening socket i, inherited from the parent process.
func inheritedListener(i int) (net.Listener, error) {
	file := os.NewFile(uintptr(firstSocket+i), "socket")
	defer file.Close()
	return net.FileListener(file)
}
