package main

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/supervise"
)

// port is a flag with a listen address.
type port struct{ flag, addr string }

// ports returns the enabled ports, in the order of the worker's sockets.
func (f *serveFlags) ports() (enabled []port) {
	for _, p := range []port{{"--listen", f.listen}, {"--flight", f.flight}} {
		if p.addr != "" {
			enabled = append(enabled, p)
		}
	}
	return enabled
}

// supervise serves clients in a worker process until SIGINT or SIGTERM, because guard.go exits the process when it runs
// out of memory.
func (f *serveFlags) supervise(logger *slog.Logger) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}

	worker := supervise.Worker{Path: program, Args: os.Args[1:], Env: os.Environ(), Stderr: os.Stderr}
	for _, p := range f.ports() {
		socket, _, err := supervise.Listen(p.addr)
		if err != nil {
			return fault.Errorf(fault.Unavailable, "%s: %w", p.flag, err).
				WithHint("tarn-sqld serve %s 127.0.0.1:0", p.flag)
		}
		defer socket.Close()
		worker.Sockets = append(worker.Sockets, socket)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return worker.Run(ctx, logger)
}
