// Package cli is the command line of the tarn program. It parses flags, calls the client, the daemon, the mount or
// the gateway, and prints the results. Each file has one command with its subcommands.
package cli

import (
	"context"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/tarnlake/tarn/fuse/service"
	"golang.org/x/term"
)

// version is the release that the build has set, or empty.
var version = ""

// Main runs the command in os.Args and returns its exit code. An empty release stands for the version that Go recorded.
func Main(release string) int {
	version = release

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
