package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/tiering"
)

func (a *app) recoverCommand() *cobra.Command {
	var dir, checkpoint string
	var disks []string
	var rejoin, force, fromDisks, sure bool
	c := &cobra.Command{
		Use:   "recover --dir DIR",
		Short: "Recover a cluster that has lost most of its voters or its catalog",
		Long: `Recover a cluster that has lost the majority of its voters for good. If they can
still be started, start them instead: that loses nothing.

  1. Run this command on each remaining node, and press Enter. Nothing is
     changed; each node prints what it has.
  2. Choose the node with the highest last term; among equals, the one with the
     highest last entry. Run the command there again, and confirm by typing the
     id of the cluster. The node becomes the only voter.
  3. Run "tarn recover --rejoin" on every other node. It keeps the data on its
     disks, and takes the catalog of the recovered cluster.

Rows that only lost nodes had are lost.

With --from-disks, the catalog is rebuilt from the newest copy on any disk and from
the segments that the copy does not list. Rows that were dropped, or never
acknowledged, may come back; you see what is restored before you confirm. With
--from-checkpoint, the catalog is restored from that file alone.`,
		Example: "  tarn recover --dir ./lake\n  tarn recover --rejoin --dir ./lake\n  tarn recover --from-disks --dir ./lake --disk /mnt/a --disk /mnt/b\n  tarn recover --from-checkpoint lake.checkpoint --dir ./lake",
		Args:    args(cobra.NoArgs),
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` directory of the node")
	c.Flags().BoolVar(&rejoin, "rejoin", false, "replace the catalog of this node by that of the recovered cluster")
	c.Flags().BoolVar(&force, "force", false, "with --rejoin: proceed even if this node is the only voter that it knows")
	c.Flags().StringVar(&checkpoint, "from-checkpoint", "", "`FILE` checkpoint to restore")
	c.Flags().BoolVar(&fromDisks, "from-disks", false, "rebuild the catalog from the disks")
	c.Flags().StringArrayVar(&disks, "disk", nil, "`PATH[,tier=TIER]` further disk for --from-disks; may be repeated")
	c.Flags().BoolVar(&sure, "yes", false, "do not ask for confirmation")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if rejoin && (fromDisks || checkpoint != "") || fromDisks && checkpoint != "" {
			return fault.Errorf(fault.InvalidArgument, "--rejoin, --from-checkpoint and --from-disks exclude each other")
		}
		if force && !rejoin {
			return fault.Errorf(fault.InvalidArgument, "--force is for --rejoin")
		}
		privateFiles()
		confirm := a.confirmCluster(sure)
		if rejoin {
			before, err := offline.Rejoin(dir, force, confirm)
			if err != nil {
				return err
			}
			return a.printLine("this node joins the recovered cluster at its next start; its old catalog is in %s\nnext: tarn server --dir %s", before, dir)
		}
		done, err := recovered(c.Context(), dir, checkpoint, fromDisks, disks, confirm)
		if err != nil {
			return err
		}
		if err := a.printLine("recovery %d is complete", done.Number); err != nil {
			return err
		}
		if done.OldCatalog != "" {
			if err := a.printLine("the old catalog is in %s", done.OldCatalog); err != nil {
				return err
			}
		}
		if done.NoTrust {
			return a.printLine("next: tarn cluster init --dir %s, because the authority of the cluster is lost; other nodes join again, with empty directories", dir)
		}
		return a.printLine("next: tarn server --dir %s, then on each node that comes back: tarn recover --rejoin --dir DIR", dir)
	}
	return c
}

// recovered makes the catalog of what the flags say.
func recovered(ctx context.Context, dir, checkpoint string, fromDisks bool, disks []string, confirm func(offline.RecoveryPlan) (string, error)) (offline.RecoveryResult, error) {
	switch {
	case fromDisks:
		more, err := parseDisks(disks)
		if err != nil {
			return offline.RecoveryResult{}, err
		}
		return offline.RecoverFromDisks(ctx, dir, more, confirm)
	case len(disks) > 0:
		return offline.RecoveryResult{}, fault.Errorf(fault.InvalidArgument, "--disk is for --from-disks")
	case checkpoint != "":
		if info, err := os.Stat(checkpoint); err == nil && !info.Mode().IsRegular() { // a named pipe would wait for ever
			return offline.RecoveryResult{}, fault.Errorf(fault.BadInput, "%s is not a regular file: its mode is %s", checkpoint, info.Mode())
		}
		return offline.RecoverFromCheckpoint(dir, checkpoint, confirm)
	}
	return offline.Recover(dir, confirm)
}

// printRebuilt says what a catalog that is made of disks will have, and what not.
func printRebuilt(w io.Writer, r *offline.RebuildReport) {
	if r.Replica > 0 {
		fmt.Fprintf(w, "  from the node's own catalog up to entry %d, of %s, and segments on %s\n", r.Replica, r.Kept.Format(time.RFC3339), fault.Count(r.Disks, "disk"))
	} else if r.Checkpoint > 0 {
		fmt.Fprintf(w, "  from a checkpoint of entry %d, of %s, and segments on %s\n", r.Checkpoint, r.Kept.Format(time.RFC3339), fault.Count(r.Disks, "disk"))
	} else {
		fmt.Fprintf(w, "  from segments on %s alone, because no checkpoint was found; table options, old versions and idempotency keys are incomplete\n", fault.Count(r.Disks, "disk"))
	}
	for _, t := range r.Tables {
		known := "missing in the catalog"
		if t.New {
			known = "a table missing in the catalog"
		}
		fmt.Fprintf(w, "  table %s: %s with %s, %s\n", t.Name, fault.Count(t.Segments, "segment"), fault.Count(t.Rows, "row"), known)
	}
	if r.Superseded > 0 {
		fmt.Fprintf(w, "  skipped, because their rows are in other segments: %s\n", fault.Count(r.Superseded, "segment"))
	}
	if r.Deleted > 0 {
		fmt.Fprintf(w, "  skipped, because they were deleted: %s\n", fault.Count(r.Deleted, "segment"))
	}
	for _, p := range r.Problems {
		fmt.Fprintf(w, "  %s: %s: %s\n", p.Kind, p.Where, p.What)
	}
	if r.NoTrust {
		fmt.Fprintln(w, "  the authority of the cluster is lost: all nodes and clients need new certificates")
	}
}

// confirmCluster shows what there is and has the operator type the cluster's id.
func (a *app) confirmCluster(sure bool) func(offline.RecoveryPlan) (string, error) {
	return func(s offline.RecoveryPlan) (string, error) {
		fmt.Fprintf(a.out, "node %s of cluster %s\n", s.Node, s.Cluster)
		printCatalog(a.out, s.Catalog)
		if s.Rebuilt != nil {
			printRebuilt(a.out, s.Rebuilt)
		}
		if s.SoleVoter {
			fmt.Fprintln(a.out, "  this node is the only voter, so it starts without a recovery")
		}
		if len(s.Others) > 0 {
			fmt.Fprintf(a.out, "  other nodes, which must rejoin: %s\n", strings.Join(s.Others, ", "))
		}
		if sure {
			return s.Cluster, nil
		}
		fmt.Fprint(a.out, "type the id of the cluster to proceed, or nothing to cancel: ")
		line, err := bufio.NewReader(a.in).ReadString('\n')
		if typed := strings.TrimSpace(line); typed != "" {
			return typed, nil
		}
		if err != nil {
			fmt.Fprintln(a.out)
		}
		return "", fault.Errorf(fault.Canceled, "nothing was changed")
	}
}

func (a *app) diskUndelete() *cobra.Command {
	c := &cobra.Command{
		Use:   "undelete PATH [FILE…]",
		Short: "List deleted files of a disk, or restore some",
		Long: `List the deleted files of a disk on this machine, the newest last, or restore the
given ones. Files stay in the trash for the time of "tarn server --trash-for".
If a file was deleted several times, the newest is restored, unless INDEX/FILE
names another.

The node may run. Afterwards run "tarn stripe retry", so that it finds restored
shards. Files that nothing needs are deleted again when the node restarts.`,
		Example: "  tarn disk undelete /mnt/a\n  tarn disk undelete /mnt/a 0000000a-0000002f.seg\n  tarn disk undelete /mnt/a 4711/0000000a-0000002f.seg",
		Args:    args(cobra.MinimumNArgs(1)),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				return a.listTrash(args[0])
			}
			back, err := offline.Undelete(args[0], args[1:])
			if back > 0 {
				fmt.Fprintf(a.err, "%s restored\n", fault.Count(back, "file"))
			}
			return err
		},
	}
	return a.outputFlag(c)
}

func (a *app) listTrash(dir string) error {
	trash, err := offline.Trashed(dir)
	if err != nil {
		return err
	}
	type row = tiering.Deleted
	return a.printList(
		texts("file", trash, func(r row) string { return r.Name }),
		numbers("bytes", trash, func(r row) int64 { return r.Size }),
		numbers("index", trash, func(r row) int64 { return int64(r.Index) }),
	)
}

func (a *app) checkpointCommand() *cobra.Command {
	c := &cobra.Command{Use: "checkpoint", Short: "Export copies of the catalog, for recovery"}
	c.AddCommand(a.checkpointExport())
	return group(c)
}

func (a *app) checkpointExport() *cobra.Command {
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
			return a.printLine("the catalog as of entry %d is in %s", index, args[0])
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` directory of the node")
	_ = c.MarkFlagDirname("dir")
	return c
}

func (a *app) fsckCommand() *cobra.Command {
	var dir string
	var disks []string
	c := &cobra.Command{
		Use:   "fsck --dir DIR",
		Short: "Check all files of a stopped node",
		Long: `Check all files of a stopped node: its catalog, and every byte on its disks. The
result is compared with the newest catalog that the node has. Nothing is changed.

The exit status is 0 if nothing is wrong, and 1 otherwise.`,
		Example: "  tarn fsck --dir ./lake\n  tarn fsck --dir ./lake --disk /mnt/old --output json",
		Args:    args(cobra.NoArgs),
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` directory of the node")
	c.Flags().StringArrayVar(&disks, "disk", nil, "`PATH` further disk to check; may be repeated")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		var more []nodedir.DiskConfig
		for _, d := range disks {
			more = append(more, nodedir.DiskConfig{Path: d})
		}
		found, err := offline.Fsck(c.Context(), dir, more)
		if err != nil {
			return err
		}
		if err := a.printMessage(found, func() error { return printCheckup(a.out, found) }); err != nil || len(found.Problems) == 0 {
			return err
		}
		return fault.Errorf(fault.Internal, "%s", fault.Count(len(found.Problems), "problem")).WithHint("the next step is listed with each problem")
	}
	return a.reportFlag(c)
}

func printCheckup(w io.Writer, c offline.FsckReport) error {
	fmt.Fprintf(w, "node %s of cluster %s\n", c.Node, c.Cluster)
	printCatalog(w, c.Catalog)
	for _, d := range c.Disks {
		fmt.Fprintf(w, "disk %s in %s: %s in use and intact, %s; %d no longer needed, %d in the trash, %d unknown\n",
			d.Disk, d.Path, fault.Count(d.Shards, "file"), byteText(d.Bytes), d.Garbage, d.Trash, d.Unknown)
	}
	for _, p := range c.Problems {
		fmt.Fprintf(w, "%s: %s: %s\n  next: %s\n", p.Kind, p.Where, p.What, p.Next)
	}
	if len(c.Problems) == 0 {
		fmt.Fprintln(w, "nothing is wrong")
	}
	return nil
}

func printCatalog(w io.Writer, c offline.CatalogReport) {
	whole := "intact"
	if !c.Intact {
		whole = "DAMAGED"
	}
	fmt.Fprintf(w, "catalog: %s; last entry %d of term %d, of %s; %s with %s and %s\n",
		whole, c.Last, c.LastTerm, timeOrNever(c), fault.Count(c.Tables, "table"), fault.Count(c.Segments, "segment"), fault.Count(c.Rows, "row"))
	fmt.Fprintf(w, "  voters, according to this node: %v\n", c.Voters)
}

func timeOrNever(c offline.CatalogReport) string {
	if c.Time.IsZero() {
		return "no time"
	}
	return c.Time.UTC().Format("2006-01-02 15:04:05.000 UTC")
}
