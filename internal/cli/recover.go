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
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

func recoverCommand(term *terminal) *cobra.Command {
	var dir, checkpoint string
	var disks []string
	var rejoin, force, fromDisks, sure bool
	c := &cobra.Command{
		Use:   "recover --dir DIR",
		Short: "Recover a cluster after losing its quorum or its catalog",
		Long: `Recover a cluster that has permanently lost the majority of its voters (its quorum).
If the voters can still be started, start them instead: then no data is lost.

  1. Run this command on each remaining node, and press Enter at the prompt.
     Each node prints the state of its catalog, and nothing is changed.
  2. Choose the node with the highest last term, then the highest last entry.
     Run the command there again, and confirm by typing the cluster id. That
     node becomes the only voter.
  3. Run "tarn recover --rejoin" on every other node. These nodes keep the data
     on their disks, and copy the catalog of the recovered cluster.

Rows that were stored only on the lost nodes are lost.

--from-disks rebuilds the catalog from the newest checkpoint on any disk, plus the
segments that the checkpoint does not list. Dropped or unacknowledged rows may
reappear; the command shows a preview before you confirm. --from-checkpoint restores
the catalog from a checkpoint file alone.`,
		Example: "  tarn recover --dir ./lake\n  tarn recover --rejoin --dir ./lake\n  tarn recover --from-disks --dir ./lake --disk /mnt/a --disk /mnt/b\n  tarn recover --from-checkpoint lake.checkpoint --dir ./lake",
		Args:    args(cobra.NoArgs),
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` data directory of the node")
	c.Flags().BoolVar(&rejoin, "rejoin", false, "discard this node's catalog and rejoin the recovered cluster")
	c.Flags().BoolVar(&force, "force", false, "with --rejoin: proceed even if this node's catalog lists no other voter")
	c.Flags().StringVar(&checkpoint, "from-checkpoint", "", "`FILE` restore the catalog from this checkpoint file")
	c.Flags().BoolVar(&fromDisks, "from-disks", false, "rebuild the catalog from the disks")
	c.Flags().StringArrayVar(&disks, "disk", nil, "`PATH[,tier=TIER]` additional disk for --from-disks; may be repeated")
	c.Flags().BoolVar(&sure, "yes", false, "do not ask for confirmation")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if rejoin && (fromDisks || checkpoint != "") || fromDisks && checkpoint != "" {
			return fault.Errorf(fault.InvalidArgument, "--rejoin, --from-checkpoint and --from-disks cannot be combined")
		}
		if force && !rejoin {
			return fault.Errorf(fault.InvalidArgument, "--force requires --rejoin")
		}
		privateFiles()
		confirm := confirmCluster(term, sure)
		if rejoin {
			before, err := offline.Rejoin(dir, force, confirm)
			if err != nil {
				return err
			}
			return term.printLine("this node joins the recovered cluster at its next start; its old catalog is in %s\nnext: tarn server --dir %s", before, dir)
		}
		done, err := recovered(c.Context(), dir, checkpoint, fromDisks, disks, confirm)
		if err != nil {
			return err
		}
		if err := term.printLine("recovery %d is complete", done.Number); err != nil {
			return err
		}
		if done.OldCatalog != "" {
			if err := term.printLine("the old catalog is in %s", done.OldCatalog); err != nil {
				return err
			}
		}
		if done.NoTrust {
			return term.printLine("next: tarn cluster init --dir %s, because the cluster's CA key is lost; other nodes must join again with empty directories", dir)
		}
		return term.printLine("next: tarn server --dir %s, then on each node that comes back: tarn recover --rejoin --dir DIR", dir)
	}
	return c
}

// recovered recovers a node's catalog from the source that the flags select: its disks, a checkpoint file, or its own replica.
func recovered(ctx context.Context, dir, checkpoint string, fromDisks bool, disks []string, confirm func(offline.RecoveryPlan) (string, error)) (offline.RecoveryResult, error) {
	switch {
	case fromDisks:
		more, err := parseDisks(disks)
		if err != nil {
			return offline.RecoveryResult{}, err
		}
		return offline.RecoverFromDisks(ctx, dir, more, confirm)
	case len(disks) > 0:
		return offline.RecoveryResult{}, fault.Errorf(fault.InvalidArgument, "--disk requires --from-disks")
	case checkpoint != "":
		if info, err := os.Stat(checkpoint); err == nil && !info.Mode().IsRegular() { // a named pipe would wait for ever
			return offline.RecoveryResult{}, fault.Errorf(fault.BadInput, "%s is not a regular file: its mode is %s", checkpoint, info.Mode())
		}
		return offline.RecoverFromCheckpoint(dir, checkpoint, confirm)
	}
	return offline.Recover(dir, confirm)
}

// printRebuilt previews a catalog rebuilt from disks: its sources, recovered tables and skipped segments.
func printRebuilt(w io.Writer, r *offline.RebuildReport) {
	if r.Replica > 0 {
		fmt.Fprintf(w, "  from the node's own catalog up to entry %d, written %s, and segments on %s\n", r.Replica, r.Kept.Format(time.RFC3339), fault.Count(r.Disks, "disk"))
	} else if r.Checkpoint > 0 {
		fmt.Fprintf(w, "  from a checkpoint of entry %d, written %s, and segments on %s\n", r.Checkpoint, r.Kept.Format(time.RFC3339), fault.Count(r.Disks, "disk"))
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
	for _, d := range r.Dropped {
		fmt.Fprintf(w, "  table %s: constraints are dropped, because recovered rows may violate them; to validate and add them again:\n    %s\n",
			d.Table, sql.FormatAddConstraints(d.Table, d.NotNull, d.Checks, d.PrimaryKey))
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
		fmt.Fprintln(w, "  the cluster's CA key is lost: all nodes and clients need new certificates")
	}
}

// confirmCluster returns a callback that prints the recovery plan and prompts for the cluster id.
func confirmCluster(term *terminal, sure bool) func(offline.RecoveryPlan) (string, error) {
	return func(s offline.RecoveryPlan) (string, error) {
		fmt.Fprintf(term.stdout, "node %s of cluster %s\n", s.Node, s.Cluster)
		printCatalog(term.stdout, s.Catalog)
		if s.Rebuilt != nil {
			printRebuilt(term.stdout, s.Rebuilt)
		}
		if s.SoleVoter {
			fmt.Fprintln(term.stdout, "  this node is the only voter, so it can start without recovery")
		}
		if len(s.Others) > 0 {
			fmt.Fprintf(term.stdout, "  other nodes, which must rejoin: %s\n", strings.Join(s.Others, ", "))
		}
		if sure {
			return s.Cluster, nil
		}
		fmt.Fprint(term.stdout, "type the cluster id to proceed, or press Enter to cancel: ")
		line, err := bufio.NewReader(term.stdin).ReadString('\n')
		if typed := strings.TrimSpace(line); typed != "" {
			return typed, nil
		}
		if err != nil {
			fmt.Fprintln(term.stdout)
		}
		return "", fault.Errorf(fault.Canceled, "nothing was changed")
	}
}
