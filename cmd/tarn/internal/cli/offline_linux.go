package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/tiering"
)

func fsckCommand(out *output) *cobra.Command {
	var dir string
	var disks []string
	c := &cobra.Command{
		Use:   "fsck --dir DIR",
		Short: "Check a stopped node's catalog and disks for corruption",
		Long: `Check a stopped node for corruption. The command verifies the catalog and every byte on
the disks, and compares the files with the node's newest catalog. Nothing is modified.

The exit status is 0 if no problem is found, and 1 otherwise.`,
		Example: "  tarn fsck --dir ./lake\n  tarn fsck --dir ./lake --disk /mnt/old --output json",
		Args:    args(cobra.NoArgs),
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` data directory of the node")
	c.Flags().StringArrayVar(&disks, "disk", nil, "`PATH` additional disk to check; may be repeated")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		var more []nodedir.DiskConfig
		for _, d := range disks {
			more = append(more, nodedir.DiskConfig{Path: d})
		}
		master, err := out.masterKey(c)
		if err != nil {
			return err
		}
		found, err := offline.Fsck(c.Context(), master, dir, more)
		if err != nil {
			return err
		}
		err = out.printMessage(found, func() error { return printCheckup(out.stdout, found) })
		if err != nil || len(found.Problems) == 0 {
			return err
		}
		return fault.Errorf(fault.Internal, "%s", fault.Count(len(found.Problems), "problem")).
			WithHint("each problem is listed with its fix")
	}
	return out.reportFlag(masterKeyFlag(c))
}

func printCheckup(w io.Writer, c offline.FsckReport) error {
	fmt.Fprintf(w, "node %s of cluster %s\n", c.Node, c.Cluster)
	printCatalog(w, c.Catalog)
	for _, d := range c.Disks {
		fmt.Fprintf(w, "disk %s in %s: %s in use and intact, %s; %d no longer needed, %d in the trash, %d unknown\n",
			d.Disk, d.Path, fault.Count(d.Shards, "file"), bytesize.Format(d.Bytes), d.Garbage, d.Trash, d.Unknown)
	}
	for _, p := range c.Problems {
		fmt.Fprintf(w, "%s: %s: %s\n  next: %s\n", p.Kind, p.Where, p.What, p.Next)
	}
	if len(c.Problems) == 0 {
		fmt.Fprintln(w, "no problems found")
	}
	return nil
}

func printCatalog(w io.Writer, c offline.CatalogReport) {
	whole := "intact"
	if !c.Intact {
		whole = "DAMAGED"
	} else if c.Diverged != 0 {
		whole = "DIVERGED"
	}
	if c.Unapplied != 0 {
		fmt.Fprintf(w, "catalog: %s; entry %d CANNOT BE APPLIED; last entry %d of term %d\n",
			whole, c.Unapplied, c.Last, c.LastTerm)
		return
	}
	fmt.Fprintf(w, "catalog: %s; last entry %d of term %d, written %s; %s with %s and %s\n",
		whole, c.Last, c.LastTerm, timeOrNever(c), fault.Count(c.Tables, "table"), fault.Count(c.Segments, "segment"),
		fault.Count(c.Rows, "row"))
	fmt.Fprintf(w, "  voters, according to this node: %v\n", c.Voters)
	if c.Omitted > 0 {
		fmt.Fprintf(w, "  the log entries %d to %d are discarded\n", c.Last+1, c.Last+c.Omitted)
	}
}

func timeOrNever(c offline.CatalogReport) string {
	if c.Time.IsZero() {
		return "at an unknown time"
	}
	return c.Time.UTC().Format("2006-01-02 15:04:05.000 UTC")
}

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

func clusterInit(term *terminal) *cobra.Command {
	c := &cobra.Command{
		Use:   "init --dir DIR",
		Short: "Turn a single node into a cluster that other nodes can join",
		Long: `Turn a single node into a cluster that other nodes can join. The node must be
stopped, and keeps all its tables. If DIR is empty or missing, a new node is created.

Afterwards the node requires TLS. The command writes an admin key and certificate to
DIR/admin.pem. Keep this file secret, and pass it to commands with --cert or
TARN_CERT.`,
		Example: `  tarn cluster init --dir ./lake
  tarn server --dir ./lake --listen 0.0.0.0:7460
  tarn cluster token create --cert ./lake/admin.pem`,
		Args: args(cobra.NoArgs),
	}
	dir := c.Flags().String("dir", "", "`DIR` data directory of the node, created if missing")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *dir == "" {
			return fault.Errorf(fault.InvalidArgument, "--dir is missing").WithHint("tarn cluster init --dir DIR")
		}
		log, err := term.logger("warn")
		if err != nil {
			return err
		}
		master, err := term.masterKey(c)
		if err != nil {
			return err
		}
		privateFiles()
		f, err := offline.InitCluster(c.Context(), master, *dir, log)
		if err != nil {
			return err
		}
		fmt.Fprintf(term.stdout, "cluster %s\nfirst node %s\nadmin certificate %s\nnext: %s --listen HOST:PORT\n",
			f.Cluster, f.Node, f.Admin, nodedir.CommandLine("tarn server", master, *dir))
		if master != nil {
			fmt.Fprintf(term.stdout, "the lake is encrypted, but %s is not: move it off this machine\n", f.Admin)
		}
		return nil
	}
	return masterKeyFlag(c)
}

func diskUndelete(out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "undelete PATH [FILE…]",
		Short: "List or restore the deleted files in a disk's trash",
		Long: `List the files in the trash of a local disk, oldest first, or restore the given files.
"tarn server --trash-for" sets how long deleted files stay in the trash. If a file was
deleted several times, its newest copy is restored; INDEX/FILE selects an older copy.

The node may be running. Afterwards run "tarn stripe retry", so that repair finds the
restored shards. Unreferenced files are deleted again when the node restarts.`,
		Example: "  tarn disk undelete /mnt/a\n  tarn disk undelete /mnt/a 0000000a-0000002f.seg\n" +
			"  tarn disk undelete /mnt/a 4711/0000000a-0000002f.seg",
		Args: args(cobra.MinimumNArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				return listTrash(out, args[0])
			}
			back, err := offline.Undelete(args[0], args[1:])
			if back > 0 {
				fmt.Fprintf(out.stderr, "%s restored\n", fault.Count(back, "file"))
			}
			return err
		},
	}
	return out.formatFlag(c)
}

func listTrash(out *output, dir string) error {
	trash, err := offline.Trashed(dir)
	if err != nil {
		return err
	}
	type row = tiering.Deleted
	return out.printList(
		texts("file", trash, func(r row) string { return r.Name }),
		sizes("bytes", trash, func(r row) int64 { return r.Size }),
		numbers("index", trash, func(r row) int64 { return int64(r.Index) }),
	)
}
