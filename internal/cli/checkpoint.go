package cli

import (
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/daemon/storage/offline"
)

func checkpointCommand(term *terminal) *cobra.Command {
	c := &cobra.Command{Use: "checkpoint", Short: "Export copies of the catalog, for recovery"}
	c.AddCommand(checkpointExport(term))
	return group(c)
}

func checkpointExport(term *terminal) *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use:   "export --dir DIR FILE",
		Short: "Copy the newest checkpoint of the catalog into a file",
		Long: `Copy the newest checkpoint of the catalog from the disks of a node into a new
file. The node may run. It writes a checkpoint every five minutes if anything has
changed, to up to three of its disks.

The file contains the keys of the cluster: keep it secret.`,
		Example: "  tarn checkpoint export --dir ./lake lake.checkpoint",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, args []string) error {
			index, err := offline.ExportCheckpoint(dir, args[0])
			if err != nil {
				return err
			}
			return term.printLine("the catalog as of entry %d is in %s", index, args[0])
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` directory of the node")
	_ = c.MarkFlagDirname("dir")
	return c
}
