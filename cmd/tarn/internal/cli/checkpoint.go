package cli

import (
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/daemon/storage/offline"
)

func checkpointCommand(term *terminal) *cobra.Command {
	c := &cobra.Command{Use: "checkpoint", Short: "Export catalog checkpoints for disaster recovery"}
	c.AddCommand(checkpointExport(term))
	return group(c)
}

func checkpointExport(term *terminal) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "export --dir DIR FILE",
		Short: "Export the newest catalog checkpoint to a file",
		Long: `Export the newest catalog checkpoint from a node's disks to a new file. The node may
be running. If the catalog has changed, a node writes a checkpoint to its disks
every 10 seconds; for a large catalog less often.

The file contains the cluster's private keys: keep it secret.`,
		Example: "  tarn checkpoint export --dir ./lake lake.checkpoint",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			master, err := term.masterKey(c)
			if err != nil {
				return err
			}
			index, err := offline.ExportCheckpoint(c.Context(), master, dir, args[0])
			if err != nil {
				return err
			}
			return term.printLine("exported the catalog as of log entry %d to %s", index, args[0])
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` data directory of the node")
	_ = c.MarkFlagDirname("dir")
	return masterKeyFlag(c)
}
