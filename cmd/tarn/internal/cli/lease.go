package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func leaseCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{
		Use:   "lease",
		Short: "Manage the leases of mounts and gateways on table versions",
	})
	c.AddCommand(leaseList(conn, out), leaseDrop(conn, out.terminal))
	return group(c)
}

func leaseList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the leases, with the size of the old files that they keep",
		Example: "  tarn lease list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionLeases, wire.None{})
			if err != nil {
				return err
			}
			return out.printList(
				texts("lease", list.Leases, func(l wire.Lease) string { return l.ID }),
				texts("user", list.Leases, func(l wire.Lease) string { return l.User }),
				sizes("bytes", list.Leases, func(l wire.Lease) int64 { return l.Bytes }),
				numbers("tables", list.Leases, func(l wire.Lease) int64 { return l.Tables }),
				numbers("versions", list.Leases, func(l wire.Lease) int64 { return l.Versions }),
				texts("client", list.Leases, func(l wire.Lease) string { return l.Client }),
				times("renewed", list.Leases, func(l wire.Lease) time.Time { return l.Renewed }),
			)
		}),
	})
}

func leaseDrop(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "drop ID",
		Short:   "Let the versions of a lease expire, which fails their readers",
		Example: "  tarn lease drop 5f0c2a9e71d4b386",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			if err := rpc.Do(ctx, n, wire.ActionEndLease, wire.EndLease{ID: args[0]}); err != nil {
				return err
			}
			fmt.Fprintf(term.stdout, "ended lease %s\n%s\n", args[0], wire.ExpireHint)
			return nil
		}),
	}
}
