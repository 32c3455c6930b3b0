package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func backupProgress(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "progress",
		Short:   "List the restores that are running or were interrupted",
		Example: "  tarn backup progress",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionRestores, wire.None{})
			if err != nil {
				return err
			}
			s := list.Restores
			return out.printList(
				texts("table", s, func(r wire.RestoreProgress) string { return cmp.Or(r.Table, "(all)") }),
				texts("backup", s, func(r wire.RestoreProgress) string { return r.Backup }),
				sizes("copied", s, func(r wire.RestoreProgress) int64 { return r.CopiedBytes }),
				sizes("total", s, func(r wire.RestoreProgress) int64 { return r.Bytes }),
				texts("updated", s, func(r wire.RestoreProgress) string { return r.Updated.Format(time.RFC3339) }),
				texts("command", s, func(r wire.RestoreProgress) string { return r.Command }),
			)
		}),
	})
}

func backupAbandon(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "abandon [TABLE]",
		Short: "Stop an unfinished restore, and delete the files that it has copied",
		Long: `Stop an unfinished restore, and delete the files that it has copied. No visible
table changes. TABLE selects the restore of a single table, as "tarn backup progress"
lists it.`,
		Example: "  tarn backup abandon\n  tarn backup abandon orders_before",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			req := wire.AbandonRestore{Table: strings.Join(args, "")}
			if _, err := rpc.Call(ctx, n, wire.ActionAbandonRestore, req); err != nil {
				return err
			}
			fmt.Fprintln(term.stdout, "the restore was abandoned")
			return nil
		}),
	}
}
