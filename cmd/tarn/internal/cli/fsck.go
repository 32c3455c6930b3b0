package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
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
			d.Disk, d.Path, fault.Count(d.Shards, "file"), health.Bytes(d.Bytes), d.Garbage, d.Trash, d.Unknown)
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
