// Command tarn is the daemon, the command line and the mount of Tarn, a data
// lakehouse for your own hardware.
//
//	tarn server --dir ./lake
//	tarn query 'SELECT count(*) FROM orders'
//
// This package parses flags, calls other packages and prints results. Each file
// has the subcommands of one command. The work itself is done in the packages
// client, daemon and fuse.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	_ "time/tzdata" // zones of timestamps, on machines that have none

	"github.com/tarnlake/tarn/fuse/service"
	"golang.org/x/term"
)

// version is set by the build: -ldflags "-X main.version=v1.2.3".
var version = ""

func main() { os.Exit(start()) }

func start() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process at once
	width, _, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		width = 0 // not a terminal
	}
	return run(ctx, service.Args(os.Args), streams{
		in: os.Stdin, out: os.Stdout, err: os.Stderr, getenv: os.Getenv,
		inTerminal:  term.IsTerminal(int(os.Stdin.Fd())),
		outTerminal: term.IsTerminal(int(os.Stdout.Fd())),
		errTerminal: term.IsTerminal(int(os.Stderr.Fd())),
		outWidth:    width,
	})
}

// buildVersion returns the version set by the build, or else the one that Go recorded.
func buildVersion() string {
	if version != "" {
		return version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" {
		return "unknown"
	}
	return info.Main.Version
}
