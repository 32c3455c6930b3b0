package cli

import (
	"runtime"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
)

// hostCommands need Linux, because they run a server or a mount, or open a node's files. The files *_linux.go implement
// them, and only host_linux.go connects those files to the rest of this package.
var hostCommands = []struct{ parent, name string }{
	{"", "server"}, {"", "gateway"}, {"", "doctor"}, {"", "mount"}, {"", "umount"},
	{"", "fsck"}, {"", "recover"}, {"", "checkpoint"}, {"cluster", "init"}, {"disk", "undelete"},
}

// addHostPlaceholders adds a command for each of hostCommands that fails with the reason, whatever its arguments are.
func addHostPlaceholders(root *cobra.Command) {
	for _, h := range hostCommands {
		parent := root
		if h.parent != "" {
			parent = subcommand(root, h.parent)
		}
		parent.AddCommand(&cobra.Command{
			Use:                h.name,
			Short:              "(needs Linux)",
			DisableFlagParsing: true,
			RunE:               func(c *cobra.Command, _ []string) error { return needsLinux(c.CommandPath()) },
		})
	}
}

func needsLinux(command string) error {
	return fault.Errorf(fault.Unsupported, "%s needs Linux, and this tarn was built for %s", command, runtime.GOOS).
		WithHint("run it on a Linux machine; from here, connect to a cluster: tarn status --addr HOST:PORT --cert FILE")
}
