package cli

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/format/kern"
	"golang.org/x/term"
)

// version is the release number set at build time, or empty.
var version = ""

// Main runs the command in os.Args and returns its exit code. If release is empty, the Go module version is used.
func Main(release string) int {
	version = release
	arguments := prepareProcess()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process at once
	width, _, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		width = 0 // not a terminal
	}
	return run(ctx, arguments, terminal{
		stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr, getenv: os.Getenv,
		inTerminal:  term.IsTerminal(int(os.Stdin.Fd())),
		outTerminal: term.IsTerminal(int(os.Stdout.Fd())),
		errTerminal: term.IsTerminal(int(os.Stderr.Fd())),
		width:       width,
	})
}

// buildVersion returns the release number set at build time, or else the Go module version.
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

func terminalSize() (width, height int) {
	width, height, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		return 0, 0
	}
	return width, height
}

func versionCommand(t *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "version",
		Short:   "Print the version of tarn",
		Example: "  tarn version",
		Args:    args(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			return t.printLine("%s", versionText())
		},
	}
}

func versionText() string {
	kernels := "scalar kernels"
	if tier := kern.Tier(); tier != "scalar" {
		kernels = "SIMD kernels: " + tier
	}
	return fmt.Sprintf("tarn %s (%s, %s/%s, %s)",
		buildVersion(), runtime.Version(), runtime.GOOS, runtime.GOARCH, kernels)
}

// besideSelf returns the path of a program in the directory of this program, or "" if that is unknown.
func besideSelf(program string) string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	return filepath.Join(filepath.Dir(self), program)
}
