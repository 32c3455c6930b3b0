package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/fault"
)

func clusterCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "cluster", Short: "Create a cluster, add nodes, and issue client certificates"})
	c.AddCommand(clusterInit(out.terminal), clusterToken(conn, out), clusterRekey(conn), clusterClock(conn, out), clusterRotate(conn, out.terminal), clusterAudit(conn, out), clusterCA(conn, out.terminal), certCommand(conn, out))
	return group(c)
}

func clusterToken(conn *connection, out *output) *cobra.Command {
	var req wire.CreateJoinToken
	var span string
	c := &cobra.Command{
		Use:     "token",
		Short:   "Create and print a token that lets a new node join",
		Example: "  tarn cluster token --uses 3 --for 1h",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) (err error) {
			req.For, err = optionalSpan("for", span)
			if err != nil {
				return err
			}
			if req.Uses < 1 {
				return fault.Errorf(fault.InvalidArgument, "--uses %d: want 1 or more", req.Uses).WithHint("tarn cluster token --uses 1")
			}
			return conn.withClient(c.Context(), func(n *client.Client) error {
				secret, err := client.Call(c.Context(), n, wire.ActionJoinToken, req)
				if err != nil {
					return err
				}
				return printSecret(out.terminal, secret)
			})
		},
	}
	c.Flags().IntVar(&req.Uses, "uses", 1, "number `N` of nodes that may join with the token")
	c.Flags().StringVar(&span, "for", "", "`TIME` lifetime of the token, such as 1h (default 1d)")
	c.AddCommand(joinTokenList(conn, out),
		nameCommand(conn, "revoke ID", "Revoke a join token; nodes that have joined with it stay", "  tarn cluster token revoke 4x7qz3",
			func(ctx context.Context, n *client.Client, id string) error {
				return client.Do(ctx, n, wire.ActionRevokeJoin, wire.Revoke{Name: id})
			}))
	return c
}

func joinTokenList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the join tokens",
		Example: "  tarn cluster token list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			list, err := client.Call(ctx, n, wire.ActionListJoins, wire.None{})
			if err != nil {
				return err
			}
			s := list.Tokens
			type row = wire.JoinToken
			return out.printList(
				texts("id", s, func(r row) string { return r.ID }),
				numbers("uses", s, func(r row) int64 { return int64(r.Uses) }),
				numbers("used", s, func(r row) int64 { return int64(len(r.Used)) }),
				times("created", s, func(r row) time.Time { return r.Created }),
				times("expires", s, func(r row) time.Time { return r.Expires }),
			)
		}),
	})
}

func clusterRekey(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "rekey",
		Short: "Change the key that encrypts gossip between nodes",
		Long: `Change the key that encrypts gossip between nodes, for example after a machine that
knew it has left. All nodes must be up. None is restarted.`,
		Example: "  tarn cluster rekey",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			return client.Do(ctx, n, wire.ActionRekey, wire.None{})
		}),
	}
}

func clusterClock(conn *connection, out *output) *cobra.Command {
	var set bool
	c := out.formatFlag(&cobra.Command{
		Use:   "clock",
		Short: "Compare the time of the catalog with the clocks of the nodes, and set it",
		Long: `Compare the time of the catalog with the clocks of the nodes, and set it.

The time of the catalog never runs backwards by itself. If the clock of a node was
a year ahead for a moment, new versions get that time for a year, and old ones do
not expire. When all clocks are right again, --set ends that. It also corrects the
times of the versions since then.`,
		Example: "  tarn cluster clock\n  tarn cluster clock --set",
		Args:    args(cobra.NoArgs),
		RunE:    conn.run(func(ctx context.Context, n *client.Client, _ []string) error { return showClock(ctx, out, n, set) }),
	})
	c.Flags().BoolVar(&set, "set", false, "set the time of the catalog to the clocks of the nodes")
	return c
}

func showClock(ctx context.Context, out *output, n *client.Client, set bool) error {
	ask := n.Clock
	if set {
		ask = n.SetClock
	}
	at, err := ask(ctx)
	if err != nil {
		return err
	}
	return out.printMessage(at, func() error {
		return out.printPairs([]pair{{"catalog", at.Catalog.UTC().Format(time.DateTime)}, {"nodes", at.Nodes.UTC().Format(time.DateTime)}})
	})
}

