package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func nodeCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "node", Short: "List, drain, replace and evict nodes"})
	c.AddCommand(nodeList(conn, out), nodeReplace(conn), nodeEvict(conn), nodeMaintenance(conn, out.terminal),
		nodeOKToStop(conn, out.terminal),
		nameCommand(conn, "drain NODE", "Move all data off a node", "  tarn node drain n3",
			func(ctx context.Context, n *rpc.Client, node string) error {
				return rpc.Do(ctx, n, wire.ActionDrainNode, wire.NodeName{Node: node})
			}),
		nameCommand(conn, "remove NODE", "Remove an empty node from the cluster", "  tarn node remove n3",
			func(ctx context.Context, n *rpc.Client, node string) error {
				return rpc.Do(ctx, n, wire.ActionRemoveNode, wire.NodeName{Node: node})
			}))
	return group(c)
}

func nodeEvict(conn *connection) *cobra.Command {
	c := nameCommand(conn, "evict NODE", "Mark a node as permanently failed and rebuild its data",
		"  tarn node evict n3",
		func(ctx context.Context, n *rpc.Client, node string) error {
			return rpc.Do(ctx, n, wire.ActionEvictNode, wire.NodeName{Node: node})
		})
	c.Long = `Mark a node as permanently failed, and rebuild its shards on other nodes. The command
fails if rows would be lost, unless --force is given.

The node's certificate is revoked. To reuse the machine, start it with an empty
directory and a new join token. If the machine may be compromised, rotate the
cluster's keys: tarn cluster rotate-authority

Use "tarn node drain" for a node that is still running.`
	return forceFlag(conn, c, rowsLost,
		func(ctx context.Context, n *rpc.Client, node string) error {
			return rpc.Do(ctx, n, wire.ActionEvictNode, wire.NodeName{Node: node, Force: true})
		})
}

func nodeOKToStop(conn *connection, term *terminal) *cobra.Command {
	c := nameCommand(conn, "ok-to-stop NODE", "Check whether a node may be stopped now",
		"  tarn node ok-to-stop n3",
		func(ctx context.Context, n *rpc.Client, node string) error {
			if err := rpc.Do(ctx, n, wire.ActionOKToStop, wire.NodeName{Node: node}); err != nil {
				return err
			}
			fmt.Fprintf(term.stdout, "node %s may be stopped now\n", node)
			return nil
		})
	c.Long = `Check whether the other nodes can read and write all rows without this node: they are a
majority of the voters, can call each other, and have enough disks. If so, the exit
status is 0. Otherwise the error gives the reason.

The answer reserves nothing, so stop one node at a time.`
	return c
}

func nodeMaintenance(conn *connection, term *terminal) *cobra.Command {
	length := ""
	end := false
	c := &cobra.Command{
		Use:   "maintenance NODE",
		Short: "Suspend the automatic eviction of a node and its disks",
		Long: `Suspend the automatic eviction of a node and its disks, for planned work. Otherwise a
node that stays down for 15 minutes is evicted, and its shards are rebuilt elsewhere.

Maintenance mode persists across restarts and expires automatically. The eviction
timeout of 15 minutes starts when maintenance mode ends.
While the node is down, rows have less redundancy; "tarn status" shows how much.`,
		Example: "  tarn node maintenance n3 --for 1h\n  tarn node maintenance n3 --end",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&length, "for", "", "`TIME` length of the maintenance from now, at most 7d")
	c.Flags().BoolVar(&end, "end", false, "end the maintenance now")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		if end == (length != "") {
			return fault.Errorf(fault.InvalidArgument, "maintenance needs either --for or --end").
				WithHint("tarn node maintenance %s --for 1h", args[0])
		}
		window, err := optionalSpan("for", length)
		if err != nil {
			return err
		}

		m, err := rpc.Call(ctx, n, wire.ActionMaintenance, wire.SetMaintenance{Node: args[0], For: window})
		if err == nil {
			fmt.Fprintln(term.stdout, maintenanceText(m))
		}
		return err
	})
	return c
}

func maintenanceText(m wire.Maintenance) string {
	if m.Until.IsZero() {
		return fmt.Sprintf("node %s is not in maintenance", m.Node)
	}
	return fmt.Sprintf("node %s is in maintenance until %s UTC", m.Node, m.Until.UTC().Format(time.DateTime))
}

func nodeReplace(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Replace a node, moving its data to a new node",
		Long: `Replace a node with a new node that has already joined the cluster. Data is copied from
OLD if that node is reachable, and is otherwise rebuilt from other nodes.

"tarn status" shows the progress. Then remove the old node: tarn node remove OLD

If both nodes have the same name, evict OLD first and refer to it by its id.`,
		Example: "  tarn node replace n3 n7",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			return rpc.Do(ctx, n, wire.ActionReplaceNode, wire.ReplaceNode{Node: args[0], By: args[1]})
		}),
	}
}

func nodeList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the nodes and their state",
		Example: "  tarn node list\n  tarn node list --output json",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionNodes, wire.None{})
			if err != nil {
				return err
			}
			s := list.Nodes
			slices.SortStableFunc(s, func(a, b wire.Node) int { // shorter names first, so that n9 precedes n10
				return cmp.Or(len(a.Name)-len(b.Name), cmp.Compare(a.Name, b.Name))
			})
			type row = wire.Node
			return out.printList(
				texts("name", s, func(r row) string { return r.Name }),
				texts("state", s, func(r row) string { return r.State }),
				times("since", s, func(r row) time.Time { return r.Since }),
				texts("vote", s, func(r row) string { return r.Vote }),
				texts("gossip", s, func(r row) string { return r.Gossip }),
				texts("zone", s, func(r row) string { return r.Zone }),
				numbers("disks", s, func(r row) int64 { return int64(r.Disks) }),
				texts("address", s, func(r row) string { return r.Address }),
				texts("version", s, func(r row) string { return r.Version }),
				texts("protocols", s, func(r row) string { return r.Protocols }),
				texts("id", s, func(r row) string { return r.ID }),
				texts("reason", s, func(r row) string { return r.Reason }),
				texts("held", s, func(r row) string { return r.Held }),
				times("maintenance_until", s, func(r row) time.Time { return r.MaintenanceUntil }),
			)
		}),
	})
}
