//go:build !linux

package cli

import (
	"os"

	"github.com/spf13/cobra"
)

func prepareProcess() []string { return os.Args[1:] }

func addHostCommands(root *cobra.Command, _ *connection, _ *output) { addHostPlaceholders(root) }
