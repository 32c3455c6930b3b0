package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/crypt"
)

func recoverCommand(term *terminal) *cobra.Command {
	var dir, checkpoint string
	var disks []string
	var beforeEntry uint64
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

--rejoin alone cures a node with a damaged Raft log or snapshot, or with a catalog that has
diverged, if the others have a leader. A recovery refuses to build on a diverged catalog,
unless you add --force.

--before-entry returns to the state before a log entry that stops every node. The
node's last message and "tarn fsck" name that entry.

--from-disks returns to the newest catalog checkpoint on any disk, and replays the only
voter's journal if a disk has it. --from-checkpoint returns to an exported checkpoint.
Before you confirm, each form lists the later changes that it found on the disks, by
table. "tarn recover rows" loads their rows afterwards.`,
		Example: "  tarn recover --dir ./lake\n  tarn recover --rejoin --dir ./lake\n  tarn recover --from-disks " +
			"--dir ./lake --disk /mnt/a --disk /mnt/b\n  tarn recover --from-checkpoint lake.checkpoint --dir ./lake",
		Args: args(cobra.NoArgs),
	}
	c.Flags().StringVar(&dir, "dir", "", "`DIR` data directory of the node")
	c.Flags().BoolVar(&rejoin, "rejoin", false, "discard this node's catalog and rejoin the recovered cluster")
	c.Flags().BoolVar(&force, "force", false,
		"recover a diverged catalog; with --rejoin: proceed even if the catalog lists no other voter")
	c.Flags().StringVar(&checkpoint, "from-checkpoint", "", "`FILE` restore the catalog from this checkpoint file")
	c.Flags().BoolVar(&fromDisks, "from-disks", false, "restore the catalog from the newest checkpoint on the disks")
	c.Flags().StringArrayVar(&disks, "disk", nil,
		"`PATH[,tier=TIER]` additional disk for --from-disks; may be repeated")
	c.Flags().Uint64Var(&beforeEntry, "before-entry", 0, "`INDEX` discard this log entry and all later entries")
	c.Flags().BoolVar(&sure, "yes", false, "do not ask for confirmation")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		fromFile := checkpoint != ""
		usesCheckpoint := fromDisks || fromFile
		discardsLog := rejoin || usesCheckpoint
		hasSeveralSources := (rejoin && usesCheckpoint) || (fromDisks && fromFile)
		if hasSeveralSources {
			return fault.Errorf(fault.InvalidArgument,
				"--rejoin, --from-checkpoint and --from-disks cannot be combined")
		}
		if beforeEntry != 0 && discardsLog {
			return fault.Errorf(fault.InvalidArgument,
				"--before-entry cannot be combined with --rejoin, --from-checkpoint or --from-disks")
		}
		if force && fromFile {
			return fault.Errorf(fault.InvalidArgument, "--force cannot be combined with --from-checkpoint")
		}
		master, err := term.masterKey(c)
		if err != nil {
			return err
		}
		privateFiles()
		confirm := confirmCluster(term, sure, force)
		if rejoin {
			before, err := offline.Rejoin(c.Context(), master, dir, force, confirm)
			if err != nil {
				return err
			}
			return term.printLine(
				"this node joins the cluster at its next start; its old catalog is in %s\nnext: %s",
				before, nodedir.CommandLine("tarn server", master, dir))
		}
		done, err := recovered(c.Context(), master, dir, checkpoint, beforeEntry, fromDisks, disks, confirm)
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
		if done.LaterRows {
			err := term.printLine("when the node runs, list and load the later rows: tarn recover rows")
			if err != nil {
				return err
			}
		}
		if done.NoTrust {
			return term.printLine("next: %s, because the cluster's CA key is lost; "+
				"other nodes must join again with empty directories",
				nodedir.CommandLine("tarn cluster init", master, dir))
		}
		return term.printLine("next: %s, then on each node that comes back: tarn recover --rejoin --dir DIR",
			nodedir.CommandLine("tarn server", master, dir))
	}
	return masterKeyFlag(c)
}

// recovered recovers a node's catalog from the source that the flags select: its disks, a checkpoint file, or its own
// replica.
func recovered(
	ctx context.Context,
	master crypt.Master,
	dir, checkpoint string,
	beforeEntry uint64,
	fromDisks bool,
	disks []string,
	confirm func(offline.RecoveryPlan) (string, error),
) (offline.RecoveryResult, error) {
	switch {
	case fromDisks:
		more, err := parseDisks(disks)
		if err != nil {
			return offline.RecoveryResult{}, err
		}
		return offline.RecoverFromDisks(ctx, master, dir, more, confirm)
	case len(disks) > 0:
		return offline.RecoveryResult{}, fault.Errorf(fault.InvalidArgument, "--disk requires --from-disks")
	case checkpoint != "":
		if info, err := os.Stat(checkpoint); err == nil && !info.Mode().IsRegular() {
			// a named pipe would wait for ever
			return offline.RecoveryResult{}, fault.Errorf(fault.BadInput, "%s is not a regular file: its mode is %s",
				checkpoint, info.Mode())
		}
		return offline.RecoverFromCheckpoint(ctx, master, dir, checkpoint, confirm)
	}
	return offline.RecoverBefore(ctx, master, dir, beforeEntry, confirm)
}

// printRecovered describes the state to which a recovery returns.
func printRecovered(w io.Writer, p offline.RecoveryPlan) {
	c := p.Catalog
	switch {
	case !p.Checkpoint:
		printCatalog(w, c)
	case c.Last == 0:
		fmt.Fprintln(w,
			"catalog: lost, and no intact checkpoint was found; the lake will be empty until you load the later rows")
	case p.Journaled > 0:
		fmt.Fprintf(w, "catalog: replays the journal up to entry %d, written %s; %s with %s and %s\n",
			c.Last, timeOrNever(c), fault.Count(c.Tables, "table"), fault.Count(c.Segments, "segment"),
			fault.Count(c.Rows, "row"))
	default:
		fmt.Fprintf(w, "catalog: returns to the checkpoint of entry %d, written %s; %s with %s and %s\n",
			c.Last, timeOrNever(c), fault.Count(c.Tables, "table"), fault.Count(c.Segments, "segment"),
			fault.Count(c.Rows, "row"))
	}
}

// printLosses lists the omitted changes and unreadable rows of a recovery, by table.
func printLosses(w io.Writer, p offline.RecoveryPlan) {
	fmt.Fprintln(w, "  all later changes are lost; TRUNCATE, DROP, deletes of whole segments, "+
		"and token and hold changes cannot be detected on the disks")
	if len(p.Later) == 0 {
		fmt.Fprintf(w, "  no later rows were found on %s\n", fault.Count(p.Disks, "disk"))
	} else {
		fmt.Fprintf(w, "  missing from this state, and found on %s (%s):\n",
			fault.Count(p.Disks, "disk"), uncommittedWarning)
	}
	for _, t := range p.Later {
		fmt.Fprintf(w, "    %s\n", laterText(t))
	}

	for _, t := range p.Missing {
		fmt.Fprintf(w, "  table %s: %s cannot be read from these disks; "+
			"queries on these rows fail unless other disks have copies\n", t.Table, fault.Count(t.Rows, "row"))
	}
	for _, problem := range p.Problems {
		fmt.Fprintf(w, "  %s: %s: %s\n", problem.Kind, problem.Where, problem.What)
	}
	if p.NoTrust {
		fmt.Fprintln(w, "  the cluster's CA key is lost: all nodes and clients need new certificates")
	}
}

func laterText(t wire.LaterRows) string {
	text := fmt.Sprintf("table %s: %s inserted, %d updated, %d deleted",
		t.Table, fault.Count(t.Inserted, "row"), t.Updated, t.Deleted)
	if t.New {
		text = "new " + text
	}
	if t.Incomplete {
		text += "; further rows were merged with recovered rows, and cannot be loaded"
	}
	return text
}

// confirmCluster returns a callback that prints the recovery plan and prompts for the cluster id. Without force,
// it refuses a diverged catalog.
func confirmCluster(term *terminal, sure, force bool) func(offline.RecoveryPlan) (string, error) {
	return func(s offline.RecoveryPlan) (string, error) {
		fmt.Fprintf(term.stdout, "node %s of cluster %s\n", s.Node, s.Cluster)
		printRecovered(term.stdout, s)
		if s.Disks > 0 {
			printLosses(term.stdout, s)
		}
		if s.SoleVoter {
			fmt.Fprintln(term.stdout, "  this node is the only voter, so it can start without recovery")
		}
		if len(s.Others) > 0 {
			fmt.Fprintf(term.stdout, "  other nodes, which must rejoin: %s\n", strings.Join(s.Others, ", "))
		}
		if err := s.CheckNotDiverged(); err != nil && !force {
			return "", err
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
