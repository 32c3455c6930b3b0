package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

func nodeCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "node", Short: "List, drain, replace and evict nodes"})
	c.AddCommand(nodeList(conn, out), nodeReplace(conn), nodeEvict(conn),
		nameCommand(conn, "drain NODE", "Move all data of a node to other nodes", "  tarn node drain n3",
			func(ctx context.Context, n *client.Client, node string) error {
				return client.Do(ctx, n, wire.ActionDrainNode, wire.NodeName{Node: node})
			}),
		nameCommand(conn, "remove NODE", "Remove a node that holds no data from the cluster", "  tarn node remove n3",
			func(ctx context.Context, n *client.Client, node string) error {
				return client.Do(ctx, n, wire.ActionRemoveNode, wire.NodeName{Node: node})
			}))
	return group(c)
}

func nodeEvict(conn *connection) *cobra.Command {
	c := nameCommand(conn, "evict NODE", "Give up a node that will not come back", "  tarn node evict n3",
		func(ctx context.Context, n *client.Client, node string) error {
			return client.Do(ctx, n, wire.ActionEvictNode, wire.NodeName{Node: node})
		})
	c.Long = `Give up a node that will not come back. Its shards are rebuilt on other nodes.
The command fails if rows would be lost, unless --force is given.

All other nodes refuse its certificate from now on. To use the machine again, start
it in an empty directory with a new join token. If it may be in other hands, replace
the keys of the cluster: tarn cluster rotate-authority

Use "tarn node drain" for a node that still runs.`
	return forceFlag(conn, c, rowsLost,
		func(ctx context.Context, n *client.Client, node string) error {
			return client.Do(ctx, n, wire.ActionEvictNode, wire.NodeName{Node: node, Force: true})
		})
}

func nodeReplace(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Move all data of a node to a new node",
		Long: `Move all data of a node to a new node, which has joined the cluster already. Data
is copied from OLD if it can be read, and else rebuilt from other nodes.

"tarn status" shows the progress. Then remove the old node: tarn node remove OLD

If both nodes have the same name, evict OLD first and give its id.`,
		Example: "  tarn node replace n3 n7",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *client.Client, args []string) error {
			return client.Do(ctx, n, wire.ActionReplaceNode, wire.ReplaceNode{Node: args[0], By: args[1]})
		}),
	}
}

func nodeList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the nodes and their state",
		Example: "  tarn node list\n  tarn node list --output json",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			list, err := client.Call(ctx, n, wire.ActionNodes, wire.None{})
			if err != nil {
				return err
			}
			s := list.Nodes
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
			)
		}),
	})
}