func clusterRotate(conn *connection, term *terminal) *cobra.Command {
	var req wire.RotateAuthority
	c := &cobra.Command{
		Use:   "rotate-authority",
		Short: "Replace the keys of the cluster, for example after a machine was stolen",
		Long: `Replace the keys of the cluster: those of its authority, of all nodes, and of gossip.
Nothing is restarted, and reading and writing go on.

  1. Run "tarn cluster rotate-authority". The cluster then trusts the old
     authority and a new one.
  2. Give each client with a certificate a new one: tarn cluster cert issue NAME
     Tokens stay valid, but their clients need a new file for --ca, which
     "tarn cluster ca" prints.
  3. Run it again with --finish. Nodes get new certificates, and the old
     authority is refused. Join tokens end as well.

If the command is interrupted, run it again. If somebody may use the old key right now,
do not wait for the clients: --finish --force refuses those with old certificates.
DIR/node.pem on each node is always good for --cert.`,
		Example: "  tarn cluster rotate-authority\n  tarn cluster rotate-authority --finish",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			r, err := client.Call(ctx, n, wire.ActionRotate, req)
			if err != nil {
				return err
			}
			return printRotation(term, r, req.Finish)
		}),
	}
	c.Flags().BoolVar(&req.Finish, "finish", false, "give nodes new certificates, and refuse the old authority")
	c.Flags().BoolVar(&req.Force, "force", false, "with --finish: proceed even if clients have old certificates")
	return c
}

func printRotation(term *terminal, r wire.Rotation, finished bool) error {
	if finished {
		return term.printLine("the keys of the cluster are replaced, and the old authority is refused")
	}
	if len(r.Outdated) > 0 {
		err := term.printLine("clients that need a new certificate: %s\nnext: tarn cluster cert issue NAME --role ROLE --out FILE", strings.Join(r.Outdated, ", "))
		if err != nil {
			return err
		}
	}
	return term.printLine("clients with tokens need a new file for --ca: tarn cluster ca\nthen: tarn cluster rotate-authority --finish")
}

func clusterAudit(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:   "audit",
		Short: "List who has changed tables, tokens, certificates, nodes and disks",
		Long: `List who has changed tables, tokens, certificates, nodes and disks, oldest first. Each
change has the name of the client's certificate or token, and the command that makes
such a change. Appends of one client to one table within an hour are one line. The
newest 10,000 lines about tables are kept, and as many about everything else.

A change without a name was made by the cluster itself, or on a node without
certificates.`,
		Example: "  tarn cluster audit\n  tarn cluster audit --output json",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			list, err := client.Call(ctx, n, wire.ActionAudit, wire.None{})
			if err != nil {
				return err
			}
			s := list.Changes
			type row = wire.Change
			return out.printList(
				times("time", s, func(r row) time.Time { return r.Time }),
				texts("by", s, func(r row) string { return r.By }),
				texts("change", s, func(r row) string { return r.Change }),
				texts("object", s, func(r row) string { return r.Object }),
				texts("detail", s, func(r row) string { return r.Detail }),
				numbers("times", s, func(r row) int64 { return r.Times }),
				times("last", s, func(r row) time.Time { return r.Last }),
				texts("via", s, func(r row) string { return r.Via }),
			)
		}),
	})
}

func clusterCA(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "ca",
		Short:   "Print the certificate of the cluster's authority, for --ca",
		Example: "  tarn cluster ca --cert admin.pem > ca.pem",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			pem, err := n.Authorities(ctx)
			if err != nil {
				return err
			}
			_, err = term.stdout.Write(pem)
			return err
		}),
	}
}

func clusterInit(term *terminal) *cobra.Command {
	c := &cobra.Command{
		Use:   "init --dir DIR",
		Short: "Turn a single node into a cluster that other nodes can join",
		Long: `Turn a single node into a cluster that other nodes can join. The node must be
stopped, and keeps all its tables. If DIR is empty or missing, a new node is made.

From now on the node requires TLS. The command writes DIR/admin.pem, the key and
certificate of an admin. Keep it secret, and pass it to commands with --cert or
TARN_CERT.`,
		Example: `  tarn cluster init --dir ./lake
  tarn server --dir ./lake --listen 0.0.0.0:7460
  tarn cluster token --cert ./lake/admin.pem`,
		Args: args(cobra.NoArgs),
	}
	dir := c.Flags().String("dir", "", "`DIR` directory of the node, created if missing")
	_ = c.MarkFlagDirname("dir")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *dir == "" {
			return fault.Errorf(fault.InvalidArgument, "--dir is missing").WithHint("tarn cluster init --dir DIR")
		}
		log, err := term.logger("warn")
		if err != nil {
			return err
		}
		privateFiles()
		f, err := offline.InitCluster(c.Context(), *dir, log)
		if err != nil {
			return err
		}
		fmt.Fprintf(term.stdout, "cluster %s\nfirst node %s\ncertificate of an admin %s\nnext: tarn server --dir %s --listen HOST:PORT\n", f.Cluster, f.Node, f.Admin, *dir)
		return nil
	}
	return c
}
